"""Decides whether a history tests anything: whether one of its results could have contradicted the model.

A history of only writes is linearizable, whatever the system did with them. The same holds for reads that never
returned. Such a history has no violation, but it proves nothing.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.models.base import SequentialModel
from fencepost.checkers.linearizability.operation import Model, Operation

_UNTESTED = "nothing was tested: "


def evidence_of(operations: Sequence[Operation], model: Model, failed: Iterable[str] = ()) -> Evidence:
    """Return the evidence in these operations. It has a gap if no result could have contradicted the model.

    failed: the function name of each operation that certainly had no effect, and is therefore not in `operations`.
    """
    tally = EvidenceTally(model)
    tally.add(operations, failed)
    return tally.evidence(operations)


class EvidenceTally:
    """Counts the evidence of `evidence_of` batch by batch."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._answers = 0
        self._failures = Counter[str]()
        self._indeterminate_reads = Counter[str]()

    def add(self, operations: Sequence[Operation], failed: Iterable[str]) -> None:
        """Count some operations, and the functions of some failed calls."""
        crashed = [operation for operation in operations if operation.ret is None]
        tells = getattr(self._model, "tells", None)
        if tells is None or getattr(tells, "__func__", None) is SequentialModel.tells:
            self._answers += len(operations) - len(crashed)
        else:
            self._answers += sum(map(tells, operations))
        self._failures.update(failed)
        self._indeterminate_reads.update(read.f for read in filter(self._model.readonly, crashed))

    def evidence(self, operations: Sequence[Operation]) -> Evidence:
        """Return the evidence, once all of these operations were added."""
        evidence = Evidence()
        evidence.check("answers", self._answers)
        evidence.leave_out("failed operations", self._failures.total())
        evidence.leave_out("indeterminate reads", self._indeterminate_reads.total())
        if not self._answers:
            evidence.gap(_UNTESTED + _untested_reason(operations, [*self._indeterminate_reads, *self._failures]))
        return evidence


def _untested_reason(operations: Sequence[Operation], unanswered: list[str]) -> str:
    returned = {operation.f for operation in operations if operation.ret is not None}
    if not returned:
        return "no operation ever returned" if operations or unanswered else "the history has no client operations"
    missing = [f for f in dict.fromkeys(unanswered) if f not in returned]
    if missing:
        return f"no {' and no '.join(missing)} ever returned"
    return "no answer could have contradicted the model; add operations that read"
