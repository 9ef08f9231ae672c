"""Metadata entries.

Each entry that a client can change is a register. Requests must explain its changes, and reads must return its values.
"""
