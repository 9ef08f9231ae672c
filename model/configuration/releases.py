"""What each release of Kafka offers, validates and has on by default. `TABLE` is the table.

A run names its release in the property `KAFKA_VERSION`. The names, defaults and valid values of the settings of
brokers, topics and groups are in `known.definitions`, under the same names of releases.

tests/conformance/test_releases.py compares the table with the jars of each release.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import NamedTuple

from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.model.configuration.known import GROUP_PROTOCOLS, KAFKA_VERSION, TRANSACTION_VERSION, version_of

SHARE_FEATURE = "share.version"
ELR_FEATURE = "eligible.leader.replicas.version"
_ELR, _PREVOTE = "eligible.leader.replicas.enable", "fencepost.raft.prevote"
_ASSIGNMENT_INTERVAL = "group.consumer.assignment.interval.ms"


class Levels(NamedTuple):
    """The levels of a feature (KIP-584): the one of a new cluster, and the highest."""

    default: int
    highest: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Release:
    """A release of Apache Kafka, as the simulated cluster behaves.

    name: its major and minor number.
    modes: those of Fencepost's that it can run in.
    metadata_version: the level of the feature metadata.version in a new cluster.
    features: its other features, without that of the quorum.
    defaults: the model's properties that have another value in this release, unless the user sets them.
    last_versions: the last version of each request, if the simulated brokers know a later one.
    demands_equal_nonce: the last message of a SCRAM login must have the server's nonce, and nothing in front of it.
    """

    name: str
    modes: tuple[Mode, ...]
    metadata_version: int
    features: Mapping[str, Levels]
    defaults: Mapping[str, str]
    last_versions: Mapping[str, int]
    demands_equal_nonce: bool

    @property
    def has_share_groups(self) -> bool:
        """Whether it can have share groups (KIP-932). In 4.1 they are a preview, which an operator must switch on."""
        return SHARE_FEATURE in self.features

    def with_defaults(self, given: Mapping[str, str]) -> dict[str, str]:
        """Return the properties of servers with this release's defaults. Raises InputError for a feature it lacks."""
        if (lacked := self.lacked(given)) is not None:
            raise InputError(f"{lacked}={given[lacked]}: Kafka {self.name} does not have this; use --kafka-version 4.0")
        return {**self.defaults, **given}

    def lacked(self, given: Mapping[str, str]) -> str | None:
        """Return the first of these properties that switches on a feature which the release does not have."""
        if given.get(_ELR, "").lower() == "true" and ELR_FEATURE not in self.features:
            return _ELR
        if given.get(TRANSACTION_VERSION) == "2" and TRANSACTION_VERSION not in self.features:
            return TRANSACTION_VERSION
        return None


_3_9 = Release(
    name="3.9",
    modes=("kraft", "zk", "migration"),
    metadata_version=21,
    features={},
    defaults={_PREVOTE: "false", TRANSACTION_VERSION: "1", GROUP_PROTOCOLS: "classic", _ASSIGNMENT_INTERVAL: "0"},
    last_versions={
        "AlterPartitionReassignments": 0,
        "ConsumerGroupDescribe": 0,
        "ConsumerGroupHeartbeat": 0,
        "DescribeCluster": 1,
        "DescribeGroups": 5,
        "EndTxn": 4,
        "Fetch": 17,
        "ListOffsets": 9,
        "ListTransactions": 1,
        "Metadata": 12,
        "OffsetCommit": 9,
        "OffsetFetch": 9,
        "Produce": 11,
        "TxnOffsetCommit": 4,
        "UpdateFeatures": 1,
    },
    demands_equal_nonce=False,
)
#: Pre-vote (KIP-996), the consumer protocol (KIP-848) and version 2 of transactions (KIP-890).
_4_0 = Release(
    name="4.0",
    modes=("kraft",),
    metadata_version=25,
    features={"group.version": Levels(1, 1), TRANSACTION_VERSION: Levels(2, 2), ELR_FEATURE: Levels(0, 1)},
    defaults={_ASSIGNMENT_INTERVAL: "0"},
    last_versions={
        "AlterPartitionReassignments": 0,
        "Fetch": 17,
        "ListOffsets": 10,
        "ListTransactions": 1,
        "OffsetCommit": 9,
        "OffsetFetch": 9,
        "Produce": 12,
    },
    demands_equal_nonce=True,
)
#: Eligible leader replicas (KIP-966).
_4_1 = replace(
    _4_0,
    name="4.1",
    metadata_version=27,
    features={**_4_0.features, ELR_FEATURE: Levels(1, 1), SHARE_FEATURE: Levels(0, 1)},
    defaults={**_4_0.defaults, _ELR: "true", "group.share.assignment.interval.ms": "0"},
    last_versions={
        "DescribeShareGroupOffsets": 0,
        "ListOffsets": 10,
        "OffsetCommit": 9,
        "OffsetFetch": 9,
        "ShareAcknowledge": 1,
        "ShareFetch": 1,
    },
)
#: Share groups (KIP-932). Streams groups (KIP-1071) are not modelled.
_4_2 = replace(
    _4_1,
    name="4.2",
    metadata_version=29,
    features={**_4_1.features, SHARE_FEATURE: Levels(1, 1), "streams.version": Levels(1, 1)},
    last_versions={},
)
#: A coordinator waits between the assignments of a group.
_4_3 = replace(_4_2, name="4.3", metadata_version=30, defaults={_ELR: "true"})
_4_4 = replace(_4_3, name="4.4", metadata_version=33, features={**_4_3.features, SHARE_FEATURE: Levels(2, 2)})

TABLE = {release.name: release for release in (_3_9, _4_0, _4_1, _4_2, _4_3, _4_4)}
NEWEST = _4_4
#: By mode, the release that real clients meet unless the user names one.
FOR_REAL_CLIENTS = {"kraft": _4_1, "zk": _3_9}


def listed_release(version: str | None) -> Release | None:
    """Return the release of the table that a version such as "4.4.0" belongs to, or None."""
    numbers = version_of(version)
    return None if numbers is None else TABLE.get("{}.{}".format(*numbers))


def nearest_release(version: tuple[int, int], given: Mapping[str, str]) -> Release:
    """Return the newest release that is not newer than this major and minor number, or else the oldest.

    given: the cluster's properties. A release that lacks one of their features is left out.
    """
    fitting = [release for release in TABLE.values() if release.lacked(given) is None]
    return next(
        (release for release in reversed(fitting) if (version_of(release.name) or version) <= version), fitting[0]
    )


def named_release(version: str, mode: Mode, option: str = "--kafka-version") -> Release:
    """Return the release that a user has named. Raises InputError if the table lacks it, or it lacks the mode."""
    release = listed_release(version)
    if release is None:
        *older, newest = TABLE
        raise InputError(f"{option} {version:.60}: the simulated cluster can be {', '.join(older)} or {newest}")
    if mode not in release.modes:
        raise InputError(f"{option} {version:.60}: Kafka 4.0 and later have no ZooKeeper mode; give {_3_9.name}")
    return release


def release_in(properties: Mapping[str, str], mode: Mode) -> Release | None:
    """Return the release that a spec's properties name, if any. Raises InputError like `named_release`."""
    return named_release(properties[KAFKA_VERSION], mode, KAFKA_VERSION) if KAFKA_VERSION in properties else None
