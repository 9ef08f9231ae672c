"""Checks that offset commits and fetches are linearizable within one coordinator epoch.

The events become operations, `Operation(start, end, name, argument, result, process)`, for a linearizability search.
One without an end may take effect at any later time, or never. The model is a register: `join` begins a generation,
`commit` takes (generation, offset), and `fetch` returns the offset. The check of offsets leaves out the generation, and
the check of generations leaves out the offset.

*CommittedOffsetLinearizable.* Example: in coordinator epoch 4, a commit of offset 7 of orders-0 is acknowledged. A
fetch that starts afterwards returns 5 in the same epoch.

*CommitGenerationLinearizable.* Example: generation 4 starts at 5.0 s. A commit for generation 3 starts at 6.0 s and
succeeds. The generation may end before the offset becomes visible, because a commit is validated on arrival and then
waits for replication.

Across epochs only the rules of `committed_offsets` apply, because an old coordinator may respond late with a stale
offset. The first fetch of an epoch shows which offset the coordinator loaded.

The coordinator's `offset-commit-accepted` events resolve an indeterminate commit. If it was never accepted, it is left
out. If it was accepted, it may or may not be visible. A note counts both cases.

*CommittedOffsetLinearizable.* An offset may disappear only with a tombstone, also if its topic is deleted. A
fetch without `requireStable` may be stale until the high watermark covers what the coordinator loaded. Offsets in
ZooKeeper or in transactions have rules of their own.

*CommittedOffsetLinearizable*, *CommitGenerationLinearizable.* A breach in an epoch in which the coordinator restarted
and loaded the group's partition again is counted as not checked.
"""

from dataclasses import dataclass
from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.offsets.commits import NONE_COMMITTED
from fencepost.checkers.kafka.searching_checker import FailedSearch, SearchingChecker
from fencepost.checkers.linearizability.models import ConsumerOffset
from fencepost.checkers.linearizability.operation import Operation
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INFO, INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import KAFKA, ZOOKEEPER

OFFSETS = Rule(
    "CommittedOffsetLinearizable",
    "Within one coordinator epoch, the commits and fetches of an offset behave as one linearizable register.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)
GENERATIONS = Rule(
    "CommitGenerationLinearizable",
    "An offset commit succeeds only if its generation was current at some moment between request and response.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
    refutes=(ClaimKind.EPOCH_FENCING,),
)


_NOT_YET_SEEN = "what was loaded"


@dataclass(frozen=True, slots=True)
class CoordinatedOffset(ConsumerOffset):
    """A `ConsumerOffset` whose initial generation and offset are unknown until the first responses show them.

    The operation `forget` removes the offset. It stands for a tombstone or for the deletion of the topic. The operation
    `reset` stands for the deletion of the group, after which generations start again.
    """

    name: str = "coordinated-offset"

    def init(self) -> Any:
        """Return (the last known generation, whether an unknown later one has replaced it, the offset)."""
        return 0, True, _NOT_YET_SEEN

    def step(self, state: Any, operation: Operation) -> Any:
        generation, replaced, offset = state
        if operation.f == "forget":
            return generation, replaced, NONE_COMMITTED
        if operation.f == "reset":
            return 0, True, offset
        if operation.f == "fetch" and offset == _NOT_YET_SEEN:
            return generation, replaced, operation.result
        return ConsumerOffset.step(self, state, operation)

    def readonly(self, operation: Operation) -> bool:
        """No operation is read-only: the first fetch sets the offset that was loaded."""
        return False


_MODEL = CoordinatedOffset()
#: An invocation and its completion.
_Fetch = tuple[ev.OffsetFetch, ev.OffsetFetch]


@dataclass(slots=True)
class _Accepted:
    """A commit that a coordinator accepted.

    call, ret: the client's invocation and completion, if it succeeded.
    """

    observed: ev.OffsetCommitAccepted
    call: Event
    ret: Event | None = None

    @property
    def call_us(self) -> int:
        """The earliest time at which it can have taken effect."""
        return min(self.call.time_us, self.observed.decided_us)


class ClientOffsets(SearchingChecker):
    """Checks that offset commits and fetches are linearizable within one coordinator epoch.

    Checks each group, epoch and partition at the end of the history.
    """

    name = "client-offsets"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = (OFFSETS, GENERATIONS)
    due = MappingProxyType({OFFSETS: ev.OffsetFetch, GENERATIONS: ev.GroupGeneration})
    needs = frozenset({"offset-commit-accepted", "coordinator-loaded", "group-generation"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._in_zookeeper = header.consumer_config.get("offsets.storage") == ZOOKEEPER
        self._open: dict[int, Event] = {}
        #: (group, coordinator epoch) -> the accepted commits, by the offset of their last record
        self._accepted: dict[tuple[str, int], dict[int, _Accepted]] = {}
        self._joins: dict[tuple[str, int], list[ev.GroupGeneration]] = {}
        self._fetched: dict[tuple[str, int], list[_Fetch]] = {}
        self._tombstones: dict[tuple[str, int], list[ev.Tombstone]] = {}
        #: The events after which a consumer group may be a classic one, with other generations.
        self._conversions: dict[tuple[str, int], list[Event]] = {}
        #: (partition of __consumer_offsets, coordinator epoch) -> its loads
        self._loads: dict[tuple[str, int], list[ev.CoordinatorLoaded]] = {}
        self._partition_of: dict[str, str] = {}
        self._transactional: set[tuple[str, str]] = set()
        self._unknown = 0
        self._last: Event | None = None

    def is_due(self, event: Event) -> bool:
        return super().is_due(event) and (not isinstance(event, ev.OffsetFetch) or event.is_from_coordinator)

    @handles()
    def _on_any(self, event: Event) -> None:
        self._last = event

    @handles()
    def _on_loaded(self, event: ev.CoordinatorLoaded) -> None:
        self._loads.setdefault(_where(event), []).append(event)

    @handles()
    def _on_generation(self, event: ev.GroupGeneration) -> None:
        self._joins.setdefault(_where(event), []).append(event)
        if event.key not in self._partition_of:  # The group may never commit, or only in transactions.
            self._partition_of[event.key] = self.state.metadata.home(OFFSETS_TOPIC, event.key)

    @handles()
    def _on_changed(self, event: ev.ConsumerGroupChanged) -> None:
        if event.is_dropped:
            self._conversions.setdefault(_where(event), []).append(event)

    @handles()
    def _on_tombstone(self, event: ev.Tombstone) -> None:
        if event.error is None:
            self._tombstones.setdefault(_where(event), []).append(event)

    @handles()
    def _on_accepted(self, event: ev.OffsetCommitAccepted | ev.TxnOffsetsAccepted) -> None:
        if isinstance(event, ev.TxnOffsetsAccepted):
            self._transactional.update((event.key, partition) for partition in event.offsets)
        elif event.store != ZOOKEEPER:
            self._partition_of[event.key] = event.partition
            if event.record_offsets:
                self._accepted.setdefault(_where(event), {})[max(event.record_offsets.values())] = _Accepted(
                    event, event
                )

    @handles()
    def _on_operation(self, event: ev.CommitOffsets | ev.OffsetFetch) -> None:
        if event.type == INVOKE:
            self._open[event.process] = event
            return
        if (invocation := self._open.pop(event.process, None)) is None:
            return
        match invocation, event:
            case ev.CommitOffsets(), ev.CommitOffsets():
                accepted = self._accepted.get(_where(event), {}).get(event.record_offset)
                if event.type == OK and accepted is not None:
                    accepted.call, accepted.ret = invocation, event
                if event.type == INFO and not self._in_zookeeper:
                    self._unknown += 1
            case ev.OffsetFetch(), ev.OffsetFetch() if event.type == OK and event.is_from_coordinator:
                self._fetched.setdefault(_where(event), []).append((invocation, event))

    def finish(self) -> Result:
        if self._last is not None and self.is_applicable:
            resolved = sum(accepted.ret is None for commits in self._accepted.values() for accepted in commits.values())
            for (group, epoch), fetches in self._fetched.items():
                self.compared(OFFSETS)
                self._check(group, epoch, fetches, self._last)
            for (group, epoch), joins in self._joins.items():
                self.compared(GENERATIONS)
                self._check_generations(group, epoch, joins, self._last)
            if self._unknown:
                self.notes.append(
                    f"the coordinators accepted {resolved} of {count(self._unknown, 'indeterminate commit')}; "
                    "only accepted commits may have become visible"
                )
        return super().finish()

    def _check(self, group: str, epoch: int, fetches: list[_Fetch], end: Event) -> None:
        commits = list(self._accepted.get((group, epoch), {}).values())
        for partition, fetched in _fetches(_settled(fetches, commits)).items():
            if (group, partition) in self._transactional:
                continue
            operations = _commits(commits, partition) + fetched
            operations += [
                Operation(event.decided_us, None, "forget", None, None, event.process)
                for event in self._tombstones_of(group, epoch, partition)
            ]
            if ev.OffsetDeleted.F not in (self.header.observations or ()):  # an earlier release has not recorded them
                requests = self.state.requests.deletions(topic_of(partition))
                operations += [Operation(request.invoked_us, None, "forget", None) for request in requests]
            key = f"the offset of {partition} in group {group}, coordinator epoch {epoch}"
            if failed := self.search(OFFSETS, key, operations, _MODEL):
                self._report(OFFSETS, group, epoch, f"commits and fetches of {partition}", failed, end)

    def _tombstones_of(self, group: str, epoch: int, partition: str | None) -> list[ev.Tombstone]:
        """Return the tombstones of a partition's offset; for None, those of the group."""
        return [event for event in self._tombstones.get((group, epoch), ()) if event.of == partition]

    def _check_generations(self, group: str, epoch: int, joins: list[ev.GroupGeneration], end: Event) -> None:
        operations = [
            Operation(event.time_us, event.time_us, "join", None, event.generation, event.node) for event in joins
        ]
        resets: list[tuple[int, Event]] = [(one.decided_us, one) for one in self._tombstones_of(group, epoch, None)]
        resets += [(one.time_us, one) for one in self._conversions.get((group, epoch), ())]
        operations += [Operation(from_us, one.time_us, "reset", None, None, one.node) for from_us, one in resets]
        for accepted in self._accepted.get((group, epoch), {}).values():
            if accepted.observed.protocol is not None:  # a group of KIP-848, which has member epochs instead
                continue
            until = accepted.ret or accepted.observed
            commit = accepted.observed.generation, NONE_COMMITTED
            operations.append(Operation(accepted.call_us, until.time_us, "commit", commit, None, accepted.call.process))
        key = f"the generation of group {group}, coordinator epoch {epoch}"
        if failed := self.search(GENERATIONS, key, operations, _MODEL):
            self._report(GENERATIONS, group, epoch, "commits and generations", failed, end)

    def _report(self, rule: Rule, group: str, epoch: int, what: str, failed: FailedSearch, end: Event) -> None:
        loads = self._loads.get((self._partition_of.get(group, ""), epoch), [])
        if self.is_exempt(rule, exemptions.resumed_epoch(self.state, group, loads), end, group):
            return
        counterexample = failed.counterexample
        operation = counterexample.operation
        events: list[Event] = [event for fetch in self._fetched.get((group, epoch), ()) for event in fetch]
        events += [
            event
            for accepted in self._accepted.get((group, epoch), {}).values()
            for event in (accepted.call, accepted.observed, accepted.ret)
            if event is not None
        ]
        own = [
            event
            for event in events
            if event.process == operation.process and event.time_us in (operation.call, operation.ret)
        ]
        reasons = "; ".join(counterexample.reasons) or "no order of the operations allows it"
        reason = self.report(
            rule,
            f"The {what} in group {group} are not linearizable in coordinator epoch {epoch}. The operation "
            f"{operation.words()} by process {operation.process} fits no order: {reasons}",
            end,
            [event.index for event in own],
            key=group,
            decisive=max(own, default=None) or self.state.last_change(group, end.index + 1),
        )
        if reason is None:
            self.keep_violation(rule, failed)


def _where(event: ev.CoordinatorEvent | ev.OffsetsAccepted | ev.CommitOffsets | ev.OffsetFetch) -> tuple[str, int]:
    return event.key, event.coordinator_epoch


def _settled(fetches: list[_Fetch], commits: list[_Accepted]) -> list[_Fetch]:
    """Leave out the fetches without requireStable that may be stale.

    They may be stale until a stable fetch or an acknowledged commit shows that the high watermark covers what the
    coordinator loaded.
    """
    indexes = [completion.index for invocation, completion in fetches if invocation.require_stable]
    indexes += [commit.ret.index for commit in commits if commit.ret is not None]
    first = min(indexes, default=None)
    return [
        (invocation, completion)
        for invocation, completion in fetches
        if invocation.require_stable or (first is not None and first < invocation.index)
    ]


def _commits(commits: list[_Accepted], partition: str) -> list[Operation]:
    return [
        Operation(
            accepted.call_us,
            None if accepted.ret is None else accepted.ret.time_us,
            "commit",
            (None, accepted.observed.offsets[partition]),
            None,
            accepted.call.process,
        )
        for accepted in commits
        if partition in accepted.observed.offsets
    ]


def _fetches(fetches: list[_Fetch]) -> dict[str, list[Operation]]:
    """Return the fetches of each partition."""
    operations: dict[str, list[Operation]] = {}
    for invocation, completion in fetches:
        for partition, offset in completion.offsets_in(KAFKA).items():
            operations.setdefault(partition, []).append(
                Operation(invocation.time_us, completion.time_us, "fetch", None, offset, completion.process)
            )
    return operations
