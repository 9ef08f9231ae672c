"""Decides whether a history tests anything: whether one of its results could have contradicted the model.

A history of only writes is linearizable, whatever the system did with them. The same holds for reads that never
returned. Such a history has no violation, but it proves nothing.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.operation import Model, Operation

_UNTESTED = "nothing was tested: "


def evidence_of(operations: Sequence[Operation], model: Model, failed: Iterable[str] = ()) -> Evidence:
    """Return the evidence in these operations. It has a gap if no result could have contradicted the model.

    failed: the function name of each operation that certainly had no effect, and is therefore not in `operations`.
    """
    failures = Counter(failed)
    is_evidence = getattr(model, "tells", _returned)
    answers = sum(map(is_evidence, operations))
    evidence = Evidence()
    evidence.check("answers", answers)
    evidence.leave_out("failed operations", failures.total())
    indeterminate = Counter(one.f for one in operations if one.ret is None and model.readonly(one))
    evidence.leave_out("indeterminate reads", indeterminate.total())
    if not answers:
        evidence.gap(_UNTESTED + _untested_reason(operations, [*indeterminate, *failures]))
    return evidence


def _returned(operation: Operation) -> bool:
    return operation.ret is not None


def _untested_reason(operations: Sequence[Operation], unanswered: list[str]) -> str:
    returned = {operation.f for operation in operations if operation.ret is not None}
    if not returned:
        return "no operation ever returned" if operations or unanswered else "the history has no client operations"
    missing = [f for f in dict.fromkeys(unanswered) if f not in returned]
    if missing:
        return f"no {' and no '.join(missing)} ever returned"
    return "no answer could have contradicted the model; add operations that read"
