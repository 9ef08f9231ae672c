"""Whether the faults that the user wrote were injected. If one was not, the verdict is UNKNOWN.

Examples: node 1 is to be killed at 5 s, but is already down; a fault waits for a failpoint that is never hit; a pause
begins at the moment when all faults end, or reaches its `until` at the moment when it begins.

In the header, `asked` lists the kinds of these faults, and `requested_faults` their indexes in the schedule.
`refused_faults` has those that a running cluster has refused with an error to its user. They do not count.
`until_points` has [index, point] for each hand-written fault with an `until`. A point that was not reached gets a note.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.kafka.checker import BaseChecker, Target, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import TRAITS, Trait, has_trait

#: Such a fault does nothing unless it lasts for some time.
_NEEDS_TIME = (
    Trait.CUTS_LINKS
    | Trait.DELAYS_MESSAGES
    | Trait.HOLDS_MESSAGES
    | Trait.LOSES_PACKETS
    | Trait.PAUSES_PROCESS
    | Trait.SLOWS_PROCESS
    | Trait.DELAYS_TIMERS
    | Trait.DELAYS_FSYNC
    | Trait.FILLS_DISK
)


class RequestedFaults(BaseChecker):
    """Reports a gap if a requested fault was skipped."""

    name = "asked-faults"
    targets = tuple(Target)
    views = (View.WHOLE,)
    gap_kind = GapKind.FAULT_MISSED

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: index -> the point of its `until`, and the notes about those that have begun and not reached it
        self._until: dict[int | None, str] = dict(header.get("until_points", ()))
        self._not_reached: dict[int | None, str] = {}
        self.consumes = frozenset({*header.get("asked", ()), *header.get("beyond", ()), "heal", "ended-early"})
        if self._until:
            self.consumes |= frozenset(TRAITS)
        self._requested = frozenset(header.get("requested_faults", ()))
        self._refused = frozenset(header.get("refused_faults", ()))
        #: The indexes of the faults whose time or failpoint has not come yet.
        self._waiting = dict.fromkeys(header.get("requested_faults", ()))
        self._skipped: list[str] = []
        #: Why the first of them met no request, if it is a fault of the protocol.
        self._reason = ""
        #: start time -> the injected faults that have a duration
        self._lasting: dict[int, list[str]] = {}
        #: index -> (start time, description) of the injected faults that need time
        self._began: dict[int | None, tuple[int, str]] = {}

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return bool(header.get("asked") or header.get("requested_faults") or header.get("until_points"))

    def feed(self, event: Event) -> None:
        if event.f == "heal":
            self._skipped += [f"fault {index}, which was never triggered" for index in self._waiting]
            self._skipped += [f"{fault}, when all faults end" for fault in self._lasting.get(event.time_us, ())]
            self._waiting.clear()
        elif isinstance(event, ev.EndedEarly):
            self._not_reached.pop(event.ended, None)
            began_us, description = self._began.pop(event.ended, (None, ""))
            if began_us == event.time_us:
                self._skipped.append(f"{description}, whose until was reached at once")
        elif isinstance(event, ev.Injected):
            self._waiting.pop(event.fault, None)
            if event.fault not in self._refused:
                self._on_fault(event, event.fault)

    def _on_fault(self, event: ev.Injected, index: int | None) -> None:
        description = f"fault {index}, {event.f} at {seconds(event.time_us)}"
        if event.error is None and index in self._until:
            self._not_reached[index] = (
                f"fault {index}, {event.f}, never reached its until point {self._until[index]}, so it lasted its "
                "whole duration"
            )
        needs_time = has_trait(event.f, _NEEDS_TIME)
        if event.error is not None:
            if event.asked or index in self._requested:
                if not self._skipped and has_trait(event.f, Trait.MEETS_REQUESTS):
                    self._reason = f": {event.error}"
                self._skipped.append(description)
        elif event.asked and needs_time and not event.duration_us and not event.remains:
            self._skipped.append(f"{description}, whose duration is 0")
        elif index in self._requested and event.duration_us:
            self._lasting.setdefault(event.time_us, []).append(description)
            if needs_time:
                self._began[index] = (event.time_us, description)

    def finish(self) -> Result:
        if self._skipped:
            first, others = self._skipped[0], len(self._skipped) - 1
            more = f" and {others} more" if others else ""
            missed = f"a fault of the schedule was not injected ({first}{more})"
            self.gap(f"{missed}, so the run did not test the schedule{self._reason}")
        self.notes += self._not_reached.values()
        return super().finish()
