"""Tests a user's own application against a simulated cluster that speaks Kafka's wire protocol.

`live_cluster` is the cluster with its faults and its verdict. `fencepost exec`, `fencepost cluster` and the pytest
fixture all use it. `scenarios` has its shipped faults, and `instances` runs the application's processes.
"""
