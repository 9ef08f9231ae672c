"""The report for a history of any system: its processes, operations and nemesis, and the counterexample.

For a non-linearizable history it shows the first operation that cannot be linearized, and the possible orders of the
earlier ones. For an anomaly it shows the operations involved, in the order of the cycle.

The data has the format of `picture.py`. In addition, each violation has `orders`: a list of {reason, positions, points:
[time, ...], closed: whether the order is a cycle}.
"""

import json
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from fencepost.harness.report.page import packed, page
from fencepost.harness.report.writing import MAX_BYTES, write_page
from fencepost.histories.event import INVOKE
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.notation import literal
from fencepost.histories.pairing import Call, pair
from fencepost.histories.plurals import count

#: A history with larger times is assumed to use nanoseconds, as Jepsen does. Other times are shown unchanged.
_NANOSECONDS = 10_000_000
#: The nemesis function that starts a fault -> the one that ends it. The pairs start-x and stop-x are also known.
_ENDS = {"kill": "start", "pause": "resume", "start": "stop"}
#: Columns of an event.
_TIME, _TYPE, _F, _PROCESS, _VALUE = 1, 2, 3, 4, 7
#: The maximum number of violations, and of orders for each.
_SHOWN, _ORDERS = 20, 10


def write_history_report(path: Path, operations: Iterable[HistoryOp], checked: dict[str, Any]) -> Path:
    """Write the report for a history that was checked against a model. Return the file.

    operations: all lines of the history.
    checked: the result of the check, as `fencepost check --json` prints it.
    Raises HistoryError or StoreError.
    """
    lines = list(operations)
    calls = pair(lines, checked["history"])
    nemesis = [
        (place if line.time is None else line.time, line) for place, line in enumerate(lines) if line.process == NEMESIS
    ]
    violations = checked["violations"]
    involved = {index for violation in violations[:_SHOWN] for index in violation.get("operations", ())}
    around = _time_of(violations[0], calls) if violations else 0
    kept = calls
    while len(table := packed(_picture(kept, nemesis, checked))) > MAX_BYTES and len(kept) > 1:
        nearest = sorted(kept, key=lambda call: (call.index not in involved, abs(call.clock.time(call.call) - around)))
        kept = sorted(nearest[: len(kept) * 2 // 3], key=lambda call: call.call)
    name = Path(checked["history"]).name
    notes = [*checked["notes"]]
    if len(kept) < len(calls):
        notes.append("The history is long: only the operations around the first violation are shown.")
    facts = f"{name} · checked against {checked['model']} · {count(checked['operations'], 'operation')}"
    title = f"{name}: {checked['model']}"
    pictures = [{"name": "History", "packed": table, "facts": facts, "notes": notes}]
    data = {"title": title, "verdict": checked["verdict"], "pictures": pictures}
    return write_page(path, page(f"{title} - Fencepost", data))


def _time_of(violation: dict[str, Any], calls: Sequence[Call]) -> int:
    if operation := violation.get("operation"):
        return int(operation["ret"] or operation["call"])
    involved = set(violation["operations"])
    return max((call.clock.time(call.call) for call in calls if call.index in involved), default=0)


def _picture(
    calls: Sequence[Call], nemesis: Sequence[tuple[int, HistoryOp]], checked: dict[str, Any]
) -> dict[str, Any]:
    scale = _Scale(calls, nemesis)
    table = _Rows(calls, nemesis, scale)
    end = max((event[_TIME] for event in table.events), default=0)
    names = dict.fromkeys(str(call.process) for call in calls)
    return {
        "own_time": not scale.in_seconds,
        "end_us": end,
        "events": table.events,
        "nodes": [],
        "partitions": [],
        "arrows": [],
        "means": {},
        "faults": _faults(table, end),
        "clients": [[name, name if " " in name else f"process {name}"] for name in names],
        "operations": [[str(call.process), *pair_] for call, pair_ in zip(calls, table.pairs, strict=True)],
        "violations": [_violation(one, table) for one in checked["violations"][:_SHOWN]],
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


class _Rows:
    """The history as rows with the columns of an `Event`. The values may have other types.

    pairs: for each call, the position of its invocation and of its completion (None if it has none).
    """

    def __init__(self, calls: Sequence[Call], nemesis: Sequence[tuple[int, HistoryOp]], scale: _Scale) -> None:
        rows: list[tuple[float, int, int, list[Any]]] = []
        for place, call in enumerate(calls):
            common = [call.f, call.process, None, call.key]
            begun = scale(call.clock.time(call.call))
            in_doubt = call.error if call.ret is None else None
            rows.append((begun, call.index, place, [call.index, begun, INVOKE, *common, call.argument, in_doubt, None]))
            if call.ret is not None:
                done = scale(call.clock.time(call.ret))
                index = call.index if call.completion_index is None else call.completion_index
                rows.append((done, index, place, [index, done, call.type, *common, call.result, call.error, None]))
        for time, line in nemesis:
            at = scale(time)
            row = [line.index, at, line.type, line.f, line.process, None, line.key, line.value, line.error, None]
            rows.append((at, line.index, -1, row))
        rows.sort(key=lambda row: row[:2])
        self.events = [row[3] for row in rows]
        self.pairs: list[list[int | None]] = [[None, None] for _ in calls]
        for position, (*_, place, event) in enumerate(rows):
            if place >= 0:
                side = 0 if event[_TYPE] == INVOKE else 1
                self.pairs[place][side] = position
        self._by_call = {
            (str(call.process), call.clock.time(call.call), call.f): place for place, call in enumerate(calls)
        }
        self._by_index = {call.index: place for place, call in enumerate(calls)}

    def of(self, operation: dict[str, Any]) -> int | None:
        """Find the call for an operation in the checker's result, by process, invocation time and function."""
        return self._by_call.get((str(operation["process"]), operation["call"], operation["f"]))

    def at(self, index: int) -> int | None:
        """Find the call that was invoked at this index of the history."""
        return self._by_index.get(index)

    def span(self, positions: Iterable[int]) -> list[float]:
        """Return the earliest and the latest time of the operations at these positions."""
        wanted = set(positions)
        places = [place for ends in self.pairs if wanted.intersection(ends) for place in ends]
        times = [self.events[place][_TIME] for place in places if place is not None]
        return [min(times), max(times)] if times else []

    def order(self, calls: Iterable[int | None], reason: str, closed: bool) -> dict[str, Any]:
        """Return an order of calls, with the earliest time at which each can have taken effect."""
        kept = [call for call in calls if call is not None]
        points: list[float] = []
        for call in kept:
            begun = self.events[self.pairs[call][0] or 0][_TIME]
            points.append(begun if closed else max(begun, points[-1] if points else begun))
        positions = [self.pairs[call][0] for call in kept]
        return {"reason": reason, "positions": positions, "points": points, "closed": closed}


def _violation(violation: dict[str, Any], table: _Rows) -> dict[str, Any]:
    because: list[list[Any]]
    if "operation" in violation:
        failing = table.of(violation["operation"])
        shown = [] if failing is None else [place for place in reversed(table.pairs[failing]) if place is not None]
        line = violation["linearization"]
        orders = [
            table.order(
                map(table.of, [*line[: one["linearization"]["shared"]], *one["linearization"]["then"]]),
                f"{one['reason']} (state {literal(one['state'])})",
                False,
            )
            for one in violation["frontier"][:_ORDERS]
        ]
        related = [table.of(one) for one in violation["related"]]
        because = [[table.pairs[call][0], _call_words(table, call)] for call in related if call is not None]
        headings = ["The first operation that cannot be linearized", "Conflicting operations"]
        rule, message = "not linearizable", violation["words"]
        means = "Each operation takes effect at one moment between its invocation and its completion."
    else:
        cycle = [table.at(index) for index in violation["operations"]]
        because = [[table.pairs[call][0], _call_words(table, call)] for call in cycle if call is not None]
        shown = [because[-1][0]] if because else []
        orders = _orders_of_anomaly(violation, table)
        headings = ["Violation", "Operations involved"]
        rule, message, means = violation["kind"], violation["message"], None
    return {
        "rule": rule,
        "message": message,
        "means": means,
        "time_us": table.events[shown[0]][_TIME] if shown else 0,
        "node": None,
        "key": None,
        "events": shown,
        "orders": orders,
        "steps": [
            {"time_us": table.events[place][_TIME], "kind": "event", "words": words, "remarks": [], "events": [place]}
            for place, words in because
        ],
        "headings": headings,
        "span": table.span([place for place, _ in because] + shown),
    }


def _orders_of_anomaly(anomaly: dict[str, Any], table: _Rows) -> list[dict[str, Any]]:
    """Return the cycle of an anomaly, or one cycle for each case of a proof."""

    def cycle(steps: list[dict[str, Any]], reason: str) -> dict[str, Any]:
        return table.order([table.at(step["from"]) for step in steps], reason, True)

    data = anomaly["data"]
    if "cases" in data:
        return [cycle(case["steps"], f"Case {number}") for number, case in enumerate(data["cases"][:_ORDERS], 1)]
    if "write_orders" in data:
        return [cycle(data["steps"], "")]
    return [table.order(map(table.at, anomaly["operations"]), "", "steps" in data)]


def _call_words(table: _Rows, call: int) -> str:
    given, result = (None if place is None else table.events[place] for place in table.pairs[call])
    assert given is not None
    words = f"process {given[_PROCESS]}: {given[_F]}"
    words += "" if given[_VALUE] is None else f" {json.dumps(given[_VALUE])}"
    gave = None if result is None else result[_VALUE]
    return words if gave in (None, given[_VALUE]) else f"{words} -> {json.dumps(gave)}"


def _faults(table: _Rows, end: float) -> list[list[Any]]:
    """Return the nemesis' faults as [from, to, text, position]. A fault that is never stopped lasts to the end."""
    faults: list[list[Any]] = []
    pending: dict[str, list[Any]] = {}
    for position, event in enumerate(table.events):
        if event[_PROCESS] != NEMESIS:
            continue
        f, time = str(event[_F]), event[_TIME]
        begun = pending.pop(f, None)
        if begun is not None:
            begun[1] = time
            continue
        ends = f"stop{f.removeprefix('start')}" if f.startswith("start-") else _ENDS.get(f)
        if ends is not None and ends in pending:
            continue  # the completion of a fault that has already started
        fault = [time, end if ends else time, f"{f} {event[_VALUE] or ''}".strip(), position]
        if ends is not None:
            pending[ends] = fault
        if ends is not None or not f.startswith(("stop", "resume")):
            faults.append(fault)
    return faults
