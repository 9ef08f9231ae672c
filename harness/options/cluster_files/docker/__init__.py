"""Reads containers, and the Compose files that start them."""
