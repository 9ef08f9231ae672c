"""The levels of Kafka's features (KIP-584, KIP-778): their names, what they bring, and which release supports them.

The source is MetadataVersion.java, and the classes of the other features beside it.
"""

import re

from fencepost.model.configuration.cluster.precedence import ELR
from fencepost.model.configuration.known import GROUP_PROTOCOLS, TRANSACTION_VERSION
from fencepost.model.configuration.releases import ELR_FEATURE, SHARE_FEATURE, TABLE, Release

METADATA_VERSION, KRAFT_VERSION = "metadata.version", "kraft.version"
#: The features whose level can change in a simulation.
CHANGEABLE = (METADATA_VERSION, KRAFT_VERSION, ELR_FEATURE)
FEATURES = tuple(dict.fromkeys((*CHANGEABLE, *(name for release in TABLE.values() for name in release.features))))

#: A release -> the number of levels of metadata.version that it has added, from level 8 on.
_ADDED = {"3.4": 1, "3.5": 3, "3.6": 3, "3.7": 5, "3.8": 1, "3.9": 1, "4.0": 4, "4.1": 2, "4.2": 2, "4.3": 1, "4.4": 3}
LEVEL_NAMES = dict(
    enumerate(("3.3-IV3", *(f"{name}-IV{number}" for name, count in _ADDED.items() for number in range(count))), 7)
)
#: These change the format of the metadata, so no downgrade passes them.
_NEW_FORMATS = (8, 11, 13, 14, 15, 17, 23, 30, 32, 33)
#: Below it, each shrink of an ISR raises the leader epoch, and below 10 a fetch has no broker epoch.
LOWEST_SIMULATED = 12
#: The levels from which controllers register, brokers can have several log directories, a quorum can be dynamic, and
#: the records have eligible leader replicas.
WITH_CONTROLLERS, WITH_DIRECTORIES, WITH_DYNAMIC_QUORUM, WITH_ELR = 15, 17, 21, 23
#: A feature -> the lowest metadata.version at which the storage tool switches it on.
FORMATTED_FROM = {
    "group.version": 22,
    TRANSACTION_VERSION: 24,
    ELR_FEATURE: 26,
    SHARE_FEATURE: 28,
    "streams.version": 29,
}


def metadata_level(text: str) -> int | None:
    """Return the level of a metadata.version such as "3.9-IV0" or "21", or the last of "3.9". None if there is none."""
    text = text.strip()
    if match := re.fullmatch(r"(\d\.\d{1,2})(?:\.\d{1,2})?", text, re.ASCII):
        return max((level for level, name in LEVEL_NAMES.items() if name.startswith(f"{match[1]}-")), default=None)
    return next((level for level, name in LEVEL_NAMES.items() if text in (name, str(level))), None)


def level_words(feature: str, level: int) -> str:
    """Name a level as Kafka's tools take it, such as "metadata.version=3.9-IV0"."""
    return f"{feature}={LEVEL_NAMES.get(level, level) if feature == METADATA_VERSION else level}"


def changes_format(lower: int, higher: int) -> bool:
    """Return whether the metadata's format changes between two levels of metadata.version."""
    return any(lower < level <= higher for level in _NEW_FORMATS)


def supported_levels(release: Release) -> dict[str, int]:
    """Return the highest level of each feature that a release supports. It supports each simulated lower one too."""
    others = {name: levels.highest for name, levels in release.features.items()}
    return dict.fromkeys(FEATURES, 0) | {METADATA_VERSION: release.metadata_version, KRAFT_VERSION: 1, **others}


def settings_at(level: int) -> dict[str, str]:
    """Return the settings that stand for the features which a cluster formatted at this metadata.version lacks."""
    off = {
        "group.version": {GROUP_PROTOCOLS: "classic"},
        TRANSACTION_VERSION: {TRANSACTION_VERSION: "1"},
        ELR_FEATURE: {ELR: "false"},
    }
    return {
        name: value for feature, own in off.items() if level < FORMATTED_FROM[feature] for name, value in own.items()
    }
