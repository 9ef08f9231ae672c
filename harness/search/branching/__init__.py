"""The branching search: copy a run at a failover or a rebalance, and continue each copy with further faults."""
