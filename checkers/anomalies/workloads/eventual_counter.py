"""Maelstrom's counters: in the end, every node's counter is the sum of all that was added.

    add(2) ok, add(1) info, read() -> 2 or 3 in the end        allowed: the 1 is indeterminate
    add(2) ok, read() -> 1 in the end                          refused

Only final reads are checked, because the counter may lag before the end. They are the reads with the field `final?`.
If no read has that field, a read is final if it is the last operation of its process and began after the last add.
For a counter that must not lag, use `--model counter`.
"""

from collections import Counter
from collections.abc import Iterable, Iterator

from fencepost.checkers.anomalies.function_names import READS, Functions, wrong_shape
from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport
from fencepost.checkers.anomalies.workloads.findings import (
    EMPTY_READS,
    NO_READ,
    Check,
    group_by_key,
    is_final,
    named,
    run_rule,
)
from fencepost.checkers.core.budget import Budget, paced
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.histories.pairing import FAIL, INFO, OK, Call
from fencepost.histories.text.notation import literal

#: With more possible sums than this the verdict is unknown.
_MOST_SUMS = 1_000_000
_FUNCTIONS = Functions("a counter", {"add": (), "read": READS}, negative_answers=EMPTY_READS)


def analyse(calls: Iterable[Call], *, budget: Budget | None = None) -> AnomalyReport:
    """Find the final reads that match no possible sum. `unknown` if no final read returned or nothing was added.

    Raises HistoryError for a value that is not a number.
    """
    return run_rule(_findings, _FUNCTIONS, calls, budget)


def _findings(calls: list[Call], check: Check) -> Iterator[Anomaly]:
    for own in group_by_key(calls):
        possible = (
            call
            for call in paced(own, check.spend)
            if call.type == INFO or (call.type == OK and call.result is not False)
        )
        adds = [(call, _amount(call)) for call in possible if call.f == "add"]
        reads = [(call, _count(call)) for call in check.returned(own, "read")]
        final = _final_reads(own)
        finals = [(call, count) for call, count in reads if call.index in final]
        check.evidence.leave_out("reads before the end", len(reads) - len(finals))
        if not finals:
            check.evidence.gap(
                "nothing was tested: no final read returned, and earlier reads may lag" if reads else NO_READ
            )
            continue
        if not adds:
            check.evidence.gap("nothing was tested: nothing was added")
        certain = sum(amount for call, amount in adds if call.type == OK)
        sums = _sums(certain, Counter(amount for call, amount in adds if call.type == INFO), check)
        if sums is None:
            check.evidence.gap(f"the indeterminate additions have more than {_MOST_SUMS:,} sums")
            continue
        check.evidence.check("final reads", len(finals))
        least, most = min(sums), max(sums)
        due = f"{certain}" if len(sums) == 1 else f"one of {len(sums)} sums between {least} and {most}"
        for call, count in finals:
            if count not in sums:
                yield Anomaly(
                    "wrong-sum",
                    f"{named(call)} is a final read of {literal(call.result)}, but the additions make {due}",
                    (call.index,),
                    {"value": call.result, "least": least, "most": most},
                )


def _final_reads(calls: list[Call]) -> set[int]:
    """Return the indexes of the final reads, whether or not they returned."""
    marked = {call.index for call in calls if call.f == "read" and is_final(call)}
    if marked:
        return marked
    ends = [call.call if call.ret is None else call.ret for call in calls if call.f == "add" and call.type != FAIL]
    end = max(ends, default=None)
    last = {hashable(call.process): call for call in calls}
    return {call.index for call in last.values() if call.f == "read" and (end is None or call.call > end)}


def _sums(certain: int, indeterminate: Counter[int], check: Check) -> set[int] | None:
    """Every possible total; None if there are too many."""
    sums = {certain}
    for amount, times in indeterminate.items():
        # Bundles of 1, 2, 4, ... equal amounts give every multiple in log(times) passes.
        left, bundle = times, 1
        while left:
            taken = min(bundle, left)
            sums.update([total + taken * amount for total in paced(sums, check.spend)])
            if len(sums) > _MOST_SUMS:
                return None
            left, bundle = left - taken, 2 * bundle
    return sums


def _amount(call: Call) -> int:
    # The completion of an add may hold the new total, so the invocation comes first.
    amount = call.result if call.argument is None else call.argument
    if type(amount) is not int:
        raise wrong_shape(call, "add a whole number", amount)
    return amount


def _count(call: Call) -> float:
    """Return the value of a read. Nil means that the counter does not exist yet, and counts as 0."""
    count = 0 if call.result is None else call.result
    if isinstance(count, bool) or not isinstance(count, int | float):
        raise wrong_shape(call, "give a number", count)
    return count


MODEL = AnomalyModel(
    "an eventually consistent counter (Maelstrom's g-counter and pn-counter)",
    analyse,
    options={},
    kinds={
        "wrong-sum": "A final read matches no possible sum of the additions. Final reads have the field `final?`. If "
        "none has it, a read is final if it ends its process and begins after the last add."
    },
    functions=_FUNCTIONS,
)
