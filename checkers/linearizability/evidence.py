"""Decides whether a history tests anything: whether one of its results could have contradicted the model.

A history of only writes is linearizable, whatever the system did with them. The same holds for reads that never
returned, and for reads of nil where nil matches every value. Such a history has no violation, but it proves nothing.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence

from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.operation import Model, Operation

_UNTESTED = "nothing was tested: "


def evidence_of(operations: Sequence[Operation], model: Model, failed: Iterable[str] = ()) -> Evidence:
    """Return the evidence in these operations. It has a gap if no result could have contradicted the model.

    failed: the function name of each operation that certainly had no effect, and is therefore not in `operations`.
    """
    failures = Counter(failed)
    is_evidence = _evidence_predicate(operations, model, bool(failures))
    answers = sum(map(is_evidence, operations))
    evidence = Evidence()
    evidence.check("answers", answers)
    evidence.leave_out("failed operations", failures.total())
    indeterminate = Counter(one.f for one in operations if one.ret is None and model.readonly(one))
    evidence.leave_out("indeterminate reads", indeterminate.total())
    nil_reads = 0
    if getattr(model, "nil_reads", None) == "any":
        nil_reads = sum(one.f == "read" and one.ret is not None and not is_evidence(one) for one in operations)
        evidence.leave_out("reads of nil", nil_reads)
    if not answers:
        evidence.gap(_UNTESTED + _untested_reason(operations, [*indeterminate, *failures], nil_reads))
    return evidence


def _evidence_predicate(operations: Sequence[Operation], model: Model, any_failed: bool) -> Callable[[Operation], bool]:
    """Return a predicate: could this operation's result have contradicted the model?"""
    # If the register starts as nil and the history has no write, nil is the only correct result and counts as one.
    if (
        getattr(model, "nil_reads", None) == "any"
        and model.init() is None
        and not any_failed
        and all(operation.f == "read" for operation in operations)
    ):
        return _returned
    return getattr(model, "tells", _returned)


def _returned(operation: Operation) -> bool:
    return operation.ret is not None


def _untested_reason(operations: Sequence[Operation], unanswered: list[str], nil_reads: int) -> str:
    returned = {operation.f for operation in operations if operation.ret is not None}
    if not returned:
        return "no operation ever returned" if operations or unanswered else "the history has no client operations"
    if nil_reads:
        return "every read returned nil, which matches any value in this model; in the model etcd, nil is a value"
    missing = [f for f in dict.fromkeys(unanswered) if f not in returned]
    if missing:
        return f"no {' and no '.join(missing)} ever returned"
    return "no answer could have contradicted the model; add operations that read"
