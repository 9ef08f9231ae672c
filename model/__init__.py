"""The simulated cluster: a deterministic kernel, and Kafka's control plane, data plane and clients on top of it.

Start with `kernel/node.py`. Every server and client is such a node: it has a disk, handles messages and timers, and
records what it does. `cluster/kraft_cluster.py` and `cluster/zk_cluster.py` assemble nodes into a cluster.

    the controller's election   zk_controller/controller_election.py   a broker creates /controller in ZooKeeper
    the vote                    raft/election.py                       in KRaft mode; see `may_grant_vote`
    the GC pause                kernel/node.py                         `pause` and `resume`
    fencing a controller        zk_broker/control_requests.py          a broker refuses an old controller epoch
    leaders and the ISR         controller/replication_control.py      the KRaft controller's decisions
    committed offsets           broker/groups/offsets.py               the group coordinator

The packages, each of which uses only those above it:

    kernel          virtual time, the network, disks and nodes; nothing of Kafka
    configuration   Kafka's and ZooKeeper's settings
    protocol        the messages, with Kafka's names
    metadata, raft  the records of __cluster_metadata, and the quorum that replicates them
    zookeeper       the data tree, Zab and the client
    client          producers, consumers and administration
    controller      the KRaft controller
    broker          logs, replication and the coordinators, for both modes
    zk_*            the controller, broker and old clients of ZooKeeper mode
    cluster         whole clusters, and what the nemesis can do to them
    migration       from ZooKeeper to KRaft (KIP-866)
    procedures      an operator's steps, such as a rolling change
    bugs            known bugs: subclasses that override a method of a correct component

A node knows only what has reached it. No code here checks a guarantee; `fencepost.checkers` does that from the history.

Conventions of the docstrings:

- A Java or Scala name in parentheses, such as (ReplicaManager), is the counterpart in Kafka's or ZooKeeper's source.
- A name such as (LATE-REGISTRATION) is a known bug, which docs/reference/bugs.md explains. Beside a difference from
  Kafka, it is the reason for it: the model repairs that flaw, and `--bug` puts it back.
- To *observe* or *record* something is to write an observation to the history.
- *Derived state* is an index or a cache that a node computes from its log. Nodes record it for the checkers.
- An *incarnation* is one life of a process, from its start to its stop.
- The *composer* mixes the run's known bugs and plugins into a component's class (`kernel/composition.py`). Many small
  methods, some of which only return a constant, exist so that a bug can override one decision.
- Nothing blocks. A method that must wait takes a callback, `then` or `callback`, and its further arguments, `args` or
  `context`.
"""
