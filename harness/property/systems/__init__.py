"""Drivers that run concurrent clients against a user's system and record the history."""
