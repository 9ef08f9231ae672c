"""Recovery.

A node is *healthy* if it runs and no fault affects it or its links. Topics being deleted are exempt.

The `BoundedTime` rules apply during the faults, while a majority of the quorum or ensemble is healthy. Their
limits follow from the configuration (`recovery_us` in the header). A limit restarts after a fault on the nodes
involved, after a change of controller, after an election with an unhealthy candidate, and when an unhealthy leader is
replaced. Broken connections, ZooKeeper's own failover and the old session of a restarted replica get extra time. A
failed log directory exempts only its own replicas.

"After the faults" means at the end of the recovery period, or as soon as all servers agree. A run that stops earlier is
not checked. A node with a permanent fault excuses only what needs it. One successful request is enough, and a permanent
refusal, such as a denial, counts as one. These are not failures:

- a client's first error about a stale leader or generation;
- a request still open at the end, within its timeout;
- a request that began before its topic existed.
"""
