"""Turns the proposed changes into a patch of the user's files, a partition reassignment, and a safe order."""
