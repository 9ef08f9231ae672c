"""The record that defines a rule. `suite.registry` collects all of them."""

from dataclasses import dataclass
from enum import Enum, IntEnum, StrEnum, auto
from typing import Final

from fencepost.checkers.core.claims import ClaimKind
from fencepost.histories.modes import HistoryMode

#: The modes of a history's header. In ENSEMBLE mode there is only ZooKeeper, with clients of its own.
KRAFT: Final = "kraft"
ZK: Final = "zk"
MIGRATION: Final = "migration"
ENSEMBLE: Final = "zookeeper"
KAFKA_MODES: Final = (KRAFT, ZK, MIGRATION)
WITH_QUORUM: Final = (KRAFT, MIGRATION)
WITH_ZOOKEEPER: Final = (ZK, MIGRATION)


class Assumption(Enum):
    """Something that must be intact for a rule to hold. Only a catastrophic fault destroys it."""

    #: The metadata that the quorum or the ensemble has synced.
    METADATA = "metadata"
    #: At least one copy of each committed record.
    RECORDS = "records"
    #: Clocks that are roughly right.
    TIME = "time"


INTACT_METADATA = (Assumption.METADATA,)
INTACT_RECORDS = (Assumption.METADATA, Assumption.RECORDS)
INTACT_CLOCKS = (Assumption.METADATA, Assumption.TIME)


class RuleKind(StrEnum):
    """Whether users rely on a rule, or it only describes how Kafka works."""

    #: The four invariants, acknowledged data, transactions, and eventual recovery.
    GUARANTEE = "guarantee"
    #: How today's Kafka achieves a guarantee. Another design could do without it, and clients need not notice a breach.
    MECHANISM = "mechanism"


GUARANTEE: Final = RuleKind.GUARANTEE
MECHANISM: Final = RuleKind.MECHANISM


class Layer(IntEnum):
    """A layer of the system under test. Each relies on those before it, so one failure often breaks several."""

    #: What an operator has done to the cluster.
    PROCEDURE = auto()
    #: Raft, Zab, and what a node has promised to keep.
    CONSENSUS = auto()
    METADATA = auto()
    REPLICATION = auto()
    #: Groups, their offsets, and transactions.
    COORDINATORS = auto()
    #: What only clients see.
    CLIENTS = auto()
    #: The default for a user's rule. Every built-in rule names another layer.
    USER_RULES = auto()
    #: The user's application or client library.
    PROGRAM = auto()


class Evidence(Enum):
    """What a rule of the simulation needs to know of the servers."""

    #: What they send, and what they write. Whole Kafka in virtual time shows that too.
    MESSAGES_AND_FILES = auto()
    #: Also state that only a server has, such as a coordinator's load, or the moment of a decision.
    INTERNAL_STATE = auto()


MESSAGES_AND_FILES: Final = Evidence.MESSAGES_AND_FILES


@dataclass(frozen=True, slots=True, eq=False)  # each rule is a constant, and hashing its fields is slow
class Rule:
    """A property that a correct cluster has.

    name: what violations are reported under. Two rules have the same name only where a published specification uses
        it for both the metadata log and partitions.
    statement: one sentence for users. The report and the reference show it.
    source: where the promise is made: a KIP, a ticket, a paper, a manual.
    modes: the modes in which the rule is checked.
    assumes: what the rule rests on. Empty if each node can keep the rule with its own knowledge.
    kind: a rule is a guarantee unless it says otherwise, so that no harm is ranked low or waived by oversight.
    layer: the part of the system that the rule is about. Of several broken rules, the lowest is shown first.
    refutes: the invariants that a breach refutes, besides the claim of the checker that finds it. Lost records of
        __consumer_offsets refute the invariant about offsets instead of that about records.
    evidence: what a checker of the simulation needs for it. A history without that is not checked by this rule.
    demands_service: whether an outage of its object is enough to break it. By default that is so for a deadline.
    """

    name: str
    statement: str
    source: str
    modes: tuple[HistoryMode, ...] = KAFKA_MODES
    assumes: tuple[Assumption, ...] = INTACT_METADATA
    kind: RuleKind = GUARANTEE
    layer: Layer = Layer.USER_RULES
    refutes: tuple[ClaimKind, ...] = ()
    evidence: Evidence = Evidence.INTERNAL_STATE
    demands_service: bool | None = None
