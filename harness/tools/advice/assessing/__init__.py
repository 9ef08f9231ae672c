"""Assesses a cluster: simulates failures, adds the problems that no simulation shows, and tries safer settings."""
