"""Checks that a library goes on in a *period*: a time in which the cluster serves all partitions, and no fault is
active, except that one broker may stay down.

`Reports` has the driver's lines, and as `wire` the requests that the cluster got. The producer writes the topic
`PRODUCED`, the pipeline copies `INPUT` to `OUTPUT` in transactions, and the consumer reads all topics but `INPUT`.
Fencepost itself writes `FED` and `INPUT`.

In a period, the calls that were open at its start must return. The producer must write to every partition. Each
group must commit past a record that was written in the period, in every partition. What is left of this is a *wait*.
A wait that reaches the time limit is a violation. Each step towards its goal starts its time again.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from fencepost.checkers.kafka.application.recovery_timeout import end_of, limit_us
from fencepost.checkers.kafka.application.requests import Window
from fencepost.checkers.kafka.client_library.facts import FED, GROUPS, INPUT, OUTPUT, PRODUCED, partitions_of
from fencepost.checkers.kafka.client_library.reports import Instance, LibraryCall, Reports
from fencepost.checkers.kafka.client_library.rules import DriverRole
from fencepost.checkers.kafka.guarantees.traffic import Send
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import DriverCall, DriverSend, DriverSendResult, Injected

#: A fault of this length is meant to last until it is ended.
_LASTING_US = 3_600_000_000
#: A younger call that began in the period is ordinary work.
_USUAL_CALL_US = 2_000_000
#: A driver is alive if it has said so this often, for each second.
_ALIVE_SHARE = 0.5
#: A driver that has no open call and has begun none for this long has stopped using its library.
_IDLE_US = 10_000_000
#: What a reader must do with records, and the words if it has not.
_RETURN, _COMMIT = "return-records", "commit-records"
_NOT_DONE = {_RETURN: "no consumer returned", _COMMIT: "the group did not commit"}


class Period(NamedTuple):
    """A time in which the cluster serves all partitions, so that each client must make progress.

    outage: the fault that keeps a broker down, if any.
    """

    start_us: int
    end_us: int
    outage: Injected | None


class Wait(NamedTuple):
    """Unfinished work of a client: a call that has not returned, or a record that is not written, read or committed.

    action: the name of the call that has not returned, or of the kind of work that is left.
    event: the one that shows what is due.
    instance: the instance whose call has not returned; None for work that any instance of the role could do.
    gap: a reason why another client may be to blame. A stall then gives UNKNOWN.
    """

    since_us: int
    action: str
    what: str
    event: Event
    instance: Instance | None = None
    key: str | None = None
    gap: str | None = None


def periods(reports: Reports, serving: Sequence[tuple[int, bool]], now_us: int) -> list[Period]:
    """Return the periods up to `now_us` in which the cluster has served all partitions without a disturbing fault.

    serving: pairs of a time, and whether every partition has had a leader and enough replicas from then on.
    """
    wire = reports.wire
    stable = []
    # Cut the run at each change of `serving`, and at the start and end of each fault. Keep the pieces that qualify.
    windows = [(fault, end_of(fault, wire)) for fault in wire.faults.values()]
    edges = {
        *(time_us for time_us, _ in serving),
        *(edge for window, end in windows for edge in (window.event.time_us, end)),
    }
    for start_us, end_us in pairwise([*sorted(edge for edge in edges if edge < now_us), now_us]):
        active = [window for window, until_us in windows if window.event.time_us <= start_us < until_us]
        is_serving = next((state for time_us, state in reversed(serving) if time_us <= start_us), False)
        if is_serving and len(active) <= 1 and all(is_outage(window, reports) for window in active):
            stable.append(Period(start_us, end_us, active[0].event if active else None))
    return stable


def is_outage(window: Window, reports: Reports) -> bool:
    """Whether a fault stops one broker until the user ends it."""
    fault = window.event
    return (
        fault.duration_us >= _LASTING_US
        and has_trait(fault.f, Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS)
        and fault.node in reports.wire.header.brokers
    )


class RemainingWork:
    """What the test's producer, consumer or pipeline has left to do at the end of a period without faults.

    lacks_input: Fencepost has not yet written the records that would show progress.
    stall: the oldest wait, if it has reached the limit.
    """

    def __init__(self, reports: Reports, role: DriverRole, period: Period) -> None:
        self._reports = reports
        self.role = role
        self.period = period
        self.instances = reports.of_role(role)
        self.limit_us = limit_us(reports.wire)
        self.lacks_input = False
        self.waits = list(self._open_calls())
        # A client may be useless after an injected error that is final, or that its library documents as fatal. Only a
        # pipeline replaces such clients, and so must go on.
        facts, has_told = reports.facts, any(instance.errors for instance in self.instances)
        may_be_useless = facts.has_final_error or facts.documented_error or (facts.has_unlisted_error and has_told)
        if role is DriverRole.PIPELINE or not may_be_useless:
            self.waits += self._writes() if role is DriverRole.PRODUCER else self._reads()
        self.stall = next((wait for wait in self.waits if period.end_us - wait.since_us >= self.limit_us), None)

    @property
    def is_done(self) -> bool:
        return not self.waits and not self.lacks_input and all(instance.alive_us for instance in self.instances)

    def why_not_the_library(self, wait: Wait) -> str | None:
        """Return why a stall may be the fault of the test driver, the machine or another client, not the library."""
        end_us = self.period.end_us
        waiting = self.instances if wait.instance is None else [wait.instance]
        for instance in waiting:
            signs = bisect_left(instance.alive_us, end_us) - bisect_left(instance.alive_us, end_us - self.limit_us)
            if signs < _ALIVE_SHARE * self.limit_us / 1_000_000:
                return "the driver did not print `alive` each second, so it or the machine may have stood still"
            if not any(self._is_open(call) or call.begin.time_us > end_us - _IDLE_US for call in instance.calls):
                return "the driver had stopped calling its library"
        return wait.gap

    def _is_open(self, call: LibraryCall) -> bool:
        return call.begin.time_us <= self.period.end_us and (call.end is None or call.end.time_us > self.period.end_us)

    def _open_calls(self) -> Iterator[Wait]:
        """Yield the oldest library call of each instance that should have returned, and has not."""
        start_us, end_us, _ = self.period
        for instance in self.instances:
            due = (
                call.begin
                for call in instance.calls
                if (call.end is None or call.end.time_us > end_us)
                and not (isinstance(call.begin, DriverCall) and call.begin.is_endless)
                and call.begin.time_us <= max(start_us, end_us - _USUAL_CALL_US)
            )
            if (begin := next(due, None)) is not None:
                what = (
                    f"{begin.method} was called at {seconds(begin.time_us)}, and did not return"
                    if isinstance(begin, DriverCall)
                    else f"record {begin.record} was sent at {seconds(begin.time_us)}, and got no result"
                )
                key = partitions_of(PRODUCED)[begin.partition] if isinstance(begin, DriverSend) else None
                # A send may wait in a queue behind earlier ones.
                earlier = (call.end for call in instance.calls if call.begin.index < begin.index and call.end)
                since_us = max(start_us, begin.time_us, *(end.time_us for end in earlier if end.time_us <= end_us))
                action = begin.method if isinstance(begin, DriverCall) else "send-result"
                yield Wait(since_us, action, what, begin, instance, key)

    def _writes(self) -> Iterator[Wait]:
        """Yield each partition to which the producer has sent in the period, but never with success."""
        start_us, end_us, _ = self.period
        tried: dict[int, Event] = {}
        written: set[int] = set()
        for call in self._reports.sends.values():
            begin, end = call.begin, call.end
            if isinstance(begin, DriverSend) and start_us <= begin.time_us <= end_us:
                tried.setdefault(begin.partition, begin)
                if isinstance(end, DriverSendResult) and end.message is None and end.time_us <= end_us:
                    written.add(begin.partition)
        for index, key in enumerate(partitions_of(PRODUCED)):
            self.lacks_input |= index not in tried
            if index in tried and index not in written:
                yield Wait(tried[index].time_us, "write-records", f"no send to {key} succeeded", tried[index], key=key)

    def _reads(self) -> Iterator[Wait]:
        """Yield the partitions whose first record of the period the consumers have not returned, or not committed."""
        fed = partitions_of(FED if self.role is DriverRole.CONSUMER else INPUT)
        produced = partitions_of(PRODUCED) if self.role is DriverRole.CONSUMER else []
        for key in fed + produced:
            if (goal := self._first_write(key)) is None:
                self.lacks_input |= key in fed
                continue
            steps = {}
            if self.role is DriverRole.CONSUMER:
                steps[_RETURN] = self._reports.advances[key]
            # Only where records keep coming is a driver sure to commit again.
            if key in fed:
                commits = self._reports.partition(key).commits.get(GROUPS[self.role], ())
                steps[_COMMIT] = [(commit.offset, commit.event.time_us) for commit in commits]
            yield from filter(
                None, (self._behind(goal, key, action, action_steps) for action, action_steps in steps.items())
            )
        if self.role is DriverRole.CONSUMER:
            yield from filter(None, map(self._behind_transactions, partitions_of(OUTPUT)))

    def _behind_transactions(self, key: str) -> Wait | None:
        """Return the record of a transactional topic that the consumer has yet to return, if any.

        Only in such a topic does the test show whether a consumer gets past transaction markers and aborted records.
        The time limit starts when a fetch has delivered the record, because an open transaction may hold it back.
        """
        goal, steps = self._first_write(key), self._reports.advances[key]
        if goal is None or (wait := self._behind(goal, key, _RETURN, steps)) is None:
            return None
        fetches_us = (read.answer.time_us for read in self._reports.partition(key).reads if goal.offset in read.offsets)
        if (fetched_us := next(fetches_us, None)) is None or fetched_us > self.period.end_us:
            return wait._replace(gap="it did not fetch them, and an open transaction may have held them back")
        return wait._replace(since_us=max(wait.since_us, fetched_us))

    def _first_write(self, key: str) -> Send | None:
        """Return the first batch that was both sent and acknowledged (or committed) in the period."""
        start_us, end_us, _ = self.period
        sends = (send for send in self._reports.partition(key).sends if send.sent.time_us >= start_us)
        return next(
            (send for send in sends if send.promise and send.promise.time_us <= end_us and send.offset is not None),
            None,
        )

    def _behind(self, goal: Send, key: str, action: str, steps: Sequence[tuple[int, int]]) -> Wait | None:
        """Return a client's unfinished work in a partition, or None if it has passed the batch `goal`.

        steps: the client's progress in the partition, as (offset reached, time) pairs.
        """
        assert goal.promise is not None
        assert goal.offset is not None
        reached, since_us = 0, goal.promise.time_us
        for offset, time_us in steps:
            if offset > reached and time_us <= self.period.end_us:
                reached, since_us = offset, max(since_us, time_us)
        if reached > goal.offset:
            return None
        what = f"{_NOT_DONE[action]} the records of {key} from offset {reached} on"
        return Wait(since_us, action, what, goal.promise, key=key)
