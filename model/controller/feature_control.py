"""The levels of features, and the nodes that support them (FeatureControlManager, KIP-584, KIP-778).

Only a procedure that changes a release or a level uses this. Otherwise all nodes support all levels.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from fencepost.model.configuration.features import (
    FEATURES,
    LEVEL_NAMES,
    METADATA_VERSION,
    WITH_CONTROLLERS,
    WITH_ELR,
    changes_format,
    level_words,
)
from fencepost.model.configuration.releases import ELR_FEATURE
from fencepost.model.controller.configuration_control import MIN_INSYNC_REPLICAS, ConfigurationControl
from fencepost.model.metadata.image import MetadataImage, support_key
from fencepost.model.metadata.records import ConfigRecord, FeatureLevelRecord, SupportedLevelRecord

BROKER, CONTROLLER = "broker", "controller"


def unsupported_level(image: MetadataImage, supported: Mapping[str, int]) -> str | None:
    """Name a finalized level that is above those that a node supports, if there is one."""
    levels = ((feature, image.level(feature)) for feature in FEATURES)
    return next((level_words(feature, level) for feature, level in levels if level > supported[feature]), None)


def support_records(image: MetadataImage, role: str, node_id: int, supported: Mapping[str, int]) -> list[Any]:
    """Return the records after which the image has these levels for a node."""
    return [
        SupportedLevelRecord(role, node_id, feature, level)
        for feature, level in supported.items()
        if image.scalars.get(support_key(role, node_id, feature), 0) != level
    ]


class FeatureControl:
    """Checks UpdateFeatures against the optimistic image. supported: this controller's highest levels."""

    def __init__(
        self, node_id: int, supported: Mapping[str, int], image: MetadataImage, configuration: ConfigurationControl
    ) -> None:
        self._node_id, self._supported, self._image, self._configuration = node_id, supported, image, configuration

    def refusals(
        self, feature: str, level: int, current: int, is_upgrade: bool, voters: Sequence[int]
    ) -> Iterator[str]:
        """Yield the reasons for INVALID_UPDATE_VERSION, in Kafka's order. voters: those of a static quorum."""
        wanted = level_words(feature, level)
        if level > self._supported[feature]:
            yield f"the active controller {self._node_id} does not support {wanted}"
        yield from self._of_other_nodes(feature, level, voters)
        if level != current and is_upgrade != (level > current):
            yield f"the level is {level_words(feature, current)}, so that is no {'up' if is_upgrade else 'down'}grade"
        if feature == METADATA_VERSION and changes_format(level, current):
            yield f"the metadata's format has changed between {LEVEL_NAMES[level]} and {LEVEL_NAMES[current]}"
        if feature == ELR_FEATURE and level and self._image.level(METADATA_VERSION) < WITH_ELR:
            yield f"{wanted} needs {level_words(METADATA_VERSION, WITH_ELR)}"

    def _of_other_nodes(self, feature: str, level: int, voters: Sequence[int]) -> Iterator[str]:
        image, nodes = self._image, [(BROKER, broker_id) for broker_id in sorted(self._image.brokers)]
        if image.level(METADATA_VERSION) >= WITH_CONTROLLERS:
            registered = image.registered_controllers()
            nodes += [(CONTROLLER, node_id) for node_id in registered if node_id != self._node_id]
            for voter in voters:
                if voter not in (*registered, self._node_id):
                    yield f"controller {voter} has not registered"
        for role, node_id in nodes:
            if level > image.scalars.get(support_key(role, node_id, feature), 0):
                yield f"{role} {node_id} has registered without support for {level_words(feature, level)}"

    def records(self, feature: str, level: int) -> list[Any]:
        """Return the batch that changes a level. Eligible leader replicas get one minimum for the whole cluster."""
        records: list[Any] = []
        if feature == ELR_FEATURE and level:
            owners = sorted(key[1] for key in self._image.configs if key[::2] == ("broker", MIN_INSYNC_REPLICAS))
            if "" not in owners:
                minimum = str(self._configuration.default_min_insync_replicas())
                records.append(ConfigRecord("broker", "", MIN_INSYNC_REPLICAS, minimum))
            records += [ConfigRecord("broker", owner, MIN_INSYNC_REPLICAS, None) for owner in owners if owner]
        return [*records, FeatureLevelRecord(feature, level)]
