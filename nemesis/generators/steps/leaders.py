"""Steps that take a leader's role away, or keep it from doing its work."""

from dataclasses import replace

from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.steps.choices import (
    CRASH,
    LAG,
    MILLISECOND_US,
    SILENCE,
    at,
    brief_us,
    crashes,
    fault_of,
    kind_with,
    meanwhile,
    outlasting_us,
)
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.traffic import HoldMessage
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, hit_by


def depose(context: Context) -> list[Fault]:
    """Take the leader out. After an earlier fault, and while the cluster starts, hit a leader as it takes over.

    Often it fails like the leader before it, and returns when the next one fails.
    """
    rng, group = context.rng, context.group
    last = context.earlier[-1] if context.earlier else None
    trigger, target = None, group.leader
    if last is not None or context.at_us < context.timing.begin_us:
        point = rng.choice(group.takeover)
        if last is not None and last.at_point and last.at_point.point in group.takeover and rng.chance(1, 3):
            point = last.at_point.point
        trigger, target = at(context, point, on={**group.member, "but": last.name} if last else None), HERE
    name = kind_with(context, rng.weighted((((SILENCE,), 2), ((CRASH,), 1))))
    if last is not None and KINDS[last.kind].has_target and last.kind != HoldMessage.name and rng.chance(2, 3):
        name = last.kind
    if crashes(context, name) and rng.chance(1, 2):
        return [fault_of(context, name, trigger, target, brief_us(context))]
    fault = fault_of(context, name, trigger, target, rng.between(context.timeout_us * 2, context.timeout_us * 4))
    successor = Trigger(FAULT_BEGAN, after=context.after(fault).next_name)
    return [replace(fault, until=successor) if fault.duration_us and rng.chance(1, 2) else fault]


def contest(context: Context) -> list[Fault]:
    """Hit most steps of the next election, each briefly enough for the election to go on."""
    rng, faults = context.rng, list[Fault]()
    for point in context.group.election:
        if rng.chance(5, 6):
            name = kind_with(context, rng.choice(((CRASH,), (SILENCE,))))
            longest_us = context.timeout_us // (16 if crashes(context, name) else 2)
            duration_us = log_uniform(rng, MILLISECOND_US, longest_us)
            trigger = at(context, point, rng.weighted(((1, 3), (2, 1))))
            faults.append(fault_of(context.after(*faults), name, trigger, HERE, duration_us))
    return faults


def move_back(context: Context) -> list[Fault]:
    """Move the leadership back to the node that lost it, if that node can lead again by then."""
    if "elect-leader" not in context.group.requests:
        return depose(context)
    trigger = at(context, FAULT_ENDED, delay_us=context.rng.between(0, context.timeout_us * 2))
    return [
        Fault(
            "elect-leader",
            0,
            None,
            trigger,
            name=context.next_name,
            partition=context.group.partition,
            election="preferred",
        )
    ]


def cut_controller(context: Context) -> list[Fault]:
    """Cut the active controller off from the quorum. It still receives requests, but can commit none."""
    duration_us = context.rng.between(context.timing.fetch_timeout_us, context.timing.session_timeout_us * 2)
    return [
        Fault(
            "cut-roles",
            duration_us,
            context.at_us,
            None,
            dict(ACTIVE),
            others=context.timing.quorum,
            name=context.next_name,
        )
    ]


def impair_leader(context: Context) -> list[Fault]:
    """Slow the leader down, or cut it off from its followers only. It keeps its role, and its work piles up."""
    rng, group = context.rng, context.group
    if rng.chance(1, 2):
        return [
            Fault(
                "cut-roles",
                outlasting_us(context),
                context.at_us,
                None,
                dict(group.leader),
                others=group.peers,
                name=context.next_name,
            )
        ]
    return [fault_of(context, kind_with(context, (LAG,)), None, group.leader, outlasting_us(context))]


def hand_over(context: Context) -> list[Fault]:
    """An operator moves the leadership while the leader runs. If the group has no such request, the leader fails."""
    return hand_over_at(context, meanwhile(context) if context.earlier else None)


def hand_over_at(context: Context, trigger: Trigger | None) -> list[Fault]:
    """Like `hand_over`, at this trigger or else at the start of the episode."""
    group = context.group
    if "delete-controller" in group.requests:
        return [fault_of(context, "delete-controller", trigger, ACTIVE, 0)]
    if "elect-leader" not in group.requests:
        return depose(context)
    reordered = fault_of(context, "reassign-partition", trigger, group.leader, 0)
    context = context.after(reordered)
    election = fault_of(context, "elect-leader", at(context, FAULT_BEGAN, delay_us=brief_us(context)), group.leader, 0)
    return [reordered, replace(election, election="preferred")]


def cut_followers(context: Context) -> list[Fault]:
    """Cut the leader off from the other brokers. It keeps its role and its clients, and its writes fail."""
    return [
        Fault(
            "cut-roles",
            outlasting_us(context),
            context.at_us,
            None,
            dict(context.group.leader),
            others="brokers",
            name=context.next_name,
        )
    ]


def cut_upstream(context: Context) -> list[Fault]:
    """Also cut the last fault's node off from those that elect it. It is replaced, and does not know."""
    last = context.earlier[-1]
    return [
        Fault(
            "cut-roles",
            last.duration_us,
            None,
            at(context, FAULT_BEGAN),
            hit_by(str(last.name)),
            others=context.group.upstream,
            name=context.next_name,
        )
    ]


def reconnect_clients(context: Context) -> list[Fault]:
    """Break the connections between a broker and the clients, so that they look for their servers again."""
    delay_us = context.rng.between(context.timeout_us, context.timeout_us + context.earlier[0].duration_us)
    trigger = Trigger(FAULT_BEGAN, 1, context.at_us, delay_us, after=context.earlier[0].name)
    return [
        Fault(
            "reset",
            0,
            None,
            trigger,
            {"role": "broker", "but": context.earlier[0].name},
            others="clients",
            name=context.next_name,
        )
    ]
