"""Settles the claim that the history is complete. A checker that gets no events has nothing to object to.

The header has all of its fields, and no event's index is skipped. The history has each operation that the clients say
they began, and each fault that the nemesis says it fired. What the history shows has left its traces. Example: a broker
became a leader in KRaft mode, so a controller must have been elected, and must have answered its registration. If the
model forgets to record either, the verdict is UNKNOWN.

Histories of earlier releases are not checked here: they have fewer fields, and may have fewer observations.
"""

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from fencepost.checkers.core.claims import Claim
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.rule import KRAFT, WITH_ZOOKEEPER
from fencepost.checkers.suite.accounts import ByKind, all_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import Header
from fencepost.histories.plurals import count
from fencepost.histories.vocabulary.declaration import Declared


class Trace(NamedTuple):
    """An event that cannot have happened without others.

    cause: its class; of an operation, only the `ok` counts.
    effects: the history must have an event of each of these classes.
    when: only the causes that it accepts count.
    modes: the modes in which this is so; empty for all.
    """

    cause: type[Declared]
    effects: tuple[type[Declared], ...]
    when: Callable[[Any], object] = lambda event: True
    modes: tuple[str, ...] = ()


_OF_ZOOKEEPER = (ev.ZkState, ev.ZkAppend, ev.ZkApply, ev.ZkSession, ev.ZkSessionAttached, ev.ZkAnswered, ev.ZkWatch)
_OF_ZK_CONTROLLER = (ev.BrokerRegistered, ev.BrokerList, ev.ControlRequest, ev.ControllerReady)

#: What every simulated node records.
_OF_SERVERS = (
    Trace(ev.QuietEnd, (ev.NodeStarted, ev.BrokerState, ev.DerivedState)),
    Trace(ev.NodeStarted, (ev.NodeStopped,), lambda start: start.incarnation > 1),
    Trace(ev.NodeResumed, (ev.NodePaused,)),
    Trace(ev.RaftAppend, (ev.RaftState,)),
    Trace(ev.RaftVoteGranted, (ev.Promise,), lambda vote: vote.candidate != vote.node),
    Trace(ev.RaftLogStart, (ev.RaftSnapshotCreated,)),
    Trace(ev.ZkState, (ev.Promise,), lambda server: server.state == "following"),
    Trace(ev.LeaderStart, (ev.ControllerClaimed, ev.MetadataWrite, ev.MetadataApplied, ev.LogOpened)),
    Trace(
        ev.LeaderStart, (ev.RaftAppend, ev.RaftHighWatermark, ev.BrokerRegistration, ev.BrokerChanged), modes=(KRAFT,)
    ),
    Trace(ev.LeaderStart, (*_OF_ZOOKEEPER, *_OF_ZK_CONTROLLER), modes=WITH_ZOOKEEPER),
    Trace(ev.LogAppend, (ev.LeaderStart,)),
    Trace(ev.LogAppend, (ev.FollowerStart,), lambda append: append.role == "follower"),
    Trace(ev.ProduceAnswered, (ev.LogAppend, ev.HighWatermark)),
    Trace(ev.AlterPartition, (ev.IsrProposed,)),
    Trace(ev.IsrChanged, (ev.AlterPartition,), lambda change: change.why == "answer", (KRAFT,)),
    Trace(ev.CoordinatorLoaded, (ev.CoordinatorLoading,)),
    Trace(ev.GroupResponse, (ev.GroupRequest,)),
    Trace(ev.GroupGeneration, (ev.GroupRequest, ev.CoordinatorLoaded)),
    Trace(ev.GroupMemberRemoved, (ev.GroupMemberExpired,), lambda removal: removal.why == "session-timeout"),
    Trace(ev.MemberEpochSent, (ev.ConsumerGroupChanged,)),
    Trace(ev.TxnResponse, (ev.TxnRequest,)),
    Trace(ev.TxnStateWritten, (ev.TxnCoordinatorLoaded,)),
    Trace(ev.MigrationWritten, (ev.MigrationClaimed,)),
    Trace(ev.MigrationClaimed, (ev.MigrationState, ev.MigrationStep, ev.BrokerRegistration)),
)
#: What servers record when they serve a client, and what the client records when it is served.
_OF_CLIENTS = (
    Trace(ev.Produce, (ev.ProduceAnswered,), lambda produce: produce.acks == ev.ACKS_ALL),
    Trace(ev.CommitOffsets, (ev.OffsetCommitAccepted,), lambda commit: commit.offsets),
    Trace(ev.GroupHeartbeats, (ev.GroupResponse,)),
    Trace(ev.ConsumerRebalanced, (ev.ConsumerState,)),
    Trace(ev.ConsumerState, (ev.MemberEpochSent,), lambda one: one.protocol == "consumer" and one.state == "joined"),
    Trace(ev.InitTransactions, (ev.TxnResponse, ev.TxnStateWritten)),
    Trace(ev.FinalRead, (ev.StableRead,), lambda read: read.isolation_level == ev.READ_COMMITTED and read.records),
)
#: The same for a user's program.
_OF_PROGRAMS = (
    Trace(ev.AppProduce, (ev.ProduceAnswered,), lambda produce: produce.acks == ev.ACKS_ALL),
    Trace(ev.ProduceAnswered, (ev.AppProduce,), lambda answer: not answer.key.startswith("__")),
    Trace(ev.OffsetCommitAccepted, (ev.AppCommit,)),
    Trace(ev.AppCommit, (ev.OffsetCommitAccepted,), lambda commit: commit.offsets and not commit.transactional_id),
    Trace(ev.GroupGeneration, (ev.AppJoin,), lambda generation: generation.members),
    Trace(ev.AppAssignment, (ev.AppJoin, ev.GroupResponse)),
    Trace(ev.AppEndTransaction, (ev.AppInitProducer, ev.TxnResponse, ev.TxnStateWritten)),
)


def check_completeness(header: Header, events: ByKind, claim: Claim) -> None:
    """Settle the claim about the whole run. It holds only if each of these comparisons does."""
    claim.confirm()
    if header.claims is None:
        return
    if lacking := header.lacking():
        claim.leave_open(Gap(GapKind.DAMAGED, f"the history's header lacks {', '.join(lacking)}"))
    indexes = [event.index for listed in events.values() for event in listed]
    if (skipped := max(indexes, default=-1) + 1 - len(indexes)) > 0:
        claim.leave_open(
            Gap(GapKind.DAMAGED, f"the history lacks {count(skipped, 'event')}: their indexes are skipped")
        )
    for missing in (*_missing_records(header, events), *_missing_traces(header, events)):
        claim.leave_open(Gap(GapKind.UNSETTLED, f"the history is incomplete: {missing}"))


def _missing_records(header: Header, events: ByKind) -> Iterator[str]:
    """Compare the history with what the clients and the nemesis have counted themselves."""
    for mark in (ev.Heal, ev.QuietEnd):
        if mark.F not in events:
            yield f"it has no {mark.F}"
    for f, begun in header.begun_operations.items():
        recorded = sum(event.type == INVOKE for event in events.get(f, ()))
        if recorded < begun:
            yield f"clients began {count(begun, f'{f} operation')}, but it has {recorded:,}"
    faults = [event for listed in events.values() for event in listed if isinstance(event, ev.Injected)]
    if unrecorded := sorted(set(header.fired_faults).difference(fault.fault for fault in faults)):
        yield f"fault {unrecorded[0]} was fired, but it is neither injected nor skipped"
    if header.target is None:
        yield from _faults_without_effect(faults, events)


def _faults_without_effect(faults: list[ev.Injected], events: ByKind) -> Iterator[str]:
    """A node that a fault has killed or paused must show that, and a paused one must go on after the heal."""
    for trait, effect in ((Trait.KILLS_PROCESS, ev.NodeStopped), (Trait.PAUSES_PROCESS, ev.NodePaused)):
        shown = {event.node for event in events.get(effect.F, ())}
        for fault in faults:
            if fault.error is None and has_trait(fault.f, trait) and shown.isdisjoint(fault.nodes):
                yield f"it has no {effect.F} for the {fault.f} of event {fault.index}"
    outside = {node for heal in all_of(events, ev.Heal) for node in heal.outside}
    ends = [*events.get(ev.NodeResumed.F, ()), *events.get(ev.NodeStopped.F, ())]
    for pause in all_of(events, ev.NodePaused):
        if pause.node not in outside and not any(end.node == pause.node and end.index > pause.index for end in ends):
            yield f"it has no {ev.NodeResumed.F} for event {pause.index}"


def _missing_traces(header: Header, events: ByKind) -> Iterator[str]:
    if header.target is not None:
        return
    for trace in (*_OF_SERVERS, *(_OF_CLIENTS if header.application is None else _OF_PROGRAMS)):
        missing = [effect.F for effect in trace.effects if effect.F not in events]
        if missing and (not trace.modes or header.mode in trace.modes) and (cause := _first(trace, events)):
            yield f"it has no {missing[0]}, although event {cause.index} ({cause.f}) cannot happen without one"


def _first(trace: Trace, events: ByKind) -> Event | None:
    completed = (event for event in all_of(events, trace.cause) if event.process is None or event.type == OK)
    return next(filter(trace.when, completed), None)
