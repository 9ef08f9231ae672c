"""An operation of a workload: what a simulated client, a real client or the nemesis is to invoke.

    write = Op("produce", topic="orders", partition=0, count=1, acks=-1, idempotent=True)
    write | Op(at_us=2_000_000, client=3)

Users write an operation as a dictionary. `harness.spec.operations` checks that, and declares the meaning of
each field and the kinds that take it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, FrozenInstanceError
from inspect import get_annotations
from types import MappingProxyType
from typing import Any, ClassVar, NamedTuple, Self, dataclass_transform

from fencepost.histories.text.durations import seconds
from fencepost.histories.transaction_steps import LoseGroup, Poll, Send, TransactionStep, step_from_data, step_to_data

_OF_CONSUMERS = frozenset(
    {"poll", "subscribe", "unsubscribe", "fetch-offsets", "final-offsets"}
    | {"share-poll", "share-acknowledge", "share-close"}
)
#: These fields choose methods that only Java's clients have.
JAVA_CALLS = (
    *("by_pattern", "wakeup_us", "membership", "asynchronous"),
    *("paused", "seek", "commit_on_revoke", "current_lag", "unbatched"),
)
#: Those that must take place in each hand-written operation that has them.
SINGLE_CALLS = ("seek", "wakeup_us", "current_lag", "membership")


class AskedEntry(NamedTuple):
    """An item of a hand-written workload that must take place, as the header's `asked_entries` has it.

    subject: its group, partition or other key.
    at_us: when its first repetition is due.
    single_calls: those of `SINGLE_CALLS` that it uses.
    """

    number: int
    f: str
    subject: str
    at_us: int
    single_calls: Sequence[str] = ()

    @property
    def words(self) -> str:
        """Its name in a message."""
        return f"operation {self.number} ({self.f} of {self.subject} at {seconds(self.at_us)})"


@dataclass_transform(frozen_default=True)
class _GivenFields:
    """A frozen dataclass that holds only the fields that were given. The others are read from its class.

    A plain dataclass would not do: stored workloads and histories tell a missing field from one that has its default,
    and copying all fields would slow down the generators.
    """

    _names: ClassVar[frozenset[str]]

    def __init_subclass__(cls) -> None:
        cls._names = frozenset(get_annotations(cls))

    def __init__(self, f: str = "", **fields: Any) -> None:
        if not self._names.issuperset(fields):
            raise TypeError(f"an operation has no field {min(fields.keys() - self._names)!r}")
        object.__setattr__(self, "__dict__", {"f": f, **fields} if f else fields)

    def __setattr__(self, name: str, value: object) -> None:
        raise FrozenInstanceError(f"cannot assign to field {name!r}")

    def __eq__(self, other: object) -> bool:
        return type(other) is type(self) and vars(other) == vars(self)

    def __repr__(self) -> str:
        return f"{type(self).__name__}({', '.join(f'{name}={value!r}' for name, value in vars(self).items())})"

    def __or__(self, other: Self) -> Self:
        """Return the fields of both. Those of `other` win."""
        merged = object.__new__(type(self))
        object.__setattr__(merged, "__dict__", self.__dict__ | other.__dict__)
        return merged

    def only(self, *names: str) -> Self:
        """Return those of these fields that were given."""
        return type(self)(**{name: getattr(self, name) for name in names if name in vars(self)})

    def without(self, *names: str) -> Self:
        """Return a copy in which these fields were not given."""
        return type(self)(**{name: value for name, value in vars(self).items() if name not in names})


class Op(_GivenFields):
    """One operation, or a part of one that `|` combines with others. As in Jepsen, `f` names its kind."""

    f: str = ""
    _: KW_ONLY
    at_us: int = 0
    client: int = 0
    queue: str = ""
    quiet: str | None = None
    pause_us: int | None = None
    asked: bool | None = None
    entry: int | None = None

    # What it acts on.
    key: str = ""
    topic: str = ""
    partition: int = 0
    group: str = ""
    topics: Sequence[str] = ()
    partitions: Sequence[tuple[str, int]] = ()

    # Producers.
    count: int = 1
    acks: int = -1
    idempotent: bool = False
    batches: int = 1
    linger_us: int = 0
    unbatched: bool = False
    retries: bool = False
    tombstone: bool = False
    skew_us: int = 0
    restart: str | None = None

    # Consumers and offsets.
    instance: str | None = None
    protocol: str | None = None
    assignor: str | None = None
    auto_commit: bool | None = None
    by_regex: bool = False
    isolation_level: str | None = None
    second_consumer: bool = False
    max_bytes: int | None = None
    busy_us: int | None = None
    keep: bool = False
    by_pattern: bool = False
    wakeup_us: int | None = None
    membership: str | None = None
    asynchronous: bool = False
    paused: Sequence[tuple[str, int]] = ()
    seek: str | None = None
    commit_on_revoke: bool = False
    current_lag: bool = False
    offsets: Sequence[tuple[str, int, int]] = ()
    offset: int | None = None
    generation: int | None = None
    retention_us: int | None = None
    require_stable: bool | None = None
    timestamp: str = "latest"
    ago_us: int | None = None

    # Transactions.
    steps: Sequence[TransactionStep] = ()
    end: str = "commit"
    output: str = ""
    timeout_us: int = 0
    attempts: int = 1
    bump: bool = False

    # Share groups.
    answers: Sequence[str] = ()
    max_records: int | None = None
    strict: bool = False
    final: bool = False
    crash: bool = False

    # Administration.
    #: Files call it `partitions` too.
    partition_count: int = -1
    replication_factor: int = -1
    configs: Mapping[str, str] = MappingProxyType({})
    assignments: Sequence[Sequence[int]] = ()
    name: str = ""
    value: str | None = None
    principal: str = ""
    operation: str = ""
    permission: str = ""
    election_type: str = ""
    replicas: Sequence[int] | None = None
    directory: str = ""
    describe_first: bool = True
    as_client: bool = False
    retry: bool = False
    repeat_until_us: int = 0

    # Only real clients use these, so only the specs of whole Kafka have some of them.
    #: It is skipped if it cannot begin by this time.
    latest_us: int | None = None
    #: It is repeated until it succeeds, or is refused for good.
    insist: bool = False
    #: It is repeated until the pipeline has committed an output after this time.
    until_output_after_us: int | None = None
    #: The bytes of filler in each record, and their compression.
    sizes: Sequence[int] = ()
    codec: str = ""
    #: A poll waits until it has joined its group. Each next poll then returns this many records, if they come in time.
    awaited: Sequence[int] | None = None
    #: Chooses the acknowledgements of a share group's member.
    seed: int = 0
    #: A share group is drained when nothing has come for so long.
    idle_us: int = 0

    @property
    def has_member_settings(self) -> bool:
        """Whether the operation's consumer has a protocol, an assignor or enable.auto.commit of its own."""
        return bool(self.protocol or self.assignor) or self.auto_commit is not None

    @property
    def is_hand_written(self) -> bool:
        """Whether the user relies on it, together with the others of its kind or as an entry of its own."""
        return bool(self.asked) or self.entry is not None

    @property
    def java_calls(self) -> list[str]:
        """Those of `JAVA_CALLS` that it uses."""
        return [name for name in JAVA_CALLS if getattr(self, name) not in (getattr(Op, name), [])]

    @property
    def has_record_keys(self) -> bool:
        """Whether it writes records with keys that the workload has chosen."""
        return bool(self.f == "produce" and self.key) or any(isinstance(step, Send) and step.key for step in self.steps)

    @property
    def uses_consumer(self) -> bool:
        """Whether one of the client's consumers runs the operation, or a part of it."""
        if self.f == "txn":
            return bool(self.output) or any(isinstance(step, Poll | LoseGroup) for step in self.steps)
        return self.f in _OF_CONSUMERS or (self.f == "commit-offsets" and not self.offsets)

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Op:
        """Return the operation that checked data describes, in the form of `spec.json`."""
        fields = dict(data)
        if isinstance(data.get("partitions"), int):
            fields["partition_count"] = fields.pop("partitions")
        for name in ("partitions", "offsets", "paused"):
            if name in fields:
                fields[name] = list(map(tuple, fields[name]))
        if "steps" in fields:
            fields["steps"] = list(map(step_from_data, fields["steps"]))
        return cls(**fields)

    def to_data(self) -> dict[str, Any]:
        """Return the given fields, in the form of `spec.json`."""
        fields = vars(self)
        data = {name: fields[name] for name in ("at_us", "client", "f") if name in fields} | fields
        for name in ("partitions", "offsets", "paused"):
            if name in data:
                data[name] = list(map(list, data[name]))
        if "steps" in data:
            data["steps"] = list(map(step_to_data, self.steps))
        if "partition_count" in data:
            data = {"partitions" if name == "partition_count" else name: value for name, value in data.items()}
        return data
