"""Finds the administrative faults whose request the cluster may never have got.

The event of such a fault only says that the operator has sent a request. Example: `alter-config` is injected while all
brokers are down, its request times out, and the setting never applies. The run has then not tested that fault.

A change of the metadata is taken for a fault's effect only if it is the one that was asked for, the request has not
been refused, and no *rival* can have caused it: another request of that kind for the same topic, partition or setting.
A controller also holds elections by itself, so it must have got the request for one.
"""

from fencepost.checkers.kafka.registers.refusals import INDEFINITE_ERRORS
from fencepost.checkers.state.metadata_view import NO_LEADER, PartitionChange, PartitionMetadata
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
        #: The faults whose effect may still come, each with its request.
        self._awaited: list[tuple[ev.Injected, ev.Operation]] = []
        #: process -> its open administrative request
        self._open: dict[int, ev.Operation] = {}
        #: The partitions for which a controller has got the last request for an election.
        self._elections_received: set[str] = set()

    def feed(self, event: Event) -> None:
        """Take a fault, an operation, or a change of the metadata."""
        if isinstance(event, ev.Injected):
            if event.error is None and event.f in OPERATION_OF_FAULT:
                self.unconfirmed.append(event)
                self._queued.append(event)
        elif isinstance(event, ev.ControllerRequest) and event.api == ev.ElectLeader.F:
            self._elections_received.add(f"{event.key}-{event.partition}")
        elif isinstance(event, ev.MetadataApplied):
            for fault, request in list(self._awaited):
                if self._has_taken_effect(request):
                    self._confirm(fault)
        elif isinstance(event, ev.Operation) and event.f in OPERATION_OF_FAULT.values():
            if event.type == INVOKE:
                self._on_invocation(event)
            else:
                self._on_completion(event)

    def _on_invocation(self, request: ev.Operation) -> None:
        self._awaited = [(fault, own) for fault, own in self._awaited if not is_request_of(fault, request)]
        if isinstance(request, ev.ElectLeader):
            self._elections_received.discard(str(request.key))
        if request.process >= OPERATORS_PROCESS:
            self._sent = next((fault for fault in self._queued if is_request_of(fault, request)), None)
            if self._sent is not None:
                self._queued.remove(self._sent)
                if not any(is_request_of(self._sent, rival) for rival in self._open.values()):
                    self._awaited.append((self._sent, request))
        self._open[request.process] = request

    def _on_completion(self, event: ev.Operation) -> None:
        self._open.pop(event.process, None)
        if event.process < OPERATORS_PROCESS or self._sent is None:
            return
        self.completions[self._sent.fault] = event
        # A definite refusal counts too, because it may be what the schedule is to show.
        if event.type in (OK, FAIL) and event.error != "NEVER_SENT":
            self._confirm(self._sent)
        elif event.error not in _WITHOUT_RESPONSE and event.error not in INDEFINITE_ERRORS:
            # Such as ELECTION_NOT_NEEDED. If an earlier attempt has done the work, that has been seen.
            self._stop_awaiting(self._sent)

    def _confirm(self, fault: ev.Injected) -> None:
        self._stop_awaiting(fault)
        if fault in self.unconfirmed:
            self.unconfirmed.remove(fault)

    def _stop_awaiting(self, fault: ev.Injected) -> None:
        self._awaited = [(other, request) for other, request in self._awaited if other is not fault]

    def _has_taken_effect(self, request: ev.Operation) -> bool:
        """Return whether the records that were just committed do what a request asks for."""
        metadata = self._state.metadata
        if isinstance(request, ev.AlterConfig):
            wanted = request.key, request.name, request.value_
            settings = (fields for _, kind, fields in metadata.new_records if kind == "ConfigRecord")
            return any((fields["resource_name"], fields["name"], fields["value"]) == wanted for fields in settings)
        if isinstance(request, ev.ElectLeader) and request.key not in self._elections_received:
            return False
        changes = metadata.changes.partitions if metadata.changes else ()
        return any(_is_effect_of(request, change) for change in changes)


def is_request_of(fault: ev.Injected, invocation: ev.Operation) -> bool:
    """Return whether this is the request that a fault of `OPERATION_OF_FAULT` makes, or a rival of it."""
    if isinstance(invocation, ev.AlterConfig) and f"{invocation.name}={invocation.value_}" != fault.setting:
        return False
    return invocation.f == OPERATION_OF_FAULT[fault.f] and invocation.key == (fault.partition or fault.topic)


def _is_effect_of(request: ev.Operation, change: PartitionChange) -> bool:
    before, after, key = change.before, change.after, key_of(change.partition)
    if after is None:
        return isinstance(request, ev.DeleteTopic) and topic_of(key) == request.key
    if before is None:
        if isinstance(request, ev.CreatePartitions):
            return key == f"{request.key}-{request.count_ - 1}"
        return isinstance(request, ev.CreateTopic) and key == f"{request.key}-0"
    if key != request.key:
        return False
    if isinstance(request, ev.Reassign):
        return _target_of(before) != _target_of(after) == list(request.replicas or ())
    return isinstance(request, ev.ElectLeader) and _is_elected(request.election_type, before, after)


def _target_of(partition: PartitionMetadata) -> list[int]:
    return [replica for replica in partition.replicas if replica not in partition.removing]


def _is_elected(election_type: str, before: PartitionMetadata, after: PartitionMetadata) -> bool:
    """Whether a change is an election of this type, and not a failover or the end of a reassignment."""
    if after.leader in (before.leader, NO_LEADER):
        return False
    if election_type == "unclean":
        return not before.may_elect(after.leader)
    return after.leader == after.replicas[0] and before.leader in after.isr
