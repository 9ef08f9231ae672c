"""Generates mistakes: each kind of entry is dropped, invented or altered in each kind of copy."""
