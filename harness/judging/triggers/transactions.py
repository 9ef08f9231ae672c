"""Finds the triggers of the flaws that end a transaction wrongly in one of its partitions."""

from collections.abc import Iterable, Iterator
from itertools import islice, takewhile
from operator import attrgetter

from fencepost.checkers.state.transaction_logs import COMPLETED, PREPARED
from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import (
    HANDLING_US,
    History,
    Sign,
    finds,
    index_of,
    name_of,
    only,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.partition_names import key_of
from fencepost.model.protocol import errors


def _markers(history: History, decision: ev.TxnStateWritten, key: str) -> Iterator[ev.LogAppend]:
    """Yield the markers that leaders append for a producer after a decision."""
    for append in history.later(decision.index, ev.LogAppend, key=key):
        if append.role == "leader" and append.marker and append.producer and append.producer[0] == decision.producer_id:
            yield append


def _lasting_marker(history: History, decision: ev.TxnStateWritten, key: str) -> ev.LogAppend | None:
    """Return the first of `_markers` that the next leader has. A marker that was lost has ended no transaction."""
    for marker in _markers(history, decision, key):
        successor = next(history.later(marker.index, ev.LeaderStart, key=key), None)
        if successor is None or name_of(successor) != name_of(marker) or successor.end_offset > marker.base_offset:
            return marker
    return None


def _skipped_markers(history: History) -> Iterator[tuple[ev.TxnStateWritten, ev.TxnStateWritten, str]]:
    """Yield each decision with its completion, and a partition that got no marker between them."""
    for completion in (state for state in history.all(ev.TxnStateWritten) if state.state in COMPLETED):
        decision = history.last(completion.index, ev.TxnStateWritten, key=completion.key)
        if decision is None or decision.state not in PREPARED:
            continue
        for key in decision.partitions:
            if index_of(_lasting_marker(history, decision, key)) > completion.index:
                yield decision, completion, key


def _torn(start: Event, flaw: str, writer: str, keys: Iterable[str], events: range) -> Iterator[Sign]:
    """Yield the signs of a transactional id's transaction that these events end wrongly in these partitions."""
    for subject in (*keys, writer):
        yield Sign(start, flaw, subject, DamageKind.TRANSACTION, events=events, writer=writer)


def _until_next_marker(history: History, flaw: str, decision: ev.TxnStateWritten, key: str) -> Iterator[Sign]:
    """The records stay open until the producer's next marker. What that decides shows only in the final read."""
    marker = _lasting_marker(history, decision, key)
    events = range(decision.index, index_of(marker) + 1)
    return _torn(decision, flaw, decision.key, [key], events)


@finds("KAFKA-20734")
def _leaderless_markers(history: History) -> Iterator[Sign]:
    for decision, completion, key in _skipped_markers(history):
        names = [name for name in history.metadata.updates if key_of(name) == key]
        for update in (update for name in names for update in history.metadata.updates[name]):
            if update.after is None or update.event.index > completion.index or update.after.leader >= 0:
                continue
            # The coordinator's metadata can lag.
            end = history.until(update.name, update.event.index, lambda state: state.leader >= 0)
            if end is None or decision.time_us <= end.time_us + HANDLING_US:
                yield from _until_next_marker(history, "KAFKA-20734", decision, key)
                break


@finds("KAFKA-20785")
def _commits_after_aborts(history: History) -> Iterator[Sign]:
    """Find a commit that gets INVALID_TXN_STATE after the coordinator's own abort.

    The coordinator takes that commit for a retry, because the abort has raised the producer's epoch by one.
    """
    for response in (refusal for refusal in history.all(ev.TxnResponse) if refusal.error == errors.INVALID_TXN_STATE):
        request = history.request_of(response, ev.TxnRequest)
        state = history.last(response.index, ev.TxnStateWritten, key=response.key)
        if request is None or state is None or (request.api, state.state) != ("commit", "CompleteAbort"):
            continue
        if tuple(request.producer) == (state.producer_id, state.producer_epoch - 1) and request.version != 1:
            yield Sign(response, "KAFKA-20785", response.key, events=only(response))


@finds("TXN-LOAD-WITHOUT-LOG")
def _answers_without_logs(history: History) -> Iterator[Sign]:
    for response in history.all(ev.TxnResponse):
        node, key = response.node, response.key
        if response.error != errors.INVALID_PRODUCER_ID_MAPPING:
            continue
        state = history.last(response.index, ev.TxnStateWritten, key=key)
        if state is None or (failure := history.failed_directory(node, state.partition, response.index)) is None:
            continue
        elections = (
            update.event
            for update, before, after in history.changes()
            if update.key == state.partition and after.leader == node and before.leader_epoch < after.leader_epoch
        )
        if any(failure.index < election.index < response.index for election in elections):
            ends = (end for end in history.later(response.index, ev.Txn, key=key) if end.error == response.error)
            for event in (response, *islice(ends, 1)):
                yield Sign(response, "TXN-LOAD-WITHOUT-LOG", key, events=only(event))


@finds("TXN-DEPOSED-COORDINATOR")
def _fatal_errors_of_deposed_coordinators(history: History) -> Iterator[Sign]:
    for response in history.all(ev.TxnResponse):
        if response.error not in (errors.PRODUCER_FENCED, errors.INVALID_PRODUCER_ID_MAPPING):
            continue
        if (state := history.last(response.index, ev.TxnStateWritten, key=response.key)) is None:
            continue
        starts = history.earlier(response.index, ev.LeaderStart, key=state.partition)
        newest = max(starts, key=attrgetter("leader_epoch"), default=None)
        if newest is not None and newest.node != response.node:
            ends = (end for end in history.later(response.index, ev.Txn, key=response.key) if end.error)
            for end in (end for end in islice(ends, 1) if end.error == response.error):
                yield Sign(response, "TXN-DEPOSED-COORDINATOR", response.key, events=only(end))


@finds("ZK-SKIPPED-MARKER")
def _markers_before_metadata(history: History) -> Iterator[Sign]:
    for decision, completion, key in _skipped_markers(history):
        start = history.last(completion.index, ev.NodeStarted, node=completion.node)
        claim = history.last(completion.index, ev.ControllerClaimed)
        if start is not None and claim is not None and decision.index < min(start.index, claim.index):
            yield from _until_next_marker(history, "ZK-SKIPPED-MARKER", decision, key)


@finds("TXN-PARTIAL-LOAD", "KAFKA-18137")
def _markers_of_unfinished_loads(history: History) -> Iterator[Sign]:
    owners = {state.producer_id: state for state in history.all(ev.TxnStateWritten)}
    for append in (append for append in history.all(ev.LogAppend) if append.role == "leader"):
        if not (append.marker and append.producer and (owner := owners.get(append.producer[0]))):
            continue
        state, epoch = history.last(append.index, ev.TxnStateWritten, key=owner.key), append.marker[1]
        if state and state.state not in PREPARED and _has_not_loaded(history, owner.partition, epoch):
            for flaw in ("TXN-PARTIAL-LOAD", "KAFKA-18137"):
                yield from _torn(append, flaw, owner.key, [append.key], only(append))


def _has_not_loaded(history: History, key: str, epoch: int) -> bool:
    """Return whether the coordinator of an epoch was elected, but has never loaded its whole log."""
    start = next((start for start in history.all(ev.LeaderStart, key=key) if start.leader_epoch == epoch), None)
    loads = (load for load in history.all(ev.TxnCoordinatorLoaded, key=key) if load.coordinator_epoch == epoch)
    return start is not None and all(load.loaded_to < start.epoch_start_offset for load in loads)


@finds("TXN-UNREPLICATED-DECISION")
def _uses_of_unreplicated_states(history: History) -> Iterator[Sign]:
    yield from _markers_of_unreplicated_decisions(history)
    yield from _answers_from_unreplicated_states(history)


def _markers_of_unreplicated_decisions(history: History) -> Iterator[Sign]:
    for decision in (state for state in history.all(ev.TxnStateWritten) if state.state in PREPARED):
        committed = index_of(_commit_of(history, decision))
        # A broker that leads again before it has registered loads its log in the same epoch.
        restarted = index_of(history.following(decision, ev.NodeStarted))
        for key in decision.partitions:
            append = next(_markers(history, decision, key), None)
            if not (append and append.marker and append.index < committed):
                continue
            if append.marker[1] > decision.coordinator_epoch or restarted < append.index:
                yield from _torn(append, "TXN-UNREPLICATED-DECISION", decision.key, [key], only(append))


def _answers_from_unreplicated_states(history: History) -> Iterator[Sign]:
    for response in (response for response in history.all(ev.TxnResponse) if response.error is None):
        if (state := history.last(response.index, ev.TxnStateWritten, key=response.key)) is None:
            continue
        load = history.last(response.index, ev.TxnCoordinatorLoaded, node=response.node, key=state.partition)
        if load and state.index < load.index and response.index < index_of(_commit_of(history, state)):
            flaw, rules = "TXN-UNREPLICATED-DECISION", ("TxnResponseIsTrue",)
            yield Sign(response, flaw, response.key, events=only(response), rules=rules)


def _commit_of(history: History, state: ev.TxnStateWritten) -> Event | None:
    marks = history.later(state.index, ev.HighWatermark, key=state.partition)
    return next((mark for mark in marks if mark.high_watermark > state.record_offset), None)


@finds("KAFKA-17754")
def _late_ends(history: History) -> Iterator[Sign]:
    for late in (late for late in history.all(ev.LateRequest) if late.api == "EndTxn"):
        decision = history.following(late, ev.TxnStateWritten, key=late.key)
        if decision is None or decision.why != "end" or decision.transaction_version > 1:
            continue
        if decision.time_us <= late.time_us + HANDLING_US and not _has_own_request(history, late, decision):
            yield from _torn_in_two(history, decision)
    yield from _late_markers(history)


def _late_markers(history: History) -> Iterator[Sign]:
    """A late copy of a marker has the producer's current epoch too. It ends the next transaction in its partition."""
    owners = {state.producer_id: state.key for state in history.all(ev.TxnStateWritten)}
    for late in (late for late in history.all(ev.LateRequest) if late.api == "WriteTxnMarkers"):
        for append in history.later(late.index, ev.LogAppend, node=late.node):
            if append.time_us > late.time_us + HANDLING_US:
                break
            if not (append.role == "leader" and append.marker and append.producer and append.producer[0] in owners):
                continue
            states = history.earlier(append.index, ev.TxnStateWritten, key=owners[append.producer[0]])
            completion = next((state for state in states if state.state in COMPLETED), None)
            if completion is None or completion.transaction_version > 1:
                continue
            if (COMPLETED[completion.state], completion.producer_epoch) == (append.marker[0], append.producer[1]):
                yield from _torn(append, "KAFKA-17754", completion.key, [append.key], only(append))


def _has_own_request(history: History, late: Event, decision: ev.TxnStateWritten) -> bool:
    """Return whether another EndTxn than the late one can have caused a decision."""
    requests = history.later(late.index, ev.TxnRequest, node=late.node, key=late.key)
    return any(
        request.time_us > late.time_us
        for request in takewhile(lambda request: request.index < decision.index, requests)
    )


def _torn_in_two(history: History, decision: ev.TxnStateWritten) -> Iterator[Sign]:
    """The rest of the producer's transaction becomes one of its own, which the next decision ends."""
    later = history.later(decision.index, ev.TxnStateWritten, key=decision.key)
    rest = next((state for state in later if state.state in PREPARED), None)
    keys = sorted({*decision.partitions, *(rest.partitions if rest else ())})
    ends = [index_of(next(_markers(history, rest or decision, key), None)) for key in (rest or decision).partitions]
    events = range(decision.index, max(ends, default=decision.index) + 1)
    return _torn(decision, "KAFKA-17754", decision.key, keys, events)
