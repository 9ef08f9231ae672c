"""Checkers that look for anomalies in the history of any system."""
