"""Searching for failures with many seeds, and shrinking them."""
