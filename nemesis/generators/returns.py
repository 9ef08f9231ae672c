"""Episodes in which a node or a message returns at a bad moment, so that old and new epochs meet."""

from dataclasses import replace

from fencepost.nemesis.core.events import FAULT_BEGAN, SENT
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.steps.choices import (
    MILLISECOND_US,
    at,
    brief_us,
    cut_from_peers,
    fault_of,
    hold_at,
    requests_of,
    stop_of,
)
from fencepost.nemesis.generators.steps.leaders import hand_over_at
from fencepost.nemesis.kinds.administration import OPERATORS_TOPICS
from fencepost.nemesis.sequences.kraft import HERE, hit_by


def relapse(context: Context) -> list[Fault]:
    """Restart a follower, and hold a message about that. Meanwhile it restarts again, or the sender does."""
    rng, group = context.rng, context.group
    first = stop_of(context, group.follower, brief_us(context))
    sent = at(context, SENT + rng.choice(group.restarting))
    context = context.after(first)
    hold = hold_at(context, sent, 3 * context.timeout_us)
    context = context.after(hold)
    target = hit_by(str(rng.choice((first, hold)).name))
    again = stop_of(context, target, brief_us(context), at(context, FAULT_BEGAN, delay_us=MILLISECOND_US))
    back = Trigger("broker.became-follower", delay_us=rng.below(context.timeout_us), by=again.name, after=again.name)
    return [first, replace(hold, until=back), again]


def oversleeping(context: Context) -> list[Fault]:
    """Pause the leader while its successor makes changes. It wakes up to requests from nodes that know more than it."""
    rng, group = context.rng, context.group
    duration_us = rng.between(context.timeout_us * 3 // 2, context.timeout_us * 5 // 2)
    # The first restart opens connections to the leader, on which the requests after the second one go out.
    first = stop_of(context, group.follower, brief_us(context))
    later = replace(context, at_us=context.at_us + context.timeout_us * 7 // 4)
    pause = fault_of(later, "pause", None, group.leader, duration_us)
    return [first, pause, stop_of(later.after(pause), hit_by(context.next_name), brief_us(context))]


def comeback(context: Context) -> list[Fault]:
    """Cut a quorum's leader off with a write that only it has. It returns while its successor's takeover is held up."""
    rng, group = context.rng, context.group
    write = Fault("create-topic", 0, context.at_us, topic=rng.choice(OPERATORS_TOPICS))
    cut = cut_from_peers(context, at(context, group.takeover[-2], on=group.member), HERE, 4 * context.timeout_us)
    context = context.after(cut)
    sent = at(context, SENT + rng.choice(group.commands), on={**group.member, "but": cut.name})
    hold = hold_at(context, sent, rng.between(context.timeout_us // 2, context.timeout_us * 2))
    return [write, replace(cut, until=Trigger(FAULT_BEGAN, after=hold.name)), hold]


def outlived_request(context: Context) -> list[Fault]:
    """Hold a request during two handovers, so that its sender or receiver may have its old role in a new epoch."""
    rng, group = context.rng, context.group
    sent = at(context, SENT + rng.choice(group.commands or requests_of(context)))
    faults = [hold_at(context, sent, context.timing.end_us - context.at_us)]
    for delay_us in (MILLISECOND_US, context.timeout_us):
        later = context.after(*faults)
        trigger = at(later, FAULT_BEGAN, delay_us=delay_us)
        if group.has_operator:
            faults += hand_over_at(later, trigger)
        else:
            faults.append(fault_of(later, "shutdown", trigger, group.leader, brief_us(later)))
    settled = at(context.after(*faults), FAULT_BEGAN, delay_us=rng.between(context.timeout_us // 4, context.timeout_us))
    return [replace(faults[0], until=settled), *faults[1:]]


def forgotten_commit(context: Context) -> list[Fault]:
    """Hold a commit for several rebalances, in which its member may lose the partition and get it back."""
    timing = context.timing
    duration_us = context.rng.between(timing.client_session_us, 2 * timing.client_session_us)
    return [
        hold_at(context, at(context, SENT + "OffsetCommitRequest"), min(duration_us, timing.end_us - context.at_us))
    ]
