"""Checks that the updates of a real ensemble have one order, which agrees with real time.

Examples of violations:

- LinearizableWrites: a compare-and-set returns version 8, and a later write also returns version 8, so one of them is
  lost. An indeterminate update may explain a version that no other update created.
- ZxidOrder: a partitioned server goes on acknowledging writes by itself. The order holds across all znodes.

*LinearizableWrites.* Reads need not be linearizable. They may be stale even after a `sync`, because a leader that was
paused and deposed can answer a `sync` before it notices.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import ENSEMBLE, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.linearizability import WorkBudget, linearizable
from fencepost.checkers.linearizability.models import MODELS, make_model
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.header import Header
from fencepost.histories.pairing import pair

LINEARIZABLE = Rule(
    "LinearizableWrites",
    "The updates of a znode are linearizable, and each creates the next version.",
    "guide",
    modes=(ENSEMBLE,),
    layer=Layer.METADATA,
)
ZXID_ORDER = Rule(
    "ZxidOrder",
    "An update that begins after another has returned gets a higher zxid.",
    "guide",
    modes=(ENSEMBLE,),
    layer=Layer.METADATA,
)

_MODEL = "versioned-register"
#: The limit of the search, where the versions alone do not decide the order. It takes about a minute.
_MAX_CONFIGURATIONS = 50_000_000


class ClientWrites(BaseChecker):
    """Checks that the updates of znodes are linearizable, and that their zxids agree with real time.

    Keeps all updates, and searches for a linearization at the end.
    """

    name = "znode-writes"
    claim = ClaimKind.CONSISTENCY
    rules = (LINEARIZABLE, ZXID_ORDER)
    due = MappingProxyType(
        {
            LINEARIZABLE: ev.ZnodeWrite | ev.ZnodeCas,
            ZXID_ORDER: ev.ZnodeWrite | ev.ZnodeCas | ev.LockAcquire | ev.LockRenew,
        }
    )
    targets = (HistorySource.REAL_ZOOKEEPER,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._events: list[Event] = []
        #: The highest zxid acknowledged so far, and its value when each process invoked its open operation.
        self._highest: tuple[int, ev.ZnodeOperation | None] = (0, None)
        self._before: dict[int | None, tuple[int, ev.ZnodeOperation | None]] = {}

    @handles()
    def _on_update(self, event: ev.ZnodeWrite | ev.ZnodeCas | ev.LockAcquire | ev.LockRenew) -> None:
        if isinstance(event, ev.ZnodeWrite | ev.ZnodeCas):
            self._events.append(event)
        if event.type == INVOKE:
            self._before[event.process] = self._highest
        elif event.type == OK:
            zxid = event.zxid
            before, earlier = self._before[event.process]
            self.compared(ZXID_ORDER)
            if earlier is not None and zxid <= before:
                self.report(
                    ZXID_ORDER,
                    f"Process {event.process} got zxid {zxid:#x} for its {event.f} of {event.key}. It "
                    f"must be higher, because the call began after process {earlier.process} got zxid {before:#x} "
                    f"for its {earlier.f} of {earlier.key}.",
                    event,
                    (earlier.index,),
                )
            self._highest = max(self._highest, (zxid, event), key=lambda entry: entry[0])

    def finish(self) -> Result:
        calls = pair(map(_as_operation, self._events))
        analysis = linearizable(MODELS[_MODEL].read(calls), make_model(_MODEL), budget=WorkBudget(_MAX_CONFIGURATIONS))
        self.compared(LINEARIZABLE, len(calls))
        events = {event.index: event for event in self._events}
        ends = {
            (call.process, call.call): call.index if call.completion_index is None else call.completion_index
            for call in calls
        }
        for part, counterexample in analysis.counterexamples:
            operations = counterexample.operation, *counterexample.related
            shown = sorted({ends[operation.process, operation.call] for operation in operations})
            last = events[max(shown, key=lambda index: events[index].time_us)]
            self.report(LINEARIZABLE, counterexample.words(part), last, shown, key=str(part))
        for undecided in analysis.undecided:
            self.gap(f"{undecided.part}: undecided within {undecided.reason}")
        return super().finish()


def _as_operation(event: Event) -> HistoryOp:
    index, time_us, type_, f, process, _, key, value, error, epochs = event
    return HistoryOp(
        index=index,
        time=time_us,
        type=type_,
        process=process,
        f=f,
        key=key,
        value=value,
        error=error,
        extra=epochs or {},
    )
