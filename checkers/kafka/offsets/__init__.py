"""Consumer offsets.

An offset may disappear if it expires or is deleted. A fetch without `requireStable` may be stale until the
high watermark covers what the coordinator loaded. For offsets in ZooKeeper, the zxid takes the place of the coordinator
epoch.
"""
