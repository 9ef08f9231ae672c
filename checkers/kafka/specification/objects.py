"""Kafka as one server that never fails: its objects, and what each request does to them.

A write returns the next state. A read is legal or not, and `Inconsistent` says why. Moments are indexes of events.
"""

from dataclasses import dataclass
from enum import StrEnum
from typing import Any, NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.linearizability.models import SequentialModel
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.acls import allowing, covers

#: What Kafka answers for a partition without a committed offset.
NO_OFFSET = -1


class Special(StrEnum):
    """The values of topics and settings that are no id and no text."""

    ABSENT = "(absent)"
    #: A topic whose id is not known yet.
    PRESENT = "(present)"
    DEFAULT = "(the default)"
    #: What an existing cluster had before the history began.
    UNKNOWN = "(unknown)"


class KafkaObject(SequentialModel):
    """An object of the specification. Its text names it in messages."""

    __slots__ = ()
    name = "kafka"
    #: The functions that change nothing.
    READS: tuple[str, ...] = ()

    def step(self, state: Any, operation: Operation) -> Any:
        raise NotImplementedError

    def readonly(self, operation: Operation) -> bool:
        return operation.f in self.READS


class Stored(NamedTuple):
    """An offset. From the moment `due` on, it may have expired, or have been deleted with its topic."""

    offset: int
    due: int = NEVER


class Resumed(NamedTuple):
    """Where a poll has begun, at the moment `at`.

    first: the offset of its first record.
    lowest: the offset after the last record before that one; 0 if there is none. Only markers lie in between.
    end: the log is known to reach this far. A position beyond the end is reset to the log's start.
    skips_at_reset: auto.offset.reset chooses a later offset than that.
    """

    lowest: int
    first: int
    end: int
    at: int
    skips_at_reset: bool = False


@dataclass(frozen=True, slots=True)
class Offset(KafkaObject):
    """A group's committed offset of a partition, or the position of one of its consumers."""

    group: str
    key: str
    consumer: str | None = None
    READS = ("fetch", "poll")

    def __str__(self) -> str:
        what = "the offset" if self.consumer is None else f"the position of consumer {self.consumer}"
        return f"{what} {'of' if self.consumer is None else 'in'} {self.key} in group {self.group}"

    def init(self) -> Stored:
        return Stored(NO_OFFSET)

    def overwrites(self, operation: Operation) -> bool:
        return operation.f == "set"

    def step(self, state: Stored, operation: Operation) -> Stored | Inconsistent:
        match operation.f, operation.argument:
            case "set", Stored() as stored:
                return stored
            case "fetch", (offset, at):
                is_legal = offset == state.offset or (offset == NO_OFFSET and state.due <= at)
            case "poll", Resumed(lowest, first, end, at, skips_at_reset):
                may_reset = state.offset == NO_OFFSET or state.offset > end or state.due <= at
                is_legal = lowest <= state.offset <= first or (may_reset and (lowest == 0 or skips_at_reset))
        return state if is_legal else Inconsistent(f"it is {state.offset}")


@dataclass(frozen=True, slots=True)
class Generation(KafkaObject):
    """The newest generation of a classic group that a client has seen."""

    group: str

    def __str__(self) -> str:
        return f"the generation of group {self.group}"

    def init(self) -> int:
        return 0

    def step(self, state: int, operation: Operation) -> int | Inconsistent:
        is_fenced = operation.f == "commit" and operation.argument < state
        return Inconsistent(f"it is {state}") if is_fenced else max(state, int(operation.argument))


class Extent(NamedTuple):
    """A log ends at `end` or later. It starts between `start` and `highest_start`."""

    start: int = 0
    highest_start: int = 0
    end: int = 0


class ListedEnd(NamedTuple):
    """The end offset that a client has got, and the lowest offset of the records that were sent afterwards."""

    listed: int
    next_written: int


@dataclass(frozen=True, slots=True)
class Log(KafkaObject):
    """The start and the end of a partition. `PartitionLogLinearizable` checks the records in between.

    life: which topic it belongs to, if a topic of that name was deleted and created again.
    """

    key: str
    life: int = -1
    READS = ("earliest", "latest", "skip")

    def __str__(self) -> str:
        return self.key

    def init(self) -> Extent:
        return Extent()

    def step(self, state: Extent, operation: Operation) -> Extent | Inconsistent:
        offset = operation.argument
        match operation.f:
            case "append":
                return state._replace(end=max(state.end, offset))
            case "may-delete":
                return state._replace(highest_start=max(state.highest_start, offset))
            case "delete":
                return Extent(max(state.start, offset), max(state.highest_start, offset), state.end)
            case "crash":  # Brokers store the start only at intervals (log.flush.start.offset.checkpoint.interval.ms).
                return state._replace(start=0)
            case "earliest" if not state.start <= offset <= state.highest_start:
                return Inconsistent(f"it starts at {state.start if offset < state.start else state.highest_start}")
            case "skip" if state.highest_start <= offset < state.end:  # A search by time has passed this record.
                return Inconsistent(f"it has a record at offset {offset}")
            case "latest" if offset.listed > offset.next_written:
                return Inconsistent(f"a later write has offset {offset.next_written}")
            case "latest" if offset.listed < state.end:
                return Inconsistent(f"it reaches offset {state.end}")
        return state


class Name(NamedTuple):
    """The topic that has a name, and the ids of all that have had it. Kafka uses no id twice."""

    topic: str
    used: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Topic(KafkaObject):
    """Whether a topic exists, and with which id. The first listing shows an id that the creation has not."""

    topic: str
    initial: Special

    def __str__(self) -> str:
        return f"topic {self.topic}"

    def init(self) -> Name:
        return Name(self.initial)

    def step(self, state: Name, operation: Operation) -> Name | Inconsistent:
        topic = operation.argument
        if operation.f == "delete":
            return Name(Special.ABSENT, state.used)
        if operation.f == "create" and operation.crashed and state.topic != Special.ABSENT:
            return state
        is_first_seen = state.topic == Special.PRESENT and topic != Special.ABSENT and topic not in state.used
        if operation.f == "create" or state.topic == Special.UNKNOWN or is_first_seen:
            return Name(topic, state.used if isinstance(topic, Special) else state.used | {topic})
        is_legal = topic == state.topic or (topic == Special.PRESENT and state.topic != Special.ABSENT)
        return state if is_legal else Inconsistent(f"it is {state.topic}")


@dataclass(frozen=True, slots=True)
class Setting(KafkaObject):
    """One setting of a topic, or a quota or credential of a user. A read names the values that would explain it."""

    resource: str
    setting: str
    initial: Special
    READS = ("describe",)

    def __str__(self) -> str:
        return f"{self.setting} of {self.resource.replace(':', ' ', 1)}"

    def init(self) -> str:
        return self.initial

    def step(self, state: str, operation: Operation) -> str | Inconsistent:
        match operation.f:
            case "create" if operation.crashed and state not in (Special.ABSENT, Special.UNKNOWN):
                return state
            case "describe":
                # In ZooKeeper, the settings of a topic are written and deleted apart from the topic.
                value = Special.DEFAULT if state == Special.ABSENT else state
                is_legal = value in operation.argument or state == Special.UNKNOWN
                return state if is_legal else Inconsistent(f"it is {value}")
        return str(operation.argument)


class Acl(NamedTuple):
    pattern: str
    principal: str
    operation: str
    permission: str


@dataclass(frozen=True, slots=True)
class Acls(KafkaObject):
    """The ACLs that apply to a resource (KIP-290, KIP-801). is_open: allow.everyone.if.no.acl.found."""

    resource: str
    is_open: bool
    READS = ("describe", "allow", "deny")

    def __str__(self) -> str:
        return f"the ACLs of {self.resource}"

    def init(self) -> tuple[Acl, ...]:
        return ()

    def applies(self, pattern: str) -> bool:
        """Whether an ACL for this pattern, such as `topic:*`, applies to the resource."""
        (kind, _, name), (own_kind, _, own_name) = pattern.partition(":"), self.resource.partition(":")
        return kind == own_kind and covers(name, own_name)

    def step(self, state: tuple[Acl, ...], operation: Operation) -> tuple[Acl, ...] | Inconsistent:
        match operation.f, operation.argument:
            case "create", acl:
                return tuple(sorted({*state, acl}))
            case "delete", acl:
                return tuple(other for other in state if other != acl)
            case "describe", listed:
                is_legal = listed == tuple(acl for acl in state if acl.pattern == self.resource)
            case "allow", (principal, action):
                is_legal = self.allows(state, principal, action)
            case "deny", (principal, action):  # A client first describes what it uses.
                needed = (action,) if action.endswith("_CONFIGS") else (action, "DESCRIBE")
                is_legal = not all(self.allows(state, principal, operation) for operation in needed)
        return state if is_legal else Inconsistent(f"they are {[' '.join(acl[1:]) for acl in state]}")

    def allows(self, acls: tuple[Acl, ...], principal: str, action: str) -> bool:
        """Whether these ACLs of the resource let a principal do something, such as READ."""
        own = {(acl.permission, acl.operation) for acl in acls if acl.principal in (principal, "User:*")}
        enough = allowing(action)
        is_denied = ("DENY", action) in own or ("DENY", "ALL") in own
        return not is_denied and any(("ALLOW", permission) in own for permission in enough) if acls else self.is_open
