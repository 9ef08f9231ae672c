"""Client libraries.

These rules apply to [`fencepost client`](../libraries/test-a-library.md). They compare what a library told its
driver with the logs. The recovery timeout is that for your application. It counts only while every partition
has a leader and enough replicas, and while the driver shows that it is alive.
"""
