"""A group's own settings, which override the brokers' properties of the same name after `group.` (GroupConfig)."""

from dataclasses import replace
from functools import lru_cache
from typing import Any

from fencepost.model.configuration.known import modelled_fields
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.values import check_value
from fencepost.model.metadata.image import MetadataImage

OVERRIDES = (
    "consumer.session.timeout.ms",
    "consumer.heartbeat.interval.ms",
    "consumer.assignment.interval.ms",
    "share.session.timeout.ms",
    "share.heartbeat.interval.ms",
    "share.assignment.interval.ms",
    "share.record.lock.duration.ms",
    "share.delivery.count.limit",
    "share.partition.max.record.locks",
)
#: The brokers' properties that limit those settings, such as `group.share.min.session.timeout.ms`.
GROUP_BOUNDS = tuple("group." + name.replace(".", f".{bound}.", 1) for name in OVERRIDES for bound in ("min", "max"))
#: The settings that the brokers have no property for.
ONLY_OF_GROUPS = ("share.auto.offset.reset", "share.isolation.level", "share.renew.acknowledge.enable")


class GroupSettings:
    """The configuration that applies to each group, as far as this broker's live image knows."""

    def __init__(self, config: KafkaConfig, image: MetadataImage) -> None:
        self._config = config
        self._image = image
        self._version = -1
        self._known: dict[str, KafkaConfig] = {}

    def of(self, group: str) -> KafkaConfig:
        """Return the broker's configuration with the group's own values."""
        if self._version != self._image.version:
            self._version, self._known = self._image.version, {}
        if group not in self._known:
            own = tuple((name, value) for name in OVERRIDES if (value := self.own(group, name)) is not None)
            self._known[group] = _overridden(self._config, own) if own else self._config
        return self._known[group]

    def own(self, group: str, name: str) -> str | None:
        """Return the value that the group has set itself, or None."""
        return self._image.config("group", group, name)


@lru_cache(maxsize=64)
def _overridden(config: KafkaConfig, own: tuple[tuple[str, str], ...]) -> KafkaConfig:
    given = [Property(f"group.{name}", value, "group") for name, value in own]
    values: dict[str, Any] = {modelled_fields()[setting.name].name: check_value(setting) for setting in given}
    return replace(config, **values)
