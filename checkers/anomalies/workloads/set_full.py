"""Jepsen's set-full: elements are added to a set, and every read returns the whole set.

    add(1) ok, read() -> [1], read() -> []        lost: 1 was present, and the last read lacks it
    add(1) ok, read() -> [], read() -> [1]        stale: the first read began after the add had returned

An element is known once its add returns, or a read that contains it returns. Lost elements always count. Stale elements
count only if the set should be linearizable. Maelstrom's broadcast is the same workload, except that a message may be
delivered twice.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import partial

from fencepost.checkers.anomalies.function_names import READS, Functions
from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport
from fencepost.checkers.anomalies.workloads.findings import (
    EMPTY_READS,
    NO_READ,
    Check,
    element_of,
    elements,
    group_by_key,
    is_final,
    listed,
    named,
    run_rule,
)
from fencepost.checkers.core.budget import Budget, paced
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal

_ADDS = ("add", "broadcast")
_FUNCTIONS = Functions(
    "a set", {"add": ("insert",), "broadcast": (), "read": READS}, harmless=("topology",), negative_answers=EMPTY_READS
)
_EVENTUAL = "reads may lag: use linearizable=yes if they must not"
_REDELIVERED = "a broadcast may deliver a message twice, as in Maelstrom"
_NO_FINAL_READ = "no final read returned, and earlier reads may lag"

#: A read with its elements. A call begins at the time `call`, and returns at `ret`.
type _Read = tuple[Call, tuple[Hashable, ...]]


def analyse(
    calls: Iterable[Call], *, linearizable: bool = False, allow_duplicates: bool = False, budget: Budget | None = None
) -> AnomalyReport:
    """Find the elements that were lost, stale, duplicated in a read, or never added.

    linearizable: whether a read that begins after an add returned must have the element.
    allow_duplicates: whether a read may have an element twice. Always true for a history of broadcasts.

    The verdict is `unknown` if no read tested whether an element was kept, or if reads are marked as final and none of
    them returned. Raises HistoryError if a read does not return a list.
    """
    return run_rule(partial(_findings, linearizable, allow_duplicates), _FUNCTIONS, calls, budget)


def _findings(linearizable: bool, allow_duplicates: bool, calls: list[Call], check: Check) -> Iterator[Anomaly]:
    repeats = "allow_duplicates is set" if allow_duplicates else None
    if any(call.f == "broadcast" for call in calls):
        repeats = _REDELIVERED
    for own in group_by_key(calls):
        reads = sorted(((call, elements(call)) for call in check.returned(own, "read")), key=_begun)
        adds = [(element_of(call), call) for call in paced(own, check.spend) if call.f in _ADDS and call.type != FAIL]
        if not reads:
            check.evidence.gap(NO_READ)
            continue
        if not any(call.f in _ADDS for call in own):
            check.evidence.gap("nothing was tested: nothing was added")
            continue
        check.evidence.check("reads", len(reads))
        yield from _duplicated_or_unexpected(reads, dict(adds), repeats, check)
        final_outcomes = [call.type for call in own if call.f == "read" and is_final(call)]
        lacks_final_read = bool(final_outcomes) and OK not in final_outcomes
        if lacks_final_read:
            check.evidence.gap(_NO_FINAL_READ)
        yield from _lost_or_stale(
            reads,
            _known(reads, adds, check),
            check,
            why_stale_is_allowed=None if linearizable else _EVENTUAL,
            why_loss_is_allowed=_NO_FINAL_READ if lacks_final_read and not linearizable else None,
        )


def _lost_or_stale(
    reads: Sequence[_Read],
    known: dict[Hashable, Call],
    check: Check,
    why_stale_is_allowed: str | None,
    why_loss_is_allowed: str | None,
) -> Iterator[Anomaly]:
    """Look for each known element in the reads after its witness, the operation that proves that it was in the set."""
    latest_first = [(call, frozenset(found)) for call, found in reversed(reads)]
    last_read, last_content = latest_first[0]
    has_tested = False
    for element, witness in paced(known.items(), check.spend):
        if element in last_content or _began_after(last_read, witness):
            check.evidence.check("elements")
            has_tested = True
        else:
            check.evidence.leave_out("elements added after the last read began")
        yield from _missing(element, witness, latest_first, why_stale_is_allowed, why_loss_is_allowed)
    if not has_tested:
        check.evidence.gap("nothing was tested: no read shows whether an added element was kept")


def _began_after(read: Call, completed: Call) -> bool:
    return read.call > (completed.ret or 0)


def _begun(read: _Read) -> int:
    return read[0].call


def _duplicated_or_unexpected(
    reads: Sequence[_Read], attempted: dict[Hashable, Call], repeats: str | None, check: Check
) -> Iterator[Anomaly]:
    reported: dict[Hashable, None] = {}
    advice = "" if repeats else " (Maelstrom does not count repeats; --option allow_duplicates permits them)"
    for call, found in reads:
        check.spend(0)
        twice = [element for element, times in Counter(found).items() if times > 1]
        if twice:
            yield Anomaly(
                "duplicated",
                f"{named(call)} read {listed(twice)} more than once{advice}",
                (call.index,),
                {"elements": plain_value(tuple(twice))},
                allowed=repeats,
            )
        unexpected = [element for element in found if element not in attempted and element not in reported]
        reported.update(dict.fromkeys(unexpected))
        if unexpected:
            yield Anomaly(
                "unexpected",
                f"{named(call)} read {listed(unexpected)}, which was never added, or whose add failed",
                (call.index,),
                {"elements": plain_value(tuple(unexpected))},
            )


def _known(reads: Sequence[_Read], adds: list[tuple[Hashable, Call]], check: Check) -> dict[Hashable, Call]:
    """Return each element that was certainly in the set, with the first completed operation that proves it."""
    attempted = dict(adds)
    known: dict[Hashable, Call] = {}
    acknowledged = [(call, (element,)) for element, call in adds if call.type == OK]
    for call, found in [*acknowledged, *reads]:
        check.spend(0)
        for element in found:
            proof = known.get(element)
            if element in attempted and (proof is None or (call.ret or 0) < (proof.ret or 0)):
                known[element] = call
    return known


def _missing(
    element: Hashable,
    witness: Call,
    latest_first: Sequence[tuple[Call, frozenset[Hashable]]],
    why_stale_is_allowed: str | None,
    why_loss_is_allowed: str | None,
) -> Iterator[Anomaly]:
    """Report an element that a later read lacks: as lost if the last read lacks it, otherwise as stale."""
    read = next((call for call, content in latest_first if element not in content), None)
    if read is None or not _began_after(read, witness):
        return
    last_read, _ = latest_first[0]
    is_lost = read is last_read
    proof = "had been added" if witness.f in _ADDS else "had been read"
    yield Anomaly(
        "lost" if is_lost else "stale",
        f"{literal(element)} {proof} by {named(witness)}, and {named(read)}, which began later, did not find it"
        + ("; nor did any read after it" if is_lost else ", though others did later"),
        (witness.index, read.index),
        {"element": plain_value(element)},
        allowed=why_loss_is_allowed if is_lost else why_stale_is_allowed,
    )


MODEL = AnomalyModel(
    "a set that must not lose elements (Jepsen's set-full, Maelstrom's broadcast)",
    analyse,
    options={"linearizable": "stale elements count too", "allow_duplicates": "a read may have an element twice"},
    kinds={
        "lost": "The last read lacks an element that was added or read before it began.",
        "stale": "An earlier read lacks such an element. Allowed unless `linearizable` is set.",
        "duplicated": "A read has an element twice. Allowed in a history of `broadcast` operations.",
        "unexpected": "A read has an element that was never added, or whose add failed.",
    },
    functions=_FUNCTIONS,
)
