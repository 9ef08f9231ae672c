"""Episodes in which a node or a message returns at a bad moment, so that old and new epochs meet."""

from dataclasses import replace

from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED, SENT
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.release import Release
from fencepost.nemesis.generators.steps.choices import (
    MILLISECOND_US,
    SILENCE,
    at,
    brief_us,
    fault_of,
    hold_at,
    kind_with,
    outlasting_us,
    requests_of,
    stop_of,
)
from fencepost.nemesis.generators.steps.leaders import hand_over_at
from fencepost.nemesis.sequences.kraft import HERE, hit_by


def overtaken_follower(context: Context) -> list[Fault]:
    """Stop two followers, one after the other. The second returns first, and may lead when the first is back."""
    rng, group, timeout_us = context.rng, context.group, context.timeout_us
    first = stop_of(context, group.follower, 6 * timeout_us)
    context = context.after(first)
    later = at(context, FAULT_BEGAN, delay_us=rng.between(timeout_us // 4, timeout_us))
    second = stop_of(context, {**group.follower, "but": first.name}, rng.between(timeout_us, 2 * timeout_us), later)
    context = context.after(second)
    caught_up = at(context, FAULT_ENDED, delay_us=rng.between(timeout_us // 4, timeout_us))
    leader = stop_of(context, group.leader, brief_us(context), caught_up)
    return [replace(first, until=Trigger(FAULT_BEGAN, after=leader.name)), second, leader]


def slow_return(context: Context) -> list[Fault]:
    """Take a follower away. As it returns, its upstream's answers are slow, so its peers know more about it than it."""
    rng, group = context.rng, context.group
    # Only a process that stays up serves requests while it registers again.
    name = "expire-session" if group.upstream == "zookeepers" else kind_with(context, (SILENCE,))
    away = fault_of(context, name, None, group.follower, outlasting_us(context))
    context = context.after(away)
    slow = fault_of(context, "slow", at(context, FAULT_ENDED), hit_by(str(away.name)), 2 * context.timeout_us)
    latency_us = rng.between(context.timeout_us // 64, context.timeout_us // 16)
    return [away, replace(slow, others=group.upstream, direction="in", latency_us=latency_us)]


def stalled_takeover(context: Context) -> list[Fault]:
    """Cut a migration's controller off from ZooKeeper after its copy. The brokers go on without knowing of it."""
    # Clients change the metadata only now and then, so the cut is long.
    rng, span_us = context.rng, context.timing.end_us - context.timing.begin_us
    step = at(context, "migration.sync-kraft-to-zk")
    cut = fault_of(context, "cut-roles", step, HERE, rng.between(span_us // 4, span_us // 2))
    return [replace(cut, others="zookeepers", direction=None)]


def unclean_after_clean(context: Context) -> list[Fault]:
    """Shut the leader down. Later it loses its power, while it has writes that a follower has missed."""
    rng, group, timeout_us = context.rng, context.group, context.timeout_us
    clean = fault_of(context, "shutdown", None, group.leader, rng.between(timeout_us, 2 * timeout_us))
    context = context.after(clean)
    rejoined = at(context, FAULT_ENDED, delay_us=rng.between(timeout_us, 2 * timeout_us))
    away = stop_of(context, {**group.follower, "but": clean.name}, 3 * timeout_us, rejoined)
    context = context.after(away)
    alone = at(context, FAULT_BEGAN, delay_us=rng.between(timeout_us, 2 * timeout_us))
    return [clean, away, fault_of(context, "power-loss", alone, hit_by(str(clean.name)), brief_us(context))]


def moves_during_outage(context: Context) -> list[Fault]:
    """Stop the replicas of a partition one after the other, and reassign it after most of these steps."""
    rng, group, timeout_us = context.rng, context.group, context.timeout_us
    faults: list[Fault] = []
    for step, target in enumerate((group.follower, group.follower, group.leader)):
        at_us = context.at_us + 2 * step * timeout_us
        duration_us = rng.between(5 - 2 * step, 7 - 2 * step) * timeout_us + timeout_us // 2
        spared = {"but": faults[0].name} if step == 1 else {}
        faults.append(replace(stop_of(context.after(*faults), {**target, **spared}, duration_us), at_us=at_us))
        if rng.chance(3, 4):
            asked_us = at_us + rng.between(timeout_us // 4, timeout_us * 3 // 2)
            faults.append(Fault("reassign-partition", 0, asked_us, partition=group.partition))
    return faults


def outlived_request(context: Context) -> list[Fault]:
    """Hold a request during one or two handovers, or until the successor has served another one."""
    rng, group, release = context.rng, context.group, Release.drawn(context.rng)
    sent = at(context, SENT + rng.choice(group.commands or requests_of(context)))
    faults = [hold_at(context, sent, context.timing.end_us - context.at_us)]
    for delay_us in (MILLISECOND_US, context.timeout_us)[: 1 + (release is Release.SECOND_HANDOVER)]:
        later = context.after(*faults)
        trigger = at(later, FAULT_BEGAN, delay_us=delay_us)
        if group.has_operator:
            faults += hand_over_at(later, trigger)
        else:
            faults.append(fault_of(later, "shutdown", trigger, group.leader, brief_us(later)))
    later = context.after(*faults)
    settled = at(later, FAULT_BEGAN, delay_us=rng.between(context.timeout_us // 4, context.timeout_us))
    if release is Release.FINISHED_WORK:
        # The tiny pause only marks the time from which the successor's work counts.
        faults.append(Fault("pause", 100, None, settled, dict(group.leader), name=later.next_name))
        settled = at(context.after(*faults), group.takeover[-1], delay_us=brief_us(later))
    return [replace(faults[0], until=settled), *faults[1:]]


def forgotten_commit(context: Context) -> list[Fault]:
    """Hold a commit for several rebalances, in which its member may lose the partition and get it back."""
    timing = context.timing
    duration_us = context.rng.between(timing.client_session_us, 2 * timing.client_session_us)
    return [
        hold_at(context, at(context, SENT + "OffsetCommitRequest"), min(duration_us, timing.end_us - context.at_us))
    ]
