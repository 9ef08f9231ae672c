"""Checks the history of any system against a model."""
