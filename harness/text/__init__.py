"""Formatting and printing text for people."""
