"""Finds kinds of event that a history must have, because it has others that cannot happen without them.

Example: a broker became a leader in KRaft mode, so a controller must have been elected. If the model forgets to record
elections, their checker has nothing to object to, and only this comparison keeps the run from being VALID.

There are two tables. `Trace(A, (B,))` reads "a history with an A must have a B". A `Transition` compares successive
events: if a log's offsets go back, the history must have a truncation. Both only ask whether a kind of event (its name
is `F`) is missing altogether. A header without a `target` is that of a simulation; real servers show far fewer events.
"""

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from fencepost.checkers.core.rule import KRAFT, WITH_ZOOKEEPER
from fencepost.checkers.suite.accounts import ByKind, all_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.modes import HistoryMode
from fencepost.histories.vocabulary.declaration import Declared


class Trace(NamedTuple):
    """A rule of completeness: a history with one kind of event must also have certain other kinds.

    cause: the class of the event that triggers the rule. For an operation, only an `ok` does.
    effects: the history must then have an event of each of these classes.
    when: a further condition on the triggering event.
    modes: the cluster modes in which the rule applies; empty for all.
    unless: returns whether the history has other events that can replace `effects`.
    """

    cause: type[Declared]
    effects: tuple[type[Declared], ...]
    when: Callable[[Any], object] = lambda event: True
    modes: tuple[HistoryMode, ...] = ()
    unless: Callable[[ByKind], bool] = lambda events: False


class Transition(NamedTuple):
    """A change that a process cannot make without recording an event.

    kinds: the events to compare. Each is compared with the one before it of the same process and key.
    needs: takes both, and says whether `effect` must have come between them.
    """

    kinds: tuple[type[Declared], ...]
    needs: Callable[[Any, Any], bool]
    effect: type[Declared]


def _rewrites_offsets(before: Event, after: Event) -> bool:
    if isinstance(before, ev.LogAppend) and not before.records:  # it only skipped compacted offsets
        return False
    appends = ev.LogAppend | ev.RaftAppend | ev.ZkAppend
    return isinstance(before, appends) and isinstance(after, appends) and after.base_offset <= before.base_offset


def _acts_after_pause(before: Event, after: Event) -> bool:
    return isinstance(before, ev.NodePaused) and after.time_us > before.time_us and after.f != before.f


def _has_other_isr(before: ev.LeaderStart | ev.HighWatermark, after: Event) -> bool:
    if not isinstance(after, ev.HighWatermark) or after.leader_epoch != before.leader_epoch:
        return False
    return bool(before.isr and after.isr) and sorted(before.isr or ()) != sorted(after.isr or ())


def _has_downgrade(events: ByKind) -> bool:
    """Whether some group was downgraded to the classic protocol.

    A group that goes back to the classic protocol has a generation without a rebalance.
    """
    return any(change.why == "downgrade" for change in all_of(events, ev.ConsumerGroupChanged))


_TRANSITIONS = (
    Transition((ev.LogAppend, ev.LogOpened), _rewrites_offsets, ev.LogTruncate),
    Transition((ev.RaftAppend, ev.RaftSnapshotLoaded), _rewrites_offsets, ev.RaftTruncate),
    Transition((ev.ZkAppend, ev.ZkSnapshot), _rewrites_offsets, ev.ZkTruncate),
    Transition((ev.LeaderStart, ev.HighWatermark), _has_other_isr, ev.IsrChanged),
    Transition((ev.LogOpened,), lambda before, after: before.topic_id != after.topic_id, ev.ReplicaStopped),
    Transition((ev.NodePaused, ev.RaftAppend, ev.ZkAppend, ev.MetadataApplied), _acts_after_pause, ev.NodeResumed),
    Transition((ev.ControllerClaimed,), lambda before, after: True, ev.ControllerRenounced),
)
_OF_ZOOKEEPER = (ev.ZkState, ev.ZkAppend, ev.ZkApply, ev.ZkSession, ev.ZkSessionAttached, ev.ZkAnswered, ev.ZkWatch)
_OF_ZK_CONTROLLER = (ev.BrokerRegistered, ev.BrokerList, ev.ControlRequest, ev.ControllerReady)
_OF_RESTARTS = Trace(ev.NodeStarted, (ev.NodeStopped,), lambda start: start.incarnation > 1)

#: What every simulated node records.
_OF_SERVERS = (
    Trace(ev.QuietEnd, (ev.NodeStarted, ev.BrokerState, ev.DerivedState)),
    _OF_RESTARTS,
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
    Trace(ev.DerivedState, (ev.ZkCommitted,), lambda tree: tree.what == "znodes" and tree.offset),
    Trace(ev.LogAppend, (ev.LeaderStart,)),
    Trace(ev.LogReset, (ev.LogStart,), lambda reset: reset.log_start_offset),
    Trace(ev.RemoteRead, (ev.LocalLogStart,)),
    Trace(ev.LocalLogStart, (ev.SegmentCopying, ev.SegmentStored)),
    Trace(ev.LogAppend, (ev.FollowerStart,), lambda append: append.role == "follower"),
    Trace(ev.ProduceAnswered, (ev.LogAppend, ev.HighWatermark)),
    Trace(ev.AlterPartition, (ev.IsrProposed,)),
    Trace(ev.IsrChanged, (ev.AlterPartition,), lambda change: change.why == "answer", (KRAFT,)),
    Trace(ev.CoordinatorLoaded, (ev.CoordinatorLoading,)),
    Trace(ev.GroupResponse, (ev.GroupRequest,)),
    Trace(ev.GroupGeneration, (ev.GroupRequest, ev.CoordinatorLoaded)),
    Trace(ev.GroupAssignment, (ev.GroupGeneration,)),
    Trace(ev.GroupResponse, (ev.GroupGeneration,), lambda response: response.subscriptions, unless=_has_downgrade),
    Trace(ev.RaftSnapshotLoaded, (ev.RaftSnapshotCreated,), lambda load: load.end_offset),
    Trace(ev.GroupMemberRemoved, (ev.GroupMemberExpired,), lambda removal: removal.why == "session-timeout"),
    Trace(ev.MemberEpochSent, (ev.ConsumerGroupChanged,)),
    Trace(ev.TxnResponse, (ev.TxnRequest,)),
    Trace(ev.TxnStateWritten, (ev.TxnCoordinatorLoaded,)),
    Trace(ev.MigrationWritten, (ev.MigrationClaimed,)),
    Trace(ev.MigrationClaimed, (ev.MigrationState, ev.BrokerRegistration)),
    # Release 0.5.0 recorded neither the stages nor the files in a procedure.
    Trace(
        ev.MigrationClaimed,
        (ev.MigrationStep,),
        unless=lambda events: ev.StepBegan.F in events and ev.NodeConfigured.F not in events,
    ),
    Trace(ev.ProcedureEnded, (ev.ClusterHealth,)),
)
#: What the transport records, if the header promises it.
_OF_WITNESSES = (
    Trace(ev.AlterPartition, (ev.ControllerRequest,)),
    Trace(ev.ForwardAnswered, (ev.ControllerRequest, ev.ControllerResponse)),
    Trace(ev.LeaderStart, (ev.ControllerRequest, ev.ControllerResponse), modes=(KRAFT,)),
)
#: What servers record when they serve a client, and what the client records when it is served.
_OF_CLIENTS = (
    # Earlier releases have no event for the acknowledgement of an idempotent batch's retry.
    Trace(ev.Produce, (ev.ProduceAnswered,), lambda produce: produce.acks == ev.ACKS_ALL and not produce.idempotent),
    Trace(ev.CommitOffsets, (ev.OffsetCommitAccepted,), lambda commit: commit.offsets),
    Trace(ev.GroupRequest, (ev.GroupHeartbeats,), lambda request: request.api == "heartbeat"),
    Trace(ev.GroupHeartbeats, (ev.GroupResponse,)),
    Trace(ev.ConsumerRebalanced, (ev.ConsumerState,)),
    Trace(
        ev.ConsumerState,
        (ev.MemberEpochSent,),
        lambda consumer: consumer.protocol == "consumer" and consumer.state == "joined",
    ),
    Trace(ev.InitTransactions, (ev.TxnResponse, ev.TxnStateWritten)),
    Trace(ev.FinalRead, (ev.StableRead,), lambda read: read.isolation_level == ev.READ_COMMITTED and read.records),
)
#: The same for a user's program.
_OF_PROGRAMS = (
    Trace(ev.ProduceAnswered, (ev.AppProduce,), lambda answer: not answer.key.startswith("__")),
    Trace(ev.OffsetCommitAccepted, (ev.AppCommit,)),
    Trace(ev.AppCommit, (ev.OffsetCommitAccepted,), lambda commit: commit.offsets and not commit.transactional_id),
    Trace(ev.GroupRequest, (ev.AppJoin,), lambda request: request.api == "join" and request.topics),
    Trace(ev.OffsetCommitAccepted, (ev.AppAssignment,), lambda commit: commit.member and commit.generation > 0),
    Trace(ev.DriverRecord, (ev.DriverStart, ev.AppFetch)),
    Trace(ev.AppFetch, (ev.StableRead,), lambda fetch: fetch.aborted),
    # Only a consumer's join is recorded. The member of another kind of group, such as a worker of Kafka Connect, gets
    # an assignment without partitions.
    Trace(ev.AppAssignment, (ev.AppJoin,), lambda assignment: assignment.partitions),
    Trace(ev.AppAssignment, (ev.GroupResponse,), unless=lambda events: bool(all_of(events, ev.ShareGroupChanged))),
    Trace(ev.AppFetch, (ev.ShareAcquired,), lambda fetch: fetch.share_group),
    Trace(ev.AppAcknowledge, (ev.ShareAcknowledging,)),
    Trace(ev.SharePoll, (ev.ShareAcquired,), lambda poll: poll.records),
    Trace(ev.ShareAcquired, (ev.ShareLoaded,)),
    Trace(ev.ShareLoaded, (ev.ShareStatesLoaded, ev.ShareStateChanged, ev.ShareGroupChanged)),
    Trace(ev.AppEndTransaction, (ev.AppInitProducer, ev.TxnResponse, ev.TxnStateWritten)),
)


def missing_traces(header: Header, events: ByKind) -> Iterator[str]:
    """Yield a phrase for each kind of event that the history lacks altogether."""
    for trace in _traces_of(header):
        missing = [effect.F for effect in trace.effects if effect.F not in events]
        if missing and (not trace.modes or header.mode in trace.modes) and (cause := _first(trace, events)):
            yield f"it has no {missing[0]}, although event {cause.index} ({cause.f}) cannot happen without one"
    if header.target is not None:
        return
    if ev.ProduceAnswered.F not in events and (cause := _first_without_retry(events)):
        yield f"it has no {ev.ProduceAnswered.F}, although event {cause.index} ({cause.f}) cannot happen without one"
    for transition in _TRANSITIONS:
        if transition.effect.F not in events and (cause := _first_transition(transition, events)):
            yield f"it has no {transition.effect.F}, although event {cause.index} ({cause.f}) must come after one"


def _traces_of(header: Header) -> list[Trace]:
    if header.target is None:
        return [
            *_OF_SERVERS,
            *(_OF_WITNESSES if header.is_witnessed else ()),
            *(_OF_CLIENTS if header.application is None else _OF_PROGRAMS),
        ]
    # Only the full workload ends with final offsets, and lasts long enough for the observer's polls.
    traces = [_OF_RESTARTS, Trace(ev.FinalOffsets, (ev.LeaderSeen,))]
    if header.voters:
        traces.append(Trace(ev.FinalOffsets, (ev.RaftState, ev.MetadataApplied), modes=(KRAFT,)))
    return traces


def _first_without_retry(events: ByKind) -> Event | None:
    """Return an acknowledgement with acks=all of a program's first request to a partition, which cannot be a retry."""
    requests: dict[str, int] = {}
    for produce in all_of(events, ev.AppProduce):
        if produce.type == INVOKE:
            requests[produce.key] = requests.get(produce.key, 0) + 1
        elif produce.type == OK and produce.acks == ev.ACKS_ALL and requests.get(produce.key) == 1:
            return produce
    return None


def _first_transition(transition: Transition, events: ByKind) -> Event | None:
    names = [ev.NodeStarted.F, *(kind.F for kind in transition.kinds)]
    compared = [event for name in names for event in events.get(name, ())]
    last: dict[int | None, dict[str | None, Event]] = {}
    for event in sorted(compared, key=lambda event: event.index):
        of_process = last.setdefault(event.node, {})
        if isinstance(event, ev.NodeStarted):
            of_process.clear()
        elif event.key in of_process and transition.needs(of_process[event.key], event):
            return event
        else:
            of_process[event.key] = event
    return None


def _first(trace: Trace, events: ByKind) -> Event | None:
    completed = (event for event in all_of(events, trace.cause) if event.process is None or event.type == OK)
    return None if trace.unless(events) else next(filter(trace.when, completed), None)
