"""Promises.

A node may tell others only what it can keep. These rules are checked when the node acts, so a violation needs no crash.
"""
