"""Your application.

These rules apply to `fencepost exec`, `fencepost cluster` and `live_cluster`.
"""
