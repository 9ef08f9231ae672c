"""Handles the requests of real clients inside a simulated broker."""
