"""Steps that hit the gap between two messages of an exchange. They name no message: the run shows which there are.

`sent:new` counts each kind of message once. So every step of a node's recovery is about as likely as its heartbeat.
"""

from dataclasses import replace

from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED, SENT_NEW
from fencepost.nemesis.core.faults import Fault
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
from fencepost.nemesis.sequences.kraft import HERE

#: About so many kinds of message begin a node's recovery, complete it, and pass through a busy broker.
_FIRST_KINDS = 16
_KINDS_OF_MESSAGE = ((_FIRST_KINDS, 3), (24, 2), (48, 1))


def break_exchange(context: Context) -> list[Fault]:
    """Hit a node at any kind of message that it sends or is sent: as it returns from a fault, or as it takes over."""
    rng = context.rng
    mark = _mark(context)
    later = context.after(mark)
    trigger = replace(at(later, SENT_NEW, rng.between(1, rng.weighted(_KINDS_OF_MESSAGE))), by=mark.name)
    if rng.chance(1, 2):
        # A broken exchange begins again and gets further, so one recovery can be broken at several of its steps.
        faults = [mark]
        for count in (trigger.count, *(count for count in range(_FIRST_KINDS, 0, -1) if rng.chance(1, 4))):
            faults.append(reset_at(context.after(*faults), replace(trigger, count=count)))
        return faults
    if rng.chance(1, 2):
        return [mark, hold_at(later, trigger, any_us(later))]
    return [mark, *any_fault(later, (CRASH, SILENCE), trigger, rng.choice((HERE, PEER)))]


def _mark(context: Context) -> Fault:
    """Return a tiny pause. It only names the node, and the moment from which its messages count."""
    rng = context.rng
    victims = victims_of(context)
    pause = Fault("pause", 100, name=context.next_name)
    if not context.earlier:
        return replace(pause, at_us=context.at_us, target=dict(leader_or_follower(context)))
    if not victims:
        return replace(pause, at_point=at(context, FAULT_BEGAN), target=dict(leader_or_follower(context)))
    if rng.chance(1, 4):
        return replace(pause, at_point=at(context, rng.choice(context.group.takeover)), target=dict(HERE))
    return replace(pause, at_point=at(context, FAULT_ENDED), target=victims[0])
