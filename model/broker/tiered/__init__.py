"""Tiered storage on a broker (KIP-405).

`metadata` reads and writes `__remote_log_metadata`. `remote_log` is one replica's view of its remote segments, on which
`copier`, `expiry` and `reads` work. `manager` runs them.

The *store* is the remote object store. A *round* is one run of the periodic task that copies, or expires, a partition's
segments.
"""
