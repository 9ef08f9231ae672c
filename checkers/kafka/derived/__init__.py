"""Derived state.

What a node keeps in memory must equal a replay of its source. Nodes report that state after loads, truncations and
changes of role, before they stop, and at the end of the run.

Each copy of the metadata equals the committed history at its position: KRaft's images and snapshots (`metadata`), and
the caches of ZooKeeper mode (`broker_caches`, `zk_caches`). `zookeeper/log.py` does that for ZooKeeper's trees, and
`migration` for the handover and the dual writes. tests/bugs/test_copy_mistakes.py drops, invents and alters an entry of
each kind in each copy, so a new record or znode fails there until a rule checks it.
"""
