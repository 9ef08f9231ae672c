"""Detects the form of each file, calls its reader, and combines the results."""
