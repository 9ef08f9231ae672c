"""The parts of a ZooKeeper-mode broker that differ from KRaft, as of 3.9.

The data plane, the group coordinator and the authorizer come from `fencepost.model.broker`. This package drives them:

- `control_requests` checks and applies LeaderAndIsr, UpdateMetadata and StopReplica.
- `metadata_cache` replaces the metadata image.
- `change_notifications` reads configurations and ACLs from ZooKeeper.
- `lifecycle` registers the broker and runs its controlled shutdown.

Source: KafkaServer, KafkaApis, ReplicaManager, ZkMetadataCache.
"""
