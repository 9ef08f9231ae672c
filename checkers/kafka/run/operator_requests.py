"""Finds the administrative faults whose request the cluster may never have got.

The event of such a fault only says that the operator has sent a request. Example: `alter-config` is injected while all
brokers are down, its request times out, and the setting never applies. The run has then not tested that fault.
"""

from fencepost.checkers.state.metadata_view import PartitionChange
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.histories.partition_names import key_of, topic_of

#: kind of fault -> the operation that it requests
OPERATION_OF_FAULT = {
    "reassign-partition": "reassign",
    "elect-leader": "elect-leader",
    "create-topic": "create-topic",
    "add-partition": "create-partitions",
    "delete-topic": "delete-topic",
    "alter-config": "alter-config",
}
#: A client records these errors itself, when no response has come.
_WITHOUT_RESPONSE = (None, "NEVER_SENT", "TIMED_OUT", "DISCONNECTED")


def answer_words(completion: ev.Operation | None) -> str:
    """Describe how the request of a fault has ended."""
    if completion is not None and completion.type == OK:
        return "its request was accepted"
    if completion is None or completion.error in _WITHOUT_RESPONSE:
        return "its request got no answer"
    return f"its request got {completion.error}"


class OperatorRequests:
    """Follows each administrative fault until the cluster answers its request, or the metadata shows its effect.

    unconfirmed: the faults for which neither has happened so far.
    completions: the last completion of each fault's request, by the fault's position.
    """

    def __init__(self, state: SharedState) -> None:
        self._state = state
        self.unconfirmed: list[ev.Injected] = []
        self.completions: dict[int | None, ev.Operation] = {}
        #: The operator sends one request at a time, in the order of the faults.
        self._queued: list[ev.Injected] = []
        self._sent: ev.Injected | None = None

    def feed(self, event: Event) -> None:
        """Take a fault, an operation, or a change of the metadata."""
        if isinstance(event, ev.Injected):
            if event.error is None and event.f in OPERATION_OF_FAULT:
                self.unconfirmed.append(event)
                self._queued.append(event)
        elif isinstance(event, ev.MetadataApplied):
            self.unconfirmed = [
                fault for fault in self.unconfirmed if fault in self._queued or not self._has_taken_effect(fault)
            ]
        elif isinstance(event, ev.Operation) and event.process >= OPERATORS_PROCESS:
            self._on_operation(event)

    def _on_operation(self, event: ev.Operation) -> None:
        if event.type == INVOKE:
            self._sent = next((fault for fault in self._queued if is_request_of(fault, event)), None)
            if self._sent is not None:
                self._queued.remove(self._sent)
            return
        if self._sent is not None:
            self.completions[self._sent.fault] = event
        # A refusal counts too, because it may be what the schedule is to show.
        if self._sent in self.unconfirmed and event.type in (OK, FAIL) and event.error != "NEVER_SENT":
            self.unconfirmed.remove(self._sent)

    def _has_taken_effect(self, fault: ev.Injected) -> bool:
        """Return whether the records that were just committed do what the fault asks for."""
        metadata = self._state.metadata
        if fault.f == "alter-config":
            settings = (fields for _, kind, fields in metadata.new_records if kind == "ConfigRecord")
            return any(
                fields["resource_name"] == fault.topic and f"{fields['name']}={fields['value']}" == fault.setting
                for fields in settings
            )
        changes = metadata.changes.partitions if metadata.changes else ()
        return any(_is_effect_of(fault, change) for change in changes)


def is_request_of(fault: ev.Injected, invocation: ev.Operation) -> bool:
    """Return whether this is the request that a fault of `OPERATION_OF_FAULT` makes."""
    is_undoing = isinstance(invocation, ev.AlterConfig) and invocation.value_ is None
    return (
        invocation.f == OPERATION_OF_FAULT[fault.f]
        and invocation.key == (fault.partition or fault.topic)
        and not is_undoing
    )


def _is_effect_of(fault: ev.Injected, change: PartitionChange) -> bool:
    before, after = change.before, change.after
    if before is None or after is None:
        return topic_of(change.partition) == fault.topic and (after is None) == (fault.f == "delete-topic")
    if key_of(change.partition) != fault.partition:
        return False
    if fault.f == "elect-leader":
        return after.leader not in (before.leader, -1)
    return (after.replicas, after.removing) != (before.replicas, before.removing)
