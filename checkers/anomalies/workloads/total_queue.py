"""Jepsen's total queue: every enqueued element must be dequeued, in any order. The history ends with an empty queue.

    enqueue(1) ok, enqueue(2) ok, dequeue() -> 2, and nothing more        lost: 1
    dequeue() -> 7                                                        unexpected: 7 was never enqueued

`drain` removes all elements and returns them as a list. A dequeue finds the queue empty if it returns nil, or fails
without an error or with an error such as `empty`. An element is lost only if a dequeue or drain began after its enqueue
had returned.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator

from fencepost.checkers.anomalies.function_names import Functions
from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport
from fencepost.checkers.anomalies.workloads.findings import Check, element_of, elements, group_by_key, named, run_rule
from fencepost.checkers.core.budget import Budget, paced
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.checkers.linearizability.models.reading import hashable, refused_as
from fencepost.histories.interpretation.zero_values import is_zero, zero_words
from fencepost.histories.pairing import FAIL, INFO, OK, Call
from fencepost.histories.text.notation import literal
from fencepost.histories.text.plurals import count

_REPEATED = "queues may deliver more than once"
_FUNCTIONS = Functions(
    "a queue",
    {
        "enqueue": ("enq", "push", "put", "offer", "send", "produce", "publish"),
        "dequeue": ("deq", "pop", "take", "poll", "receive", "consume"),
        "drain": (),
    },
)


def analyse(calls: Iterable[Call], *, budget: Budget | None = None) -> AnomalyReport:
    """Find the elements that were lost, duplicated, or never enqueued.

    The verdict is `unknown` if the queue was not emptied in the end, or if indeterminate operations may have taken the
    missing elements. Raises HistoryError if a drain does not return a list.
    """
    return run_rule(_findings, _FUNCTIONS, calls, budget)


def _findings(calls: list[Call], check: Check) -> Iterator[Anomaly]:
    for own in group_by_key(calls):
        taken = Counter[Hashable]()
        takers: dict[Hashable, Call] = {}
        for call in check.returned(own, "dequeue", "drain"):
            if call.f == "drain":
                found = elements(call)
            elif call.result is None:
                found = ()
            else:
                found = (hashable(call.result),)
            taken.update(found)
            takers.update(dict.fromkeys(found, call))
        entered = [
            (element_of(call), call) for call in paced(own, check.spend) if call.f == "enqueue" and call.type != FAIL
        ]
        acknowledged = [(element, call) for element, call in entered if call.type == OK]
        attempted = Counter(element for element, _ in entered)
        for element in [element for element in taken if element not in attempted]:
            if _may_mean_empty(takers[element], own):
                check.evidence.gap(f"{zero_words(takers[element])}; if that means that it found nothing, record nil")
                del taken[element]
        check.evidence.check("dequeued elements", taken.total())
        yield from _too_many(taken, takers, attempted)
        missing = Counter(element for element, _ in acknowledged) - taken
        if missing:
            yield from _lost(missing, dict(acknowledged), own, check)
        elif not taken:
            check.evidence.gap("nothing was tested: no enqueue was acknowledged, and nothing was taken out")


def _may_mean_empty(taker: Call, calls: list[Call]) -> bool:
    """Whether a dequeue has returned a zero value, as Go does for an empty queue, that nobody tried to enqueue."""
    if taker.f != "dequeue" or not is_zero(taker.result):
        return False
    return all(call.f != "enqueue" or element_of(call) != hashable(taker.result) for call in calls)


def _looked(call: Call) -> bool:
    """Whether a dequeue or drain saw the queue, with or without an element in it."""
    if call.f == "dequeue" and call.type == FAIL:
        return call.error is None or refused_as(call, "empty", "exhausted")
    return call.f != "enqueue" and call.type == OK


def _too_many(taken: Counter[Hashable], takers: dict[Hashable, Call], attempts: Counter[Hashable]) -> Iterator[Anomaly]:
    for element, times in (taken - attempts).items():
        call = takers[element]
        data = {"element": plain_value(element)}
        if element in attempts:
            yield Anomaly(
                "duplicated",
                f"{literal(element)} came out {count(times, 'time')} more than it went in, last by {named(call)}",
                (call.index,),
                data,
                allowed=_REPEATED,
            )
        else:
            yield Anomaly(
                "unexpected",
                f"{named(call)} dequeued {literal(element)}, which was never enqueued",
                (call.index,),
                data,
            )


def _lost(
    missing: Counter[Hashable], enqueues: dict[Hashable, Call], calls: list[Call], check: Check
) -> Iterator[Anomaly]:
    """Yield the missing elements that are certainly lost, and record a gap for the others."""
    looks = [call.call for call in calls if _looked(call)]
    drains = [call for call in calls if call.f == "drain"]
    if drains and drains[-1].type != OK:
        # The final drain did not succeed, so the dequeues before it prove no loss.
        looks = [call.call for call in calls if _looked(call) and (call.f == "drain" or call.call > drains[-1].call)]
    last_look = max(looks, default=None)
    lost = [element for element in missing if last_look is not None and (enqueues[element].ret or 0) < last_look]
    total = sum(missing[element] for element in lost)
    unclear = [call for call in calls if call.type == INFO and call.f != "enqueue"]
    if unclear and (total <= len(unclear) or any(call.f == "drain" for call in unclear)):
        check.evidence.gap(f"elements that never came out: {missing.total()}; {named(unclear[0])} may have taken some")
        return
    if len(lost) < len(missing):
        check.evidence.gap(
            f"elements that never came out: {missing.total() - total}; no dequeue or drain looked for "
            "them, so end the test by draining the queue"
        )
    check.evidence.check("missing elements", total)
    caveat = f" (indeterminate dequeues explain at most {len(unclear)} of {total} such elements)" if unclear else ""
    for element in lost:
        call = enqueues[element]
        yield Anomaly(
            "lost",
            f"{literal(element)} was enqueued by {named(call)} and never came out{caveat}",
            (call.index,),
            {"element": plain_value(element)},
        )


MODEL = AnomalyModel(
    "a queue that is drained in the end and must not lose elements (Jepsen's total-queue)",
    analyse,
    options={},
    kinds={
        "lost": "An acknowledged element was never dequeued, although a later dequeue or drain looked for it. An "
        "indeterminate dequeue may have taken one element, and an indeterminate drain all.",
        "unexpected": "A dequeued element was never enqueued.",
        "duplicated": "An element was dequeued more often than it was enqueued. Allowed, as in Jepsen.",
    },
    functions=_FUNCTIONS,
)
