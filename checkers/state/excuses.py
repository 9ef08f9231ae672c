"""The exceptions to the rules of the four invariants and of recovery. Each function yields those of one kind.

A checker first finds a breach, and then passes them to `BaseChecker.is_excused`. The docstring of each is its row in
the reference.
"""

from collections.abc import Iterable, Iterator

from fencepost.checkers.core.observations import has_known_timing
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.excuses import END_OF_RUN, WHOLE_CLUSTER, End, Excuse, Subject
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import TimingName
from fencepost.histories.partition_names import topic_id_of, topic_of

Excuses = Iterator[Excuse]
#: Kafka's highest producer epoch.
_MAX_PRODUCER_EPOCH = 32767
_UNTIL_CHECKPOINT: tuple[TimingName, ...] = (
    "log_initial_task_delay_us",
    "log_flush_start_offset_checkpoint_interval_us",
)


def recent_fault(about: Subject, until_us: int, since: int = 0) -> Excuses:
    """A fault on a needed node explains an error, a disruption or a delay, until the nodes have had time to recover."""
    yield Excuse(causes.POSTPONED, about, since, End(time_us=until_us))


def not_yet_due(about: Subject, since: Event, until_us: int) -> Excuses:
    """Work that takes time, such as a rebalance or the spread of a change, need not be done until its limit."""
    yield Excuse(causes.NOT_YET_DUE, about, since.index, End(time_us=until_us))


def tight_timing(state: SharedState, has_slack: bool = True) -> Excuses:
    """With simulated work, or a timeout too close to its heartbeat interval, even a healthy node can be late."""
    if not (has_slack and has_known_timing(state.timeline.header)):
        yield Excuse(causes.TIGHT_TIMING, WHOLE_CLUSTER, 0, END_OF_RUN)


def left_to_other_rule(about: Subject, request: Event) -> Excuses:
    """A listed error whose condition another rule checks is not judged again."""
    yield Excuse(causes.OTHER_RULE, about, request.index, END_OF_RUN)


def stale_client(about: Subject, failure: Event) -> Excuses:
    """A client may ask a former leader or controller, until a failure has told it so."""
    yield Excuse(causes.NOT_YET_DUE, about, 0, End(failure.index))


def pending_offsets(state: SharedState, group: str, timeout: Event) -> Excuses:
    """A fetch of a group's offsets may wait while a transaction is open in its log. NoHangingTransaction ends that."""
    home = state.metadata.home(OFFSETS_TOPIC, group)
    for record in state.transaction_logs.open_at_end() if state.timeline.all(ev.TxnOffsetsAccepted, key=group) else ():
        if record.partition.key == home:
            yield Excuse(causes.NOT_YET_DUE, group, record.event.index, End(timeout.index))


def deleted_topic(state: SharedState, name: str) -> Excuses:
    """A topic may be gone, and nothing repairs it, once a request may be deleting it. That spares its successor."""
    topic = topic_of(name) if "/" in name else name  # "orders-0/<topic id>", or "orders" for all of that name
    requests = state.deletions(topic, topic_id_of(name)) if "/" in name else state.requests.deletions(topic)
    return (Excuse(causes.DELETED_TOPIC, topic, request.invoked, END_OF_RUN) for request in requests)


def lost_records(
    state: SharedState, log: PartitionLedger, entries: Iterable[LogEntry], event: Event, is_by_design: bool = False
) -> Excuses:
    """A record whose loss has been reported need not be there any more."""
    for entry in entries:
        if (
            state.ledger.is_lost_by_design(log, entry, event)
            if is_by_design
            else not state.ledger.is_required(log, entry, event)
        ):
            loss = log.loss_of(entry)
            yield Excuse(causes.LOST_WITH_LOG, log.key, loss.start.event.index if loss else event.index, END_OF_RUN)


def shortened_log(log: PartitionLedger, committed: int, offset: int) -> Excuses:
    """A log need not reach an end that was committed before a loss below that end, or before a restart in its epoch."""
    for loss in log.losses():
        if committed < loss.start.event.index and any(entry.offset <= offset for entry in loss.entries):
            yield Excuse(causes.LOST_WITH_LOG, log.key, loss.start.event.index, END_OF_RUN)
    for start in log.starts:
        if start.resumed and committed < start.event.index:
            yield Excuse(causes.RESUMED_EPOCH, log.key, start.event.index, END_OF_RUN)


def unexposed_commit(
    state: SharedState, commit: ev.OffsetsAccepted | ev.Tombstone, offset: int, answer: ev.OffsetFetch
) -> Excuses:
    """A fetch without requireStable may lack a commit, until its coordinator's high watermark has passed it."""
    passed = answer.index
    for position in state.timeline.earlier(answer.index, ev.LeaderStart, ev.HighWatermark, key=commit.partition):
        assert isinstance(position, ev.LeaderStart | ev.HighWatermark)
        is_leader = isinstance(position, ev.LeaderStart) or position.role == "leader"
        if is_leader and position.leader_epoch == answer.coordinator_epoch:
            if position.high_watermark <= offset:
                break
            passed = commit.index if isinstance(position, ev.LeaderStart) else position.index
    yield Excuse(causes.NOT_YET_DUE, commit.key, commit.index, End(passed))


def unwritten_log_start(state: SharedState, opened: ev.LogOpened, closed: Event) -> Excuses:
    """What a replica deleted before its topic was tiered can come back with a crash, until its next checkpoint."""
    timeline, node, key = state.timeline, opened.node, opened.key
    deletion = timeline.last(closed.index, ev.LogStart, node=node, key=key)
    if deletion is None or (isinstance(closed, ev.NodeStopped) and closed.how == "shutdown"):
        return
    known = timeline.last(deletion.index, ev.SettingsReceived, node=node, key=f"topic:{topic_of(key)}")
    if known is None or known.settings.get("remote.storage.enable") != "true":
        faults = [fault for fault in timeline.faults if node in fault.nodes and fault.time_us < closed.time_us]
        since_us = max([deletion.time_us, *(timeline.fault_end_us(fault) or 0 for fault in faults)])
        due_us = since_us + sum(timeline.header.timing.get(name, 0) for name in _UNTIL_CHECKPOINT)
        yield Excuse(causes.NOT_YET_DUE, key, deletion.index, End(time_us=due_us))


def missing_producer_id(state: SharedState, ongoing: ev.TxnStateWritten, broker: int, within_us: int) -> Excuses:
    """An abort that needs a new producer id (KIP-890) waits until the broker can get a block from a controller."""
    timeline, header = state.timeline, state.timeline.header
    highest = int(header.properties.get("fencepost.producer.epoch.max", _MAX_PRODUCER_EPOCH))
    start = timeline.last(NOW, ev.NodeStarted, node=broker)
    promises = list(timeline.later(start.index if start else -1, ev.Promise, node=broker))
    block = next((one for one in reversed(promises) if one.what == "producer id block"), None)
    is_used_up = block is None or any(
        one.what == "producer id" and one.promised[1] == block.promised[1] for one in promises
    )
    if ongoing.producer_epoch < highest - 1:
        return
    if block is not None and not is_used_up:
        since_us = block.time_us
    else:
        settle_us = sum(header.recovery_us.get(part, 0) for part in ("connections", "quorum"))
        since_us = state.faults.ready_since(Needs((broker,), state.voters.counted, settle_us))
    yield Excuse(causes.POSTPONED, ongoing.key, ongoing.index, End(time_us=since_us + within_us))
