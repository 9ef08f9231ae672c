"""Draws the keys of a cluster's run that are not linearizable, as `check` does for other histories.

The results of a run do not keep the operations, so the checkers that search read the history once more.
"""

from collections.abc import Sequence

from fencepost.checkers.kafka.searching_checker import FailedSearch, SearchingChecker
from fencepost.checkers.linearizability.orders import PartModel, legal_orders
from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.checkers.suite.registry import CHECKERS
from fencepost.harness.results.report.linearization_report import DrawnKey, Row, keys_page, order_budget, with_states
from fencepost.histories.event import INFO, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.notation import literal
from fencepost.histories.text.plurals import count

_SEARCHING = [kind for kind in CHECKERS if issubclass(kind, SearchingChecker)]
#: The rules whose violations can have a drawing.
SEARCHED_RULES = frozenset(rule.name for kind in _SEARCHING for rule in kind.rules)
_MAX_KEYS = 10
#: The events at which an operation began and, unless it is indeterminate, ended.
type _Span = tuple[Event, Event | None]


def run_linearization_page(header: Header, events: Sequence[Event]) -> str | None:
    """Return the HTML of the drawing, or None if the engine finds no violation in the history."""
    suite = CheckerSet(header, _SEARCHING)
    suite.feed_all(events)
    suite.finish()
    checkers = [checker for checker in suite.checkers if isinstance(checker, SearchingChecker)]
    failed = [(search, checker.has_index_moments) for checker in checkers for search in checker.failed_searches]
    if not failed:
        return None
    shown = [(search, _spans(search, events, has_indexes)) for search, has_indexes in failed[:_MAX_KEYS]]
    # An operation that takes no time still needs a width, so a return ranks after a call at the same event.
    ends = {
        (event.index, side, event.time_us)
        for _, spans in shown
        for span in spans
        for side, event in enumerate(span)
        if event
    }
    ranks = {(index, side): rank for rank, (index, side, _) in enumerate(sorted(ends))}
    heading = {
        "title": "No order of these operations is legal",
        "verdict": "invalid",
        "facts": f"{len(shown)} of {count(len(failed), 'key')} with a violation",
        "has_indexes": True,
        "notes": ["The process `log` shows when each version of a metadata entry was committed."],
    }
    keys = [_key(search, spans, ranks) for search, spans in shown]
    return keys_page(heading, keys, [], [seconds(time_us) for _, _, time_us in sorted(ends)])


def _spans(search: FailedSearch, events: Sequence[Event], has_indexes: bool) -> list[_Span]:
    at_moment: dict[int, list[Event]] = {}
    for event in events:
        at_moment.setdefault(event.index if has_indexes else event.time_us, []).append(event)

    def candidates(moment: int, process: object) -> Sequence[Event]:
        found = at_moment.get(moment) or events[:1]
        return [event for event in found if event.process == process] or found[:1]

    # A client can complete one operation and invoke the next in the same microsecond.
    return [
        (
            candidates(operation.call, operation.process)[-1],
            None if operation.ret is None else candidates(operation.ret, operation.process)[0],
        )
        for operation in search.operations
    ]


def _key(search: FailedSearch, spans: Sequence[_Span], ranks: dict[tuple[int, int], int]) -> DrawnKey:
    model, counterexample = PartModel(search.model, None), search.counterexample
    numbers = {operation: number for number, operation in enumerate(search.operations)}
    rows = [
        Row(
            process="cluster" if operation.process is None else str(operation.process),
            call=ranks[call.index, 0],
            ret=None if ret is None else ranks[ret.index, 1],
            text=operation.words(),
            outcome=INFO if ret is None else OK,
            invocation_index=call.index,
            completion_index=None if ret is None else ret.index,
            error=None,
            line=0,
        )
        for operation, (call, ret) in zip(search.operations, spans, strict=True)
    ]
    why = "; ".join(counterexample.reasons) or "no order of the operations allows it"
    orders = legal_orders(search.operations, model, counterexample, order_budget().spend)
    return DrawnKey(
        name=search.key,
        verdict="invalid",
        message=f"For {search.key}, {counterexample.operation.words()} cannot be linearized: {why}",
        rows=rows,
        initial=literal(model.init()),
        orders=with_states(orders, model, numbers, literal),
        failing=numbers.get(counterexample.operation),
        related=[numbers[operation] for operation in counterexample.related if operation in numbers],
    )
