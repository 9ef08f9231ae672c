"""The brokers' settings for tiered storage: Kafka's own metadata manager, and `java/servers/SimulatedStore.java`."""

from fencepost.harness.engines.servers.kafka_servers import known
from fencepost.histories.tiered_storage import OF_METADATA_TOPIC, TIERED_BROKERS
from fencepost.model.configuration.effective import EffectiveConfig

_OF_MODEL = (
    *("remote.log.manager.task.interval.ms", "remote.fetch.max.wait.ms"),
    *(f"{OF_METADATA_TOPIC}.replication.factor", f"{OF_METADATA_TOPIC}.min.isr"),
)
_OF_METADATA_CLIENTS = "rlmm.config.remote.log.metadata.common.client."


def store_settings(config: EffectiveConfig, of_clients: dict[str, str]) -> dict[str, str]:
    """Return those settings. of_clients: the timeouts of the brokers' own clients of `__remote_log_metadata`."""
    return {
        TIERED_BROKERS: "true",
        "remote.log.storage.manager.class.name": "fencepost.kafka.SimulatedStore",
        "remote.log.metadata.manager.listener.name": "PLAINTEXT",
        # The checkers then need not know which partition Kafka's hash of a topic id chooses.
        f"{OF_METADATA_TOPIC}.num.partitions": "1",
        **known(config.properties, _OF_MODEL),
        **{_OF_METADATA_CLIENTS + name: text for name, text in of_clients.items()},
    }
