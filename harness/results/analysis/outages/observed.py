"""The times in which the simulated clients' operations failed or got no answer, whatever the servers' roles were."""

from collections.abc import Container, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.histories.header import OPERATORS_PROCESS, Header
from fencepost.histories.partition_names import topic_of

#: With these a server says that it cannot serve, or it says nothing. Any other error is an answer to the request.
_UNAVAILABLE = frozenset(
    {
        *("TIMED_OUT", "REQUEST_TIMED_OUT", "DISCONNECTED", "BROKER_NOT_AVAILABLE", "KAFKA_STORAGE_ERROR"),
        *("LEADER_NOT_AVAILABLE", "NOT_LEADER_OR_FOLLOWER", "NOT_ENOUGH_REPLICAS", "NOT_ENOUGH_REPLICAS_AFTER_APPEND"),
        *("NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS", "NOT_CONTROLLER"),
    }
)
_OF_CONTROLLER = (ev.CreateTopic, ev.DeleteTopic, ev.Reassign, ev.ElectLeader)


@dataclass(slots=True)
class Stall:
    """A time in which no operation of one kind was served, although clients tried.

    key: the partition that they needed, or None for the controller.
    first, last: the invocation with which it began, and the completion with which it ended.
    """

    key: str | None
    from_us: int
    first: Event
    last: Event


class _Attempt(NamedTuple):
    invocation: Event
    completion: Event


def usual_wait_us(header: Header) -> int:
    """Return how long a write can take in a healthy cluster: a follower backs off once, and its fetch then waits."""
    return header.timing.get("replica_fetch_backoff_us", 0) + header.timing.get("replica_fetch_wait_max_us", 0)


def stalls(timeline: Timeline, events: Sequence[Event]) -> Iterator[Stall]:
    """Yield the stalls of each service. Its wait for the first success counts only from the first fault.

    A stall lasts from the first operation that failed or waited to the last, unless another succeeded in between.
    """
    usual_us = usual_wait_us(timeline.header)
    first_fault_us = next((fault.time_us for fault in timeline.faults), None)
    for key, attempts in _attempts(timeline, events).items():
        stall, expected_us = None, first_fault_us
        for invocation, completion in attempts:
            is_served = completion.type == OK
            has_waited = not is_served or completion.time_us - invocation.time_us > usual_us
            if has_waited and expected_us is not None and completion.time_us >= expected_us:
                stall = stall or Stall(key, max(invocation.time_us, expected_us), invocation, completion)
                stall.last = completion
            if is_served:
                yield from [stall] if stall else []
                stall, expected_us = None, completion.time_us
        yield from [stall] if stall else []


def _attempts(timeline: Timeline, events: Sequence[Event]) -> dict[str | None, list[_Attempt]]:
    """Return the operations that were served or found no service, by what they needed, in the order of their ends."""
    header, invoked, found = timeline.header, dict[int | None, Event](), dict[str | None, list[_Attempt]]()
    partitions = int(header.properties.get("offsets.topic.num.partitions", 50))
    # A topic that a client asks to delete has no downtime.
    deleted = {event.key for event in timeline.all(ev.DeleteTopic)}
    for event in events:
        if not isinstance(event, (ev.Produce, ev.CommitOffsets, *_OF_CONTROLLER)) or event.process >= OPERATORS_PROCESS:
            continue
        if event.type == INVOKE:
            invoked[event.process] = event
            continue
        invocation = invoked.pop(event.process, None)
        if invocation is None or (event.type != OK and event.error not in _UNAVAILABLE):
            continue
        if event.type != OK and _is_futile(timeline, invocation, event, deleted):
            continue
        if isinstance(invocation, ev.Produce):
            if not invocation.acks or topic_of(invocation.key) in deleted:
                continue
            key: str | None = invocation.key
        elif isinstance(invocation, ev.CommitOffsets):
            if event.time_us == invocation.time_us or header.consumer_config.get("offsets.storage") == "zookeeper":
                continue  # no coordinator was asked
            key = f"{OFFSETS_TOPIC}-{group_partition(invocation.key, partitions, header.coordinator_hash)}"
        else:
            key = None
        if _has_run(timeline, client_of(header, invocation), invocation, event):
            found.setdefault(key, []).append(_Attempt(invocation, event))
    return found


def _is_futile(timeline: Timeline, invocation: Event, completion: Event, deleted: Container[str]) -> bool:
    """Whether a healthy cluster would have refused the request too, so that its failure is no downtime.

    deleted: the topics that a client has asked to delete.
    """

    def start_of(partition: str) -> Event | None:
        return timeline.last(completion.index, ev.LeaderStart, ev.LeaderSeen, key=partition)

    if isinstance(invocation, ev.CommitOffsets):
        return any(start_of(name) is None or topic_of(name) in deleted for name in invocation.offsets or ())
    if not isinstance(invocation, ev.Produce):
        return False
    start = timeline.last(completion.index, ev.LeaderStart, key=invocation.key)
    lacks_replicas = start is not None and (start.min_isr or 1) > len(start.replicas)
    return start_of(invocation.key) is None or (lacks_replicas and completion.error == "NOT_ENOUGH_REPLICAS")


def client_of(header: Header, operation: Event) -> int:
    """Return the node of the client that has made an operation."""
    return header.clients[(operation.process or 0) % len(header.clients)]


def _has_run(timeline: Timeline, client: int, invocation: Event, completion: Event) -> bool:
    """Whether the client was neither paused nor stopped during its operation. That would be no outage."""
    halts = timeline.earlier(completion.index + 1, ev.NodePaused, ev.NodeStopped, node=client)
    return next((halt.index for halt in halts), -1) < invocation.index
