"""Runs the checkers of a history together, and concludes its verdict."""
