"""Passes the history of a run that is still going on to the checkers' own reader."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from fencepost.checkers.kafka.application.pipelines.sides import stored_in
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.recovery_timeout import end_of
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.harness.tools.applications.cluster.run_context import RunContext
from fencepost.harness.wire.contents import ContentSpec, batch_contents, current_logs
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.histories.event import OBSERVE, Event
from fencepost.histories.header import Header
from fencepost.histories.vocabulary import AppAssignment, AppFetch, AppProduce


class LiveHistory:
    """What the checkers would know if the application were stopped now.

    events: how many have been read.
    active_us: when the application last wrote, or got new records or partitions; 0 if it never has.
    healed_us: the times at which the user ended all faults.
    has_all_logs: each partition with records had a leader at the last `update`.
    """

    def __init__(self, execution: WireExecution, context: RunContext) -> None:
        self._execution = execution
        self._spec = execution.wire_spec.contents or ContentSpec()
        self.healed_us: list[int] = []
        app_header = context.header(self.healed_us)
        app_header = replace(app_header, was_stopped=context.plan.deployment.runs_until_stopped)
        header = execution.header.updated(Header(application=app_header.to_data()))
        self.reader = ApplicationReader(header, SharedState(header, Policy(header)))
        self.events = 0
        self.active_us = 0
        self.has_all_logs = False
        self._inputs = 0
        self._now_us = 0
        #: The partition of each batch whose records the reader has not got. They are costly, and seldom needed.
        self._unopened: dict[str, str] = {}
        #: By instance and partition, the end of its fetches since the last fault.
        self._fetched_to: dict[tuple[int, str], int] = {}
        #: The instance, the group and the partitions of each assignment since then.
        self._assigned: set[tuple[int, str, frozenset[str]]] = set()

    def update(self) -> None:
        """Read the new events and the current logs. Call it under the server's lock."""
        execution = self._execution
        self._now_us = execution.cluster.now_us
        self.healed_us += [taken.time_us for taken in execution.inputs[self._inputs :] if taken.kind == Kind.END_FAULTS]
        self._inputs = len(execution.inputs)
        for event in execution.recorder.events[self.events :]:
            self.reader.feed(event)
            if isinstance(event, AppProduce):
                self._unopened[event.batch] = event.key
            if isinstance(event, AppProduce | AppFetch | AppAssignment) and self.reader.is_own(event):
                self._note_activity(event)
        self.events = len(execution.recorder.events)
        written = [
            key for key, partition in self.reader.partitions.items() if partition.sends and not partition.is_deleted
        ]
        logs = list(current_logs(execution.view, written, is_final=False))
        for node, partition, value in logs:
            self._observe("app-log", node, partition, value)
        self.has_all_logs = len(logs) == len(written)

    def progress(self) -> ApplicationProgress:
        """Return the lag and the stalls of each consumer group, as of the last `update`."""
        progress = ApplicationProgress(self.reader, self._now_us, has_ended=False)
        if not (progress.has_late_output and self._unopened):
            return progress
        # Only the ids can show whether an output that seems overdue is missing.
        self._open_batches()
        return ApplicationProgress(self.reader, self._now_us, has_ended=False)

    def ids_in(self, topics: list[str]) -> set[str | None]:
        """Return the hashed ids of the records in these topics."""
        self._open_batches()
        return {self.reader.contents[record.send].ids[record.place] for record in stored_in(self.reader, topics)}

    def acknowledged_ids(self, topics: list[str]) -> set[str | None]:
        """Return the hashed ids of the acknowledged records of these topics, even if they are no longer in the log."""
        self._open_batches()
        return self.reader.acknowledged_ids(topics)

    def hashed(self, ids: Iterable[str]) -> set[str | None]:
        """Return the hashes that stand for these record ids in the history."""
        return set(self._spec.hashes_of_texts(ids))

    def _note_activity(self, request: AppProduce | AppFetch | AppAssignment) -> None:
        """Renew the waits, unless the request only repeats an earlier one. After a fault it may do that once."""
        if any(end_of(fault, self.reader) >= self.active_us for fault in self.reader.faults.values()):
            self._fetched_to.clear()
            self._assigned.clear()
        if isinstance(request, AppFetch):
            _, _, end_offset = request.batches[-1]
            if end_offset <= self._fetched_to.get((request.instance, request.key), 0):
                return
            self._fetched_to[request.instance, request.key] = end_offset
        elif isinstance(request, AppAssignment):
            if (assignment := (request.instance, request.key, frozenset(request.partitions))) in self._assigned:
                return
            self._assigned.add(assignment)
        self.active_us = request.time_us

    def _open_batches(self) -> None:
        """Decode the new batches, and pass their hashes to the reader. A batch never changes, so this needs no lock."""
        context = self._execution.context
        for partition, value in batch_contents(
            self._spec, self._execution.schemas, self._unopened, context.batches, context.limits.decompressed_bytes
        ):
            self._observe("app-records", None, partition, value)
        self._unopened = {}

    def _observe(self, name: str, node: int | None, partition: str, value: dict[str, Any]) -> None:
        self.reader.feed(
            Event(
                index=self.events,
                time_us=self._now_us,
                type=OBSERVE,
                f=name,
                process=None,
                node=node,
                key=partition,
                value=value,
            )
        )
