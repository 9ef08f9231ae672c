"""Goes back from the state that breaks an invariant to the decision that made it.

That is the step in which a node last changed the state, the message that it was handling, and that message's sender.
Example: a broker truncated its log, because it read LeaderAndIsr, which a controller sent after an election.
"""

import re
from collections.abc import Iterator

from fencepost.harness.results.analysis.causes.candidates import Candidate, Candidates, weight_of
from fencepost.harness.results.analysis.causes.messages import is_control, is_for_zookeeper, is_forwarded, is_steady
from fencepost.harness.results.analysis.causes.scope import Closeness
from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.facts.application import handling
from fencepost.harness.results.analysis.history_index import record_partition, records_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OBSERVE, Event

#: The maximum number of messages that are followed backwards.
_HOPS = 14
#: What changes the log from which a broker derives state.
_LOG_CHANGES = (ev.LogAppend, ev.LogTruncate, ev.LogOpened, ev.LogReset, ev.LeaderStart, ev.FollowerStart)
_LOADS = (ev.CoordinatorLoaded, ev.TxnCoordinatorLoaded)
_INDEXED = (ev.RaftAppend, ev.RaftTruncate, ev.RaftSnapshotLoaded, ev.ZkApply, ev.ZkTruncate, ev.ZkSnapshot)


class Origins:
    """Traces the events that a checker has cited back to their causes. Only a replay lets it follow messages."""

    def __init__(self, candidates: Candidates) -> None:
        self._candidates, self._exchanges = candidates, candidates.exchanges
        self._history_index, self._scope = candidates.history_index, candidates.scope
        self._outside_kafka = (*self._history_index.header.zookeepers, *self._history_index.header.clients)

    def of(self, event: Event) -> Iterator[Candidate]:
        """Yield the step that made the state which an event shows, then those that led to it, the latest first."""
        if isinstance(event, ev.DerivedState):
            yield from self._of_report(event)
        elif event in self._scope.evidence and event.node is not None and event.node == self._scope.wrong_node:
            # An image goes wrong where records are applied, or where it is replaced or rolled back.
            kinds = ev.RaftSnapshotLoaded, ev.ControllerRenounced
            rebuilt = self._history_index.last(event.index, *kinds, node=event.node)
            yield from map(self._candidates.of_event, filter(None, (event, rebuilt, self._write_of(event))))
        elif event.type == OBSERVE and not isinstance(event, ev.ZkAnswered):
            write = self._write_of(event)
            if write is None or not isinstance(event, ev.MetadataApplied):
                yield self._candidates.of_event(event)
            if write is not None:
                yield self._candidates.of_event(write)
            yield from self._senders(
                self._handled(write or event), write is not None or isinstance(event, ev.MetadataWrite)
            )
        elif event.type != INVOKE:
            # A client only reports what a server has told it.
            response = self._handled(event)
            if response is not None and response.answers and response.destination == self._history_index.node_of(event):
                yield self._candidates.of_answer(response)
                yield from self._senders(response)
            yield self._candidates.of_event(event)

    def between(self, first: Event, last: Event) -> Iterator[Candidate]:
        """If a node contradicts its own earlier state, yield its last change of that state in between."""
        if last.type == OBSERVE and first.node == last.node and weight_of(last):
            before = self._history_index.last(last.index, type(last), node=last.node, key=last.key)
            if before is not None and before.index > first.index:
                yield self._candidates.of_event(before)

    def of_input(self, partition: str, offset: int) -> Iterator[Candidate]:
        """Yield the requests with which an application handled an input record."""
        for request, remarks in handling(self._history_index, partition, offset, self._scope.end):
            candidate = self._candidates.of_event(request)
            candidate.remarks += remarks
            yield candidate

    def _handled(self, event: Event) -> Message | None:
        exchanges = self._exchanges
        if exchanges is None or event.index >= exchanges.trace.event_count:
            return None
        known = exchanges.acted_on(event) or exchanges.handled(event)
        return known or exchanges.trace.trigger(exchanges.trace.step_of(event.index), event.index)

    def _senders(self, message: Message | None, is_written: bool = True) -> Iterator[Candidate]:
        """Trace a message back to the nodes that decided, skipping periodic messages and acknowledgements.

        is_written: skip requests to ZooKeeper too, because an event of the controller already describes the write.
        """
        for _ in range(_HOPS):
            if message is None or self._exchanges is None:
                return
            trace, request = self._exchanges.trace, message.answers
            if request is None:
                only_carries = is_steady(message) or is_forwarded(message) or (is_written and is_for_zookeeper(message))
                if not only_carries and message.source not in self._outside_kafka:
                    yield self._candidates.of_message(message, is_sent=True)
            elif self._is_informative(message, request):
                yield self._candidates.of_answer(message)
                yield self._candidates.of_message(message)
            indexes = trace.events_of(message.sent_step)
            for event in self._history_index.events[indexes.start : min(indexes.stop, self._scope.end)]:
                if event.type == OBSERVE and weight_of(event) and self._scope.closeness(event) >= Closeness.INVOLVED:
                    yield self._candidates.of_event(event)
            message = trace.trigger(message.sent_step, indexes.stop)

    def _is_informative(self, response: Message, request: Message) -> bool:
        only_confirms = is_control(request) or is_for_zookeeper(response) or is_forwarded(request)
        return not (only_confirms or is_steady(response) or response.destination in self._outside_kafka)

    def _write_of(self, event: Event) -> Event | None:
        """Return the metadata write that first stated the fact that this event repeats."""
        if isinstance(event, ev.MetadataApplied):
            # A ZooKeeper-mode controller records its write when the reply arrives, which is later.
            before = event.index if event.node in self._history_index.quorum else self._scope.end
            writes = self._history_index.earlier(before, ev.MetadataWrite)
            return next((write for write in writes if write.end_offset == event.end_offset), None)
        if isinstance(event, ev.LeaderStart | ev.FollowerStart | ev.LogOpened):
            for write in self._history_index.earlier(event.index, ev.MetadataWrite):
                if any(record_partition(record) == event.key for _, record in write.records):
                    return write
        return None

    # --- derived state ------------------------------------------------------------------------------------------------

    def _of_report(self, report: ev.DerivedState) -> Iterator[Candidate]:
        """Yield the events that probably made an entry of a node's cache or index wrong, and then their causes.

        report: the later event in which the node reported that cache or index, and so revealed the wrong entry.
        """
        if report.key is None and report.source is None:
            yield from self._of_metadata_row(report)
            return
        kinds = _INDEXED if report.key is None else (*_LOG_CHANGES, *_LOADS)
        changes = list(self._history_index.earlier(report.index, *kinds, node=report.node, key=report.key))
        naming = next((change for change in changes if self._names_row(change.value)), None)
        rebuilding = next(
            (change for change in changes if not isinstance(change, ev.LogAppend | ev.RaftAppend | ev.ZkApply)), None
        )
        origins = [change for change in (naming or next(iter(changes), report), rebuilding) if change is not None]
        yield from map(self._candidates.of_event, origins)
        yield from self._senders(self._handled(origins[0]))

    def _of_metadata_row(self, report: ev.DerivedState) -> Iterator[Candidate]:
        history_index, node = self._history_index, report.node
        applied = history_index.earlier(report.index, ev.MetadataApplied)
        source = next((batch for batch in applied if any(map(self._is_source, records_of(batch)))), None)
        if source is None:
            yield self._candidates.of_event(report)
            return
        own = (
            batch for batch in history_index.all(ev.MetadataApplied, node=node) if batch.end_offset >= source.end_offset
        )
        told = history_index.later(source.index, ev.RequestAccepted, ev.ZkAnswered, node=node)
        intake = next(own, None) or next(told, None)
        rebuilt = history_index.last(report.index, ev.ControllerReady, ev.RaftSnapshotLoaded, node=node)
        if intake is not None and intake.index < report.index:
            yield self._candidates.of_event(intake)
        if rebuilt is not None and rebuilt.index > source.index:
            yield self._candidates.of_event(rebuilt)
        yield from self.of(source)

    def _is_source(self, record: tuple[str, ev.RecordFields]) -> bool:
        row, (_, fields) = self._scope.row, record
        if row[1:] and row[1].isdecimal():
            return fields.get("broker_id") == int(row[1])
        return self._names_row((fields, record_partition(fields)))

    def _names_row(self, value: object) -> bool:
        """Return whether a value mentions the key of the wrong entry. An entry's name is its table and its key."""
        parts, text = self._scope.row[1:], str(value)
        return bool(parts) and all(re.search(rf"(?<!\w){re.escape(part)}(?!\w)", text) for part in parts)
