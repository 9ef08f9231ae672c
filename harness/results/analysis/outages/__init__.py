"""Downtime: measured on a history, summed over runs, and attributed to a fault and a setting."""
