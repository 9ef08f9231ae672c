"""Generates the faults that a branch adds to a run that has passed. They aim at a handover, and at no particular bug.

A *moment* is a message or an observation of the original run, with its time and node. A run is deterministic, so the
branch repeats all moments up to its first added fault. That fault, the *opening*, waits for one of them, and so is sure
to be triggered. A *sequel* of general `steps` may follow. A *group* is the nodes that run one protocol (see `groups`).
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from fencepost.nemesis.core.events import FAULT_BEGAN, RECEIVED, SENT
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators import steps
from fencepost.nemesis.generators.generator import Context, Generator, chain, mix, repeat, sometimes
from fencepost.nemesis.generators.steps.choices import (
    ANY,
    CRASH,
    DISCONNECT,
    LAG,
    MILLISECOND_US,
    PEER,
    REQUEST,
    SILENCE,
    at,
    brief_us,
    crashes,
    fault_of,
    hold_at,
    kind_with,
    leader_or_follower,
    opt_in_kinds,
)
from fencepost.nemesis.generators.steps.leaders import hand_over_at
from fencepost.nemesis.sequences.kraft import HERE, Target

#: A trigger counts from this long before its moment, so that it still fires if shrinking moves the moment a little.
SLACK_US = 50_000
#: A point that occurs more often than this around a handover is routine traffic.
_MOST_IF_SPECIAL = 12


class Moment(NamedTuple):
    """A general point that a run has reached.

    node: the node that reached it.
    peer: the receiver, if it is a message.
    """

    time_us: int
    point: str
    node: int
    peer: int | None = None


@dataclass(frozen=True, slots=True)
class HandoverContext:
    """What a run did around a handover.

    handover_us: when the successor took over.
    nodes: the successor and, if it is known, its predecessor.
    moments: the points that the run reached, from `Context.at_us` on. It is never empty.
    """

    handover_us: int
    nodes: tuple[int, ...]
    moments: Sequence[Moment]


def _moment(context: Context, around: HandoverContext, moments: Sequence[Moment]) -> Moment:
    """Choose a point, then one of its occurrences. The group's own messages and infrequent points are preferred."""
    by_point: dict[str, list[Moment]] = {}
    for moment in moments:
        by_point.setdefault(moment.point, []).append(moment)
    weighted = []
    for point, same in by_point.items():
        weight = 6 if point.removeprefix(SENT) in context.group.messages else 1
        weighted.append((same, weight * 3 if len(same) <= _MOST_IF_SPECIAL else weight))
    occurrences = context.rng.weighted(weighted)
    chosen: Moment = context.rng.weighted(
        [(occurrence, 3 if occurrence.node in around.nodes else 1) for occurrence in occurrences]
    )
    return chosen


def _trigger(context: Context, around: HandoverContext, moment: Moment) -> Trigger:
    earlier_us = [one.time_us + 1 for one in around.moments if one[1:] == moment[1:] and one.time_us < moment.time_us]
    return Trigger(
        moment.point,
        from_us=max(context.at_us, moment.time_us - SLACK_US, *earlier_us),
        on=_node(moment.node),
        peers=None if moment.peer is None else (moment.peer,),
    )


def _node(node: int) -> Target:
    return {"role": "node", "id": node}


def _until_replaced_us(context: Context) -> int:
    return context.rng.between(context.timeout_us * 9 // 8, context.timeout_us * 5 // 2)


def _hit(context: Context, around: HandoverContext) -> list[Fault]:
    """At one moment, hit a node that takes part in it, or in the handover."""
    rng, moment = context.rng, _moment(context, around, around.moments)
    trigger = _trigger(context, around, moment)
    targets = [(HERE, 6), (_node(rng.choice(around.nodes)), 2), (leader_or_follower(context), 1)]
    if moment.peer is not None:
        targets.append((PEER, 3))
        if rng.chance(1, 3):
            point = RECEIVED + moment.point.removeprefix(SENT)
            trigger = Trigger(point, from_us=moment.time_us, on=_node(moment.peer), peers=(moment.node,))
    effects = rng.weighted((((CRASH,), 6), ((SILENCE,), 5), ((LAG,), 2), ((DISCONNECT,), 1), (ANY, 1)))
    name = kind_with(context, effects)
    is_brief = rng.chance(2 if crashes(context, name) else 1, 3)
    duration_us = brief_us(context) if is_brief else _until_replaced_us(context)
    return [fault_of(context, name, trigger, rng.weighted(targets), duration_us)]


def _hit_several(context: Context, around: HandoverContext) -> list[Fault]:
    """At one moment, crash several nodes, so that only what they have made durable is left."""
    moment, name = _moment(context, around, around.moments), kind_with(context, (CRASH,))
    trigger, faults = _trigger(context, around, moment), list[Fault]()
    targets = [HERE, context.group.leader if moment.peer is None else PEER, context.group.follower]
    for target in targets[: context.rng.between(2, 3)]:
        duration_us = context.rng.choice((brief_us, brief_us, _until_replaced_us))(context)
        faults.append(fault_of(context.after(*faults), name, trigger, target, duration_us))
    return faults


def _hold(context: Context, around: HandoverContext, message: Moment, duration_us: int) -> Fault:
    return hold_at(context, _trigger(context, around, message), duration_us)


def _delay_message(context: Context, around: HandoverContext) -> list[Fault]:
    """Deliver a message after the handover, or after others that it should precede."""
    messages = [moment for moment in around.moments if moment.peer is not None]
    if not messages:
        return []
    message = _moment(context, around, messages)
    late_us = log_uniform(context.rng, 4 * MILLISECOND_US, context.timeout_us * 2)
    return [_hold(context, around, message, max(0, around.handover_us - message.time_us) + late_us)]


def _leave_zombie(context: Context, around: HandoverContext) -> list[Fault]:
    """Stall the leader in the middle of its work, which it takes up again after it was replaced."""
    rng, trigger = context.rng, _trigger(context, around, _moment(context, around, around.moments))
    stall = fault_of(context, "pause", trigger, context.group.leader, _until_replaced_us(context))
    if not context.group.has_operator or rng.chance(1, 3):
        return [stall]
    name = rng.choice(("pause", kind_with(context, (LAG,))))
    stall = fault_of(context, name, trigger, context.group.leader, context.timeout_us // 2)
    later = replace(context, at_us=stall.begin_us).after(stall)
    return [stall, *hand_over_at(later, _soon(later))]


def _use_opt_in_kind(context: Context, around: HandoverContext) -> list[Fault]:
    """Inject a kind that only this run has, such as a change of the voters."""
    names = opt_in_kinds(context)
    if not names:
        return _hit(context, around)
    trigger = _trigger(context, around, _moment(context, around, around.moments))
    return [fault_of(context, context.rng.choice(names), trigger, HERE, _until_replaced_us(context))]


def _request_change(context: Context, around: HandoverContext) -> list[Fault]:
    """An operator requests a change that is unfinished at the handover, or that the successor gets at once."""
    trigger = _trigger(context, around, _moment(context, around, around.moments))
    name = kind_with(context, (REQUEST,))
    change = fault_of(context, name, trigger, context.group.follower, _until_replaced_us(context))
    then = mix((steps.interrupt, 3), (steps.change_again, 2), (chain(steps.hold_message, steps.follow_up), 2))
    return _with_sequel(context, [change], sometimes(then, 3, 4))


_OPENINGS: tuple[tuple[Callable[[Context, HandoverContext], list[Fault]], int], ...] = (
    (_hit, 6),
    (_hit_several, 2),
    (_delay_message, 3),
    (_leave_zombie, 3),
    (_use_opt_in_kind, 4),
    (_request_change, 3),
)
_SEQUEL = mix(
    (repeat(steps.depose, 1, 3), 5),
    (steps.react, 3),
    (steps.follow_up, 2),
    (steps.crash_at_write, 1),
    (steps.contest, 1),
    (steps.request, 2),
)


def continuation(context: Context, around: HandoverContext) -> list[Fault]:
    """Return a few faults, of which the first waits for one of the moments. Their kinds need not be enabled."""
    faults: list[Fault] = context.rng.weighted(_OPENINGS)(context, around)
    return _with_sequel(context, faults, sometimes(_SEQUEL, 1, 2)) if faults else []


def _with_sequel(context: Context, faults: list[Fault], sequel: Generator) -> list[Fault]:
    more = sequel(replace(context, at_us=faults[0].begin_us).after(*faults))
    return [replace(fault, duration_us=min(fault.duration_us, context.timeout_us * 4)) for fault in (*faults, *more)]


def _replace_node(context: Context, trigger: Trigger | None, target: Target) -> list[Fault]:
    """Restart a node, end its session, or keep it silent until it has lost its role. Or let an operator replace it."""
    if context.group.has_operator and context.rng.chance(1, 4):
        return hand_over_at(context, trigger)
    if context.timing.side == "zk" and not context.group.is_quorum and context.rng.chance(1, 4):
        return [fault_of(context, "expire-session", trigger, target, 0)]
    # A receiver that crashes never reads what was sent to it.
    effects = (SILENCE,) if target == PEER else context.rng.weighted((((CRASH,), 3), ((SILENCE,), 2)))
    name = kind_with(context, effects)
    duration_us = brief_us(context) if crashes(context, name) else _until_replaced_us(context)
    return [fault_of(context, name, trigger, target, duration_us)]


def _soon(context: Context) -> Trigger:
    return at(context, FAULT_BEGAN, delay_us=log_uniform(context.rng, MILLISECOND_US, 32 * MILLISECOND_US))


def outdating(context: Context, messages: Sequence[Moment]) -> list[Fault]:
    """Hold one of the messages while its sender, its receiver or another node is replaced, which outdates its epoch."""
    rng, group = context.rng, context.group
    message = rng.choice(messages)
    duration_us = rng.between(context.timeout_us * 3 // 2, context.timeout_us * 3)
    hold = _hold(context, HandoverContext(message.time_us, (message.node,), messages), message, duration_us)
    later = replace(context, at_us=message.time_us).after(hold)
    if rng.chance(1, 2):
        point = rng.choice((*group.takeover[:2], group.rejoined))
        delay_us = log_uniform(rng, 4 * MILLISECOND_US, context.timeout_us)
        hold = replace(hold, until=Trigger(point, delay_us=delay_us, after=later.next_name))
    target = rng.weighted(((HERE, 5), (PEER, 3), (group.leader, 2), (group.follower, 3)))
    return _with_sequel(context, [hold, *_replace_node(later, _soon(later), target)], sometimes(_SEQUEL, 1, 4))


def repetition(context: Context, requests: Sequence[Moment]) -> list[Fault]:
    """Hold a request and replace its sender. It arrives just after the same request of the successor."""
    rng, request = context.rng, context.rng.choice(requests)
    assert request.peer is not None
    context = replace(context, at_us=request.time_us)
    hold = _hold(context, HandoverContext(request.time_us, (request.node,), requests), request, 3 * context.timeout_us)
    later = context.after(hold)
    name = rng.choice(("pause", "shutdown"))
    leaving = fault_of(later, name, _soon(later), HERE, _until_replaced_us(context))
    repeated = Trigger(
        RECEIVED + request.point.removeprefix(SENT),
        delay_us=log_uniform(rng, 100, 8 * MILLISECOND_US),
        after=leaving.name,
        on=_node(request.peer),
    )
    return [replace(hold, until=repeated), leaving]


def late_commit(context: Context, commits: Sequence[Moment]) -> list[Fault]:
    """Hold a commit until its consumer has given it up, and has had time to take part in a rebalance."""
    commit, timing = context.rng.choice(commits), context.timing
    rejoining_us = context.rng.between(context.timeout_us // 8, context.timeout_us)
    duration_us = max(timing.client_session_us, timing.broker_request_timeout_us) + rejoining_us
    return [_hold(context, HandoverContext(commit.time_us, (commit.node,), commits), commit, duration_us)]


def overtaking(context: Context, requests: Sequence[Moment]) -> list[Fault]:
    """Hold a node's request, and change the cluster meanwhile. The node then goes on with what it read before."""
    rng, group = context.rng, context.group
    request = rng.choice(requests)
    # The sender must not give up on its connection.
    duration_us = rng.between(context.timeout_us // 4, context.timeout_us * 5 // 8)
    context = replace(context, at_us=request.time_us)
    hold = _hold(context, HandoverContext(request.time_us, (request.node,), requests), request, duration_us)
    later = context.after(hold)
    restart = rng.choice(("shutdown", kind_with(context, (CRASH,))))
    name, target, lasts_us = rng.weighted(
        (
            # Only the quorum replaces a paused node before its session has ended.
            (("pause", HERE, max(duration_us, 4 * context.timing.fetch_timeout_us)), 4 * context.timing.is_migration),
            (("delete-controller", group.leader, 0), 3),
            (("expire-session", rng.choice((HERE, group.follower)), 0), 2),
            ((kind_with(context, (REQUEST,)), group.follower, duration_us), 1),
            ((restart, group.follower, duration_us // 4), 2),
        )
    )
    change = fault_of(later, name, at(later, FAULT_BEGAN, delay_us=rng.below(duration_us // 8)), target, lasts_us)
    if not lasts_us and rng.chance(1, 2):
        # The request arrives before the other nodes have reacted to the change.
        hold = replace(hold, until=Trigger(FAULT_BEGAN, delay_us=rng.below(4 * MILLISECOND_US), after=change.name))
    return _with_sequel(context, [hold, change], sometimes(_SEQUEL, 1, 4))


def interruption(context: Context, messages: Sequence[Moment], roles: tuple[str, str]) -> list[Fault]:
    """Break an exchange between two nodes that stay healthy, so that one does not know whether the other has acted.

    The message is lost with its connection. Or the two are cut off from each other until a timeout has expired.
    roles: those of the messages' sender and receiver, as in the field `others`.
    """
    rng, message = context.rng, context.rng.choice(messages)
    trigger = _trigger(context, HandoverContext(message.time_us, (message.node,), messages), message)
    # A node depends on all of its upstream. Cut off from only one of them, it would just use another.
    target, others = (PEER, roles[0]) if roles[0] == context.group.upstream else (HERE, roles[1])
    name = rng.choice(("reset", "cut-roles"))
    fault = replace(fault_of(context, name, trigger, target, _until_replaced_us(context)), others=others)
    return _with_sequel(context, [fault], sometimes(_SEQUEL, 1, 4))


def provocation(context: Context) -> list[Fault]:
    """Make the group's leader hand over, often while it applies a change, and disturb that handover."""
    change = steps.request(context) if context.rng.chance(1, 2) else []
    later = context.after(*change)
    failure = _replace_node(later, _soon(later) if change else None, context.group.leader)
    return _with_sequel(context, [*change, *failure], _SEQUEL)
