"""Steps that interrupt an *exchange*: a series of messages, such as those with which a restarted broker rejoins.

They name no type of message, but wait for the n-th occurrence of the point `sent:new`. That point counts each kind of
message only once (see `schedule.triggers`), so a rare message of a recovery is hit about as often as a heartbeat.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED, SENT_NEW
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.steps.choices import (
    CRASH,
    PEER,
    SILENCE,
    any_fault,
    any_us,
    at,
    hold_at,
    leader_or_follower,
    reset_at,
    victims_of,
)
from fencepost.nemesis.kinds.traffic import ResetAtMessage
from fencepost.nemesis.sequences.kraft import HERE, hit_by

#: About so many kinds of message begin a node's recovery, complete it, and pass through a busy broker.
_FIRST_KINDS = 16
_KINDS_OF_MESSAGE = ((_FIRST_KINDS, 3), (24, 2), (48, 1))
_TAKES_AWAY = Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS | Trait.CUTS_LINKS
_BROKEN_RETURNS = 4
_MARK_US = 100


def break_exchange(context: Context) -> list[Fault]:
    """Hit a node at any kind of message that it sends or is sent: as it returns from a fault, or as it takes over."""
    rng = context.rng
    mark = _mark(context)
    later = context.after(mark)
    trigger = replace(at(later, SENT_NEW, rng.between(1, rng.weighted(_KINDS_OF_MESSAGE))), by=mark.name)
    if rng.chance(1, 2):
        return [mark, *_resets(rng, trigger), reset_at(later, trigger)]
    if rng.chance(1, 2):
        return [mark, hold_at(later, trigger, any_us(later))]
    return [mark, *any_fault(later, (CRASH, SILENCE), trigger, rng.choice((HERE, PEER)))]


def with_broken_returns(rng: RandomSource, faults: Sequence[Fault]) -> list[Fault]:
    """Return a schedule in which a few nodes that come back from a fault meet broken connections."""
    result = list(faults)
    outages = [
        position
        for position, fault in enumerate(faults)
        if has_trait(fault.kind, _TAKES_AWAY) and fault.target and not fault.remains
    ]
    for place in rng.shuffled(outages)[:_BROKEN_RETURNS]:
        name = faults[place].name or f"away/{place}"
        result[place] = replace(faults[place], name=name)
        back = Trigger(FAULT_ENDED, from_us=faults[place].begin_us, after=name)
        mark = Fault("pause", _MARK_US, at_point=back, target=hit_by(name), name=f"back/{place}")
        result += [mark, *_resets(rng, replace(back, point=SENT_NEW, after=mark.name, by=mark.name))]
    return result


def _resets(rng: RandomSource, trigger: Trigger) -> list[Fault]:
    """Return faults that reset the connection at about a quarter of the first kinds of message that `trigger` counts.

    A broken exchange begins again and gets further, so one recovery can be broken at several of its steps.
    """
    return [
        Fault(ResetAtMessage.name, at_point=replace(trigger, count=count), target=dict(HERE))
        for count in range(1, _FIRST_KINDS + 1)
        if rng.chance(1, 4)
    ]


def _mark(context: Context) -> Fault:
    """Return a tiny pause that serves as a bookmark: later triggers count its node's messages from then on."""
    rng = context.rng
    victims = victims_of(context)
    pause = Fault("pause", _MARK_US, name=context.next_name)
    if not context.earlier:
        return replace(pause, at_us=context.at_us, target=dict(leader_or_follower(context)))
    if not victims:
        return replace(pause, at_point=at(context, FAULT_BEGAN), target=dict(leader_or_follower(context)))
    if rng.chance(1, 4):
        return replace(pause, at_point=at(context, rng.choice(context.group.takeover)), target=dict(HERE))
    return replace(pause, at_point=at(context, FAULT_ENDED), target=victims[0])
