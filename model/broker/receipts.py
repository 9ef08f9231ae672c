"""Records which settings and deletions have reached a broker, before the code that acts on them gets them.

The checkers derive from these events what the broker may do. So a broker that ignores a topic's retention, or that
deletes offsets a second time, cannot hide that.
"""

from collections.abc import Mapping

from fencepost.model.broker.metadata_loader import MetadataPublisher
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.delta import MetadataChanges
from fencepost.model.metadata.image import MetadataImage


def observe_settings(node: Node, resource_type: str, resource_name: str, settings: Mapping[str, str]) -> None:
    """Record all dynamic settings of one topic, broker or group."""
    node.observe("settings-received", f"{resource_type}:{resource_name}", {"settings": dict(sorted(settings.items()))})


def observe_applied_settings(node: Node, applied: Mapping[tuple[str, str, str], str], image: MetadataImage) -> None:
    """Record the dynamic settings of brokers that a KRaft broker starts to use, and those of its image."""
    rows, source = (
        {"/".join(key): value for key, value in configs.items() if key[0] == "broker"}
        for configs in (applied, image.configs)
    )
    if rows or source:
        node.observe("derived-state", value={"what": "applied settings", "rows": rows, "source": source})


def observe_deletion(node: Node, topic: str) -> None:
    """Record the news that a topic is deleted."""
    node.observe("deletion-received", topic)


class RecordingPublisher:
    """Stands between a KRaft broker's loader and its publisher. It compares images, and does not trust the delta."""

    def __init__(self, node: Node, image: MetadataImage, publisher: MetadataPublisher) -> None:
        self._node = node
        self._image = image
        self._publisher = publisher
        self._topics: dict[str, str] = {}
        self._configs_version = image.configs_version
        #: (resource type, resource name) -> its settings, as last recorded
        self._settings: dict[tuple[str, str], dict[str, str]] = {}

    def publish(self, changes: MetadataChanges) -> None:
        """Record what is new in the image, and pass the changes on."""
        if self._topics != self._image.topics:
            self._observe_deletions()
        if self._configs_version != self._image.configs_version:
            self._observe_settings()
        self._publisher.publish(changes)

    def _observe_deletions(self) -> None:
        for topic, topic_id in self._topics.items():
            if self._image.topics.get(topic) != topic_id:
                observe_deletion(self._node, topic)
                self._settings.pop(("topic", topic), None)
        self._topics = dict(self._image.topics)

    def _observe_settings(self) -> None:
        current: dict[tuple[str, str], dict[str, str]] = {resource: {} for resource in self._settings}
        for (resource_type, resource_name, name), value in self._image.configs.items():
            if resource_type in ("topic", "broker", "group"):
                current.setdefault((resource_type, resource_name), {})[name] = value
        for resource, settings in current.items():
            if settings != self._settings.get(resource):
                observe_settings(self._node, *resource, settings)
        self._settings = current
        self._configs_version = self._image.configs_version
