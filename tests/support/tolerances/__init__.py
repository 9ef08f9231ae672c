"""Losses that the checkers tolerate, each with a mistake just outside its limit."""
