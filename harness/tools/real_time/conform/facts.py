"""Extracts from a history the facts by which real servers and the model can be compared.

*Answers*: how often clients got each error, by operation. Errors that only mean "not served in time" are left out,
because recovery times cover them: timeouts, lost connections, unsent requests, and unknown topics at the producer.

*Roles*: which node was the controller, ZooKeeper's leader, and each partition's leader. From each fault to the next one
or the heal, a role has a succession of holders, such as (faulted, A, faulted): the leader is killed, broker A leads,
and the preferred leader returns. Real servers are only polled, so a holder is ignored if it lasted less than
`POLLING_DELAY_US`. For the same reason the end of the interval is uncertain, and a role may have several possible
successions.

*Recovery times*: how long after each fault another node took over the faulted node's role, and how long clients waited
for a write with acks=all to each partition, and for each group.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from fencepost.checkers.state.timeline import CONTROLLER, ENSEMBLE, Timeline
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import COMPLETIONS, FAIL, INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import OPERATORS_PROCESS, Header
from fencepost.histories.partition_names import topic_of
from fencepost.model.protocol import errors

_NOT_SERVED = (errors.TIMED_OUT, errors.REQUEST_TIMED_OUT, errors.DISCONNECTED, errors.NEVER_SENT)
POLLING_DELAY_US = 1_000_000
LEADERS, WRITES, GROUPS = "leaders", "acks=all", "groups"
_TOPICS = (*TOPICS, OFFSETS_TOPIC)
_GROUP_OPERATIONS = ("commit-offsets", "fetch-offsets", "subscribe", "final-offsets")

#: A role's holders in order: `faulted` for a node that the fault hit, and letters for the others.
Succession = tuple[str, ...]


@dataclass(slots=True)
class After:
    """The changes of leaders and the recovery times that followed a fault; empty if the fault was skipped.

    successions: (kind of role, whether a faulted node held it) -> the possible successions of each such role.
    recoveries_us: by role or service.
    """

    successions: dict[tuple[str, bool], list[set[Succession]]] = field(default_factory=dict)
    recoveries_us: dict[str, int] = field(default_factory=dict)


@dataclass(slots=True)
class ObservedBehaviour:
    """What a run shows from outside, so that a real and a simulated one can be compared.

    answers: operation -> error or `ok` -> count.
    after: what followed each fault, in order.
    """

    answers: dict[str, Counter[str]]
    after: list[After]


def facts(events: Sequence[Event], faults: Sequence[ev.Injected]) -> ObservedBehaviour:
    """Return the facts of a whole history.

    faults: the events of the faults to follow, in order.
    """
    roles, asked = roles_in(events), _requests(events)
    heal_us = next(event.time_us for event in events if event.f == "heal")
    ends_us = [*(event.time_us for event in faults[1:]), heal_us]
    after = [_after(event, end_us, roles, asked) for event, end_us in zip(faults, ends_us, strict=False)]
    return ObservedBehaviour(_answers(events), after)


# --- answers ----------------------------------------------------------------------------------------------------------


def _answers(events: Iterable[Event]) -> dict[str, Counter[str]]:
    answers: dict[str, Counter[str]] = {}
    for event in events:
        answer = answer_of(event)
        if answer is not None:
            answers.setdefault(event.f, Counter())[answer] += 1
    return answers


def answer_of(event: Event) -> str | None:
    """Return `ok` or the error of a client's completion; None if it was not served in time, and for other events."""
    if event.type not in COMPLETIONS or not _is_client(event):
        return None
    if event.type == OK:
        return "ok"
    was_sent = event.f != "produce" or event.type != FAIL or event.error != errors.UNKNOWN_TOPIC_OR_PARTITION
    return event.error if was_sent and event.error not in _NOT_SERVED else None


def _is_client(event: Event) -> bool:
    """Whether the event is of the workload. Higher process ids send the admin requests that count as faults."""
    return event.process is not None and event.process < OPERATORS_PROCESS


# --- roles ------------------------------------------------------------------------------------------------------------

#: Role (`CONTROLLER`, `ENSEMBLE` or a partition) -> (since when, node) of each holder.
type Roles = dict[str, list[tuple[int, int]]]


def roles_in(events: Sequence[Event]) -> Roles:
    """Return the observed holders of each role."""
    return {
        role: _seen([(event.time_us, event.node) for event in takeovers])
        for role, takeovers in Timeline.of(Header(), events).successions().items()
        if role in (CONTROLLER, ENSEMBLE) or topic_of(role) in _TOPICS
    }


def _seen(holders: list[tuple[int, int]]) -> list[tuple[int, int]]:
    """Remove repetitions, and holders that were too brief to be seen by polling."""
    seen: list[tuple[int, int]] = []
    for position, (time_us, node) in enumerate(holders):
        is_last = position + 1 == len(holders)
        if (is_last or holders[position + 1][0] - time_us >= POLLING_DELAY_US) and (not seen or seen[-1][1] != node):
            seen.append((time_us, node))
    return seen


def holder_at(holders: list[tuple[int, int]], time_us: int) -> int | None:
    """Return the role's holder at that time, or None before the first was observed."""
    return next((node for since_us, node in reversed(holders) if since_us <= time_us), None)


def _successions(holders: list[tuple[int, int]], begin_us: int, end_us: int, faulted: set[int]) -> set[Succession]:
    """Return the possible sequences of a role's holders from `begin_us` on, given that `end_us` is uncertain."""
    return {
        _succession(holders, begin_us, until_us, faulted)
        for until_us in (max(begin_us, end_us - POLLING_DELAY_US), end_us, end_us + POLLING_DELAY_US)
    }


def _succession(holders: list[tuple[int, int]], begin_us: int, end_us: int, faulted: set[int]) -> Succession:
    nodes = [holder_at(holders, begin_us), *(node for time_us, node in holders if begin_us < time_us <= end_us)]
    others = [node for node in dict.fromkeys(nodes) if node not in faulted]
    return tuple("faulted" if node in faulted else "ABCDEFGHIJ"[others.index(node) % 10] for node in nodes)


# --- recoveries -------------------------------------------------------------------------------------------------------

#: (service, key) -> (start, end, whether it succeeded) of each request.
type _Requests = dict[tuple[str, str], list[tuple[int, int, bool]]]


def _requests(events: Iterable[Event]) -> _Requests:
    asked: _Requests = {}
    since_us: dict[int | None, int] = {}
    for event in events:
        if event.type == INVOKE:
            since_us[event.process] = event.time_us
        elif event.type in COMPLETIONS and _is_client(event) and event.key is not None:
            # Other topics are created and deleted, so a failed write to them is no outage.
            topic = topic_of(event.key)
            is_write = isinstance(event, ev.Produce) and event.acks == ev.ACKS_ALL and topic in TOPICS
            if event.f in _GROUP_OPERATIONS:
                what = GROUPS
            elif is_write:
                what = WRITES
            else:
                what = None
            if what is not None:
                request = since_us[event.process], event.time_us, event.type == OK
                asked.setdefault((what, event.key), []).append(request)
    return asked


def _waited_us(asked: list[tuple[int, int, bool]], begin_us: int) -> int | None:
    """Return how long clients waited after `begin_us`, or None if no request succeeded.

    This is the time from the first request to the last failure before the first success, and at least the latency of
    that success.
    """
    later = [(since_us, until_us, is_served) for since_us, until_us, is_served in asked if since_us >= begin_us]
    successes = [(until_us, since_us) for since_us, until_us, is_served in later if is_served]
    if not successes:
        return None
    served_us, asked_us = min(successes)
    latency_us = served_us - asked_us
    failures = [(since_us, until_us) for since_us, until_us, _ in later if until_us < served_us]
    if not failures:
        return latency_us
    first_request_us = min(since_us for since_us, _ in failures)
    last_failure_us = max(until_us for _, until_us in failures)
    return max(latency_us, last_failure_us - first_request_us)


def _after(fault: ev.Injected, end_us: int, roles: Roles, asked: _Requests) -> After:
    """Return what followed a fault. Each recovery time is the longest among the roles or keys of its kind."""
    begin_us, after = fault.time_us, After()
    if fault.error is not None:  # it was skipped
        return after
    faulted = set(fault.nodes) if fault.node is None else {fault.node}
    for role, holders in roles.items():
        if holder_at(holders, begin_us) is None:
            continue
        what = role if role in (CONTROLLER, ENSEMBLE) else LEADERS
        successions = _successions(holders, begin_us, end_us, faulted)
        is_faulted = next(iter(successions))[0] == "faulted"
        after.successions.setdefault((what, is_faulted), []).append(successions)
        next_us = next((time_us for time_us, _ in holders if begin_us < time_us <= end_us), None)
        if is_faulted and next_us is not None:
            after.recoveries_us[what] = max(after.recoveries_us.get(what, 0), next_us - begin_us)
    for (what, _), times in asked.items():
        waited_us = _waited_us(times, begin_us)
        if waited_us is not None:
            after.recoveries_us[what] = max(after.recoveries_us.get(what, 0), waited_us)
    return after
