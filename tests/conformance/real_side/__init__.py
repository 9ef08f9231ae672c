"""Starts real servers, and runs steps on them."""
