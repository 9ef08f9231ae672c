"""What the cluster answered to the request of an administrative fault."""

from collections.abc import Sequence

from fencepost.checkers.kafka.run.operator_requests import OPERATION_OF_FAULT, answer_words, is_request_of
from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import OPERATORS_PROCESS

#: The kinds whose request names a node, and that request.
_ABOUT_NODES = {
    **dict.fromkeys(("remove-broker", "unregister-broker"), ev.UnregisterBroker.F),
    **{kind: kind for kind in ("add-controller", "remove-controller")},
}


class OperatorAnswers:
    """Pairs faults with the operator's requests. Ask about the faults in the order of the history."""

    def __init__(self, timeline: Timeline, events: Sequence[Event]) -> None:
        self._timeline = timeline
        self._unpaired = [
            event for event in events if isinstance(event, ev.Operation) and event.process >= OPERATORS_PROCESS
        ]

    def words(self, fault: ev.Injected) -> str | None:
        """Describe the answer to the fault's request. None if the history has no such request."""
        later = [operation for operation in self._unpaired if operation.index > fault.index]
        request = next(
            (operation for operation in later if operation.type == INVOKE and _is_for(fault, operation)), None
        )
        if request is None:
            return None
        self._unpaired.remove(request)
        answer = next(
            (
                operation
                for operation in later
                if operation.index > request.index and operation.process == request.process
            ),
            None,
        )
        if isinstance(request, ev.Reassign) and answer is not None and answer.type == OK:
            return answer_words(answer) + self._move_words(request)
        return answer_words(answer)

    def _move_words(self, request: ev.Reassign) -> str:
        partition = self._timeline.metadata.at(request.index).partitions.get(str(request.key))
        if partition is None or request.replicas is None:
            return ""
        before, after = list(partition.replicas), list(request.replicas)
        if before == after:
            return f", but the replicas were {before} already"
        return f", {'only to reorder' if set(before) == set(after) else 'to move'} the replicas {before} to {after}"


def _is_for(fault: ev.Injected, request: ev.Operation) -> bool:
    if fault.f in OPERATION_OF_FAULT:
        return is_request_of(fault, request)
    return request.f == _ABOUT_NODES.get(fault.f) and request.key in list(map(str, fault.nodes))
