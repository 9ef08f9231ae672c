"""Consumer groups.

Simulated consumers report their partitions only if their protocol, assignor or automatic commits are set.
"""
