"""Steps in which a node crashes, falls silent or falls behind."""

from dataclasses import replace

from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED, FILES, SENT, SYNCED, SYNCING
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.steps.choices import (
    ANY,
    CRASH,
    DISCONNECT,
    LAG,
    MILLISECOND_US,
    PEER,
    SILENCE,
    any_fault,
    any_member,
    any_us,
    at,
    at_event,
    brief_us,
    crashes,
    fault_of,
    kind_with,
    leader_or_follower,
    meanwhile,
    outlasting_us,
    requests_of,
    small_count,
    target_at,
    victims_of,
)
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE


def timed_fault(context: Context) -> list[Fault]:
    """Any fault at a fixed time, soon after the one before it."""
    rng, victims = context.rng, victims_of(context)
    target = rng.choice(victims) if victims and rng.chance(1, 5) else leader_or_follower(context)
    [fault] = any_fault(context, ANY, None, target)
    if not context.earlier or fault.at_us is None:
        return [fault]
    return [replace(fault, at_us=context.earlier[-1].begin_us + log_uniform(rng, 500, max(context.group.timeouts_us)))]


def disturb(context: Context) -> list[Fault]:
    """Give the group something to recover from: its leader or a follower crashes or falls silent."""
    if context.rng.chance(1, 4):
        trigger = at(context, context.rng.choice(context.group.takeover[-2:]), small_count(context.rng))
        return any_fault(context, (CRASH, SILENCE), trigger, target_at(context, trigger))
    name = kind_with(context, (CRASH, SILENCE))
    lengths = (brief_us if crashes(context, name) else outlasting_us, outlasting_us, any_us)
    duration_us = context.rng.choice(lengths)(context)
    return [fault_of(context, name, None, leader_or_follower(context), duration_us)]


def restart(context: Context) -> list[Fault]:
    """Crash a node and start it soon. After earlier faults it is the same node, during or just after its recovery."""
    rng, name = context.rng, kind_with(context, (CRASH,))
    duration_us = rng.weighted(((brief_us, 3), (outlasting_us, 1)))(context)
    if not context.earlier:
        return [fault_of(context, name, None, leader_or_follower(context), duration_us)]
    first, is_up = context.earlier[0], not crashes(context, context.earlier[-1].kind)
    delay_us = brief_us(context) if is_up else rng.between(context.timeout_us // 2, context.timeout_us * 2)
    trigger = at(context, FAULT_ENDED, delay_us=delay_us)
    if rng.chance(2, 3):
        trigger = at(context, context.group.rejoined, rng.between(1, 4))
    victim = (*victims_of(context), context.group.follower)[0]
    return [fault_of(context, first.kind if rng.chance(3, 4) else name, trigger, victim, duration_us)]


def hinder(context: Context) -> list[Fault]:
    """Slow down the node that the last fault hit as it returns, so that it takes long to catch up with its peers."""
    rng, group = context.rng, context.group
    own = [
        (name, weight)
        for name, weight in context.kinds.get(LAG, ())
        if not has_trait(name, Trait.HITS_CONTROLLER | Trait.HOLDS_MESSAGES)
    ]
    name = rng.weighted(own) if own else kind_with(context, (SILENCE,))
    fault = fault_of(
        context,
        name,
        at(context, FAULT_ENDED),
        (group.follower, *victims_of(context))[-1],
        rng.between(context.timeout_us * 3 // 2, context.timeout_us * 3),
    )
    if fault.latency_us is None:
        return [fault]
    latency_us = log_uniform(rng, context.timeout_us // 32, context.timeout_us // 4)
    return [replace(fault, others=group.peers, latency_us=latency_us)]


def react(context: Context) -> list[Fault]:
    """Hit a node that has just done, sent or received something, or another node at that moment."""
    trigger = at_event(context)
    effects = context.rng.weighted((((CRASH,), 3), ((SILENCE,), 3), ((DISCONNECT,), 1), (ANY, 2)))
    return any_fault(context, effects, trigger, target_at(context, trigger))


def follow_up(context: Context) -> list[Fault]:
    """Hit a node while the last fault is active, or just after it."""
    trigger = meanwhile(context)
    effects = context.rng.weighted((((CRASH, SILENCE), 2), (ANY, 1)))
    return any_fault(context, effects, trigger, target_at(context, trigger))


def hit_again(context: Context) -> list[Fault]:
    """Hit the episode's first node again while it recovers, or soon afterwards."""
    rng, victim = context.rng, (*victims_of(context), context.group.follower)[0]
    trigger = (
        at_event(context, victim)
        if rng.chance(1, 2)
        else at(context, FAULT_ENDED, delay_us=log_uniform(rng, context.timeout_us // 16, context.timeout_us * 3))
    )
    name = context.earlier[0].kind if rng.chance(1, 2) else kind_with(context, (CRASH, SILENCE))
    return [fault_of(context, name, trigger, victim, rng.choice((brief_us, any_us))(context))]


def crash_at_write(context: Context) -> list[Fault]:
    """Crash a node at its n-th durable write, just before or just after the fsync."""
    rng = context.rng
    point = rng.choice((SYNCING, SYNCED)) + rng.choice(("state", *FILES))
    trigger = at(context, point, log_uniform(rng, 1, 8), rng.choice((any_member(context), *victims_of(context))))
    if rng.chance(1, 4):
        trigger = replace(trigger, delay_us=log_uniform(rng, 100, 8 * MILLISECOND_US))
    return [fault_of(context, kind_with(context, (CRASH,)), trigger, HERE, rng.choice((brief_us, any_us))(context))]


def stall_at_write(context: Context) -> list[Fault]:
    """Stall a node's disk at a step of an election, so that its write ends after the others have given up on it."""
    rng, group = context.rng, context.group
    point = rng.choice((SYNCING + "state", rng.choice((*group.election, *group.takeover))))
    trigger = at(context, point, small_count(rng), group.member)
    return [fault_of(context, "stalled-disk", trigger, HERE, outlasting_us(context))]


def stop_all(context: Context) -> list[Fault]:
    """At a step of the group, stop the leader and two followers. They return one by one, in random order."""
    rng, group = context.rng, context.group
    is_recovering = context.earlier and rng.chance(3, 4)
    trigger = at(context, rng.choice(group.takeover[:2] if is_recovering else group.takeover[-2:]))
    step_us = rng.choice(group.timeouts_us)
    faults: list[Fault] = []
    for position, turn in enumerate(rng.shuffled((0, 1, 3))):
        # The leader comes last: without it, the role of a follower would also fit the stopped nodes.
        target = {**group.follower, "but": faults[-1].name} if position == 1 else HERE if position else group.follower
        duration_us = brief_us(context) + turn * step_us
        faults.append(fault_of(context.after(*faults), kind_with(context, (CRASH,)), trigger, target, duration_us))
    return faults


def remove_follower(context: Context) -> list[Fault]:
    """Take a follower out, so that the others have no member to spare."""
    return [
        fault_of(context, kind_with(context, (CRASH, SILENCE)), None, context.group.follower, outlasting_us(context))
    ]


def lag(context: Context) -> list[Fault]:
    """Make the leader, a follower or the controller fall behind, so that it acts on stale state."""
    target = context.rng.choice((context.group.leader, context.group.follower, ACTIVE))
    return [fault_of(context, kind_with(context, (LAG,)), None, target, outlasting_us(context))]


def fail_write(context: Context) -> list[Fault]:
    """Make the disk of a request's receiver fail, so that the request's own write is the first to notice."""
    trigger = at(context, SENT + context.rng.choice(requests_of(context)), small_count(context.rng))
    return [fault_of(context, context.rng.choice(("io-error", "full-disk")), trigger, PEER, brief_us(context))]


def shut_down_early(context: Context) -> list[Fault]:
    """Shut down the node that the last fault hit, before it has recovered."""
    last, victim = context.earlier[-1], (context.group.follower, *victims_of(context))[-1]
    trigger = at(context, FAULT_ENDED, delay_us=brief_us(context))
    if not crashes(context, last.kind) and context.rng.chance(1, 2):
        trigger = at(context, FAULT_BEGAN, delay_us=context.rng.below(last.duration_us + 1))
    return [fault_of(context, "shutdown", trigger, victim, outlasting_us(context))]
