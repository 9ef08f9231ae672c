"""Deadlines: what must happen, from when, within what time, and which nodes it needs.

A checker starts a clock when something becomes due, and stops it when that has happened. `FaultWindows` decides what
faults postpone: a clock counts only from when the nodes that it needs are healthy. Example: the limit is 2 s, the clock
starts at 5 s, and a needed node is paused from 6 s to 9 s. The deadline is 11 s.

Each clock is one check of its rule. The check is skipped if a fault has postponed the deadline, no node could have met
it or the clock is exempt, unless it then misses its deadline after all. So the checks are counted at the end.

The rules that begin with "After the faults" share one clock: it starts at the heal, and ends with the recovery period.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from enum import Enum, auto
from functools import partial
from typing import ClassVar, NamedTuple

from fencepost.checkers.core.details import NO_DETAILS, Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import INTACT_CLOCKS, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.policy.causes import NO_CAUSE, Cause, Reason
from fencepost.checkers.policy.exemptions import Exemption, Scene
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.fault_windows import FOREVER_US, Needs
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import NodeStopped

NO_NODE = -1

#: Defines a `Rule` with a time limit, which holds only while the clocks are roughly right.
timed_rule = partial(Rule, source="manual", assumes=INTACT_CLOCKS)


class Clock(NamedTuple):
    """The running timer of a deadline: its node, its key (such as a partition), and the event that started it."""

    node: int
    key: str
    start: Event


@dataclass(slots=True, eq=False)
class Deadline:
    """The time limit of a rule.

    expected, actual: for the message, what must happen and what is the case until then. Both may use {node} and {key}.
    needs: returns, for a clock, alternative sets of nodes. The clock runs while at least one set is healthy. If it
        returns no set, the rule does not apply at the moment. By default, only the clock's own node is needed.
    """

    rule: Rule
    within_us: int
    expected: str
    actual: str = "It has been due"
    needs: Callable[[Clock], Iterable[Needs]] = lambda clock: [Needs((clock.node,))]


class _Outcome(Enum):
    """The result of a clock that was not skipped."""

    NOT_LATE = auto()
    MISSED = auto()


class DeadlineChecker(BaseChecker):
    """Reports each clock that runs past its deadline, once. A subclass calls `start` and `stop`.

    It also gets all faults and process events, so that a fault does not hide a deadline that had already passed.
    """

    consumes = frozenset({"node-started", "node-stopped", "node-paused", "node-resumed"})
    consumes_faults = True
    #: For speed: events that change no result of `Deadline.needs`, unless their handler calls `reconsider`.
    frequent: ClassVar[frozenset[str]] = frozenset()

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (deadline, node, key) -> the event at which its clock last started
        self.clocks: dict[tuple[Deadline, int, str], Event] = {}
        #: (deadline, node, key, start time) of each clock that has run -> its result so far, or why it is skipped
        self._outcomes: dict[tuple[Deadline, int, str, int], _Outcome | Reason] = {}
        #: No deadline is before `_next_us`. None would be before `_earliest_us` even if no fault postponed it.
        self._next_us = self._earliest_us = FOREVER_US
        #: The keys whose clocks must be examined at the next event.
        self._changed_keys: set[str] = set()
        self._last: Event | None = None

    def start(self, deadline: Deadline, event: Event, node: int = NO_NODE, key: str = "") -> None:
        """Start a clock at this event, unless it is running."""
        if (deadline, node, key) not in self.clocks:
            self.clocks[deadline, node, key] = event
            self._outcomes.setdefault((deadline, node, key, event.time_us), _Outcome.NOT_LATE)
            due_us = event.time_us + deadline.within_us
            if due_us < self._next_us:
                self._next_us = due_us
            if due_us < self._earliest_us:
                self._earliest_us = due_us

    def stop(self, deadline: Deadline, node: int = NO_NODE, key: str = "") -> None:
        """Stop a clock, if it is running: what was due has happened, or is no longer required."""
        self.clocks.pop((deadline, node, key), None)

    def is_running(self, deadline: Deadline, clock: Clock) -> bool:
        """Return whether this clock, or a later one for the same node and key, is running."""
        return (deadline, clock.node, clock.key) in self.clocks

    def stop_all(self, node: int) -> None:
        """Stop the clocks of a node, usually because its process has ended."""
        self.clocks = {clock: start for clock, start in self.clocks.items() if clock[1] != node}

    def restart(self, deadline: Deadline, event: Event, node: int = NO_NODE, key: str = "") -> None:
        """Give a clock its whole time again, if it is running."""
        if self.clocks.pop((deadline, node, key), None) is not None:
            self.start(deadline, event, node, key)

    def require(self, is_due: bool, deadline: Deadline, event: Event, node: int = NO_NODE, key: str = "") -> None:
        """Start the clock if something is due, and stop it otherwise."""
        if is_due:
            self.start(deadline, event, node, key)
        else:
            self.clocks.pop((deadline, node, key), None)

    def run_only(self, deadline: Deadline, event: Event, subjects: Iterable[tuple[int, str]]) -> None:
        """Run the clocks of these (node, key) pairs, and stop all others."""
        self.clocks = {(deadline, *subject): self.clocks.get((deadline, *subject), event) for subject in subjects}
        for clock, start in self.clocks.items():
            self._outcomes.setdefault((*clock, start.time_us), _Outcome.NOT_LATE)
        self.reconsider()

    def skip_clock(self, deadline: Deadline, clock: Clock, reason: Reason) -> None:
        """Count a clock as skipped, unless it misses its deadline later. Only its first reason counts."""
        name = deadline, clock.node, clock.key, clock.start.time_us
        if self._outcomes[name] is _Outcome.NOT_LATE:
            self._outcomes[name] = reason

    def reconsider(self) -> None:
        """Have all deadlines computed again.

        Call this if an event of a kind in `frequent` has changed which nodes a deadline needs.
        """
        self._next_us = self._earliest_us = 0

    def reconsider_key(self, key: str) -> None:
        """Like `reconsider`, if only the clocks of this key are concerned."""
        if self.now_us > self._earliest_us:  # otherwise no clock is postponed
            self._changed_keys.add(key)

    def before(self, event: Event) -> None:
        self._last = event
        if event.time_us > self._next_us:
            self._check_clocks(event)
        elif self._changed_keys:
            self._examine([clock for clock in self.clocks if clock[2] in self._changed_keys], event)
        # This event may end what has postponed a deadline, so the clocks must be looked at again.
        if event.f not in self.frequent:
            self._next_us = self._earliest_us
            if isinstance(event, NodeStopped):
                self.before_stop(event)

    def before_stop(self, event: NodeStopped) -> None:
        """Override this to look at the state in which a node was when it stopped."""

    @property
    def now_us(self) -> int:
        """The time of the last event."""
        return 0 if self._last is None else self._last.time_us

    @property
    def has_pending_checks(self) -> bool:
        return bool(self._outcomes)

    def finish(self) -> Result:
        if self._last is not None:
            self._check_clocks(self._last)
            self._count_clocks()
        return super().finish()

    def _count_clocks(self) -> None:
        for (deadline, _, _, _), outcome in self._outcomes.items():
            if isinstance(outcome, Reason):
                self.skip(deadline.rule, outcome)
            else:
                self.compared(deadline.rule)
        self._outcomes.clear()

    def _check_clocks(self, event: Event) -> None:
        self._next_us = self._earliest_us = FOREVER_US
        self._examine(self.clocks, event)

    def _examine(self, clocks: Iterable[tuple[Deadline, int, str]], event: Event) -> None:
        self._changed_keys.clear()
        for deadline, node, key in clocks:
            start = self.clocks[deadline, node, key]
            if self._outcomes[deadline, node, key, start.time_us] is _Outcome.MISSED:
                continue
            due_us = start.time_us + deadline.within_us
            self._earliest_us = min(self._earliest_us, due_us)
            if event.time_us > due_us:
                due_us = self._postpone(deadline, Clock(node, key, start), event)
            self._next_us = min(self._next_us, due_us)

    def _postpone(self, deadline: Deadline, clock: Clock, event: Event) -> int:
        """Skip or report a clock that has used up its time. Return when it must be examined again."""
        scene = Scene((clock.node, topic_of(clock.key)), event.index, event.time_us, event.index)
        if (exemption := self.state.policy.exemption(self._exemptions(deadline, clock, event), scene)) is not None:
            self.skip_clock(deadline, clock, exemption.reason)
            return exemption.until.time_us
        self._outcomes[deadline, clock.node, clock.key, clock.start.time_us] = _Outcome.MISSED
        self._report_missed(deadline, clock, self._due_us(deadline, clock) or event.time_us, event)
        return FOREVER_US

    def _exemptions(self, deadline: Deadline, clock: Clock, event: Event) -> Iterator[Exemption]:
        """Yield the exemptions of a clock that has used up its time. A subclass may put its own first."""
        if (due_us := self._due_us(deadline, clock)) is None:
            yield from exemptions.no_candidate(clock.node, clock.start, event)
        else:
            yield from exemptions.recent_fault(clock.node, due_us, clock.start.index)

    def _due_us(self, deadline: Deadline, clock: Clock) -> int | None:
        """Return a clock's deadline after the faults so far, or None if no nodes could meet it."""
        ready_since, start_us = self.state.faults.ready_since, clock.start.time_us
        # A `Needs` lists nodes, and `ready_since` is the time from which no fault affects them. The best one counts.
        starts_us = [max(start_us, ready_since(needs)) + needs.extra_us for needs in deadline.needs(clock)]
        return min(starts_us) + deadline.within_us if starts_us else None

    def _report_missed(self, deadline: Deadline, clock: Clock, due_us: int, event: Event) -> None:
        key, now = key_of(clock.key), seconds(event.time_us)
        faults = self.state.faults.describe(event.time_us)
        expected, actual = (words.format(node=clock.node, key=key) for words in (deadline.expected, deadline.actual))
        elsewhere = f"No fault was active at {now}" if faults == "nothing" else f"Faults elsewhere at {now}: {faults}"
        message = (
            f"{expected} by {seconds(due_us)}. {actual} since {seconds(clock.start.time_us)}. No fault on the nodes "
            f"involved explains that. {elsewhere}"
        )
        node = None if clock.node == NO_NODE else clock.node
        shown = (clock.start.index,) if clock.start.node == clock.node else ()
        change = self.state.last_change(key, event.index) if key and clock.start.key != key else None
        details = Details(since_us=clock.start.time_us)
        self.report(
            deadline.rule,
            message,
            event,
            shown,
            node,
            key or None,
            decisive=change or clock.start,
            details=details,
            overdue=due_us,
        )


class RecoveryChecker(BaseChecker):
    """Checks what must be true at the end of the recovery period. `state.faults` has the events that delimit it."""

    def is_recent(self, rule: Rule, key: str, since: Event, within_us: int) -> bool:
        """Whether what is unfinished at the end began less than this time before. It then counts as not checked."""
        end = self.state.faults.end
        return end is not None and self.is_exempt(
            rule, exemptions.not_yet_due(key, since, since.time_us + within_us - 1), end, key
        )

    def report_unrecovered(
        self,
        rule: Rule,
        what: str,
        *others: int,
        node: int | None = None,
        key: str | None = None,
        cause: Cause = NO_CAUSE,
        details: Details = NO_DETAILS,
    ) -> None:
        """Report what is still wrong at the end.

        what: a clause.
        others: the indexes of the events that show it.
        """
        faults = self.state.faults
        assert faults.heal is not None
        assert faults.end is not None
        ended = f"All faults except those on nodes {sorted(faults.failed)}" if faults.failed else "All faults"
        message = (
            f"At the end of the recovery period ({seconds(faults.end.time_us)}), {what}. {ended} had ended at "
            f"{seconds(faults.heal.time_us)}"
        )
        change = None if key is None else self.state.last_change(key, faults.end.index)
        self.report(rule, message, faults.end, others, node, key, cause=cause, decisive=change, details=details)


def is_recovery_checked(header: Header) -> bool:
    """Whether requests that still fail after the faults can be blamed on the servers."""
    return bool(header.recovery_checked)
