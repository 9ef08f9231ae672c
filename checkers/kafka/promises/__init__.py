"""Promises.

They are checked when a node acts, so no crash is needed.
"""
