"""The dynamic settings that a KRaft broker's logs use (DynamicConfigPublisher, DynamicBrokerConfig).

They follow the image, but only for the resources that a delta names. Groups' settings are read from the image itself.

Kafka applies a delta's roles before its settings and ACLs, and opens its logs before it has the dynamic defaults. Here
the settings come first, and all of it happens at one instant. Neither gap is known to do harm.
"""

from typing import Any, Protocol

from fencepost.model.metadata.image import MetadataImage

#: (resource type, resource name)
Resource = tuple[str, str]


class DynamicSettings(Protocol):
    """The dynamic settings that a broker knows. `configs_version` grows with each change."""

    configs: dict[tuple[str, str, str], str]
    configs_version: int

    def config(self, resource_type: str, resource_name: str, name: str) -> str | None:
        """Return the value of a dynamic setting, or None if it is not set."""


class AppliedSettings:
    """The `DynamicSettings` of one process.

    snapshot: the entries of its latest snapshot. As from Kafka 4.1 on, it starts with its own settings from there.
    """

    def __init__(self, broker_id: int, snapshot: tuple[tuple[str, Any, Any], ...]) -> None:
        own = (("broker", str(broker_id)), ("broker", ""))
        self.configs = {key: value for table, key, value in snapshot if table == "configs" and key[:2] in own}
        self.configs_version = 0

    def config(self, resource_type: str, resource_name: str, name: str) -> str | None:
        return self.configs.get((resource_type, resource_name, name))

    def publish_first(self, image: MetadataImage) -> None:
        """Take the first publication. It is a delta from an empty image, so it names no resource without settings."""
        resources = {key[:2] for key in image.configs}
        if any(key[:2] not in resources for key in self.configs) and self.must_forget_snapshots_settings():
            self.configs = {}
        self.publish(resources, image)

    def must_forget_snapshots_settings(self) -> bool:
        """Return whether the first publication also resets a resource that has lost all settings since the snapshot."""
        return True

    def publish(self, resources: set[Resource], image: MetadataImage) -> None:
        """Replace all settings of these resources with the image's."""
        self.configs = {key: value for key, value in self.configs.items() if key[:2] not in resources}
        self.configs.update((key, value) for key, value in image.configs.items() if key[:2] in resources)
        self.configs_version += 1
