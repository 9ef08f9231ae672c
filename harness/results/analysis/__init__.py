"""Analyses of a history other than checking it: coverage, outages, causes, and sentences that describe events."""
