"""Known flaws of the consumer before Kafka 0.9. Each is a setting, so `--bug` only sets it."""

from fencepost.model.bugs.affected import Affected, Product
from fencepost.model.bugs.registry import KnownBug

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "ZK-OFFSETS",
        "zk",
        "Offset commits to ZooKeeper are not fenced. They are unconditional and have no generation, so a zombie "
        "consumer overwrites its successor's newer offset. (offsets.storage=zookeeper, the default up to 0.8.2)",
        "0.8.2 ZookeeperConsumerConnector.commitOffsetToZooKeeper, ZkUtils.updatePersistentPath",
        ("CommittedOffsetMonotonePerOwner", "CommittedOffsetNeverOverwrittenByStaleGeneration"),
        (),
        consumer_config=(("offsets.storage", "zookeeper"),),
        releases=Affected(
            fixed=("2.0.0",),
            product=Product.CLIENT,
            note="It was the default of the old consumer, which 2.0.0 removed.",
        ),
    ),
    KnownBug(
        "DUAL-COMMIT",
        "zk",
        "Commits to Kafka and ZooKeeper are not atomic. A crash between the two leaves ZooKeeper behind, so a consumer "
        "that reads its offset there processes records again. (dual.commit.enabled=true)",
        "0.8.2 ZookeeperConsumerConnector.commitOffsets",
        ("OffsetStoresAgree",),
        (),
        ("CommittedOffsetMonotonePerOwner", "CommittedOffsetNeverOverwrittenByStaleGeneration"),
        consumer_config=(("dual.commit.enabled", "true"),),
        releases=Affected(first="0.8.2", fixed=("2.0.0",), product=Product.CLIENT),
    ),
)
