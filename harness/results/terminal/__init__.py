"""Printing runs, verdicts and progress in a terminal."""
