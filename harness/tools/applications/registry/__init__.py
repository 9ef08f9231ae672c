"""The schema registry of a run: a small built-in one, and the client for that or a real one."""
