"""Assesses a planned change: a rolling update to new configuration files, or the next step of a migration."""
