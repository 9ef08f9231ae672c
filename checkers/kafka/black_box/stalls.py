"""Reports where a real cluster stood still although no fault was active.

Kafka promises no response time, and a busy machine stalls too. So a stall is a note, not a violation.

Failed attempts in a row, or one slow attempt, form a stall. At the end, the times of the faults are cut out of each
stall, and the longest remainders are noted. A refusal because of ACLs or settings counts as being served.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.observations import polls_of
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.state.fault_windows import FOREVER_US
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

#: The shortest stall that is reported, and the time that the cluster gets after each fault.
STALL_US = 10_000_000
_SHOWN = 3


class _Stall(NamedTuple):
    """A time in which every attempt at something failed or hung."""

    what: str
    from_us: int
    to_us: int


class Stalls(BaseChecker):
    """Finds the periods in which a real cluster stalled although no fault was active.

    Follows the polls of each broker, the writes to each partition, and the polls and commits of each group.
    """

    name = "stalls"
    claim = ClaimKind.RECOVERY
    targets = (HistorySource.REAL_KAFKA,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._ended: list[_Stall] = []
        #: By what stands still: the stall that no success has ended yet, and the time of the last success.
        self._current: dict[str, _Stall] = {}
        self._served_us: dict[str, int] = {}
        self._invoked_us: dict[int, int] = {}
        #: partition -> its highest acknowledged offset
        self._written: dict[str, int] = {}
        #: By group: its topics, and the highest offset that it got of each partition.
        self._topics: dict[str, set[str]] = defaultdict(set)
        self._received: dict[str, dict[str, int]] = defaultdict(dict)

    @handles()
    def _on_broker(self, poll: ev.BrokerPolled) -> None:
        self._attempt(f"broker {poll.node} did not answer", poll.time_us, poll, is_served=poll.error is None)

    @handles(INVOKE)
    def _on_invoked(self, event: ev.Produce | ev.CommitOffsets) -> None:
        self._invoked_us[event.process] = event.time_us

    @handles(INVOKE)
    def _on_subscribe(self, event: ev.Subscribe) -> None:
        self._topics[event.key].update(event.topics)

    @handles()
    def _on_write(self, event: ev.Produce | ev.CommitOffsets) -> None:
        if event.type == INVOKE:
            return
        what = f"no commit of group {event.key} succeeded"
        if isinstance(event, ev.Produce):
            if self.state.timeline.last(event.index, ev.LeaderSeen, key=event.key) is None:
                return  # the workload creates and deletes the topics that are not polled
            what = f"no write to {event.key} succeeded"
            if event.type == OK and (offset := event.offset_at(0)) is not None:
                self._written[event.key] = max(offset, self._written.get(event.key, -1))
        began_us = self._invoked_us.get(event.process, event.time_us)
        self._attempt(what, began_us, event, is_served=event.type == OK or is_refusal(event.error))

    @handles()
    def _on_poll(self, event: ev.Poll | ev.Txn) -> None:
        if event.type == INVOKE or event.group is None:
            return
        polled = {key: records[-1][0] for poll in polls_of(event) for key, records in poll.items() if records}
        received, topics = self._received[event.group], self._topics[event.group]
        received.update({key: max(offset, received.get(key, -1)) for key, offset in polled.items()})
        topics.update(map(topic_of, polled))
        is_behind = any(
            offset > received.get(key, -1) for key, offset in self._written.items() if topic_of(key) in topics
        )
        is_served = bool(polled) or not is_behind or is_refusal(event.error)
        self._attempt(f"group {event.group} got none of its waiting records", event.time_us, event, is_served=is_served)

    def _attempt(self, what: str, began_us: int, end: Event, *, is_served: bool) -> None:
        """Record an attempt: a failure extends the current stall, and a success ends it.

        The time between the last failure and the next attempt is no stall, if that attempt succeeds.
        """
        own = _Stall(what, max(began_us, self._served_us.get(what, 0)), end.time_us)
        earlier = self._current.pop(what, own)
        if is_served:
            self._served_us[what] = end.time_us
            self._ended += [stall for stall in dict.fromkeys((earlier, own)) if _length_us(stall) >= STALL_US]
        else:
            self._current[what] = earlier._replace(to_us=end.time_us)

    def finish(self) -> Result:
        parts = [part for stall in (*self._ended, *self._current.values()) for part in self._without_faults(stall)]
        stalls = sorted((part for part in parts if _length_us(part) >= STALL_US), key=_length_us, reverse=True)
        for what, from_us, to_us in stalls[:_SHOWN]:
            self.notes.append(
                Note.of(
                    NoteKind.STALL, what, f"a stall without a fault: {what} from {seconds(from_us)} to {seconds(to_us)}"
                )
            )
        if len(stalls) > _SHOWN:
            self.notes.append(
                Note.of(NoteKind.STALL, "", f"{count(len(stalls) - _SHOWN, 'shorter stall')} without a fault")
            )
        return super().finish()

    def _without_faults(self, stall: _Stall) -> Iterator[_Stall]:
        """Yield the parts of a stall that lie between the faults. Some have a negative length."""
        from_us = stall.from_us
        for begin_us, end_us in sorted(self._disturbances()):
            yield _Stall(stall.what, from_us, min(stall.to_us, begin_us))
            from_us = max(from_us, end_us + STALL_US)
        yield stall._replace(from_us=from_us)

    def _disturbances(self) -> Iterator[tuple[int, int]]:
        """Yield the beginning and the end of each fault, and of each broker's start after one."""
        timeline, heal = self.state.timeline, self.state.faults.heal
        for fault in timeline.all(ev.Injected):
            if fault.error is None:
                end_us = min(fault.time_us + fault.duration_us, FOREVER_US if heal is None else heal.time_us)
                yield fault.time_us, FOREVER_US if fault.remains else end_us
        for stop in timeline.all(ev.NodeStopped):
            polls = timeline.later(stop.index, ev.BrokerPolled, node=stop.node)
            yield stop.time_us, next((poll.time_us for poll in polls if poll.error is None), stop.time_us)


def _length_us(stall: _Stall) -> int:
    return stall.to_us - stall.from_us
