"""Detects the format of each file, calls its reader, and combines the results."""
