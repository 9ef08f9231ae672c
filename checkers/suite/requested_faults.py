"""The faults of a schedule that somebody wrote: whether they were injected, and what they destroyed.

A run in which such a fault was not injected is `unknown`, not valid. Examples: node 1 is to be killed at 5 s, but it
is down already; a fault waits for a failpoint that is never hit; a pause begins at the moment when all faults end.

What such a fault destroyed is reported with it as the cause. Other checkers excuse the loss of what had been durable
where too few copies were left, for nobody could be held to it. Whoever wipes every disk wants to know what is gone, so
these excuses become violations of the same rules.

`asked` in a history's header lists the kinds of these faults; their events have `asked: true`.
`requested_faults` lists their places in the schedule.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.findings import BaseChecker, Checker, Excuse, Result, Violation, seconds
from fencepost.histories.event import FAULT, Event


class RequestedFaults(BaseChecker):
    """Knows which faults were asked for, which of them did not strike, and which losses they caused."""

    name = "asked-faults"

    def __init__(self, header: dict[str, Any]) -> None:
        super().__init__(header)
        self.consumes = frozenset({*header.get("asked", ()), *header.get("beyond", ()), "disk-lost", "heal"})
        self._requested = frozenset(header.get("requested_faults", ()))
        #: The places of those whose time or failpoint has not come yet.
        self._waiting = dict.fromkeys(header.get("requested_faults", ()))
        #: Those that were not injected, in words.
        self._skipped: list[str] = []
        #: Those that were injected and were to last, in words, by the time at which they began.
        self._lasting: dict[int, list[str]] = {}
        #: node -> the last fault that struck it, in words, if it was asked for
        self._struck: dict[int, str | None] = {}
        #: node -> what its disk has lost since then, by event
        self._lost: dict[int, list[int]] = {}
        #: the event of a loss -> the fault that caused it, and took durable data too
        self._caused: dict[int, str] = {}

    def feed(self, event: Event) -> None:
        """Take the next event."""
        if event.f == "heal":
            self._skipped += [f"fault {place}, which was never triggered" for place in self._waiting]
            self._skipped += [f"{fault}, when all faults end" for fault in self._lasting.get(event.time_us, ())]
            self._waiting.clear()
        elif event.type == FAULT:
            fault, place = f"{event.f} at {seconds(event.time_us)}", event.value.get("fault")
            self._waiting.pop(place, None)
            if event.error is not None and (event.value.get("asked") or place in self._requested):
                self._skipped.append(f"fault {event.value['fault']}, {fault}")
            elif event.error is None:
                if place in self._requested and event.value.get("duration_us"):
                    self._lasting.setdefault(event.time_us, []).append(f"fault {place}, {fault}")
                struck = fault if event.value.get("asked") else None
                for node in event.value["nodes"]:
                    self._struck[node], self._lost[node] = struck, []
        elif event.node is not None:
            self._disk_lost(event, event.node)

    def _disk_lost(self, event: Event, node: int) -> None:
        cause = self._struck.get(node)
        if cause is None:
            return
        self._lost[node].append(event.index)
        if event.value.get("wiped"):
            # A host that is replaced first loses its power, and what had not been synced.
            self._caused.update(dict.fromkeys(self._lost[node], cause))

    def finish(self) -> Result:
        """`unknown` where something was not done."""
        if self._skipped:
            first, others = self._skipped[0], len(self._skipped) - 1
            more = f" and {others} more" if others else ""
            self.gap(f"the schedule asks for what was not done ({first}{more}), so this run does not answer it")
        return super().finish()

    def reclaim(self, results: Iterable[Result]) -> None:
        """Turn the excuses that rest on what was asked for into violations."""
        for result in results:
            for excuse in list(result.excused):
                cause = next((self._caused[index] for index in excuse.events if index in self._caused), None)
                if cause is not None:
                    result.excused.remove(excuse)
                    result.violations.append(_violation(excuse, cause))
                    result.counts[excuse.rule] = result.counts.get(excuse.rule, 0) + 1


def _violation(excuse: Excuse, cause: str) -> Violation:
    message = f"{excuse.message.rstrip('.')}. It counts, for the schedule asks for the fault that did it, {cause}."
    return Violation(excuse.rule, message, excuse.events, excuse.time_us, excuse.node, excuse.key)


def build(header: dict[str, Any]) -> list[Checker]:
    """The checker for a history with this header; none where nobody asked for a fault."""
    return [RequestedFaults(header)] if header.get("asked") or header.get("requested_faults") else []
