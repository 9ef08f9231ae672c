"""The report of a check for linearizability: each key's operations, their legal orders, and why these end.

The page's data are the fields of `DrawnKey` and the other tuples here, as JSON lists. Times are *ranks* among all
moments of the page, because only their order matters, and JavaScript's numbers cannot hold nanoseconds since 1970.
"""

from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import replace
from itertools import islice, takewhile
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.checkers.core.verdict import Verdict
from fencepost.checkers.linearizability.models.base import described
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.checkers.linearizability.operation import Operation
from fencepost.checkers.linearizability.orders import LegalOrder, PartModel, legal_orders
from fencepost.harness.results.checking.locations import has_lines
from fencepost.harness.results.checking.outcome import CheckOutcome, SearchedHistory
from fencepost.harness.results.report.nemesis_spans import fault_spans
from fencepost.harness.results.report.page import packed, page
from fencepost.harness.runtime.budget import WallBudget
from fencepost.histories.event import INFO, OK
from fencepost.histories.foreign.operations import FileLine
from fencepost.histories.pairing import Call
from fencepost.histories.text.notation import literal
from fencepost.histories.text.plurals import count

#: The page has at most so many operations, those of failing keys first.
MAX_OPERATIONS = 200_000
#: The limits of the searches for the orders that the check has not kept.
_SEARCH_S, _SEARCH_BYTES = 20.0, 1024**3
_MAX_TEXT, _MAX_ITEMS = 300, 24
_SCRIPTS = ("words.js", "linearization_layout.js", "linearization_drawing.js", "linearization.js")


class Row(NamedTuple):
    """One operation. `outcome` is `ok`, `info`, or `fail` for every call that the model did not get."""

    process: str
    call: int
    ret: int | None
    text: str
    outcome: str
    invocation_index: int
    completion_index: int | None
    error: str | None
    line: int | str


class _Order(NamedTuple):
    """One legal order of some of a key's operations.

    shared: how many steps at its start equal those of the key's first order. They are not stored again.
    steps: the steps after those, each as (the operation's row, the model's state after it).
    message: the headline while this order is drawn, if the violation's reason depends on the order.
    """

    shared: int
    steps: list[tuple[int, str]]
    remaining: list[tuple[int, str]]
    message: str | None = None


class DrawnKey(NamedTuple):
    """The operations on one key, which is checked by itself. `failing` and `related` are numbers of its rows."""

    name: str | None
    verdict: Verdict
    message: str | None
    rows: list[Row]
    initial: str
    orders: list[_Order]
    failing: int | None
    related: list[int]


#: A call, with its operation if the model got one.
type _Member = tuple[Call, Operation | None]


def linearization_page(searched: SearchedHistory, outcome: CheckOutcome) -> str:
    """Return the HTML of the report."""
    checked, time = outcome.summary, searched.time
    parts = _parts(searched)
    shown = _within_limit(parts, searched)
    fault_moments = {
        position: time.moment(line.time) if time.has_times and line.time is not None else position
        for position, line in outcome.nemesis.items()
        if line.time is not None or not time.has_times
    }
    ends = {
        end for members in shown.values() for call, _ in members for end in (call.call, call.ret) if end is not None
    }
    ranks = {moment: rank for rank, moment in enumerate(sorted({*ends, *fault_moments.values()}))}
    faults = [
        (
            ranks[fault_moments[span.start]],
            None if span.end is None else ranks[fault_moments[span.end]],
            _clipped(span.text),
        )
        for span in fault_spans(((at, outcome.nemesis[at]) for at in fault_moments), outcome.is_recording)
    ]
    writer = _KeyWriter(searched, ranks, shows_violations=outcome.violated)
    keys = [writer.key(part, parts[part], members) for part, members in shown.items()]
    notes = list(dict.fromkeys([*outcome.evidence.gaps, *checked.notes]))
    if len(searched.calls) > MAX_OPERATIONS:
        notes.append(f"the history is long: only {MAX_OPERATIONS:,} operations are shown, those at violations first")
    name = Path(checked.history).name
    heading = {
        "title": f"{name}: {checked.model}",
        "verdict": outcome.verdict,
        "facts": f"{count(checked.operations, 'operation')} · {count(len(parts), 'key')}",
        "notes": notes,
        "has_lines": has_lines(searched.calls) and not outcome.is_recording,
        "has_indexes": searched.has_indexes or not has_lines(searched.calls),
    }
    return keys_page(heading, keys, faults, [str(time(moment)) for moment in ranks])


def order_budget() -> WallBudget:
    """Return the limits of the searches for the orders on one page."""
    return WallBudget(_SEARCH_S, _SEARCH_BYTES)


def keys_page(
    heading: Mapping[str, Any],
    keys: Sequence[DrawnKey],
    faults: Sequence[tuple[int, int | None, str]],
    times: Sequence[str],
) -> str:
    """Return the HTML that draws these keys.

    heading: the page's title, verdict, facts and notes.
    faults: the first rank, the last rank and the text of each.
    times: the time of each rank.
    """
    data = {**heading, "packed": packed({"keys": keys, "faults": faults, "times": times})}
    return page(f"{data['title']} - Fencepost", data, "linearization.html", _SCRIPTS, styles=("linearization.css",))


def _identity(operation: Operation | Call) -> tuple[Any, int]:
    return operation.process, operation.call


def _parts(searched: SearchedHistory) -> dict[Hashable, list[_Member]]:
    """Return the operations on each key. The keys that are not linearizable come first."""
    operations: dict[tuple[Any, int], list[tuple[Operation, Hashable]]] = {}
    parts: dict[Hashable, list[_Member]] = {part: [] for part in searched.counterexamples}
    for operation in searched.operations:
        part = None if searched.is_whole else searched.model.partition(operation)
        operations.setdefault(_identity(operation), []).append((operation, part))
        parts.setdefault(part, [])
    for call in searched.calls:
        if converted := operations.get(_identity(call)):
            operation, part = converted.pop(0)
            parts[part].append((call, operation))
            continue
        # The model has not said where a dropped call belongs, so its key is looked for where keys usually are.
        key, value = hashable(call.key), hashable(call.argument)
        if key is None and None not in parts:
            key = value[0] if isinstance(value, tuple) and value else value
            if isinstance(value, tuple) and len(value) == 2 and operations and searched.operations[0].key is not None:
                call = call._replace(argument=value[1])
        parts.setdefault(key, []).append((call, None))
    return parts


def _within_limit(parts: dict[Hashable, list[_Member]], searched: SearchedHistory) -> dict[Hashable, list[_Member]]:
    """Return the operations that fit the page. Of a failing key, these are the nearest to its violation."""
    shown, room = {}, MAX_OPERATIONS
    for part, members in parts.items():
        if len(members) > room and (counterexample := searched.counterexamples.get(part)):
            failing = counterexample.operation
            involved = {failing, *counterexample.related}.union(*(end.pending for end in counterexample.frontiers))
            nearest = sorted(
                members, key=lambda member: (member[1] not in involved, abs(member[0].call - failing.call))
            )
            members = sorted(nearest[:room], key=lambda member: member[0].call)
        if room:
            shown[part] = members[:room]
            room -= len(shown[part])
    return shown


class _KeyWriter:
    """Turns the operations and linearizations of each key into the page's data."""

    def __init__(self, searched: SearchedHistory, ranks: dict[int, int], shows_violations: bool) -> None:
        self._searched, self._ranks = searched, ranks
        self._budget = order_budget()
        self._located = dict(searched.analysis.counterexamples) if shows_violations else {}
        self._undecided = {undecided.part for undecided in searched.analysis.undecided}

    def key(self, part: Hashable, members: list[_Member], shown: list[_Member]) -> DrawnKey:
        model = PartModel(self._searched.model, part, self._searched.operations if self._searched.is_users else ())
        numbers = {operation: number for number, (_, operation) in enumerate(shown) if operation is not None}
        counterexample = self._searched.counterexamples.get(part)
        verdict: Verdict = "unknown" if counterexample or self._undecided & {part, None} else "valid"
        message, failing, related, orders = None, None, [], []
        if counterexample is not None and part in self._located:
            verdict, message, failing = "invalid", self._located[part].words(part), counterexample.operation
            related = [numbers[operation] for operation in counterexample.related if operation in numbers]
        if verdict != "unknown":
            operations = [operation for _, operation in members if operation is not None]
            orders = legal_orders(operations, model, counterexample, self._budget.spend)
        written = with_states(orders, model, numbers, self._state_text)
        if counterexample is not None and counterexample.frontiers and verdict == "invalid":
            written = [
                violation._replace(message=replace(self._located[part], reasons=(order.remaining[0][1],)).words(part))
                for violation, order in zip(written, orders, strict=True)
            ]
            message = written[0].message if written else message
        return DrawnKey(
            name=None if part is None else _clipped(literal(part)),
            verdict=verdict,
            message=message,
            rows=[self._row(call, operation) for call, operation in shown],
            initial=self._state_text(model.init()) if len(shown) == len(members) else "…",
            orders=written,
            failing=None if failing is None else numbers.get(failing),
            related=related,
        )

    def _state_text(self, state: Any) -> str:
        return _clipped(described(self._searched.model, "describe_state", state)) or _state_text(state)

    def _row(self, call: Call, operation: Operation | None) -> Row:
        if operation is None:
            text, outcome = Operation(0, None, call.f, call.argument).words(), "fail"
        else:
            text = described(self._searched.model, "describe_operation", operation) or operation.words(
                is_query=operation.result is None and self._searched.model.readonly(operation)
            )
            outcome = INFO if operation.crashed else OK
        return Row(
            process=str(call.process),
            call=self._ranks[call.call],
            ret=None if call.ret is None or outcome == INFO else self._ranks[call.ret],
            text=_clipped(text),
            outcome=outcome,
            invocation_index=call.index,
            completion_index=call.completion_index,
            error=None if call.error is None else _clipped(literal(call.error)),
            line=str(call.line) if isinstance(call.line, FileLine) else call.line,
        )


def with_states(
    orders: Sequence[LegalOrder], model: PartModel, numbers: dict[Operation, int], text_of: Callable[[Any], str]
) -> list[_Order]:
    """Add the model's state to each step of the linearizations. A shared prefix is computed only once."""
    departures = [
        len(list(takewhile(lambda pair: pair[0] == pair[1], zip(orders[0].steps, order.steps, strict=False))))
        for order in orders[1:]
    ]
    # By the length of a prefix of the first order: its last state, and how many of its steps are on the page.
    prefixes = {0: (model.init(), 0)}
    written: list[_Order] = []
    for order, start in zip(orders, [0, *departures], strict=False):
        before, shared = prefixes[start]
        steps = []
        for position, state in enumerate(model.states(before, order.steps[start:]), start):
            if (number := numbers.get(order.steps[position])) is not None:
                steps.append((number, text_of(state)))
            if not written and position + 1 in departures:
                prefixes[position + 1] = state, len(steps)
        remaining = [(numbers[operation], _clipped(why)) for operation, why in order.remaining if operation in numbers]
        written.append(_Order(shared, steps, remaining))
    return written


def _state_text(state: Any) -> str:
    """Format a state of the model. Only the ends of a long one are kept, because it may grow with each step."""
    if isinstance(state, frozenset) and len(state) > _MAX_ITEMS:
        return _clipped(f"{len(state):,} elements, such as {literal(frozenset(islice(state, _MAX_ITEMS)))}")
    if type(state) is tuple and len(state) > _MAX_ITEMS:
        return _clipped(f"{literal(state[: _MAX_ITEMS // 2])[:-1]}, …, {literal(state[-_MAX_ITEMS // 2 :])[1:]}")
    return _clipped(literal(_clipped(state) if isinstance(state, str) else state))


def _clipped(text: str) -> str:
    return text if len(text) <= _MAX_TEXT else f"{text[: _MAX_TEXT // 2]}…{text[-_MAX_TEXT // 2 :]}"
