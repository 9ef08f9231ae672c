"""What ZooKeeper promises to who writes: one order of all updates, which everybody's clock agrees with.

*LinearizableWrites.* The updates of a znode are in one order that fits their times, and each makes the next version.
Example: a compare-and-set is answered with version 8, and a write that is called afterwards with version 8 too: one of
them is lost. Updates of which nobody knows whether they took effect may fill a version that nobody else has made.

*ZxidOrder.* An update that is called after another one has returned has the higher zxid, whichever znodes they are of.
Example: a server that was cut off goes on answering writes of its own.

Plain reads may be old, and a read after a `sync` may be, too: a leader that was paused and deposed answers a `sync`
before it notices. So reads are no part of this; [a session's own order](#client_reads) is what they owe.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    ENSEMBLE,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, Target
from fencepost.checkers.linearizability import WorkBudget, linearizable
from fencepost.checkers.linearizability.models import MODELS, make_model
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.pairing import pair

LINEARIZABLE = Rule(
    "LinearizableWrites", "The updates of a znode are linearizable, and each creates the next version.",
    "guide", modes=(ENSEMBLE,))
ZXID_ORDER = Rule(
    "ZxidOrder", "An update that begins after another has returned gets a higher zxid.",
    "guide", modes=(ENSEMBLE,))

_MODEL = "versioned-register"
_REGISTER = ("write", "cas")
#: For what the versions alone do not decide; about a minute.
_MOST_CONFIGURATIONS = 50_000_000


class ClientWrites(BaseChecker):
    """Checks the rules above against what clients were answered; holds all updates of registers."""

    name = "znode-writes"
    rules = (LINEARIZABLE, ZXID_ORDER)
    targets = (Target.REAL_ZOOKEEPER,)
    consumes = frozenset({*_REGISTER, "acquire", "renew"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._events: list[Event] = []
        #: The highest zxid that anybody was told by then: now, and as each process called its open operation.
        self._highest: tuple[int, Event | None] = (0, None)
        self._before: dict[int | None, tuple[int, Event | None]] = {}

    def feed(self, event: Event) -> None:
        if event.f in _REGISTER:
            self._events.append(event)
        if event.type == INVOKE:
            self._before[event.process] = self._highest
        elif event.type == OK:
            zxid = (event.epochs or {})["zxid"]
            before, by = self._before[event.process]
            if by is not None and zxid <= before:
                self.report(
                    ZXID_ORDER, f"process {event.process} was told zxid {zxid:#x} of its {event.f} of {event.key}, "
                    f"though it had called it after process {by.process} was told zxid {before:#x} of its {by.f} of "
                    f"{by.key}",
                    event, (by.index,), key=event.key)
            self._highest = max(self._highest, (zxid, event), key=lambda told: told[0])

    def finish(self) -> Result:
        """Look for an order of each znode's updates."""
        calls = pair(HistoryOp(event.index, event.time_us, event.type, event.process, event.f, event.key, event.value,
                               event.error, event.epochs or {}) for event in self._events)
        analysis = linearizable(
            MODELS[_MODEL].read(calls), make_model(_MODEL), budget=WorkBudget(_MOST_CONFIGURATIONS))
        events = {event.index: event for event in self._events}
        ends = {(call.process, call.call): call.index if call.completion_index is None else call.completion_index
                for call in calls}
        for part, counterexample in analysis.counterexamples:
            shown = sorted({ends[operation.process, operation.call]
                            for operation in (counterexample.operation, *counterexample.related)})
            last = events[max(shown, key=lambda index: events[index].time_us)]
            self.report(LINEARIZABLE, counterexample.words(part), last, shown, key=str(part))
        for undecided in analysis.undecided:
            self.gap(f"{undecided.part}: undecided within {undecided.reason}")
        return super().finish()
