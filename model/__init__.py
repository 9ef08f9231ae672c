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
"""
