"""Tactics in which a node returns at a bad moment, so that old and new epochs meet. Branches of the search use them."""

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
    stop_of,
)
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
