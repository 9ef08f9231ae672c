"""Compares runs with a plugin's change with their baselines: the same specs without the change."""
