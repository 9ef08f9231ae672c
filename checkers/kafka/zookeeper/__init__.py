"""ZooKeeper.

Reads may be stale, even after a `sync`, so only updates must be linearizable. An indeterminate update may or may not
have taken effect.
"""
