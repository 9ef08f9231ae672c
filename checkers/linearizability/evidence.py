"""Whether a history tests anything: which of its answers could have contradicted the model.

Writes alone are linearizable whatever the system did with them. So are reads that never returned, and reads of nil
where nil matches every value. Such a history has no violation, and is no evidence either.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence

from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.operation import Model, Operation

_UNTESTED = "nothing was tested: "


def evidence_of(operations: Sequence[Operation], model: Model, failed: Iterable[str] = ()) -> Evidence:
    """What a verdict on these operations rests on; it has a gap if no answer could have contradicted the model.

    failed: the function of each operation that certainly had no effect, and is therefore not among the operations.
    """
    failures = Counter(failed)
    counts = _counts(operations, model, bool(failures))
    answers = sum(map(counts, operations))
    evidence = Evidence()
    evidence.check("answers", answers)
    evidence.leave_out("failed operations", failures.total())
    indeterminate = Counter(one.f for one in operations if one.ret is None and model.readonly(one))
    evidence.leave_out("indeterminate reads", indeterminate.total())
    nil_reads = 0
    if getattr(model, "nil_reads", None) == "any":
        nil_reads = sum(one.f == "read" and one.ret is not None and not counts(one) for one in operations)
        evidence.leave_out("reads of nil", nil_reads)
    if not answers:
        evidence.gap(_UNTESTED + _why(operations, [*indeterminate, *failures], nil_reads))
    return evidence


def _counts(operations: Sequence[Operation], model: Model, any_failed: bool) -> Callable[[Operation], bool]:
    """The test for an answer that could have contradicted the model."""
    # If nobody tried to write to a register that starts as nil, then nil is the only right answer, not a missing one.
    if getattr(model, "nil_reads", None) == "any" and model.init() is None and not any_failed and all(
            operation.f == "read" for operation in operations):
        return _returned
    return getattr(model, "tells", _returned)


def _returned(operation: Operation) -> bool:
    return operation.ret is not None


def _why(operations: Sequence[Operation], unanswered: list[str], nil_reads: int) -> str:
    returned = {operation.f for operation in operations if operation.ret is not None}
    if not returned:
        return "no operation ever returned" if operations or unanswered else "there is no operation of a client"
    if nil_reads:
        return "every read returned nil, which matches any value in this model; in the model etcd, nil is a value"
    missing = [f for f in dict.fromkeys(unanswered) if f not in returned]
    if missing:
        return f"no {' and no '.join(missing)} ever returned"
    return "no answer could have contradicted the model; add operations that read"
