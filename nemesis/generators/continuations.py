"""The further faults of a branch. They know what the run did around a handover, and no particular bug.

A run is deterministic, so everything up to the first further fault happens again. That fault therefore waits for a
message or an observation that is sure to come. Those that follow it are steps of the general episodes.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from fencepost.nemesis.core.events import FAULT_BEGAN, RECEIVED, SENT
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators import steps
from fencepost.nemesis.generators.generator import Context, chain, mix, repeat, sometimes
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
    kind_with,
    leader_or_follower,
)
from fencepost.nemesis.generators.steps.leaders import hand_over_at
from fencepost.nemesis.kinds.traffic import HoldMessage
from fencepost.nemesis.sequences.kraft import HERE, Target

#: A trigger counts from this long before its moment, so that it still fires if shrinking moves the moment a little.
_SLACK_US = 100_000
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
class Scene:
    """What a run did around a handover.

    handover_us: when the successor took over.
    nodes: the successor and, if it is known, its predecessor.
    moments: at least one. None is before `Context.at_us`.
    """

    handover_us: int
    nodes: tuple[int, ...]
    moments: Sequence[Moment]


def _moment(context: Context, scene: Scene, moments: Sequence[Moment]) -> Moment:
    """Choose a point, then one of its occurrences. The group's own messages and infrequent points are preferred."""
    by_point: dict[str, list[Moment]] = {}
    for moment in moments:
        by_point.setdefault(moment.point, []).append(moment)
    weighted = []
    for point, same in by_point.items():
        weight = 6 if point.removeprefix(SENT) in context.group.messages else 1
        weighted.append((same, weight * 3 if len(same) <= _MOST_IF_SPECIAL else weight))
    occurrences = context.rng.weighted(weighted)
    chosen: Moment = context.rng.weighted([(one, 3 if one.node in scene.nodes else 1) for one in occurrences])
    return chosen


def _trigger(context: Context, scene: Scene, moment: Moment) -> Trigger:
    earlier_us = [one.time_us + 1 for one in scene.moments if one[1:] == moment[1:] and one.time_us < moment.time_us]
    return Trigger(
        moment.point,
        from_us=max(context.at_us, moment.time_us - _SLACK_US, *earlier_us),
        on=_node(moment.node),
        peers=None if moment.peer is None else (moment.peer,),
    )


def _node(node: int) -> Target:
    return {"role": "node", "id": node}


def _until_replaced_us(context: Context) -> int:
    return context.rng.between(context.timeout_us * 9 // 8, context.timeout_us * 5 // 2)


def _hit(context: Context, scene: Scene) -> list[Fault]:
    """At one moment, hit a node that takes part in it, or in the handover."""
    rng, moment = context.rng, _moment(context, scene, scene.moments)
    trigger = _trigger(context, scene, moment)
    targets = [(HERE, 6), (_node(rng.choice(scene.nodes)), 2), (leader_or_follower(context), 1)]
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


def _hit_several(context: Context, scene: Scene) -> list[Fault]:
    """At one moment, crash several nodes, so that only what they have made durable is left."""
    moment, name = _moment(context, scene, scene.moments), kind_with(context, (CRASH,))
    trigger, faults = _trigger(context, scene, moment), list[Fault]()
    targets = [HERE, context.group.leader if moment.peer is None else PEER, context.group.follower]
    for target in targets[: context.rng.between(2, 3)]:
        duration_us = context.rng.choice((brief_us, brief_us, _until_replaced_us))(context)
        faults.append(fault_of(context.after(*faults), name, trigger, target, duration_us))
    return faults


def _hold(context: Context, scene: Scene, message: Moment, duration_us: int) -> Fault:
    trigger = _trigger(context, scene, message)
    return Fault(HoldMessage.name, duration_us, at_point=trigger, target=dict(HERE), name=context.next_name)


def _delay_message(context: Context, scene: Scene) -> list[Fault]:
    """Deliver a message after the handover, or after others that it should precede."""
    messages = [moment for moment in scene.moments if moment.peer is not None]
    if not messages:
        return []
    message = _moment(context, scene, messages)
    late_us = log_uniform(context.rng, 4 * MILLISECOND_US, context.timeout_us * 2)
    return [_hold(context, scene, message, max(0, scene.handover_us - message.time_us) + late_us)]


def _outdate_message(context: Context, scene: Scene) -> list[Fault]:
    """Hold a message while its sender or the leader is replaced, so that it arrives with an outdated epoch."""
    rng = context.rng
    messages = [moment for moment in scene.moments if moment.peer is not None]
    if not messages:
        return []
    hold = _hold(context, scene, _moment(context, scene, messages), context.timeout_us * 3)
    if rng.chance(2, 3):
        point = rng.choice((*context.group.takeover[:2], context.group.rejoined))
        delay_us = log_uniform(rng, MILLISECOND_US, context.timeout_us)
        hold = replace(hold, until=Trigger(point, from_us=scene.handover_us + _SLACK_US, delay_us=delay_us))
    context = context.after(hold)
    trigger = at(context, FAULT_BEGAN, delay_us=log_uniform(rng, MILLISECOND_US, 16 * MILLISECOND_US))
    if rng.chance(1, 4):
        return [hold, *hand_over_at(context, trigger)]
    name = kind_with(context, (CRASH, SILENCE))
    duration_us = brief_us(context) if crashes(context, name) else _until_replaced_us(context)
    target = rng.weighted(((HERE, 4), (context.group.leader, 2), (context.group.follower, 1)))
    return [hold, fault_of(context, name, trigger, target, duration_us)]


def _request_change(context: Context, scene: Scene) -> list[Fault]:
    """An operator requests a change that is unfinished at the handover, or that the successor gets at once."""
    trigger = _trigger(context, scene, _moment(context, scene, scene.moments))
    name = kind_with(context, (REQUEST,))
    change = fault_of(context, name, trigger, context.group.follower, _until_replaced_us(context))
    then = mix((steps.interrupt, 3), (steps.change_again, 2), (chain(steps.hold_message, steps.follow_up), 2))
    return [change, *sometimes(then, 3, 4)(context.after(change))]


_OPENINGS: tuple[tuple[Callable[[Context, Scene], list[Fault]], int], ...] = (
    (_hit, 8),
    (_hit_several, 2),
    (_delay_message, 3),
    (_outdate_message, 6),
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


def continuation(context: Context, scene: Scene) -> list[Fault]:
    """Return a few faults, of which the first lands inside the scene. They may be of kinds that are not enabled."""
    faults: list[Fault] = context.rng.weighted(_OPENINGS)(context, scene)
    if faults:
        faults += sometimes(_SEQUEL, 1, 2)(context.after(*faults))
    return [replace(fault, duration_us=min(fault.duration_us, context.timeout_us * 4)) for fault in faults]


def provocation(context: Context) -> list[Fault]:
    """Return faults that make the group's leader hand over, often while it applies a change."""
    rng = context.rng
    change = steps.request(context) if rng.chance(1, 2) else []
    context = context.after(*change)
    delay_us = log_uniform(rng, MILLISECOND_US, 32 * MILLISECOND_US)
    trigger = at(context, FAULT_BEGAN, delay_us=delay_us) if change else None
    if "delete-controller" in context.group.requests and rng.chance(1, 2):
        return [*change, *hand_over_at(context, trigger)]
    name = kind_with(context, (CRASH, SILENCE))
    return [*change, fault_of(context, name, trigger, context.group.leader, context.timeout_us * rng.between(2, 4))]
