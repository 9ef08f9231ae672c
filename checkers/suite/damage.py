"""The account of damage: what known flaws, losses by design and the user's settings have done to a run.

One flaw of Kafka often breaks many rules. The account separates those consequences from new bugs: a violation that an
entry *covers* is attributed to the entry's cause, and any other violation is new. An entry has a cause, a subject (the
damaged object), an extent, and the event that proves it.

Example: GAP-AFTER-ROLL lets broker 2 lead orders-0 in epoch 3 without the offsets from 40 on. That entry covers the
loss of offsets 40 to 44 of epoch 2, and a consumer that has read them. It does not cover a write that broker 2
acknowledges at offset 40, nor a stuck ISR.

`harness/judging/damage` makes the account from a history.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cache
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Offsets, ViolationId
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.suite.layers import is_deadline
from fencepost.checkers.suite.registry import CHECKERS

#: The subject of the violations that name no partition, group or topic.
QUORUM = "(quorum)"


class DamageKind(Enum):
    """What is wrong with an entry's subject. The kind decides which rules the entry covers, and when it has healed."""

    #: A replica's log differs from its leader's, and fetching does not repair that.
    REPLICA = auto()
    #: A replica may be elected, although it lacks the end of the committed log.
    CANDIDATE = auto()
    #: A partition has lost committed records.
    RECORDS = auto()
    #: A partition does not serve its clients. The groups and transactional ids that need it get such an entry too.
    PARTITION = auto()
    #: A broker does not return.
    BROKER = auto()
    #: The coordinator of a partition serves another state than its log has.
    COORDINATOR = auto()
    #: A group has wrong members, or a wrong assignment.
    GROUP = auto()
    #: What a coordinator had stored for a group or a transactional id is gone.
    STORED_STATE = auto()
    #: A transaction has ended differently in its partitions, or not at all in one.
    TRANSACTION = auto()
    #: The quorum commits nothing.
    CONTROLLER = auto()
    #: The migration driver has stopped, so the brokers in ZooKeeper mode get no metadata.
    DRIVER = auto()
    #: The quorum has lost committed metadata, or has two logs.
    METADATA = auto()
    #: In a migration, ZooKeeper and the KRaft log differ in an entry: a topic's settings, a quota or an ACL.
    ENTRY = auto()
    #: A topic or a partition has gone back to an earlier one of its name.
    TOPIC = auto()


_OF_COORDINATORS = (ClaimKind.COMMITTED_OFFSETS, ClaimKind.CONSUMER_GROUPS, ClaimKind.TRANSACTIONS)
_OF_CLIENTS = (*_OF_COORDINATORS, ClaimKind.ACKNOWLEDGED_RECORDS, ClaimKind.SHARE_GROUPS)
_OF_METADATA = (ClaimKind.SINGLE_CONTROLLER, ClaimKind.EPOCH_FENCING, ClaimKind.METADATA_CONSISTENCY)
#: By kind of damage, the claims whose safety rules it can break. The other kinds only make a service unavailable.
_CLAIMS: Mapping[DamageKind, Collection[ClaimKind]] = {
    DamageKind.REPLICA: [ClaimKind.REPLICATED_LOGS],
    DamageKind.CANDIDATE: [ClaimKind.REPLICATED_LOGS],
    DamageKind.RECORDS: [ClaimKind.REPLICATED_LOGS, *_OF_CLIENTS],
    DamageKind.COORDINATOR: _OF_COORDINATORS,
    DamageKind.GROUP: [ClaimKind.CONSUMER_GROUPS],
    DamageKind.STORED_STATE: _OF_CLIENTS,
    DamageKind.TRANSACTION: [ClaimKind.TRANSACTIONS, ClaimKind.COMMITTED_OFFSETS, ClaimKind.SHARE_GROUPS],
    DamageKind.DRIVER: [ClaimKind.METADATA_CONSISTENCY],
    DamageKind.METADATA: [*_OF_METADATA, ClaimKind.REPLICATED_LOGS, ClaimKind.RECOVERY],
    DamageKind.ENTRY: [ClaimKind.METADATA_CONSISTENCY],
    DamageKind.TOPIC: [*_OF_METADATA, ClaimKind.REPLICATED_LOGS, *_OF_CLIENTS],
}
#: A partition with these kinds of damage still serves its clients, so they explain no missed deadline.
_OF_LOGS = (DamageKind.REPLICA, DamageKind.CANDIDATE, DamageKind.RECORDS)
#: Lost data does not return. So even after the subject has healed, these kinds cover a finding that cites an event from
#: before the healing.
_OF_LOSSES = (DamageKind.RECORDS, DamageKind.STORED_STATE)


@cache
def _claims_checked_by(rule_name: str) -> frozenset[ClaimKind]:
    return frozenset(
        checker.other_claims.get(rule, checker.claim)
        for checker in CHECKERS
        for rule in checker.rules
        if rule.name == rule_name
    )


@cache
def _needs_service(rule_name: str) -> bool:
    """Return whether a rule only demands that something is served or repaired."""
    stated = (rule.demands_service for checker in CHECKERS for rule in checker.rules if rule.name == rule_name)
    return next((demands for demands in stated if demands is not None), is_deadline(rule_name))


class Checked(NamedTuple):
    """The objects, times and records of one check, which is a violation or a client's operation.

    Entries of the account are matched against these fields.

    subjects: its partitions, groups, transactional ids and topics.
    began_us: the time of the earliest of `events`, which are the indexes of the events that it cites.
    writers: the transactional ids whose transactions it is about.
    """

    subjects: Collection[str | None]
    time_us: int
    began_us: int
    nodes: Collection[int | None] = ()
    events: Sequence[int] = ()
    offsets: Offsets | None = None
    writers: Collection[str | None] = ()


class Damage(NamedTuple):
    """One entry of the account.

    cause: the id of a flaw, the name of the reason of a loss by design, or a setting.
    kind: None if the flaw leaves no damage behind. The entry then only says which violation the flaw predicts.
    subject: a partition, a group, a transactional id, a topic, "broker 2", `QUORUM` or `WHOLE_CLUSTER`.
    proof: the index of the event that shows it.
    until_us: when it has healed.
    node, events: if given, it covers only what names this node, and cites an event with one of these indexes.
    offsets, epoch: of a log, it covers only the records at these offsets, of this leader epoch or an earlier one.
    writer: if given, the damaged transactional id. For other ids, the entry covers only delays, not wrong results.
    deleted_us: when the topic of lost records was deleted. A later topic of that name has the same offsets again.
    group: if given, it covers only what is about this group too.
    """

    cause: str
    kind: DamageKind | None
    subject: str
    proof: int
    since_us: int
    until_us: int = NEVER
    node: int | None = None
    events: range | None = None
    offsets: range | None = None
    epoch: int = NEVER
    writer: str | None = None
    deleted_us: int = NEVER
    group: str | None = None

    def covers(self, rule: str, finding: Checked) -> bool:
        """Return whether this kind of damage can break the rule, and the finding lies within the entry."""
        if self.kind is not None:
            is_of_claim = not _claims_checked_by(rule).isdisjoint(_CLAIMS.get(self.kind, ()))
            if not (is_of_claim or (self.kind not in _OF_LOGS and _needs_service(rule))):
                return False
            if finding.offsets is not None and self.kind not in (*_OF_LOGS, DamageKind.TOPIC):
                return False
        if self.writer and finding.writers and self.writer not in finding.writers and not _needs_service(rule):
            return False
        return self.reaches(finding)

    def reaches(self, checked: Checked) -> bool:
        """Return whether a check is about the entry's subject, and lies within its extent."""
        # A checker that has traced a finding to a loss cites that loss, even if the finding has an earlier time.
        cites_loss = self.kind is DamageKind.RECORDS and self.proof in checked.events
        if cites_loss and checked.offsets is None:
            return True
        if self.subject != WHOLE_CLUSTER and self.subject not in checked.subjects:
            return False
        if self.group is not None and self.group not in checked.subjects:
            return False
        if checked.time_us < self.since_us and not cites_loss:
            return False
        if self.node is not None and self.node not in checked.nodes:
            return False
        if self.events is not None and not any(index in self.events for index in checked.events):
            return False
        if checked.offsets is not None and self.offsets is not None:
            if self.kind is DamageKind.RECORDS:
                return checked.began_us <= self.deleted_us and self.has_taken(checked.offsets)
            if checked.offsets.first not in self.offsets:
                return False
        return (checked.began_us if self.kind in _OF_LOSSES else checked.time_us) <= self.until_us

    def has_taken(self, records: Offsets) -> bool:
        """Return whether all these records of the subject are among the lost ones."""
        if self.kind is not DamageKind.RECORDS or self.offsets is None:
            return False
        return records.first in self.offsets and records.last in self.offsets and records.epoch <= self.epoch

    def keeps_unread(self, subject: str) -> bool:
        """Return whether this damage can keep the clients from reading a subject at the end of the run.

        subject: that of a gap. It is `WHOLE_CLUSTER` if the final reads never took place, or came before the last
            writes. Any lasting outage can cause that.
        """
        is_lasting = self.until_us == NEVER and (self.events is None or NEVER in self.events)
        withholds = is_lasting and self.node is None and self.kind not in (None, *_OF_LOGS)
        return withholds and (self.subject == subject or WHOLE_CLUSTER in (self.subject, subject))


class Relation(Enum):
    """How a violation relates to its causes."""

    #: It has the wrong value that these flaws predict.
    EXPLAINED = auto()
    #: It lies within the damage of these flaws, and so is not checked.
    AFTER = auto()
    #: The history has the preconditions of these flaws, but no proof that they acted. `--accept` does not cover it.
    MAY_BE = auto()
    #: The user's setting permits the violation, or permits the loss of records that has caused it.
    SETTING = auto()


class Standing(NamedTuple):
    """What the account says about a violation. causes: the ids of flaws, or a setting as `name=value`."""

    relation: Relation
    causes: tuple[str, ...]

    @property
    def is_known(self) -> bool:
        """Whether `--accept` can cover the violation."""
        return self.relation in (Relation.EXPLAINED, Relation.AFTER)


@dataclass(frozen=True, slots=True)
class Account:
    """The damage in one run.

    of_flaws: the entries of the flaws that a violation has proved.
    by_design: those of the losses that Kafka's guarantees allow. The policy has already tolerated what they excuse.
    standings: how each violation relates to its causes. A violation without a standing is new.
    flaws_by_subject: by rule and key, the flaws that explain all of those violations or have damaged their subject.
    """

    of_flaws: Sequence[Damage] = ()
    by_design: Sequence[Damage] = ()
    standings: Mapping[ViolationId, Standing] = field(default_factory=dict)
    flaws_by_subject: Mapping[tuple[str, str | None], tuple[str, ...]] = field(default_factory=dict)

    @property
    def flaws(self) -> frozenset[str]:
        """The flaws that explain a violation."""
        explained = (standing for standing in self.standings.values() if standing.relation is Relation.EXPLAINED)
        return frozenset(flaw for standing in explained for flaw in standing.causes)

    def flaws_behind_gap(self, subject: str) -> Iterator[str]:
        """Yield the flaws because of which a subject may have stayed unchecked at the end of the run."""
        for damage in self.of_flaws:
            if damage.keeps_unread(subject) or (damage.kind is DamageKind.RECORDS and damage.subject == subject):
                yield damage.cause
