"""The properties that `--consumer-property` may set on real consumers, and their names in librdkafka."""

from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.model.configuration.client import read_client_file
from fencepost.model.configuration.known import RELEASES
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import refused

PROTOCOL, ISOLATION, AUTO_COMMIT = "group.protocol", "isolation.level", "enable.auto.commit"
READ_UNCOMMITTED = "read_uncommitted"
#: What a fetch may return of one partition. It is small, so that fetches fill and end inside a batch.
FETCH_BYTES = 32_768
_STRATEGY, _REMOTE_ASSIGNOR = "partition.assignment.strategy", "group.remote.assignor"
#: The timeouts that librdkafka accepts, with its limits in milliseconds.
_LIMITS = {
    "session.timeout.ms": (1, 3_600_000),
    "heartbeat.interval.ms": (1, 3_600_000),
    "max.poll.interval.ms": (1, 86_400_000),
    "auto.commit.interval.ms": (1, 86_400_000),
    "fetch.max.wait.ms": (0, 300_000),
}
SUPPORTED = (PROTOCOL, ISOLATION, AUTO_COMMIT, _STRATEGY, _REMOTE_ASSIGNOR, "max.poll.records", *_LIMITS)
#: Java's assignors -> librdkafka's.
_ASSIGNORS = {
    "RangeAssignor": "range",
    "RoundRobinAssignor": "roundrobin",
    "CooperativeStickyAssignor": "cooperative-sticky",
}
_PACKAGE = "org.apache.kafka.clients.consumer."


def read_consumer_settings(properties: Sequence[Property]) -> dict[str, str]:
    """Return the values by name. Raises PropertyError for one that Kafka refuses, or that would have no effect."""
    for item in properties:
        if item.name not in SUPPORTED:
            raise PropertyError(
                f"{item.origin}: {item.name}: real consumers do not support it; they support {', '.join(SUPPORTED)}"
            )
    items = read_client_file(properties, "consumer", RELEASES[-1]).items
    own = {name: item.value.lower() if name in (PROTOCOL, AUTO_COMMIT) else item.value for name, item in items.items()}
    for name, (low, high) in _LIMITS.items():
        if name in own and not low <= int(own[name]) <= high:
            raise refused(items[name], f"from {low} to {high} for librdkafka")
    if _STRATEGY in own and _assignors(own[_STRATEGY]) is None:
        raise refused(
            items[_STRATEGY], "CooperativeStickyAssignor alone, or a list of RangeAssignor and RoundRobinAssignor"
        )
    if _REMOTE_ASSIGNOR in own and not uses_consumer_protocol(own):
        raise PropertyError(f"{items[_REMOTE_ASSIGNOR].origin}: {_REMOTE_ASSIGNOR} needs {PROTOCOL}=consumer")
    return own


def uses_consumer_protocol(own: Mapping[str, str]) -> bool:
    """Return whether these settings choose KIP-848."""
    return own.get(PROTOCOL) == "consumer"


def librdkafka_consumer_settings(own: Mapping[str, str], config: ClientConfig) -> dict[str, Any]:
    """Return librdkafka's settings of the group and its timeouts.

    config: the run's, which includes `own`.
    """
    settings: dict[str, Any] = {
        "max.poll.interval.ms": config.max_poll_interval_us // 1_000,
        "fetch.wait.max.ms": config.fetch_max_wait_us // 1_000,
        AUTO_COMMIT: own.get(AUTO_COMMIT) == "true",
        **{name: own[name] for name in (PROTOCOL, _REMOTE_ASSIGNOR, "auto.commit.interval.ms") if name in own},
    }
    if uses_consumer_protocol(own):
        return settings
    return {
        **settings,
        "session.timeout.ms": config.session_timeout_us // 1_000,
        "heartbeat.interval.ms": config.heartbeat_interval_us // 1_000,
        _STRATEGY: _assignors(own.get(_STRATEGY, "RangeAssignor")),
    }


def _assignors(classes: str) -> str | None:
    """Return librdkafka's list for Java's, or None. It cannot mix eager and cooperative assignors."""
    names = [_ASSIGNORS.get(name.strip().removeprefix(_PACKAGE), "") for name in classes.split(",")]
    return None if "" in names or ("cooperative-sticky" in names and len(names) > 1) else ",".join(names)
