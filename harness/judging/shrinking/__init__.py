"""Looks for the smallest spec that still breaks a rule. Tracing a flaw needs that, and so does `search/shrinking`."""
