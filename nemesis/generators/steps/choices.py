"""The random choices that all steps share: how long a fault lasts, when it begins, whom it hits, and its kind.

Steps choose a kind by its *effect*, such as `CRASH` or `SILENCE`, so they work with whichever kinds a run enables.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.nemesis.core.events import (
    FAULT_BEGAN,
    FAULT_ENDED,
    FILES,
    OBSERVED,
    RECEIVED,
    SENT,
    SENT_NEW,
    SYNCED,
    SYNCING,
)
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.traffic import HoldMessage, ResetAtMessage
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, Target, hit_by

#: The effects of kinds. A node loses its memory; it cannot be reached; it falls behind; one connection breaks; an
#: operator requests a change; anything else.
CRASH, SILENCE, LAG, DISCONNECT, REQUEST, OTHER = "crash", "silence", "lag", "disconnect", "request", "other"
ANY = (CRASH, SILENCE, LAG, DISCONNECT, REQUEST, OTHER)
PEER: Target = {"role": "peer"}
MILLISECOND_US = 1_000


def brief_us(context: Context) -> int:
    """Return a random duration of at most half the time after which the group replaces a silent leader."""
    return log_uniform(context.rng, MILLISECOND_US, context.timeout_us // 2)


def outlasting_us(context: Context) -> int:
    """Return a random duration of one to three times one of the group's timeouts."""
    timeout_us: int = context.rng.choice(context.group.timeouts_us)
    return context.rng.between(timeout_us, timeout_us * 3)


def any_us(context: Context) -> int:
    """Return a time from a millisecond to the whole fault period."""
    rng, end_us = context.rng, context.timing.end_us
    timeout_us = rng.choice(context.group.timeouts_us)
    low_us, high_us = rng.weighted(
        (
            ((MILLISECOND_US, timeout_us // 2), 6),
            ((timeout_us // 2, timeout_us * 3), 10),
            ((timeout_us, end_us), 2),
            ((end_us, end_us), 1),
        )
    )
    return log_uniform(rng, low_us, high_us)


def at(context: Context, point: str, count: int = 1, on: Target | None = None, delay_us: int = 0) -> Trigger:
    """Return a trigger for the `count`-th time that the point is reached after the episode's last fault has begun."""
    after = context.earlier[-1].name if context.earlier else None
    return Trigger(point, count, context.at_us, delay_us, after=after, on=on)


def small_count(rng: RandomSource) -> int:
    """Return which occurrence of a point to wait for: usually the first."""
    return rng.between(1, rng.weighted(((1, 5), (3, 3), (12, 1))))


def requests_of(context: Context) -> list[str]:
    """Return the group's types of message that are not responses."""
    return [message for message in context.group.messages if not message.endswith("Response")]


def at_event(context: Context, on: Target | None = None) -> Trigger:
    """Return a trigger for any event of the group: a step, a message or an fsync."""
    rng, group = context.rng, context.group
    families, names = rng.weighted(
        (
            ((("",), group.takeover), 2),
            ((("",), group.steps), 4),
            (((SENT, RECEIVED), group.messages), 3),
            (((SYNCING, SYNCED), FILES), 1),
        )
    )
    point = rng.choice(families) + rng.choice(names)
    if on is None and point.startswith((SYNCING, SYNCED, OBSERVED)):
        on = any_member(context)
    return at(context, point, small_count(rng), on, brief_us(context) if rng.chance(1, 5) else 0)


def meanwhile(context: Context) -> Trigger:
    """Return a trigger for the moment of the last fault, or some time after its beginning or end."""
    rng = context.rng
    point = rng.weighted(((FAULT_BEGAN, 3), (FAULT_ENDED, 1)))
    return at(context, point, delay_us=log_uniform(rng, 100, context.timeout_us * 2) if rng.chance(2, 3) else 0)


def any_member(context: Context) -> Target:
    """Return the target for any node of the group."""
    group = context.group
    member: Target = context.rng.choice((group.member, group.member, group.leader, group.follower))
    return member


def leader_or_follower(context: Context) -> Target:
    """Return the target for the group's leader or for a follower."""
    target: Target = context.rng.choice((context.group.leader, context.group.follower))
    return target


def victims_of(context: Context) -> list[Target]:
    """Return the targets for the nodes that the episode has hit."""
    return [hit_by(fault.name) for fault in context.earlier if fault.name and KINDS[fault.kind].has_target]


def target_at(context: Context, trigger: Trigger) -> Target:
    """Choose a node that took part in the trigger's event, a node that the episode has hit before, or a role."""
    rng, victims = context.rng, victims_of(context)
    is_event = trigger.point not in (FAULT_BEGAN, FAULT_ENDED)
    last = context.earlier[-1].at_point if context.earlier else None
    message = trigger if is_event else last
    choices = [(leader_or_follower(context), 3)]
    choices += [(HERE, 7)] if is_event else []
    choices += [(PEER, 3)] if message is not None and message.point.startswith((SENT, RECEIVED)) else []
    choices += [(rng.choice(victims), 3)] if victims else []
    target: Target = rng.weighted(choices)
    return target


def kind_with(context: Context, effects: Sequence[str]) -> str:
    """Choose an enabled kind with one of these effects, or any enabled kind if there is none."""
    requests = context.group.requests
    for allowed in (effects, ANY):
        fitting = [
            (name, weight)
            for effect in allowed
            for name, weight in context.kinds.get(effect, ())
            if effect != REQUEST or name in requests
        ]
        if fitting:
            break
    name: str = context.rng.weighted(fitting or context.kinds[REQUEST])
    return name


def opt_in_kinds(context: Context) -> list[str]:
    """Return the enabled kinds that most runs do not have, such as changes of the voters."""
    return [name for name, _ in context.kinds.get(OTHER, ()) if KINDS[name].only_if_named]


def crashes(context: Context, name: str) -> bool:
    """Return whether this enabled kind makes a node lose its memory."""
    return any(name == each for each, _ in context.kinds.get(CRASH, ()))


def fault_of(context: Context, name: str, trigger: Trigger | None, target: Target, duration_us: int) -> Fault:
    """Return a fault of this kind whose other fields are random, and refer to the group where they can."""
    rng, group, kind = context.rng, context.group, KINDS[name]
    if name == HoldMessage.name:
        return hold_message(context)[0]
    if name == ResetAtMessage.name:
        return reset_at(context, at(context, SENT_NEW, small_count(rng)))
    if has_trait(name, Trait.HITS_CONTROLLER):
        target = ACTIVE
    fields: dict[str, Any] = kind.random_fields(rng, context.timing)
    if "others" in fields and kind.has_target:
        fields["others"] = rng.weighted(((group.peers, 4), (group.upstream, 3), (fields["others"], 1)))
    if "other" in fields:
        fields["other"] = group.follower if target == group.leader else leader_or_follower(context)
    if "direction" in kind.may and rng.chance(1, 3):
        fields["direction"] = rng.choice(("in", "out"))
    if "partition" in kind.needs:
        fields["partition"] = group.partition
    for field in ("latency_us", "delay_us"):
        if field in fields and name != "slow-node" and rng.chance(1, 2):
            fields[field] = log_uniform(rng, MILLISECOND_US, context.timeout_us * 2)
    if context.spared is not None and target["role"] not in ("here", "peer", "struck"):
        target = {"but": context.spared, **target}
    fields = {"target": dict(target) if kind.has_target else {}, "duration_us": duration_us * kind.lasts, **fields}
    return Fault(
        name, at_us=context.at_us if trigger is None else None, at_point=trigger, name=context.next_name, **fields
    )


def cut_from_peers(context: Context, trigger: Trigger | None, target: Target, duration_us: int) -> Fault:
    """Cut a node off from the other members of the group, in both directions."""
    cut = fault_of(context, "cut-roles", trigger, target, duration_us)
    return replace(cut, others=context.group.peers, direction=None)


def stop_of(context: Context, target: Target, duration_us: int, trigger: Trigger | None = None) -> Fault:
    """Shut a node down, or crash it."""
    name = context.rng.choice(("shutdown", kind_with(context, (CRASH,))))
    return fault_of(context, name, trigger, target, duration_us)


def hold_at(context: Context, sent: Trigger, duration_us: int) -> Fault:
    """Hold the message whose sending is the trigger."""
    return Fault(HoldMessage.name, duration_us, at_point=sent, target=dict(HERE), name=context.next_name)


def reset_at(context: Context, sent: Trigger) -> Fault:
    """Break the connection in place of the message whose sending is the trigger."""
    return Fault(ResetAtMessage.name, at_point=sent, target=dict(HERE), name=context.next_name)


def any_fault(context: Context, effects: Sequence[str], trigger: Trigger | None, target: Target) -> list[Fault]:
    """Return one fault with one of these effects, of any length."""
    name = kind_with(context, effects)
    is_restart = crashes(context, name) and context.rng.chance(1, 3)
    return [fault_of(context, name, trigger, target, brief_us(context) if is_restart else any_us(context))]


def hold_message(context: Context) -> list[Fault]:
    """Hold one message, often until its sender has retried. Release it after a change of role, or after a restart."""
    rng, group = context.rng, context.group
    trigger = at(context, SENT + rng.choice(group.messages), small_count(rng))
    retried_us = rng.choice((*group.timeouts_us, min(context.timing.request_timeout_us, 4 * max(group.timeouts_us))))
    until = Trigger(
        rng.choice((*group.takeover, *group.steps, "observed:node-started")),
        small_count(rng),
        delay_us=rng.choice((0, brief_us(context), retried_us)),
    )
    return [
        Fault(
            HoldMessage.name,
            log_uniform(rng, retried_us // 2, retried_us * 3),
            None,
            trigger,
            dict(HERE),
            name=context.next_name,
            until=until if rng.chance(1, 2) else None,
        )
    ]
