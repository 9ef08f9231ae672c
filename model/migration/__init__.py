"""The migration from ZooKeeper to KRaft, as of 3.9 (KIP-866). This package has only what it adds to the two modes.

1. A KRaft quorum starts beside the ZooKeeper-mode brokers. Its log begins in PRE_MIGRATION and accepts only broker
   registrations (`controller`).
2. Each broker restarts, still in ZooKeeper mode, and also registers with the quorum (`hybrid_broker`).
3. When all brokers are registered, the active controller's `driver` claims /controller and copies the metadata into
   the log (`zookeeper_metadata`). After the last copied record, the quorum is in control.
4. Dual writes: committed changes are written to ZooKeeper (`mirror`), fenced by /controller_epoch and /migration
   (`migration_zk`), and sent to the ZooKeeper-mode brokers in the old control requests (`propagator`).
5. Each broker restarts in KRaft mode. Then the controllers restart without the migration, which cannot be undone.

The operator of `fencepost.model.procedures` performs these steps.

The *claim* is the write with which a KRaft controller takes over /controller and raises /controller_epoch. The *copy*
is the metadata of step 3. A *hybrid* broker runs in ZooKeeper mode and is also registered with the quorum.
"""
