"""`__remote_log_metadata`, without whose records the segments in tiered storage cannot be found.

Brokers create it with their settings under `rlmm.config.`, and write to it with acks=all (Kafka's
`TopicBasedRemoteLogMetadataManagerConfig`). It has its own minimum from 4.3 (KIP-1235), and the brokers' before.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from fencepost.harness.options.cluster_files.described.description import (
    Description,
    Platform,
    roles_of,
    topic_settings,
)
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC, TIERED_BROKERS
from fencepost.model.configuration.cluster.precedence import MIN_ISR
from fencepost.model.configuration.cluster.unmodelled import is_unmodelled
from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import whole_number

_MANAGER = "remote.log.metadata.manager"
_OWN_MINIMUM = (4, 3)
_DEFAULT_REPLICAS = 3


def remote_metadata_topics(description: Description, typed: Sequence[Property] = ()) -> list[DescribedTopic]:
    """Return __remote_log_metadata as it is described, or else as each broker would create it. Raises PropertyError.

    typed: the settings of the command line.
    """
    described = [topic for topic in description.topics if topic.name == REMOTE_METADATA_TOPIC]
    if described or description.platform is Platform.MSK:  # Amazon manages that metadata
        return described
    brokers = [
        {item.name: item for item in (*description.unmodelled, *properties, *typed)}
        for _, properties in description.nodes
        if "broker" in roles_of(properties)
    ]
    return list(dict.fromkeys(_created_by(broker, description.release) for broker in brokers if _creates_it(broker)))


def _creates_it(broker: Mapping[str, Property]) -> bool:
    manager = broker.get(f"{_MANAGER}.class.name")
    is_tiered = TIERED_BROKERS in broker and is_unmodelled(broker[TIERED_BROKERS])
    return is_tiered and (manager is None or manager.value.endswith("TopicBasedRemoteLogMetadataManager"))


def _created_by(broker: Mapping[str, Property], release: str | None) -> DescribedTopic:
    prefix = broker.get(f"{_MANAGER}.impl.prefix")
    stem = f"{prefix.value if prefix else 'rlmm.config.'}remote.log.metadata.topic"
    factor = broker.get(f"{stem}.replication.factor")
    origin = (factor or broker[TIERED_BROKERS]).origin
    replicas = whole_number(factor.value) if factor else _DEFAULT_REPLICAS
    if replicas is None or (replicas < 1 and replicas != -1):
        raise PropertyError(f"{origin}: {stem}.replication.factor must be a whole number, such as 3")
    settings = [replace(broker.get(f"{stem}.retention.ms", Property("", "-1", origin)), name="retention.ms")]
    minimum = broker.get(f"{stem}.min.isr", Property("", "2", origin))
    # Without a release, the weaker reading counts.
    version = version_of(release)
    if version >= _OWN_MINIMUM if version else minimum.value == "1":
        settings.append(replace(minimum, name=MIN_ISR))
    return DescribedTopic(
        REMOTE_METADATA_TOPIC,
        replicas=None if replicas == -1 else replicas,
        settings=topic_settings(settings),
        origin=origin,
        stated_replicas=factor,
        other_settings=[*settings, Property("cleanup.policy", "delete", origin)],
    )
