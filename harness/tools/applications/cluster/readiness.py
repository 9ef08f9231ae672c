"""Decides from an application's requests whether it is ready for input.

A new group starts at the end of its partitions by default, so it would never see what is written before its first
fetch. In production it has offsets.

So the input waits until every input partition has been fetched, and every running instance *works* (it has fetched,
produced or got an assignment) and has fetched the input partitions that are assigned to it. That may never happen. So
the wait also ends after a time without *news*: an instance's first connection, first work, or first fetch of a
partition.
"""

import json
from collections.abc import Collection

from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.histories.event import OK
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import (
    OWN_CLIENT_ID,
    AppAssignment,
    AppFetch,
    AppProduce,
    AppRequest,
    AppWait,
    LeaderSeen,
    LeaderStart,
)

#: The longest wait without news once all input is being read. An idle instance may not use Kafka at all.
_FOR_IDLE_INSTANCE_US = 10_000_000
#: The same while a partition is unread. Perhaps nobody will ever read it.
_FOR_READER_US = 30_000_000
#: In place of `_FOR_READER_US` while an instance has not even connected.
_FOR_START_US = 120_000_000
#: After a rebalance, a consumer without offsets looks for the end of its partitions again.
_SETTLED_US = 1_000_000


class Readiness:
    """Follows the requests of a starting application, to tell when its consumers are ready for input.

    topics: the input topics.
    limit_us: the user's recovery timeout, or None. It shortens the wait for a reader.
    """

    def __init__(self, execution: WireExecution, topics: Collection[str], limit_us: int | None) -> None:
        self._execution, self._topics = execution, topics
        self._for_reader_us = min(_FOR_READER_US, max(limit_us or _FOR_READER_US, _FOR_IDLE_INSTANCE_US))
        self._first_event, self._events, self._inputs = len(execution.recorder.events), 0, len(execution.inputs)
        self._partitions: set[str] = set()
        #: (instance, partition that it has fetched)
        self._reads: set[tuple[int, str]] = set()
        self._connected: set[int] = set()
        self._working: set[int] = set()
        #: (instance, group, client id) -> its last assignment
        self._assignments: dict[tuple[int, str, str | None], AppAssignment] = {}
        self._news_us, self._rebalanced_us = execution.cluster.now_us, 0

    @property
    def unread(self) -> list[str]:
        """The partitions of the input topics that no consumer has fetched yet."""
        return sorted(self._partitions - {partition for _, partition in self._reads})

    def restart_clock(self) -> None:
        """Restart the time limit for the first fetch, because the application could not have fetched until now."""
        self._news_us = self._execution.cluster.now_us

    def is_due(self, running: Collection[int]) -> bool:
        """Return whether these instances are ready, or more waiting is of no use. Call it with the cluster's lock."""
        self._read()
        now_us = self._execution.cluster.now_us
        waited_us = now_us - self._news_us
        if self.unread or not self._working:
            return waited_us >= (self._for_reader_us if self._connected.issuperset(running) else _FOR_START_US)
        assignments = [assignment for assignment in self._assignments.values() if assignment.instance in running]
        owed = {
            (assignment.instance, key)
            for assignment in assignments
            for key in self._partitions.intersection(assignment.partitions)
        }
        if self._working.issuperset(running) and owed <= self._reads and now_us >= self._rebalanced_us + _SETTLED_US:
            return True
        return waited_us >= _FOR_IDLE_INSTANCE_US

    def _read(self) -> None:
        execution, known = self._execution, (len(self._reads), len(self._connected), len(self._working))
        opened = [wire_input for wire_input in execution.inputs[self._inputs :] if wire_input.kind == Kind.OPEN]
        self._connected.update(json.loads(opening.data)[0] for opening in opened)  # the data is [instance, broker]
        for event in execution.recorder.events[self._events :]:
            if isinstance(event, LeaderStart | LeaderSeen) and topic_of(event.key) in self._topics:
                self._partitions.add(event.key)
            elif isinstance(event, AppRequest) and event.type == OK and event.index >= self._first_event:
                self._take(event)
        self._events, self._inputs = len(execution.recorder.events), len(execution.inputs)
        if known != (len(self._reads), len(self._connected), len(self._working)):
            self.restart_clock()

    def _take(self, answer: AppRequest) -> None:
        if answer.client_id != OWN_CLIENT_ID and isinstance(answer, AppFetch | AppWait | AppAssignment | AppProduce):
            self._working.add(answer.instance)
        if isinstance(answer, AppFetch | AppWait):
            self._reads.add((answer.instance, answer.key))
        elif isinstance(answer, AppAssignment):
            if (consumer := (answer.instance, answer.key, answer.client_id)) in self._assignments:
                self._rebalanced_us = answer.time_us
            self._assignments[consumer] = answer
