"""Finds why a recorded test of a user's system proves nothing: no answer, no update, or no fault."""

from collections.abc import Sequence

from fencepost.checkers.linearizability.check import linearizable
from fencepost.checkers.linearizability.operation import Model, Operation
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.python_values import frozen
from fencepost.histories.pairing import FAIL, INFO, OK, Call


def gap_of_faults(faults: Sequence[HistoryOp]) -> str | None:
    """Return a reason for UNKNOWN if the system under test refused all faults."""
    if not faults or any(fault.type != FAIL for fault in faults):
        return None
    functions = ", ".join(sorted({str(fault.f) for fault in faults}))
    return f"no fault was injected: the system refused {functions} ({faults[-1].error})"


def gap_of_answers(calls: Sequence[Call], faults: Sequence[HistoryOp]) -> str | None:
    """Return a reason for UNKNOWN if the system refused every call, or never answered even without faults."""
    if not calls or any(call.type == OK for call in calls):
        return None
    if not (indeterminate := [call for call in calls if call.type == INFO]):
        return f"nothing was tested: the system refused every call ({calls[-1].error})"
    if any(fault.type != FAIL for fault in faults):
        return None
    why = f" ({indeterminate[-1].error})" if indeterminate[-1].error else ""
    return f"the system never answered{why}, though no fault was invoked: nothing was tested. Did it start?"


def gap_of_updates(calls: Sequence[Call], operations: Sequence[Operation], model: Model) -> str | None:
    """Return a reason for UNKNOWN if none of the recorded updates is known to have taken effect."""
    returned = [operation for operation in operations if not operation.crashed]
    others = [Operation(0, None, call.f, frozen(call.argument)) for call in calls if call.type != OK]
    functions = sorted({operation.f for operation in others if not model.readonly(operation)})
    # An indeterminate update took effect if the answers cannot be explained without it.
    if not functions or not all(map(model.readonly, returned)) or linearizable(returned, model).counterexamples:
        return None
    return f"nothing was tested: no {' and no '.join(functions)} succeeded, so the system never changed"
