"""The settings of brokers with tiered storage. Their store is one folder, behind Kafka's own `LocalTieredStorage`."""

from pathlib import Path

from fencepost.histories.tiered_storage import TIERED_BROKERS, TIERED_TOPIC

_METADATA = "rlmm.config.remote.log.metadata"
#: Segments leave the brokers within seconds, so that lagging consumers and followers need the store.
TIERED_TOPIC_CONFIG = {TIERED_TOPIC: "true", "local.retention.ms": "3000"}


def tiering_defaults(brokers: int) -> dict[str, str]:
    """Return the settings that the user may override: short intervals, and a small `__remote_log_metadata`."""
    return {
        "remote.log.manager.task.interval.ms": "1000",
        "log.retention.check.interval.ms": "1000",
        "log.initial.task.delay.ms": "1000",
        f"{_METADATA}.topic.num.partitions": "3",
        f"{_METADATA}.topic.replication.factor": str(min(3, brokers)),
        f"{_METADATA}.topic.min.isr": str(min(2, brokers)),
        f"{_METADATA}.common.client.request.timeout.ms": "3000",
    }


def store_settings(folder: Path) -> dict[str, str]:
    """Return the settings that replace the user's, so that no run reaches the user's own store."""
    return {
        TIERED_BROKERS: "true",
        "remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
        "remote.log.storage.manager.class.path": "",
        "remote.log.storage.manager.impl.prefix": "rsm.config.",
        "remote.log.metadata.manager.listener.name": "PLAINTEXT",
        "rsm.config.dir": str(folder),
    }
