"""Suspends a rule while a step of a procedure has made its assumption false.

Example: NoEarlyTimeout compares the removal of a follower with replica.lag.time.max.ms of the history's header. After a
step has restarted broker 2 with a shorter time, the rule does not apply to broker 2. It still applies to the others.

The rules about records and offsets are never suspended, and the result lists each suspension.
"""

from collections.abc import Collection
from dataclasses import dataclass
from fnmatch import fnmatchcase

from fencepost.checkers.core.rule import MIGRATION, Assumption, Rule
from fencepost.checkers.policy.damage import METADATA_FILES
from fencepost.checkers.policy.operator_steps import LOSS_RULES
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header

_OWN_LOG = "another metadata log was in use"
_PRE_VOTE = "fencepost.raft.prevote"
STABILITY = ("NoNeedlessDisruption", "LeaderStability")
#: These demand that running nodes form a cluster in time, without waiting for the end of the run.
_IN_TIME = (
    *("ControllerBoundedTime", "UnfencedBoundedTime", "LeaderBoundedTime", "IsrBoundedTime", "CoordinatorBoundedTime"),
    *("CommitBoundedTime", "StaleLeaderBoundedTime", "DualWriteBoundedTime", "AcceptedOperationEnds", "NoFalseRefusal"),
    *("PreferredLeaderRestored", "NoLastingFailure", "SettingsBoundedTime", *STABILITY),
)
#: These compare the elections, logs and metadata of different nodes.
_OF_ONE_LOG = (
    *("ElectionSafety", "SingleLeader", "SingleControllerPerEpoch", "ControllerStateIsPrefix", "NoSupersededRole"),
    *("LogMatching", "ConsistentCommittedData", "MonotonicHighWatermark", "SnapshotEquivalence", "NoStaleAuthority"),
    *("StateMachineDeterminism", "MetadataLogMatching", "MetadataMatchesRecords", "BootstrapRecordsPresent"),
    *("NoSplitBrain", "ZkOneLeaderPerEpoch", "ZkLogMatching", "ZkTotalOrder"),
)
#: A pattern of settings -> the rules that take their values from the header. `BrokerSettings` knows the defaults of
#: topics for each broker, and the limits of recovery are those of the slowest node.
_READERS = {
    "broker.session.timeout.ms": ("NoEarlyTimeout", "NoSpuriousFencing", "NoNeedlessDisruption"),
    "broker.heartbeat.interval.ms": ("NoNeedlessDisruption",),
    "controller.quorum.*": ("StaleLeaderBoundedTime", "VoterAdditionEnds", *STABILITY),
    _PRE_VOTE: STABILITY,
    "replica.*.ms": ("NoEarlyTimeout", "LaggingFollowerRemoved", "NoNeedlessDisruption"),
    "zookeeper.session.timeout.ms": ("NoNeedlessDisruption",),
    "tickTime": ("NoNeedlessDisruption",),
    "*Limit": ("NoNeedlessDisruption",),
    "snapCount": ("ZkSnapshotsTaken",),
    "controlled.shutdown.enable": ("ShutdownIsControlled",),
    "auto.leader.rebalance.enable": ("PreferredLeaderRestored",),
    "leader.imbalance.*": ("PreferredLeaderRestored",),
    "unclean.leader.election.enable": ("ElectionIsClean",),
    "authorizer.class.name": ("AclEnforced", "DenialEnforced", "AclsConsulted", "NoFalseRefusal"),
    "allow.everyone.if.no.acl.found": ("AclEnforced", "NoFalseRefusal"),
    "super.users": ("AclEnforced", "DenialEnforced", "AclsConsulted"),
    "offsets.retention.*": ("OffsetKeptForRetention",),
    "log.retention.check.interval.ms": ("ExpiredRecordsDeleted", "TieringCatchesUp"),
    "producer.id.expiration.ms": ("ProducerKeptUntilExpiry",),
    "group.consumer.*": ("SilentMemberRemoved", "NoEarlyTimeout", "GroupResponseIsTrue"),
    "group.share.[!a]*": ("ShareLockEnds", "ShareDeliveryLimit"),
    "transaction.partition.verification.enable": ("WrittenOnlyIfAdded",),
    "transaction*.ms": ("NoHangingTransaction", "TxnEventuallyEnds"),
}
_AT_THE_END = (
    *("EventuallyLeaderElected", "ControllerAvailability", "EventuallyMetadataConverges", "EventuallyUnfenced"),
    *("LiveBrokerEventuallyRegistered", "IsrEventuallyConverges"),
)
_OF_FILES = (
    *(rule for rules in _READERS.values() for rule in rules),
    *("AcksAllNeedsMinIsr", "HighWatermarkNeedsMinIsr", "OnlyExpiredPrefixDeleted", "SyncedRecordsSurvive"),
    *("DecidedBeforeUsed", "MajorityReachedHighWatermark", "NoSnapshotWhileStarting", *_IN_TIME),
)
#: Release 0.5.0 recorded only the words of a step. Its verb -> the rules that need to know more.
_UNRECORDED = {
    **dict.fromkeys(("stop", "kill", "remove", "wipe"), (*_AT_THE_END, *STABILITY)),
    **dict.fromkeys(("start", "restart"), _OF_FILES),
    **dict.fromkeys(("add", "format"), (*_OF_FILES, *_OF_ONE_LOG)),
    "restore": ("LogStateMatchesLog", "LeaderCompleteness", "ZkCommittedTxnDurable", *_OF_ONE_LOG, *STABILITY),
}
_UNRECORDED_IN_MIGRATION = ("MonotonicEpoch", "NoStaleAuthority", "NoStrayReplica", *_AT_THE_END)


@dataclass(slots=True)
class Suspension:
    """Some rules do not apply from one event to another.

    node: the only server that they do not apply to, or None for all.
    why: a clause that can follow "because".
    """

    rules: Collection[str]
    node: int | None
    why: str
    start: Event
    end: Event | None = None


class Suspensions:
    """Derives the suspensions from the nodes' files and disks. In a run without steps, it gets no events."""

    def __init__(self, header: Header) -> None:
        kinds = (
            (ev.NodeConfigured, ev.NodeStopped, ev.DiskFormatted, ev.DiskLost)
            if header.offers(ev.NodeConfigured.F)
            else (ev.StepBegan,)
        )
        self.consumes = frozenset(kind.F for kind in kinds if header.steps)
        self.all: list[Suspension] = []
        self._header = header
        self._open: dict[tuple[int | None, str], Suspension] = {}
        #: The file of each running server, and the cluster of the first.
        self._files: dict[int, ev.NodeConfigured] = {}
        self._cluster: str | None = None

    def of(self, rule: Rule) -> list[Suspension]:
        """Return the suspensions of a rule so far."""
        if not self.all or (Assumption.RECORDS in rule.assumes and rule.name in (*LOSS_RULES, *_OF_ONE_LOG)):
            return []  # The rules of partitions share some names with those of the quorum.
        return [suspension for suspension in self.all if rule.name in suspension.rules]

    def take(self, event: Event) -> None:
        """Take an event of `consumes`."""
        match event:
            case ev.StepBegan() if event.verb != "wait":
                rules = (
                    *_UNRECORDED.get(event.verb, ()),
                    *(_UNRECORDED_IN_MIGRATION if self._header.mode == MIGRATION else ()),
                )
                self.all.append(
                    Suspension(rules, None, "the release that wrote this history recorded too little", event)
                )
            case ev.NodeConfigured():
                self._on_file(event)
            case ev.NodeStopped() if (file := self._files.pop(event.node, None)) is not None:
                for name in file.properties:
                    self._update(event.node, f"{name} differs", (), event)
                self._compare_lists(event)
            case ev.DiskFormatted():
                self._update(event.node, _OWN_LOG, _OF_ONE_LOG, event)
            case ev.DiskLost(wiped=True) if event.key in METADATA_FILES:
                self._update(event.node, _OWN_LOG, (), event)

    def _on_file(self, file: ev.NodeConfigured) -> None:
        self._cluster = self._cluster or file.cluster
        peers = [
            other for other in self._files.values() if other.voters and _is_zookeeper(other) == _is_zookeeper(file)
        ]
        is_apart = bool(file.voters and peers) and all(set(other.voters).isdisjoint(file.voters) for other in peers)
        if is_apart or file.cluster != self._cluster:
            self._update(file.node, _OWN_LOG, (*_OF_ONE_LOG, *_IN_TIME), file)
        self._files[file.node] = file
        for name, value in file.properties.items():
            if (name, value) == (_PRE_VOTE, "true"):
                continue  # It only makes elections rarer.
            rules = [rule for pattern, rules in _READERS.items() if fnmatchcase(name, pattern) for rule in rules]
            self._update(file.node, f"{name} differs", rules, file)
        self._compare_lists(file)

    def _compare_lists(self, event: Event) -> None:
        lists = {(_is_zookeeper(file), *file.voters) for file in self._files.values() if file.voters}
        differ = len(lists) > len({is_zookeeper for is_zookeeper, *_ in sorted(lists)})
        self._update(None, "the nodes list different voters or servers", _IN_TIME if differ else (), event)

    def _update(self, node: int | None, why: str, rules: Collection[str], event: Event) -> None:
        """Begin a suspension unless it is in force, or end it if there are no rules."""
        if rules and (node, why) not in self._open:
            self.all.append(Suspension(rules, node, why, event))
            self._open[node, why] = self.all[-1]
        elif not rules and (node, why) in self._open:
            self._open.pop((node, why)).end = event


def _is_zookeeper(file: ev.NodeConfigured) -> bool:
    return "zookeeper" in file.roles
