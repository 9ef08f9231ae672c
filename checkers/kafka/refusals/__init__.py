"""Requests that fail."""
