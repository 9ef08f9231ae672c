"""Lists the settings that the model reads, and those that a run has varied. Both come from the model's own tables."""

from collections.abc import Iterable
from dataclasses import fields
from typing import NamedTuple

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.model.broker.groups.settings import ONLY_OF_GROUPS, OVERRIDES
from fencepost.model.configuration.known import MODELLED_OF_TOPICS, READ_OF_TOPICS
from fencepost.model.configuration.modelled import KafkaConfig, ZooKeeperConfig

#: The level of a server's properties file. The others change while the cluster runs.
FILE = "file"


class Setting(NamedTuple):
    """A setting at one level: `FILE`, `topic`, `broker` or `group`."""

    level: str
    name: str

    def __str__(self) -> str:
        return f"{self.level} {self.name}"


def modelled_settings() -> list[Setting]:
    """Return each setting of servers, topics and groups, at each level at which the model reads it."""
    names = {
        FILE: [field.metadata["property"] for config in (KafkaConfig, ZooKeeperConfig) for field in fields(config)],
        "topic": READ_OF_TOPICS.keys(),
        "broker": MODELLED_OF_TOPICS.values(),
        "group": (*OVERRIDES, *ONLY_OF_GROUPS),
    }
    return [Setting(level, name) for level in names for name in names[level]]


def varied_settings(spec: RunSpec, events: Iterable[Event] = ()) -> set[Setting]:
    """Return the settings in a run's files, and the dynamic ones that have reached a broker."""
    varied = {Setting(FILE, name) for name in (*spec.properties, *spec.zookeeper_properties)}
    for event in events:
        if isinstance(event, ev.SettingsReceived):
            varied.update(Setting(event.key.partition(":")[0], name) for name in event.settings)
    return varied
