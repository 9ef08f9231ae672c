"""Repeats a failure of an application, and makes it smaller."""
