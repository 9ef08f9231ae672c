"""The report for a history of any system: its processes, operations and nemesis, and the counterexample.

A check for linearizability has its own page (`linearization_report`). For an anomaly, this one shows the operations
involved, in the order of the cycle.

The data has the format of `picture.py`. In addition, each violation has `orders`: a list of {reason, positions, points:
[time, ...], closed: whether the order is a cycle}.

A *call* is one operation, invoked at `call` and completed at `ret`. It is referred to by its place among the calls. Its
invocation and its completion are two rows of the page's table, and are referred to by their *positions* there.
"""

import json
from collections.abc import Iterable, Sequence
from contextlib import nullcontext
from itertools import accumulate
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.report import Anomaly
from fencepost.harness.results.checking.check import lines_as_checked
from fencepost.harness.results.checking.outcome import CheckOutcome, gc_disabled
from fencepost.harness.results.checking.own_models import as_users_code
from fencepost.harness.results.checking.request import CheckRequest
from fencepost.harness.results.report.linearization_report import linearization_page
from fencepost.harness.results.report.nemesis_spans import fault_spans
from fencepost.harness.results.report.page import packed, page
from fencepost.harness.results.report.writing import MAX_BYTES, check_report, write_page
from fencepost.histories.errors import InputError
from fencepost.histories.event import INVOKE
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.pairing import Call, pair
from fencepost.histories.text.plurals import count

#: A history with larger times is assumed to use nanoseconds, as Jepsen does. Other times are shown unchanged.
_NANOSECONDS = 10_000_000
#: The maximum number of violations, and of orders for each.
_SHOWN, _ORDERS = 20, 10


def check_request(path: Path, request: CheckRequest) -> None:
    """Raise InputError or StoreError before a long check, if its report cannot be written."""
    check_report(path)
    if request.reader is None and isinstance(request.source, str | Path) and str(request.source) == "-":
        raise InputError("--report: standard input is read only once; save the history in a file first")


def write_history_report(path: Path, request: CheckRequest, outcome: CheckOutcome) -> None:
    """Write the report of a check that has finished. Raises InputError or StoreError."""
    with gc_disabled(), nullcontext() if request.own is None else as_users_code(request.own):
        if outcome.searched is not None:
            text = linearization_page(outcome.searched, outcome)
        else:
            text = _anomaly_page(lines_as_checked(request), outcome)
    write_page(path, text)


def _anomaly_page(lines: list[HistoryOp], outcome: CheckOutcome) -> str:
    checked = outcome.summary
    calls = pair(lines, checked.history)
    nemesis = [
        (line_number if line.time is None else line.time, line)
        for line_number, line in enumerate(lines)
        if line.process == NEMESIS
    ]
    violations = outcome.shown_anomalies
    involved = {index for violation in violations[:_SHOWN] for index in violation.operations}
    around = _time_of(violations[0], calls) if violations else 0
    # While the page is too large, drop the third of the calls that is furthest from the first violation.
    kept = calls
    while len(table := packed(_picture(kept, nemesis, outcome))) > MAX_BYTES and len(kept) > 1:
        nearest = sorted(kept, key=lambda call: (call.index not in involved, abs(call.clock.time(call.call) - around)))
        kept = sorted(nearest[: len(kept) * 2 // 3], key=lambda call: call.call)
    name = Path(checked.history).name
    notes = [*checked.notes]
    if len(kept) < len(calls):
        notes.append("The history is long: only the operations around the first violation are shown.")
    facts = f"{name} · checked against {checked.model} · {count(checked.operations, 'operation')}"
    title = f"{name}: {checked.model}"
    pictures = [{"name": "History", "packed": table, "facts": facts, "notes": notes}]
    data = {"title": title, "verdict": outcome.verdict, "pictures": pictures}
    return page(f"{title} - Fencepost", data)


def _time_of(violation: Anomaly, calls: Sequence[Call]) -> int:
    involved = set(violation.operations)
    return max((call.clock.time(call.call) for call in calls if call.index in involved), default=0)


def _picture(calls: Sequence[Call], nemesis: Sequence[tuple[int, HistoryOp]], outcome: CheckOutcome) -> dict[str, Any]:
    scale = _Scale(calls, nemesis)
    table = _Rows(calls, nemesis, scale)
    end = max((event.time for event in table.events), default=0)
    names = dict.fromkeys(str(call.process) for call in calls)
    return {
        "own_time": not scale.in_seconds,
        "end_us": end,
        "events": table.events,
        "nodes": [],
        "partitions": [],
        "arrows": [],
        "means": {},
        "faults": _faults(table, end, outcome.is_recording),
        "clients": [[name, name if " " in name else f"process {name}"] for name in names],
        "operations": [
            [str(call.process), table.invoked[number], table.completed.get(number)] for number, call in enumerate(calls)
        ],
        "violations": [_violation(violation, table) for violation in outcome.shown_anomalies[:_SHOWN]],
    }


class _Scale:
    """Converts nanoseconds to microseconds, and leaves times of an unknown unit unchanged."""

    def __init__(self, calls: Sequence[Call], nemesis: Sequence[tuple[int, HistoryOp]]) -> None:
        times = [*(call.clock.time(call.call) for call in calls), *(time for time, _ in nemesis)]
        first, last = min(times, default=0), max(times, default=0)
        self.in_seconds = last > _NANOSECONDS
        # Wall-clock times are shifted so that they start at zero.
        self._begin = first if self.in_seconds and first > last // 2 else 0

    def __call__(self, time: int) -> float:
        return (time - self._begin) / 1_000 if self.in_seconds else time


class _Row(NamedTuple):
    """One line of the history, with the columns that the page expects of an `Event`."""

    number: int
    time: float
    type: str
    f: Any
    process: Any
    node: None = None
    key: Any = None
    value: Any = None
    error: Any = None
    epochs: None = None


def _rows_of(call: Call, scale: _Scale) -> list[_Row]:
    """Return a call's invocation, and its completion if it has one."""
    begun = scale(call.clock.time(call.call))
    invocation = _Row(call.index, begun, INVOKE, call.f, call.process, key=call.key, value=call.argument)
    if call.ret is None:
        return [invocation._replace(error=call.error)]
    number = call.index if call.completion_index is None else call.completion_index
    done = scale(call.clock.time(call.ret))
    return [
        invocation,
        invocation._replace(number=number, time=done, type=call.type, value=call.result, error=call.error),
    ]


class _Rows:
    """The invocations and completions of a history in time order, as rows of the report's table.

    invoked, completed: the positions of each call's two rows. A call may have no completion.
    """

    def __init__(self, calls: Sequence[Call], nemesis: Sequence[tuple[int, HistoryOp]], scale: _Scale) -> None:
        rows: list[tuple[_Row, int | None]] = []
        for call_number, call in enumerate(calls):
            rows += [(row, call_number) for row in _rows_of(call, scale)]
        for time, line in nemesis:
            row = _Row(
                line.index,
                scale(time),
                line.type,
                line.f,
                line.process,
                key=line.key,
                value=line.value,
                error=line.error,
            )
            rows.append((row, None))
        rows.sort(key=lambda entry: (entry[0].time, entry[0].number))
        self.events = [row for row, _ in rows]
        self.invoked: dict[int, int] = {}
        self.completed: dict[int, int] = {}
        for position, (row, call_place) in enumerate(rows):
            if call_place is not None:
                positions = self.invoked if row.type == INVOKE else self.completed
                positions[call_place] = position
        self._by_index = {call.index: number for number, call in enumerate(calls)}

    def at(self, index: int) -> int | None:
        """Find the call that was invoked at this index of the history."""
        return self._by_index.get(index)

    def positions(self, call: int) -> list[int]:
        """Return the positions of a call's rows, the completion first."""
        return [known[call] for known in (self.completed, self.invoked) if call in known]

    def span(self, calls: Iterable[int]) -> list[float]:
        """Return the earliest and the latest time of these calls."""
        times = [self.events[position].time for call in calls for position in self.positions(call)]
        return [min(times), max(times)] if times else []

    def order(self, calls: Iterable[int | None], reason: str, closed: bool) -> dict[str, Any]:
        """Return an order of calls, with the earliest time at which each can have taken effect."""
        positions = [self.invoked[call] for call in calls if call is not None]
        begun = [self.events[position].time for position in positions]
        points = begun if closed else list(accumulate(begun, max))
        return {"reason": reason, "positions": positions, "points": points, "closed": closed}


def _violation(violation: Anomaly, table: _Rows) -> dict[str, Any]:
    own = _anomaly(violation, table)
    marked = own["events"]
    return {**own, "time_us": table.events[marked[0]].time if marked else 0, "node": None, "key": None}


def _anomaly(anomaly: Anomaly, table: _Rows) -> dict[str, Any]:
    involved = [call for call in map(table.at, anomaly.operations) if call is not None]
    return {
        "rule": anomaly.kind,
        "message": anomaly.message,
        "means": None,
        "events": [table.invoked[involved[-1]]] if involved else [],
        "orders": _orders_of_anomaly(anomaly, table),
        "steps": [_step(table, call) for call in involved],
        "headings": ["Violation", "Operations involved"],
        "span": table.span(involved),
    }


def _orders_of_anomaly(anomaly: Anomaly, table: _Rows) -> list[dict[str, Any]]:
    """Return the cycle of an anomaly, or one cycle for each case of a proof."""

    def cycle(steps: list[dict[str, Any]], reason: str) -> dict[str, Any]:
        return table.order([table.at(step["from"]) for step in steps], reason, closed=True)

    data = anomaly.data
    if "cases" in data:
        return [cycle(case["steps"], f"Case {number}") for number, case in enumerate(data["cases"][:_ORDERS], 1)]
    if "write_orders" in data:
        return [cycle(data["steps"], "")]
    return [table.order(map(table.at, anomaly.operations), "", closed="steps" in data)]


def _step(table: _Rows, call: int) -> dict[str, Any]:
    """Describe a call: "process 1: read -> 3"."""
    invocation = table.events[table.invoked[call]]
    result = table.events[table.completed[call]].value if call in table.completed else None
    words = f"process {invocation.process}: {invocation.f}"
    if invocation.value is not None:
        words += f" {json.dumps(invocation.value)}"
    if result not in (None, invocation.value):
        words += f" -> {json.dumps(result)}"
    return {"time_us": invocation.time, "kind": "event", "words": words, "remarks": [], "events": [table.invoked[call]]}


def _faults(table: _Rows, end: float, is_recording: bool) -> list[list[Any]]:
    """Return the nemesis' faults as [from, to, text, position]. A fault that is never stopped lasts to the end."""
    rows = table.events
    lines = [
        (position, HistoryOp(row.number, None, row.type, NEMESIS, row.f, value=row.value))
        for position, row in enumerate(rows)
        if row.process == NEMESIS
    ]
    return [
        [rows[span.start].time, end if span.end is None else rows[span.end].time, span.text, span.start]
        for span in fault_spans(lines, is_recording)
    ]
