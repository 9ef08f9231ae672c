"""Kafka's ZooKeeper-mode controller, as of 3.9 (KafkaController.scala and the classes that it uses).

A broker process uses these parts, in start-up order:

1. `KafkaZkClient` is the process's only connection to ZooKeeper. Its `make_session(listener)` must return a new
   `ZooKeeperClient` each time, because an ended session is never reused. A chroot must exist already.
2. `create_persistent_paths`, then `BrokerRegistrar.register`. NODEEXISTS means that another session holds
   /brokers/ids/<id>: the process exits, and its supervisor restarts it. `BrokerRegistrar.broker_epoch` rises after
   each session expiry, because the event RegisterBrokerAndReelect registers the broker again.
3. `ZkController` is created before step 2 and started after it. It handles AlterPartition, AllocateProducerIds and
   ControlledShutdown. The process calls `elect_leader`, `reassign` and `on_unclean_election_enabled`.
4. `ZkAdminManager.execute` runs admin requests. Up to inter.broker.protocol.version 2.6, `ZkIsrManager` replaces the
   AlterPartition channel.

The process must provide the handlers of LeaderAndIsr, UpdateMetadata and StopReplica with their epoch checks (requests
to itself also go through the network), a metadata cache for `ZkAdminManager`, and the watchers of /config/changes and
/kafka-acl-changes.

A ZooKeeper server reports Kafka's committed metadata to the history through `ClusterMetadata`.

Only the controller's thread changes the controller's state. `event_manager` explains how that blocking thread is
modelled. The run's composer creates every class with a safety check, so that a known bug can replace it.

Not modelled: features and metrics. `fencepost.model.migration` has the KRaft controller that claims /controller.
"""
