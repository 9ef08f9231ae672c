"""The opt-in features that some seeds of the default campaign use, so that a campaign leaves none untested.

A campaign is many simulated runs, one for each seed. Some features of Kafka are off by default, or need kinds of fault
that `--faults all` leaves out. The tables here give them to fixed seeds; the cluster's generator applies them.

The seed's remainder when divided by 25 decides. Example: the KRaft seeds 12, 37 and 62 add and remove voters. A seed
has at most one feature.
"""

from enum import Enum, auto


class Feature(Enum):
    """What a seed adds to the generated cluster."""

    VOTER_CHANGES = auto()
    #: Stalled threads, an exception in the controller, and the failure of one log directory of several.
    PARTIAL_FAILURES = auto()
    TRANSACTIONS = auto()
    OFFSETS_IN_ZOOKEEPER = auto()
    #: So short, by time or by size, that records expire many times in a run.
    RETENTION = auto()


_ROUND_SEEDS = 25
#: By mode, the feature of each remainder. None is 1 or 3 modulo 5: those seeds run hand-written fault sequences, while
#: the others get random faults, which suit any cluster.
_FEATURES: dict[str, dict[int, Feature]] = {
    "kraft": {
        **dict.fromkeys((12, 15, 19, 22), Feature.VOTER_CHANGES),
        **dict.fromkeys((14, 24), Feature.PARTIAL_FAILURES),
        **dict.fromkeys((17, 20), Feature.RETENTION),
    },
    "zk": {
        **dict.fromkeys((12, 19, 22), Feature.TRANSACTIONS),
        **dict.fromkeys((14, 24), Feature.PARTIAL_FAILURES),
        15: Feature.OFFSETS_IN_ZOOKEEPER,
        **dict.fromkeys((17, 20), Feature.RETENTION),
    },
    "migration": {
        **dict.fromkeys((12, 19, 22), Feature.TRANSACTIONS),
        14: Feature.PARTIAL_FAILURES,
        17: Feature.RETENTION,
    },
}
VOTER_KINDS = ("add-controller", "remove-controller", "move-controller")
_STALLS = ("late-timers", "full-queue")
_KINDS: dict[tuple[str, Feature | None], tuple[str, ...]] = {
    ("kraft", Feature.VOTER_CHANGES): VOTER_KINDS,
    ("kraft", Feature.PARTIAL_FAILURES): (*_STALLS, "controller-exception", "log-directory-failure"),
    ("zk", Feature.PARTIAL_FAILURES): (*_STALLS, "log-directory-failure"),
    ("migration", Feature.PARTIAL_FAILURES): (*_STALLS, "controller-exception"),
}


def feature_of(mode: str, seed: int) -> Feature | None:
    """Return the feature that a seed uses if it generates its cluster."""
    return _FEATURES[mode].get(seed % _ROUND_SEEDS)


def kinds_of_seed(mode: str, seed: int) -> tuple[str, ...]:
    """Return the opt-in kinds of fault that the seed's feature adds to `--faults all`."""
    return _KINDS.get((mode, feature_of(mode, seed)), ())


def kinds_of_features(mode: str) -> tuple[str, ...]:
    """Return the opt-in kinds of fault that any seed adds."""
    return tuple(dict.fromkeys(kind for seed in _FEATURES[mode] for kind in kinds_of_seed(mode, seed)))
