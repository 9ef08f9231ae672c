"""The picture of anybody's history: processes and their operations, the nemesis, and why no order explains them.

Of a history that is not linearizable it has the first operation that cannot be placed and the orders of those before
it; of anomalies the operations that show them, in the order of the cycle. The data is as in `picture.py`, and each
violation has `orders` besides: {reason, positions, points: [time, ...], closed: whether the last leads back to the
first}.
"""

import json
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from fencepost.harness.report.page import packed, page
from fencepost.harness.report.writing import MOST_BYTES, write_page
from fencepost.harness.text.words import count
from fencepost.histories.event import INVOKE
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.pairing import Call, pair

#: Times above this are nanoseconds, as Jepsen writes them; below it they are shown as they are.
_NANOSECONDS = 10_000_000
#: What begins a fault -> what ends it, beside start-x and stop-x.
_ENDS = {"kill": "start", "pause": "resume", "start": "stop"}
#: Columns of an event.
_TIME, _TYPE, _F, _PROCESS, _VALUE = 1, 2, 3, 4, 7
#: How many violations are shown, and orders of each.
_SHOWN, _ORDERS = 20, 10


def write_history_report(path: Path, operations: Iterable[HistoryOp], judgement: dict[str, Any]) -> Path:
    """Write the report on a history that was judged by a contract.

    operations: all lines of the history. judgement: as `judge` gives it. Raises HistoryError and StoreError, in one
    line.
    """
    lines = list(operations)
    calls = pair(lines, judgement["history"])
    nemesis = [(place if line.time is None else line.time, line) for place, line in enumerate(lines)
               if line.process == NEMESIS]
    told = judgement["violations"]
    around = _time_of(told[0]) if told else 0
    kept = calls
    while len(drawn := packed(_picture(kept, nemesis, judgement))) > MOST_BYTES and len(kept) > 1:
        nearest = sorted(kept, key=lambda call: abs(call.clock.time(call.call) - around))
        kept = sorted(nearest[:len(kept) * 2 // 3], key=lambda call: call.call)
    name = Path(judgement["history"]).name
    notes = [*judgement["notes"]]
    if len(kept) < len(calls):
        notes.append("The history is long: only what lies nearest to the first violation is shown here.")
    facts = f"{name} · judged as {judgement['model']} · {count(judgement['operations'], 'operation')}"
    title = f"{name}: {judgement['model']}"
    return write_page(path, page(f"{title} - Fencepost", {
        "title": title, "verdict": judgement["verdict"],
        "pictures": [{"name": "History", "packed": drawn, "facts": facts, "notes": notes}]}))


def _time_of(violation: dict[str, Any]) -> int:
    operation = violation.get("operation")
    return int(operation["ret"] or operation["call"]) if operation else 0


def _picture(
    calls: Sequence[Call], nemesis: Sequence[tuple[int, HistoryOp]], judgement: dict[str, Any]
) -> dict[str, Any]:
    scale = _Scale(calls, nemesis)
    drawn = _Drawn(calls, nemesis, scale)
    end = max((event[_TIME] for event in drawn.events), default=0)
    names = dict.fromkeys(str(call.process) for call in calls)
    return {
        "own_time": not scale.in_seconds, "end_us": end, "events": drawn.events, "nodes": [], "partitions": [],
        "arrows": [], "means": {}, "faults": _faults(drawn, end),
        "clients": [[name, name if " " in name else f"process {name}"] for name in names],
        "operations": [[str(call.process), *pair_] for call, pair_ in zip(calls, drawn.pairs, strict=True)],
        "violations": [_violation(one, drawn) for one in judgement["violations"][:_SHOWN]]}


class _Scale:
    """The history's times as microseconds, where they are nanoseconds; otherwise as they are."""

    def __init__(self, calls: Sequence[Call], nemesis: Sequence[tuple[int, HistoryOp]]) -> None:
        times = [*(call.clock.time(call.call) for call in calls), *(time for time, _ in nemesis)]
        first, last = min(times, default=0), max(times, default=0)
        self.in_seconds = last > _NANOSECONDS
        # A wall clock's times begin anew.
        self._begin = first if self.in_seconds and first > last // 2 else 0

    def __call__(self, time: int) -> float:
        return (time - self._begin) / 1_000 if self.in_seconds else time


class _Drawn:
    """The history as the columns of events, which may hold other types than an `Event`'s.

    pairs: of each call the position of its invocation, and of its return or None.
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
            rows.append((at, line.index, -1, [
                line.index, at, line.type, line.f, line.process, None, line.key, line.value, line.error, None]))
        rows.sort(key=lambda row: row[:2])
        self.events = [row[3] for row in rows]
        self.pairs: list[list[int | None]] = [[None, None] for _ in calls]
        for position, (*_, place, event) in enumerate(rows):
            if place >= 0:
                self.pairs[place][event[_TYPE] != INVOKE] = position
        self._by_call = {(str(call.process), call.clock.time(call.call), call.f): place
                         for place, call in enumerate(calls)}
        self._by_index = {call.index: place for place, call in enumerate(calls)}

    def of(self, operation: dict[str, Any]) -> int | None:
        """The call that a judged operation was, by its process and the time of its invocation."""
        return self._by_call.get((str(operation["process"]), operation["call"], operation["f"]))

    def at(self, index: int) -> int | None:
        """The call that was invoked at this index of the history."""
        return self._by_index.get(index)

    def span(self, positions: Iterable[int]) -> list[float]:
        """From the earliest to the latest moment of the operations to which these lines belong."""
        wanted = set(positions)
        times = [self.events[place][_TIME] for ends in self.pairs if wanted.intersection(ends)
                 for place in ends if place is not None]
        return [min(times), max(times)] if times else []

    def order(self, calls: Iterable[int | None], reason: str, closed: bool) -> dict[str, Any]:
        """An order of calls, with the earliest time at which each may have taken effect."""
        kept = [call for call in calls if call is not None]
        points: list[float] = []
        for call in kept:
            begun = self.events[self.pairs[call][0] or 0][_TIME]
            points.append(begun if closed else max(begun, points[-1] if points else begun))
        return {"reason": reason, "positions": [self.pairs[call][0] for call in kept], "points": points,
                "closed": closed}


def _violation(violation: dict[str, Any], drawn: _Drawn) -> dict[str, Any]:
    because: list[list[Any]]
    if "operation" in violation:
        judged = drawn.of(violation["operation"])
        shown = [] if judged is None else [place for place in reversed(drawn.pairs[judged]) if place is not None]
        line = violation["linearization"]
        orders = [
            drawn.order(map(drawn.of, [*line[:one["linearization"]["shared"]], *one["linearization"]["then"]]),
                        f"{one['reason']} (state {one['state']!r})", False)
            for one in violation["frontier"][:_ORDERS]]
        related = [drawn.of(one) for one in violation["related"]]
        because = [[drawn.pairs[call][0], _told(drawn, call)] for call in related if call is not None]
        headings = ["The first operation that cannot be placed", "These contradict each other"]
        rule, message, means = "not linearizable", violation["words"], (
            "Each operation takes effect at one moment between its invocation and its completion.")
    else:
        cycle = [drawn.at(index) for index in violation["operations"]]
        because = [[drawn.pairs[call][0], _told(drawn, call)] for call in cycle if call is not None]
        shown = [because[-1][0]] if because else []
        orders = [drawn.order(cycle, "", "steps" in violation["data"])]
        headings = ["What happened", "The operations that show it"]
        rule, message, means = violation["kind"], violation["message"], None
    return {"rule": rule, "message": message, "means": means, "time_us": drawn.events[shown[0]][_TIME] if shown else 0,
            "node": None, "key": None, "events": shown, "because": because, "past": [], "orders": orders,
            "headings": headings, "span": drawn.span([place for place, _ in because] + shown)}


def _told(drawn: _Drawn, call: int) -> str:
    given, result = (None if place is None else drawn.events[place] for place in drawn.pairs[call])
    assert given is not None
    words = f"process {given[_PROCESS]}: {given[_F]}"
    words += "" if given[_VALUE] is None else f" {json.dumps(given[_VALUE])}"
    gave = None if result is None else result[_VALUE]
    return words if gave in (None, given[_VALUE]) else f"{words} -> {json.dumps(gave)}"


def _faults(drawn: _Drawn, end: float) -> list[list[Any]]:
    """What the nemesis did: [from, to, words, position]. What is never ended lasts to the end."""
    faults: list[list[Any]] = []
    pending: dict[str, list[Any]] = {}
    for position, event in enumerate(drawn.events):
        if event[_PROCESS] != NEMESIS:
            continue
        f, time = str(event[_F]), event[_TIME]
        begun = pending.pop(f, None)
        if begun is not None:
            begun[1] = time
            continue
        ends = f"stop{f.removeprefix('start')}" if f.startswith("start-") else _ENDS.get(f)
        if ends is not None and ends in pending:
            continue  # told again as it had been done
        fault = [time, end if ends else time, f"{f} {event[_VALUE] or ''}".strip(), position]
        if ends is not None:
            pending[ends] = fault
        if ends is not None or not f.startswith(("stop", "resume")):
            faults.append(fault)
    return faults
