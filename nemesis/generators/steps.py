"""The steps of general episodes. They know leaders, followers, messages, fsyncs and timeouts, and no particular bug.

A step that is not the first of its episode waits for an event after the fault before it, so faults form causal chains.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED, FILES, OBSERVED, RECEIVED, SENT, SYNCED, SYNCING
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.traffic import HoldMessage
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, Target, hit_by

#: The effects of kinds. A node loses its memory; it cannot be reached; it falls behind; one connection breaks; an
#: operator requests a change; anything else.
CRASH, SILENCE, LAG, DISCONNECT, REQUEST, OTHER = "crash", "silence", "lag", "disconnect", "request", "other"
_ANY = (CRASH, SILENCE, LAG, DISCONNECT, REQUEST, OTHER)
_PEER: Target = {"role": "peer"}
_MILLISECOND_US = 1_000
_REVERSE = {"create-topic": "delete-topic", "delete-topic": "create-topic"}


# --- how long ---------------------------------------------------------------------------------------------------------


def _brief_us(context: Context) -> int:
    """Return a time in which no timeout expires."""
    return log_uniform(context.rng, _MILLISECOND_US, context.timeout_us // 2)


def _outlasting_us(context: Context) -> int:
    """Return a time in which one of the group's timeouts expires."""
    timeout_us: int = context.rng.choice(context.group.timeouts_us)
    return context.rng.between(timeout_us, timeout_us * 3)


def _any_us(context: Context) -> int:
    """Return a time from a millisecond to the whole fault period."""
    rng, end_us = context.rng, context.timing.end_us
    timeout_us = rng.choice(context.group.timeouts_us)
    low_us, high_us = rng.weighted(
        (
            ((_MILLISECOND_US, timeout_us // 2), 6),
            ((timeout_us // 2, timeout_us * 3), 10),
            ((timeout_us, end_us), 2),
            ((end_us, end_us), 1),
        )
    )
    return log_uniform(rng, low_us, high_us)


# --- when -------------------------------------------------------------------------------------------------------------


def _at(context: Context, point: str, count: int = 1, on: Target | None = None, delay_us: int = 0) -> Trigger:
    """Return a trigger that counts from the episode's last fault."""
    after = context.earlier[-1].name if context.earlier else None
    return Trigger(point, count, context.at_us, delay_us, after=after, on=on)


def _count(rng: RandomSource) -> int:
    return rng.between(1, rng.weighted(((1, 5), (3, 3), (12, 1))))


def _requests(context: Context) -> list[str]:
    return [message for message in context.group.messages if not message.endswith("Response")]


def _at_event(context: Context, on: Target | None = None) -> Trigger:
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
        on = _member(context)
    return _at(context, point, _count(rng), on, _brief_us(context) if rng.chance(1, 5) else 0)


def _meanwhile(context: Context) -> Trigger:
    """Return a trigger for the moment of the last fault, or some time after its beginning or end."""
    rng = context.rng
    point = rng.weighted(((FAULT_BEGAN, 3), (FAULT_ENDED, 1)))
    return _at(context, point, delay_us=log_uniform(rng, 100, context.timeout_us * 2) if rng.chance(2, 3) else 0)


# --- whom, and what ---------------------------------------------------------------------------------------------------


def _member(context: Context) -> Target:
    group = context.group
    member: Target = context.rng.choice((group.member, group.member, group.leader, group.follower))
    return member


def _leader_or_follower(context: Context) -> Target:
    target: Target = context.rng.choice((context.group.leader, context.group.follower))
    return target


def _victims(context: Context) -> list[Target]:
    """Return the targets for the nodes that the episode has hit."""
    return [hit_by(fault.name) for fault in context.earlier if fault.name and KINDS[fault.kind].has_target]


def _target_at(context: Context, trigger: Trigger) -> Target:
    """Choose a node that took part in the trigger's event, a node that the episode has hit before, or a role."""
    rng, victims = context.rng, _victims(context)
    is_event = trigger.point not in (FAULT_BEGAN, FAULT_ENDED)
    last = context.earlier[-1].at_point if context.earlier else None
    message = trigger if is_event else last
    choices = [(_leader_or_follower(context), 3)]
    choices += [(HERE, 7)] if is_event else []
    choices += [(_PEER, 3)] if message is not None and message.point.startswith((SENT, RECEIVED)) else []
    choices += [(rng.choice(victims), 3)] if victims else []
    target: Target = rng.weighted(choices)
    return target


def _kind(context: Context, effects: Sequence[str]) -> str:
    """Choose an enabled kind with one of these effects, or any enabled kind if there is none."""
    requests = context.group.requests
    for allowed in (effects, _ANY):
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


def _crashes(context: Context, name: str) -> bool:
    return any(name == each for each, _ in context.kinds.get(CRASH, ()))


def _fault(context: Context, name: str, trigger: Trigger | None, target: Target, duration_us: int) -> Fault:
    """Return a fault of this kind whose other fields are random, and refer to the group where they can."""
    rng, group, kind = context.rng, context.group, KINDS[name]
    if name == HoldMessage.name:
        return hold_message(context)[0]
    if has_trait(name, Trait.HITS_CONTROLLER):
        target = ACTIVE
    fields: dict[str, Any] = kind.random_fields(rng, context.timing)
    if "others" in fields and kind.has_target:
        fields["others"] = rng.weighted(((group.peers, 4), (group.upstream, 3), (fields["others"], 1)))
    if "other" in fields:
        fields["other"] = group.follower if target == group.leader else _leader_or_follower(context)
    if "direction" in kind.may and rng.chance(1, 3):
        fields["direction"] = rng.choice(("in", "out"))
    if "partition" in kind.needs:
        fields["partition"] = group.partition
    for field in ("latency_us", "delay_us"):
        if field in fields and name != "slow-node" and rng.chance(1, 2):
            fields[field] = log_uniform(rng, _MILLISECOND_US, context.timeout_us * 2)
    if context.spared is not None and target["role"] not in ("here", "peer", "struck"):
        target = {"but": context.spared, **target}
    fields = {"target": dict(target) if kind.has_target else {}, "duration_us": duration_us * kind.lasts, **fields}
    return Fault(
        name, at_us=context.at_us if trigger is None else None, at_point=trigger, name=context.next_name, **fields
    )


def _any_fault(context: Context, effects: Sequence[str], trigger: Trigger | None, target: Target) -> list[Fault]:
    name = _kind(context, effects)
    is_restart = _crashes(context, name) and context.rng.chance(1, 3)
    return [_fault(context, name, trigger, target, _brief_us(context) if is_restart else _any_us(context))]


# --- the steps --------------------------------------------------------------------------------------------------------


def timed_fault(context: Context) -> list[Fault]:
    """Any fault at a fixed time, soon after the one before it."""
    rng, victims = context.rng, _victims(context)
    target = rng.choice(victims) if victims and rng.chance(1, 5) else _leader_or_follower(context)
    [fault] = _any_fault(context, _ANY, None, target)
    if not context.earlier or fault.at_us is None:
        return [fault]
    return [replace(fault, at_us=context.earlier[-1].begin_us + log_uniform(rng, 500, max(context.group.timeouts_us)))]


def disturb(context: Context) -> list[Fault]:
    """Give the group something to recover from: its leader or a follower crashes or falls silent."""
    if context.rng.chance(1, 4):
        trigger = _at(context, context.rng.choice(context.group.takeover[-2:]), _count(context.rng))
        return _any_fault(context, (CRASH, SILENCE), trigger, _target_at(context, trigger))
    name = _kind(context, (CRASH, SILENCE))
    lengths = (_brief_us if _crashes(context, name) else _outlasting_us, _outlasting_us, _any_us)
    duration_us = context.rng.choice(lengths)(context)
    return [_fault(context, name, None, _leader_or_follower(context), duration_us)]


def restart(context: Context) -> list[Fault]:
    """Crash a node and start it soon. After earlier faults it is the same node, during or just after its recovery."""
    rng, name = context.rng, _kind(context, (CRASH,))
    duration_us = rng.weighted(((_brief_us, 3), (_outlasting_us, 1)))(context)
    if not context.earlier:
        return [_fault(context, name, None, _leader_or_follower(context), duration_us)]
    first, is_up = context.earlier[0], not _crashes(context, context.earlier[-1].kind)
    delay_us = _brief_us(context) if is_up else rng.between(context.timeout_us // 2, context.timeout_us * 2)
    trigger = _at(context, FAULT_ENDED, delay_us=delay_us)
    if rng.chance(2, 3):
        trigger = _at(context, context.group.rejoined, rng.between(1, 4))
    victim = (*_victims(context), context.group.follower)[0]
    return [_fault(context, first.kind if rng.chance(3, 4) else name, trigger, victim, duration_us)]


def hinder(context: Context) -> list[Fault]:
    """Slow down the node that the last fault hit as it returns, so that it takes long to catch up with its peers."""
    rng, group = context.rng, context.group
    own = [
        (name, weight)
        for name, weight in context.kinds.get(LAG, ())
        if not has_trait(name, Trait.HITS_CONTROLLER | Trait.HOLDS_MESSAGES)
    ]
    name = rng.weighted(own) if own else _kind(context, (SILENCE,))
    fault = _fault(
        context,
        name,
        _at(context, FAULT_ENDED),
        (group.follower, *_victims(context))[-1],
        rng.between(context.timeout_us * 3 // 2, context.timeout_us * 3),
    )
    if fault.latency_us is None:
        return [fault]
    latency_us = log_uniform(rng, context.timeout_us // 32, context.timeout_us // 4)
    return [replace(fault, others=group.peers, latency_us=latency_us)]


def request(context: Context) -> list[Fault]:
    """An operator requests a change."""
    trigger = _at(context, FAULT_BEGAN, delay_us=_brief_us(context) // 2) if context.earlier else None
    return _any_fault(context, (REQUEST,), trigger, context.group.follower)


def react(context: Context) -> list[Fault]:
    """Hit a node that has just done, sent or received something, or another node at that moment."""
    trigger = _at_event(context)
    effects = context.rng.weighted((((CRASH,), 3), ((SILENCE,), 3), ((DISCONNECT,), 1), (_ANY, 2)))
    return _any_fault(context, effects, trigger, _target_at(context, trigger))


def follow_up(context: Context) -> list[Fault]:
    """Hit a node while the last fault is active, or just after it."""
    trigger = _meanwhile(context)
    effects = context.rng.weighted((((CRASH, SILENCE), 2), (_ANY, 1)))
    return _any_fault(context, effects, trigger, _target_at(context, trigger))


def interrupt(context: Context) -> list[Fault]:
    """Hit the node that begins to apply a change, before it responds."""
    rng = context.rng
    point = rng.weighted((("controller.appended", 3), ("received:EnvelopeRequest", 1), ("sent:AdminResponse", 1)))
    trigger = _at(context, point, _count(rng))
    effects = rng.weighted((((DISCONNECT,), 2), ((CRASH, SILENCE), 1)))
    return _any_fault(replace(context, group=replace(context.group, peers="brokers")), effects, trigger, HERE)


def hit_again(context: Context) -> list[Fault]:
    """Hit the episode's first node again while it recovers, or soon afterwards."""
    rng, victim = context.rng, (*_victims(context), context.group.follower)[0]
    trigger = (
        _at_event(context, victim)
        if rng.chance(1, 2)
        else _at(context, FAULT_ENDED, delay_us=log_uniform(rng, context.timeout_us // 16, context.timeout_us * 3))
    )
    name = context.earlier[0].kind if rng.chance(1, 2) else _kind(context, (CRASH, SILENCE))
    return [_fault(context, name, trigger, victim, rng.choice((_brief_us, _any_us))(context))]


def crash_at_write(context: Context) -> list[Fault]:
    """Crash a node at its n-th durable write, just before or just after the fsync."""
    rng = context.rng
    point = rng.choice((SYNCING, SYNCED)) + rng.choice(("state", *FILES))
    trigger = _at(context, point, log_uniform(rng, 1, 8), rng.choice((_member(context), *_victims(context))))
    if rng.chance(1, 4):
        trigger = replace(trigger, delay_us=log_uniform(rng, 100, 8 * _MILLISECOND_US))
    return [_fault(context, _kind(context, (CRASH,)), trigger, HERE, rng.choice((_brief_us, _any_us))(context))]


def hold_message(context: Context) -> list[Fault]:
    """Hold one message, often until its sender has retried. Release it after a change of role, or after a restart."""
    rng, group = context.rng, context.group
    trigger = _at(context, SENT + rng.choice(group.messages), _count(rng))
    retried_us = rng.choice((*group.timeouts_us, min(context.timing.request_timeout_us, 4 * max(group.timeouts_us))))
    until = Trigger(
        rng.choice((*group.takeover, *group.steps, "observed:node-started")),
        _count(rng),
        delay_us=rng.choice((0, _brief_us(context), retried_us)),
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


def hold_request(context: Context) -> list[Fault]:
    """Hold a request until its sender gives it up."""
    trigger = _at(context, SENT + context.rng.choice(_requests(context)), _count(context.rng))
    return [
        Fault(
            HoldMessage.name,
            context.timing.broker_request_timeout_us,
            None,
            trigger,
            dict(HERE),
            name=context.next_name,
        )
    ]


def overtake_request(context: Context) -> list[Fault]:
    """Hold a request while its sender retries and goes on. Release it just before a later one of its type arrives.

    A broker sends other requests of the type while it waits. So they count from a tiny pause at its timeout on.
    """
    rng, name = context.rng, context.next_name
    point = SENT + rng.choice(_requests(context))
    duration_us = 2 * max(context.timing.request_timeout_us, *context.group.timeouts_us)
    until = Trigger(point, rng.weighted(((2, 4), (3, 2), (4, 1))), by=name)
    # It waits for no earlier fault, whose type of request may never be sent.
    from_us = context.at_us + (rng.below(duration_us) if context.earlier else 0)
    trigger = Trigger(point, rng.between(1, 2), from_us)
    hold = Fault(HoldMessage.name, duration_us, None, trigger, dict(HERE), name=name)
    if context.group.peers != "brokers":
        return [replace(hold, until=until)]
    timeout_us = context.timing.broker_request_timeout_us
    pause = Fault(
        "pause",
        100,
        None,
        Trigger(FAULT_BEGAN, delay_us=timeout_us, after=name),
        hit_by(name),
        name=context.after(hold).next_name,
    )
    return [replace(hold, duration_us=2 * timeout_us, until=replace(until, after=pause.name)), pause]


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
        trigger, target = _at(context, point, on={**group.member, "but": last.name} if last else None), HERE
    name = _kind(context, rng.weighted((((SILENCE,), 2), ((CRASH,), 1))))
    if last is not None and KINDS[last.kind].has_target and last.kind != HoldMessage.name and rng.chance(2, 3):
        name = last.kind
    if _crashes(context, name) and rng.chance(1, 2):
        return [_fault(context, name, trigger, target, _brief_us(context))]
    fault = _fault(context, name, trigger, target, rng.between(context.timeout_us * 2, context.timeout_us * 4))
    successor = Trigger(FAULT_BEGAN, after=context.after(fault).next_name)
    return [replace(fault, until=successor) if fault.duration_us and rng.chance(1, 2) else fault]


def contest(context: Context) -> list[Fault]:
    """Hit most steps of the next election, each briefly enough for the election to go on."""
    rng, faults = context.rng, list[Fault]()
    for point in context.group.election:
        if rng.chance(5, 6):
            name = _kind(context, rng.choice(((CRASH,), (SILENCE,))))
            longest_us = context.timeout_us // (16 if _crashes(context, name) else 2)
            duration_us = log_uniform(rng, _MILLISECOND_US, longest_us)
            trigger = _at(context, point, rng.weighted(((1, 3), (2, 1))))
            faults.append(_fault(context.after(*faults), name, trigger, HERE, duration_us))
    return faults


def move_back(context: Context) -> list[Fault]:
    """Move the leadership back to the node that lost it, if that node can lead again by then."""
    if "elect-leader" not in context.group.requests:
        return depose(context)
    trigger = _at(context, FAULT_ENDED, delay_us=context.rng.between(0, context.timeout_us * 2))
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


def stop_all(context: Context) -> list[Fault]:
    """At a step of the group, stop the leader and two followers. They return one by one, in random order."""
    rng, group = context.rng, context.group
    is_recovering = context.earlier and rng.chance(3, 4)
    trigger = _at(context, rng.choice(group.takeover[:2] if is_recovering else group.takeover[-2:]))
    step_us = rng.choice(group.timeouts_us)
    faults: list[Fault] = []
    for place, turn in enumerate(rng.shuffled((0, 1, 3))):
        target = {**group.follower, "but": faults[-1].name} if place == 2 else (HERE, group.follower)[place]
        duration_us = _brief_us(context) + turn * step_us
        faults.append(_fault(context.after(*faults), _kind(context, (CRASH,)), trigger, target, duration_us))
    return faults


def remove_follower(context: Context) -> list[Fault]:
    """Take a follower out, so that the others have no member to spare."""
    return [_fault(context, _kind(context, (CRASH, SILENCE)), None, context.group.follower, _outlasting_us(context))]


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


def lag(context: Context) -> list[Fault]:
    """Make the leader, a follower or the controller fall behind, so that it acts on stale state."""
    target = context.rng.choice((context.group.leader, context.group.follower, ACTIVE))
    return [_fault(context, _kind(context, (LAG,)), None, target, _outlasting_us(context))]


def impair_leader(context: Context) -> list[Fault]:
    """Slow the leader down, or cut it off from its followers only. It keeps its role, and its work piles up."""
    rng, group = context.rng, context.group
    if rng.chance(1, 2):
        return [
            Fault(
                "cut-roles",
                _outlasting_us(context),
                context.at_us,
                None,
                dict(group.leader),
                others=group.peers,
                name=context.next_name,
            )
        ]
    return [_fault(context, _kind(context, (LAG,)), None, group.leader, _outlasting_us(context))]


def hand_over(context: Context) -> list[Fault]:
    """An operator moves the leadership while the leader runs. If the group has no such request, the leader fails."""
    group, trigger = context.group, _meanwhile(context) if context.earlier else None
    if "delete-controller" in group.requests:
        return [_fault(context, "delete-controller", trigger, ACTIVE, 0)]
    if "elect-leader" not in group.requests:
        return depose(context)
    reordered = _fault(context, "reassign-partition", trigger, group.leader, 0)
    context = context.after(reordered)
    election = _fault(context, "elect-leader", _at(context, FAULT_BEGAN, delay_us=_brief_us(context)), group.leader, 0)
    return [reordered, replace(election, election="preferred")]


def miss(context: Context) -> list[Fault]:
    """Take a follower out, or let it fall behind, after the last request has taken effect."""
    trigger = _at(context, FAULT_BEGAN, delay_us=context.timeout_us // 4)
    name = _kind(context, context.rng.weighted((((CRASH,), 2), ((SILENCE,), 1), ((LAG,), 1))))
    return [_fault(context, name, trigger, context.group.follower, _outlasting_us(context))]


def change_again(context: Context) -> list[Fault]:
    """Change the object of the episode's last request again: reverse that request, or repeat it with new values."""
    last = next((fault for fault in reversed(context.earlier) if fault.kind in context.group.requests), None)
    if last is None:
        return request(context)
    trigger = _at(context, FAULT_BEGAN, delay_us=log_uniform(context.rng, context.timeout_us // 32, context.timeout_us))
    fault = _fault(context, _REVERSE.get(last.kind, last.kind), trigger, context.group.follower, _any_us(context))
    return [replace(fault, topic=last.topic)]


def cut_followers(context: Context) -> list[Fault]:
    """Cut the leader off from the other brokers. It keeps its role and its clients, and its writes fail."""
    return [
        Fault(
            "cut-roles",
            _outlasting_us(context),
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
            _at(context, FAULT_BEGAN),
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


def fail_write(context: Context) -> list[Fault]:
    """Make the disk of a request's receiver fail, so that the request's own write is the first to notice."""
    trigger = _at(context, SENT + context.rng.choice(_requests(context)), _count(context.rng))
    return [_fault(context, context.rng.choice(("io-error", "full-disk")), trigger, _PEER, _brief_us(context))]
