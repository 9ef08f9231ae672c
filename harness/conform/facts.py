"""What a history tells of a run that real servers and the model can be compared by.

*Answers*: how often clients got which error, by operation. That nobody served a client in time is left out, whatever
its library calls it: a time-out (the broker's runs out with the client's), a lost connection, nothing sent, no such
topic known to write to. That is a matter of time, and recoveries tell it.

*Roles*: who controlled the cluster, led the ensemble and each partition. After each fault, up to the next one or the
heal, a role took a course such as (struck, A, struck). Example: the leader of orders-0 is killed, broker A leads, and
the first one leads again once it is preferred. Who had a role for less than `UNSEEN_US` was not seen in it: real
servers are only asked now and then. So a moment before and after the next fault cannot be told apart, either, and a
role may have several courses.

*Recoveries*: how long after each fault it took until another had the struck node's role, and how long clients then
waited for a write with acks=all to each partition, and for each group.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from fencepost.harness.simulation.workload import TOPICS
from fencepost.histories.event import COMPLETIONS, FAIL, INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.cluster.simulated_cluster import OPERATORS_PROCESS
from fencepost.model.protocol import errors

_NOT_SERVED = (errors.TIMED_OUT, errors.REQUEST_TIMED_OUT, errors.DISCONNECTED, errors.NEVER_SENT)
UNSEEN_US = 1_000_000
CONTROLLER, ENSEMBLE, LEADERS, WRITES, GROUPS = "controller", "ZooKeeper's leader", "leaders", "acks=all", "groups"
_TOPICS = (*TOPICS, OFFSETS_TOPIC)
_OF_GROUPS = ("commit-offsets", "fetch-offsets", "subscribe", "final-offsets")

#: Who had a role, one after the other: `struck`, or letters for all others.
Course = tuple[str, ...]


@dataclass(slots=True)
class After:
    """What followed a fault; nothing if it was skipped.

    courses: (role, whether a struck node had it) -> of each such role, such as each partition's leader, all courses
    that it may have taken. recoveries_us: by what was away.
    """

    courses: dict[tuple[str, bool], list[set[Course]]] = field(default_factory=dict)
    recoveries_us: dict[str, int] = field(default_factory=dict)


@dataclass(slots=True)
class Facts:
    """See the module. answers: operation -> error or `ok` -> how often. after: of each fault, in their order."""

    answers: dict[str, Counter[str]]
    after: list[After]


def facts(events: Sequence[Event], struck: Sequence[Event]) -> Facts:
    """The facts of a whole history. struck: the events of the faults that are to be followed, in order."""
    roles, asked = roles_in(events), _asked(events)
    heal_us = next(event.time_us for event in events if event.f == "heal")
    ends_us = [*(event.time_us for event in struck[1:]), heal_us]
    return Facts(_answers(events), [
        _after(event, end_us, roles, asked) for event, end_us in zip(struck, ends_us, strict=False)])


def struck_nodes(event: Event) -> set[int]:
    """Whom a fault struck; nobody in particular where it concerns links between many."""
    return set(event.value.get("nodes", ())) if event.node is None else {event.node}


# --- answers ----------------------------------------------------------------------------------------------------------


def _answers(events: Iterable[Event]) -> dict[str, Counter[str]]:
    answers: dict[str, Counter[str]] = {}
    for event in events:
        answer = answer_of(event)
        if answer is not None:
            answers.setdefault(event.f, Counter())[answer] += 1
    return answers


def answer_of(event: Event) -> str | None:
    """What a client was answered, `ok` or an error; None where nobody served it, and for events of another kind."""
    if event.type not in COMPLETIONS or not _is_client(event):
        return None
    if event.type == OK:
        return "ok"
    was_sent = event.f != "produce" or event.type != FAIL or event.error != errors.UNKNOWN_TOPIC_OR_PARTITION
    return event.error if was_sent and event.error not in _NOT_SERVED else None


def _is_client(event: Event) -> bool:
    return event.process is not None and event.process < OPERATORS_PROCESS


# --- roles ------------------------------------------------------------------------------------------------------------

#: Of each role (`CONTROLLER`, `ENSEMBLE`, a topic-partition), who has it from when on.
Roles = dict[str, list[tuple[int, int]]]


def roles_in(events: Iterable[Event]) -> Roles:
    """Who had which role, as far as it was seen."""
    roles: Roles = {}
    epochs: dict[str, tuple[Any, int]] = {}
    for event in events:
        taken = _taken(event)
        if taken is None or event.node is None:
            continue
        role, of, epoch = taken
        before = epochs.get(role)
        if before is None or before[0] != of or epoch > before[1]:
            epochs[role] = of, epoch
            roles.setdefault(role, []).append((event.time_us, event.node))
    return {role: _seen(holders) for role, holders in roles.items()}


def _taken(event: Event) -> tuple[str, Any, int] | None:
    """Which role the event's node has taken, of which topic by its id, and in which epoch."""
    epochs = event.epochs or {}
    if event.f == "controller-claimed":
        return CONTROLLER, None, epochs["controller_epoch"]
    if event.f == "raft-state" and event.value["state"] == "leader":
        return CONTROLLER, None, epochs["leader_epoch"]
    if event.f == "zk-state" and event.value["state"] == "leading":
        return ENSEMBLE, None, epochs["current_epoch"]
    if event.f in ("leader-seen", "leader-start") and (event.key or "").rpartition("-")[0] in _TOPICS:
        return event.key or "", event.value["topic_id"], epochs["leader_epoch"]
    return None


def _seen(holders: list[tuple[int, int]]) -> list[tuple[int, int]]:
    """Without those that nobody would have seen, and without repetitions."""
    seen: list[tuple[int, int]] = []
    for place, (time_us, node) in enumerate(holders):
        is_last = place + 1 == len(holders)
        if (is_last or holders[place + 1][0] - time_us >= UNSEEN_US) and (not seen or seen[-1][1] != node):
            seen.append((time_us, node))
    return seen


def holder_at(holders: list[tuple[int, int]], time_us: int) -> int | None:
    """Who had a role at that time; None before anybody was seen in it."""
    return next((node for since_us, node in reversed(holders) if since_us <= time_us), None)


def _courses(holders: list[tuple[int, int]], begin_us: int, end_us: int, struck: set[int]) -> set[Course]:
    """Every course that the role may have taken from `begin_us` on, if the end is not known to the moment."""
    return {_course(holders, begin_us, until_us, struck)
            for until_us in (max(begin_us, end_us - UNSEEN_US), end_us, end_us + UNSEEN_US)}


def _course(holders: list[tuple[int, int]], begin_us: int, end_us: int, struck: set[int]) -> Course:
    nodes = [holder_at(holders, begin_us), *(node for time_us, node in holders if begin_us < time_us <= end_us)]
    others = [node for node in dict.fromkeys(nodes) if node not in struck]
    return tuple("struck" if node in struck else "ABCDEFGHIJ"[others.index(node) % 10] for node in nodes)


# --- recoveries -------------------------------------------------------------------------------------------------------

#: What clients need -> of each time that one asked for it: when, when that was over, and whether it was served.
_Asked = dict[tuple[str, str], list[tuple[int, int, bool]]]


def _asked(events: Iterable[Event]) -> _Asked:
    asked: _Asked = {}
    since_us: dict[int | None, int] = {}
    for event in events:
        if event.type == INVOKE:
            since_us[event.process] = event.time_us
        elif event.type in COMPLETIONS and _is_client(event) and event.key is not None:
            # Other topics come and go: a write to one that is not there waits for no recovery.
            is_write = event.f == "produce" and event.value["acks"] == -1 and event.key.rpartition("-")[0] in TOPICS
            what = GROUPS if event.f in _OF_GROUPS else WRITES if is_write else None
            if what is not None:
                asked.setdefault((what, event.key), []).append(
                    (since_us[event.process], event.time_us, event.type == OK))
    return asked


def _waited_us(asked: list[tuple[int, int, bool]], begin_us: int) -> int | None:
    """From the first who asked after the beginning to the last who was not served before somebody was; if there was
    none of these, for as long as the first who was served waited. None if nobody was."""
    later = [one for one in asked if one[0] >= begin_us]
    served = min(((until_us, since_us) for since_us, until_us, is_served in later if is_served), default=None)
    if served is None:
        return None
    before = [(since_us, until_us) for since_us, until_us, _ in later if until_us < served[0]]
    return max([served[0] - served[1], *(until_us - min(before)[0] for _, until_us in before)])


def _after(fault: Event, end_us: int, roles: Roles, asked: _Asked) -> After:
    begin_us, struck, after = fault.time_us, struck_nodes(fault), After()
    if fault.error is not None:
        return after
    for role, holders in roles.items():
        if holder_at(holders, begin_us) is None:
            continue
        what = role if role in (CONTROLLER, ENSEMBLE) else LEADERS
        courses = _courses(holders, begin_us, end_us, struck)
        is_struck = next(iter(courses))[0] == "struck"
        after.courses.setdefault((what, is_struck), []).append(courses)
        next_us = next((time_us for time_us, _ in holders if begin_us < time_us <= end_us), None)
        if is_struck and next_us is not None:
            after.recoveries_us[what] = max(after.recoveries_us.get(what, 0), next_us - begin_us)
    for (what, _), times in asked.items():
        waited_us = _waited_us(times, begin_us)
        if waited_us is not None:
            after.recoveries_us[what] = max(after.recoveries_us.get(what, 0), waited_us)
    return after
