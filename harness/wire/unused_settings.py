"""Finds the settings of topics, groups, brokers and quotas that the simulated cluster accepts but does not implement.

A real client may set anything that Kafka knows, such as `preallocate`. To refuse that would break the application, and
to ignore it silently would mislead. So the run's result names such settings. Those with an effect are the ones of the
simulated log (`MODELLED_OF_TOPICS`, `LOG_PROPERTIES`) and of the Produce handler.
"""

from collections.abc import Iterable, Mapping

from fencepost.model.broker.groups.settings import ONLY_OF_GROUPS, OVERRIDES
from fencepost.model.configuration.known import LOG_PROPERTIES, MODELLED_OF_TOPICS, READ_OF_TOPICS

#: The settings of topics that Produce reads -> the broker property that is each one's default.
_OF_PRODUCE = {
    "compression.type": "compression.type",
    "max.decompressed.message.bytes": "max.decompressed.message.bytes",
    "max.message.bytes": "message.max.bytes",
    "message.timestamp.after.max.ms": "log.message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms": "log.message.timestamp.before.max.ms",
    "message.timestamp.difference.max.ms": "log.message.timestamp.difference.max.ms",
    "message.timestamp.type": "log.message.timestamp.type",
}
#: Each setting of topics that has a default among the brokers' properties -> that property.
OF_BROKERS: Mapping[str, str] = {
    **MODELLED_OF_TOPICS,
    **_OF_PRODUCE,
    **{f"compression.{codec}.level": f"compression.{codec}.level" for codec in ("gzip", "lz4", "zstd")},
    "file.delete.delay.ms": "log.segment.delete.delay.ms",
    "index.interval.bytes": "log.index.interval.bytes",
    "message.downconversion.enable": "log.message.downconversion.enable",
    "message.format.version": "log.message.format.version",
    "preallocate": "log.preallocate",
    "remote.copy.lag.bytes": "log.remote.copy.lag.bytes",
    "remote.copy.lag.ms": "log.remote.copy.lag.ms",
    "segment.index.bytes": "log.index.size.max.bytes",
    "segment.jitter.ms": "log.roll.jitter.ms",
}
#: The settings that have their effect, by the type of resource. Of a broker, those that can change while it runs.
_WITH_EFFECT = {
    "topic": {*READ_OF_TOPICS, *_OF_PRODUCE},
    "broker": {*LOG_PROPERTIES.values(), *_OF_PRODUCE.values(), "min.insync.replicas"},
    "group": {*OVERRIDES, *ONLY_OF_GROUPS},
    "quota": set(),
}
_MOST_NAMED = 20


class UnusedSettings:
    """Collects the settings that the cluster has accepted, and that change nothing in it."""

    def __init__(self) -> None:
        #: the type of resource -> the names
        self._names: dict[str, dict[str, None]] = {}

    def note(self, resource_type: str, names: Iterable[str]) -> None:
        """Note settings that a topic, a group, a broker or a client's quota has got."""
        for name in names:
            if name not in _WITH_EFFECT[resource_type]:
                self._names.setdefault(resource_type, {})[name] = None

    def lines(self) -> list[str]:
        """Return a sentence for each type of resource."""
        lines = []
        for resource_type, found in self._names.items():
            names = [f"{name:.60}" for name in found]
            more = f" and {len(names) - _MOST_NAMED} more" if len(names) > _MOST_NAMED else ""
            listed = ", ".join(names[:_MOST_NAMED]) + more
            lines.append(f"the simulated cluster accepts these settings of a {resource_type}, without effect: {listed}")
        return lines
