"""The opt-in features that some seeds of the default campaign use, so that a campaign leaves none untested.

A campaign is many simulated runs, one for each seed. Some features of Kafka are off by default, or need kinds of fault
that `--faults all` leaves out. The table here says how often a seed has each; the cluster's generator applies them.

A feature of "one in 4" goes to a random one of the first four seeds, to one of the next four, and so on. So even a
short campaign has it, and it meets every other feature sooner or later. The seeds that repeat a single hand-written
sequence of faults are not counted, and have no feature.
"""

from collections.abc import Collection
from enum import Enum, auto

from fencepost.histories.modes import Mode
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import Stressed
from fencepost.nemesis.generators.registry import ROUND, SINGLE_SEED
from fencepost.nemesis.generators.role_episodes import WITH_TRANSACTIONS, WITH_VOTER_CHANGES
from fencepost.nemesis.generators.themes import PERIOD, Theme
from fencepost.nemesis.kinds.store import STORE_KINDS


class Feature(Enum):
    """An opt-in feature, such as transactions, that a seed can add to its generated cluster."""

    VOTER_CHANGES = auto()
    #: Stalled threads, an exception in the controller, and the failure of one log directory of several.
    PARTIAL_FAILURES = auto()
    TRANSACTIONS = auto()
    SHARE_GROUPS = auto()
    TIERED_STORAGE = auto()
    OFFSETS_IN_ZOOKEEPER = auto()
    #: So short, by time or by size, that records expire many times in a run.
    RETENTION = auto()
    #: A fetch or a load gets only a batch or two, so that it takes many steps to catch up.
    SMALL_LIMITS = auto()
    ELIGIBLE_LEADERS = auto()
    #: Followers truncate before they fetch, as until Kafka 2.7.
    OLD_FETCHERS = auto()
    #: Servers need time for their work, so requests queue up. The rules that need exact timing are then not checked.
    SLOW_WORK = auto()
    RACKS = auto()
    ROLLBACK = auto()
    #: The settings of topics and brokers change while the cluster runs.
    CHANGED_SETTINGS = auto()
    #: Tombstones and markers expire, and one copy may be enough. Kafka then survives no outage, so faults move roles.
    FRAGILE_SETTINGS = auto()
    #: All brokers' clocks leap ahead, so that the times in minutes and hours expire.
    CLOCK_LEAP = auto()
    #: Offsets are kept for a minute, and the clocks leap past that several times.
    OFFSET_EXPIRY = auto()
    #: Requests are held while a role moves away and back. Consumers give them up before their sessions expire.
    LATE_REQUESTS = auto()
    #: The quorum and the ensemble have more than three servers, so two can miss the same commits.
    LARGE_QUORUM = auto()
    #: Nodes return in another order than they left, slowly, or for a second time.
    UNEVEN_RETURNS = auto()
    #: A partition is reassigned while its replicas stop one after the other.
    MOVES_DURING_OUTAGE = auto()
    #: Brokers are removed, and unregistered while they run.
    BROKER_REMOVALS = auto()
    #: Members of the consumer protocol subscribe by a regular expression.
    REGEX_SUBSCRIPTIONS = auto()
    #: Messages are reset, held or dropped because their purpose is rare.
    RARE_MESSAGES = auto()
    #: Records have repeated keys, tombstones, timestamps out of order, or sizes near the limit.
    USER_RECORDS = auto()
    #: Servers start, and coordinators load, on disks that are slow or fail.
    BAD_DISKS = auto()


#: Whole Kafka has no such clients or setting, and its work takes no time.
ONLY_IN_MODEL = (Feature.OFFSETS_IN_ZOOKEEPER, Feature.OLD_FETCHERS, Feature.SLOW_WORK)
_IN_EVERY_MODE = {
    Feature.RARE_MESSAGES: 2,
    Feature.PARTIAL_FAILURES: 6,
    Feature.RETENTION: 6,
    Feature.SMALL_LIMITS: 3,
    Feature.RACKS: 8,
    Feature.SLOW_WORK: 12,
    Feature.CHANGED_SETTINGS: 4,
    Feature.CLOCK_LEAP: 12,
    Feature.OFFSET_EXPIRY: 8,
    Feature.LATE_REQUESTS: 6,
    Feature.MOVES_DURING_OUTAGE: 10,
    Feature.LARGE_QUORUM: 6,
    Feature.UNEVEN_RETURNS: 8,
    Feature.USER_RECORDS: 6,
    Feature.BAD_DISKS: 8,
}
_WITHOUT_RESTARTS = {Feature.FRAGILE_SETTINGS: 12}
#: By mode, one in how many seeds has each feature.
_ONE_IN: dict[str, dict[Feature, int]] = {
    "kraft": _IN_EVERY_MODE
    | _WITHOUT_RESTARTS
    | {Feature.VOTER_CHANGES: 4, Feature.TRANSACTIONS: 2, Feature.SHARE_GROUPS: 8, Feature.ELIGIBLE_LEADERS: 4}
    | {Feature.TIERED_STORAGE: 10, Feature.BROKER_REMOVALS: 8, Feature.REGEX_SUBSCRIPTIONS: 4},
    "zk": _IN_EVERY_MODE
    | _WITHOUT_RESTARTS
    | {Feature.TRANSACTIONS: 4, Feature.OFFSETS_IN_ZOOKEEPER: 8, Feature.OLD_FETCHERS: 4},
    "migration": _IN_EVERY_MODE | {Feature.TRANSACTIONS: 6, Feature.ROLLBACK: 3},
}
#: The feature that a seed always has, by its place in the period of the themes.
_OF_THEMES = {Theme.PRODUCER.value: Feature.TRANSACTIONS}
_OF_ROLE_SEEDS = {WITH_TRANSACTIONS: Feature.TRANSACTIONS, WITH_VOTER_CHANGES: Feature.VOTER_CHANGES}
VOTER_KINDS = ("add-controller", "remove-controller", "move-controller")
_STALLS = ("late-timers", "full-queue")
_KINDS: dict[str, dict[Feature, tuple[str, ...]]] = {
    "kraft": {
        Feature.VOTER_CHANGES: VOTER_KINDS,
        Feature.TIERED_STORAGE: STORE_KINDS,
        Feature.BROKER_REMOVALS: ("remove-broker", "unregister-broker"),
        Feature.PARTIAL_FAILURES: (*_STALLS, "controller-exception", "log-directory-failure"),
    },
    "zk": {Feature.PARTIAL_FAILURES: (*_STALLS, "log-directory-failure")},
    "migration": {Feature.PARTIAL_FAILURES: (*_STALLS, "controller-exception"), Feature.ROLLBACK: ("roll-back",)},
}
#: The protocol in which a feature has its effect. Transactions have groups of faults of their own.
_STRESSED = {
    Feature.VOTER_CHANGES: Stressed.QUORUM,
    Feature.PARTIAL_FAILURES: Stressed.CONTROLLER,
    Feature.RETENTION: Stressed.REPLICAS,
    Feature.TIERED_STORAGE: Stressed.REPLICAS,
    Feature.SMALL_LIMITS: Stressed.REPLICAS,
    Feature.ELIGIBLE_LEADERS: Stressed.REPLICAS,
    Feature.OLD_FETCHERS: Stressed.REPLICAS,
}


def features_of(mode: Mode, seed: int) -> list[Feature]:
    """Return the features that a seed uses if it generates its cluster."""
    rounds, turn = divmod(seed, len(ROUND))
    if ROUND[turn] == SINGLE_SEED:
        return []
    place = seed - rounds * ROUND.count(SINGLE_SEED) - ROUND[:turn].count(SINGLE_SEED)
    return [
        feature
        for feature, one_in in _ONE_IN[mode].items()
        if Stream(place // one_in, feature.name).below(one_in) == place % one_in
        or (feature == _OF_THEMES.get(seed % PERIOD))
        or (feature == _OF_ROLE_SEEDS.get(seed % PERIOD) and mode != "migration")
    ]


def kinds_of_features(mode: Mode, features: Collection[Feature] = tuple(Feature)) -> tuple[str, ...]:
    """Return the kinds of fault that these features add to `--faults all`; by default, those of any seed."""
    return tuple(kind for feature, kinds in _KINDS[mode].items() if feature in features for kind in kinds)


def stressed_by(features: Collection[Feature]) -> tuple[Stressed, ...]:
    """Return the protocols that faults must hit for these features to matter."""
    return tuple(_STRESSED[feature] for feature in features if feature in _STRESSED)
