"""The specification of what a client must see.

Kafka is stated as one server that never fails, with logs, positions, committed offsets, topics, settings and ACLs. The
linearizability engine checks the clients' events against it, object by object, in the model and on real Kafka. It also
checks rules of other sections, such as CommittedOffsetReadable and NoLastingFailure. There are four relaxations:
1. An attempt without a definite answer may take effect later, or never.
2. A read of a server's own copy of the state may be as old as the beginning of a disturbance that it overlaps. A stable
   offset fetch may be stale only while a deposed coordinator cannot know of its successor. `--verbose` counts the reads
   that were checked strictly.
3. A valid request may fail or wait only during a disturbance, or while a topic is missing, a transaction is open or
   a group rebalances.
4. A loss by design or a deletion removes only the writes that it has hit, and an expiry only those that are due.

A *disturbance* is a fault or an administrator's change that can reach the object or the client, and the time to settle
that the run's timeouts imply. Those that overlap count as one. A change spreads in 0.65 s with the `campaign` profile,
2.4 s on whole Kafka and 5 s in real time. A server that is only absent disturbs the cluster when it leaves and when it
returns. In between, it disturbs only what lacks a quorum, a replica that may be elected, or enough replicas for the
minimum ISR. Procedures, applications and offsets in ZooKeeper are left to other rules.
"""
