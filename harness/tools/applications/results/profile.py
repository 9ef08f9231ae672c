"""What an application does in a run without faults. Random faults are then triggered by the same requests.

A fault that waits for a failpoint (point) which never comes tests nothing. So the profile counts how often each point
was reached, and notes which partitions, requests, groups and timeouts the application uses.

The history has an `AppRequest` for each request (type INVOKE) and each success (OK). Its `key` is the partition or the
group. Those with `OWN_CLIENT_ID` are the harness's own.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.wire.broker.census import has_fetch_sessions
from fencepost.harness.wire.dependency_calls import POINTS
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.modes import Mode
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import (
    OWN_CLIENT_ID,
    TOKEN_ENDPOINT,
    AppAssignment,
    AppCommit,
    AppEndTransaction,
    AppFetch,
    AppInitProducer,
    AppJoin,
    AppProduce,
    AppRequest,
    DependencyAnswer,
    DependencyCall,
    LeaderSeen,
    LeaderStart,
)
from fencepost.nemesis.core.events import APPLICATION


class WorkingGroup(NamedTuple):
    """A group that has got records, with the instances of its consumers and the topics of those records."""

    name: str
    instances: tuple[int, ...]
    topics: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Profile:
    """The requests, partitions, groups and timeouts of an application in a run without faults.

    points: each `application:` point that it reaches, also with its topic -> how often.
    partitions: those that it uses, with those of the coordinators.
    apis: its requests, such as `produce`.
    timeouts_us: those that its clients send: of a write, a session and a transaction.
    brokers: their ids.
    has_spare_broker: all partitions stay writable while any one broker is down.
    committing: the groups that commit offsets before they are stopped.
    steps: like `points`, by point and instance, and also with the group of a commit and the calls to dependencies.
    dependencies: those that it calls.
    rejectable: those of them that can reject a call in their own protocol.
    reading: the partitions from which it gets records.
    """

    points: Mapping[str, int]
    partitions: tuple[str, ...] = ()
    apis: frozenset[str] = frozenset()
    timeouts_us: tuple[int, ...] = ()
    brokers: tuple[int, ...] = (1, 2, 3)
    has_spare_broker: bool = True
    mode: Mode = "kraft"
    committing: tuple[str, ...] = ()
    groups: tuple[WorkingGroup, ...] = ()
    steps: Mapping[tuple[str, int], int] = field(default_factory=dict)
    dependencies: tuple[str, ...] = ()
    rejectable: tuple[str, ...] = ()
    has_fetch_sessions: bool = False
    reading: tuple[str, ...] = ()

    def times_of(self, point: str, instances: Sequence[int] = ()) -> int:
        """Return how often these instances, or all, have reached a failpoint such as `application:committed`."""
        if not instances and point in self.points:
            return self.points[point]
        by_instance = {instance: times for (step, instance), times in self.steps.items() if step == point}
        return sum(by_instance.get(instance, 0) for instance in instances or by_instance)


def profile_of(result: ApplicationResult) -> Profile:
    """Read from a run's history which requests, partitions, groups and timeouts the application uses."""
    app_header, events = ApplicationHeader.of(result.run.header), result.events
    requests = [
        event
        for event in events[app_header.first_event : app_header.last_event]
        if isinstance(event, AppRequest) and event.client_id != OWN_CLIENT_ID
    ]
    # A request with several partitions has an event for each, and reaches a point once.
    reached = {(point, request.connection, request.time_us) for request in requests for point in _points(request)}
    points = Counter(sorted(APPLICATION + point for point, _, _ in reached))
    leaders = {event.key: event for event in events if isinstance(event, LeaderStart | LeaderSeen)}
    used = {request.key for request in requests if isinstance(request, AppProduce | AppFetch)}
    internal = {OFFSETS_TOPIC: AppCommit | AppAssignment, TRANSACTIONS_TOPIC: AppEndTransaction}
    for topic, kinds in internal.items():
        if any(isinstance(request, kinds) for request in requests):
            used |= {key for key in leaders if key.startswith(topic)}
    at_work = [
        request for request in requests if not app_header.was_stopped or request.time_us <= (app_header.ended_us or 0)
    ]
    return Profile(
        points=dict(points),
        partitions=tuple(sorted(used)),
        apis=frozenset(result.report.application_facts.requests_used),
        timeouts_us=timeouts_us_of(requests),
        brokers=tuple(result.run.header.brokers),
        has_spare_broker=all(len(leaders[key].replicas) > (leaders[key].min_isr or 1) for key in used & leaders.keys()),
        mode=result.run.spec.mode,
        committing=tuple(sorted({request.key for request in at_work if isinstance(request, AppCommit)})),
        reading=tuple(sorted({request.key for request in requests if isinstance(request, AppFetch)})),
        groups=tuple(_working_groups(requests)),
        steps=_steps(requests) + _calls(events),
        dependencies=tuple(
            sorted({event.key for event in events if isinstance(event, DependencyCall)} - {TOKEN_ENDPOINT})
        ),
        rejectable=tuple(
            sorted(
                {call.key for call in events if isinstance(call, DependencyCall) and call.protocol} - {TOKEN_ENDPOINT}
            )
        ),
        has_fetch_sessions=has_fetch_sessions(result.record.processes.requests),
    )


def _steps(requests: Sequence[AppRequest]) -> Counter[tuple[str, int]]:
    """Count how often each instance has reached each failpoint. A commit also counts under its group's name."""
    reached = set()
    for request in requests:
        points = list(_points(request))
        if isinstance(request, AppProduce) and request.type == INVOKE:
            points += ["sending:Produce", f"sending:Produce:{topic_of(request.key)}"]
        if isinstance(request, AppCommit):
            points += [f"{point}:{request.key}" for point in points]
        reached |= {(APPLICATION + point, request.instance, request.connection, request.time_us) for point in points}
    return Counter((point, instance) for point, instance, _, _ in sorted(reached))


def _calls(events: Sequence[Event]) -> Counter[tuple[str, int]]:
    """Count each instance's calls to servers beside Kafka, and their answers: in all, and under the server's name."""
    steps = [
        event
        for event in events
        if isinstance(event, DependencyCall | DependencyAnswer) and event.key != TOKEN_ENDPOINT
    ]
    return Counter((POINTS[step.f] + subject, step.instance) for step in steps for subject in ("", f":{step.key}"))


def _working_groups(requests: Sequence[AppRequest]) -> Iterator[WorkingGroup]:
    """Yield the groups whose members have fetched from a partition that they were assigned or have committed."""
    fetched = {(request.instance, request.key) for request in requests if isinstance(request, AppFetch)}
    by_group: dict[str, list[AppAssignment | AppCommit]] = {}
    for request in requests:
        if isinstance(request, AppAssignment | AppCommit) and request.type == OK:
            by_group.setdefault(request.key, []).append(request)
    for name, group_requests in sorted(by_group.items()):
        held = {
            (request.instance, key)
            for request in group_requests
            for key in (request.offsets if isinstance(request, AppCommit) else request.partitions)
        }
        if topics := {topic_of(key) for _, key in held & fetched}:
            yield WorkingGroup(
                name, tuple(sorted({request.instance for request in group_requests})), tuple(sorted(topics))
            )


def timeouts_us_of(events: Iterable[Event]) -> tuple[int, ...]:
    """Return the timeouts of writes, sessions and transactions that clients have sent, the shortest first."""
    found_ms = set[int | None]()
    for event in events:
        if isinstance(event, AppRequest) and event.type == INVOKE and event.client_id != OWN_CLIENT_ID:
            if isinstance(event, AppJoin):
                found_ms.add(event.session_timeout_ms)
            elif isinstance(event, AppProduce) or (isinstance(event, AppInitProducer) and event.key):
                found_ms.add(event.timeout_ms)
    return tuple(sorted(1000 * timeout_ms for timeout_ms in found_ms if timeout_ms is not None and timeout_ms > 0))


def _points(request: AppRequest) -> Iterator[str]:
    """Yield the failpoints that a request has passed, such as `producing` and `acknowledged`."""
    topic = topic_of(request.key)
    if isinstance(request, AppProduce) and request.type == OK:
        yield from ("producing", f"producing:{topic}", "working")
        if request.acks:
            yield from ("acknowledged", f"acknowledged:{topic}", "processed")
            yield from ["acknowledged-in-transaction"] if request.transactional_id is not None else []
    elif isinstance(request, AppFetch) and request.type == OK:
        yield from ("fetched", f"fetched:{topic}", "working")
    elif isinstance(request, AppCommit) and request.type == OK:
        yield from ("sending-commit", "committing", "committed", "processed")
    elif isinstance(request, AppEndTransaction) and request.type == OK:
        yield from ("ending-transaction", "ended-transaction")
    elif isinstance(request, AppAssignment) and request.type == OK:
        yield "assigned"
