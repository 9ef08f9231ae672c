"""Steps that hit messages because they are rare, whatever their type.

The message that decides an election or ends a deletion is one among thousands of fetches and heartbeats, often of the
same type. The point `sent:rare` counts only those whose purpose their sender has seldom had.
"""

from dataclasses import replace

from fencepost.nemesis.core.events import FAULT_BEGAN, SENT_RARE
from fencepost.nemesis.core.fault_timing import FaultTiming, log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators.generator import Context, mix, repeat
from fencepost.nemesis.generators.steps.choices import MILLISECOND_US, PEER, at, brief_us, hold_at
from fencepost.nemesis.generators.steps.leaders import depose, hand_over
from fencepost.nemesis.kinds.traffic import HoldMessage, ResetAtMessage
from fencepost.nemesis.sequences.kraft import HERE

#: A run of the default duration has about so many rare messages, and one in so many is hit.
_RARE_MESSAGES, _ONE_IN = 640, 8
#: About so many follow the loss of a leader, and one in so many of those is hit.
_OF_ELECTION, _ONE_OF_ELECTION_IN = 32, 4
_RESET, _HOLD, _DROP = range(3)

move_role = mix((depose, 1), (hand_over, 2))


def hit_rare_messages(rng: RandomSource, timing: FaultTiming) -> list[Fault]:
    """Return faults that reset, hold or drop a random part of the rare messages. Those beyond the last never begin."""
    faults, parts = list[Fault](), timing.scaled(1)
    messages = _RARE_MESSAGES * (timing.end_us - timing.begin_us) // timing.end_us
    for part in range(parts):
        from_us = timing.begin_us + (timing.end_us - timing.begin_us) * part // parts
        for count in range(1, messages):
            if rng.chance(1, _ONE_IN):
                faults += _hit(rng, timing, Trigger(SENT_RARE, count, from_us))
    return faults


def _hit(rng: RandomSource, timing: FaultTiming, sent: Trigger) -> list[Fault]:
    way = rng.weighted(((_RESET, 8), (_HOLD, 6), (_DROP, 1)))
    if way == _RESET:
        return [Fault(ResetAtMessage.name, at_point=sent, target=dict(HERE))]
    duration_us = log_uniform(rng, 10 * MILLISECOND_US, 2 * max(timing.session_timeout_us, timing.request_timeout_us))
    if way == _HOLD:
        return [Fault(HoldMessage.name, duration_us, at_point=sent, target=dict(HERE))]
    # TCP sends a lost message again. It is gone for good only if its connection breaks before the link is back.
    name = f"dropped {sent.from_us}/{sent.count}"
    last_moment = Trigger(FAULT_BEGAN, from_us=sent.from_us, delay_us=duration_us - 1, after=name)
    return [
        Fault("link", duration_us, None, sent, dict(HERE), dict(PEER), name=name),
        Fault("reset", 0, None, last_moment, dict(HERE), dict(PEER)),
    ]


def break_election(context: Context) -> list[Fault]:
    """Reset some of the rare messages that follow the last fault. Their senders do not know whether they arrived."""
    return [
        Fault(ResetAtMessage.name, at_point=at(context, SENT_RARE, count), target=dict(HERE))
        for count in range(1, _OF_ELECTION + 1)
        if context.rng.chance(1, _ONE_OF_ELECTION_IN)
    ]


def outlive_elections(context: Context) -> list[Fault]:
    """Hold a rare message while the role moves once or twice more. Release it at about the last move."""
    rng = context.rng
    sent = at(context, SENT_RARE, rng.between(1, _OF_ELECTION))
    hold = hold_at(context, sent, 6 * max(context.group.timeouts_us))
    moves = repeat(move_role, 1, 2)(context.after(hold))
    until = Trigger(FAULT_BEGAN, delay_us=rng.choice((0, brief_us(context))), after=moves[-1].name)
    return [replace(hold, until=until), *moves]
