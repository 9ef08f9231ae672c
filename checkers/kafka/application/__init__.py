"""Your application.

These rules apply to `fencepost exec`, `fencepost cluster` and `live_cluster`. The first three are those about lost,
duplicate and reordered records, under their names for applications.
"""
