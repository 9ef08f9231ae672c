"""Steps that hold a request back, so that it arrives after its retry or after later steps."""

from dataclasses import replace

from fencepost.nemesis.core.events import FAULT_BEGAN, SENT
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.steps.choices import at, outlasting_us, requests_of, small_count
from fencepost.nemesis.kinds.traffic import HoldMessage
from fencepost.nemesis.sequences.kraft import HERE, hit_by


def hold_request(context: Context) -> list[Fault]:
    """Hold a request until its sender gives it up."""
    trigger = at(context, SENT + context.rng.choice(requests_of(context)), small_count(context.rng))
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
    point = SENT + rng.choice(requests_of(context))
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


def hold_until_step(context: Context) -> list[Fault]:
    """Hold a request while the others go on without it. Release it in the middle of one of their later operations."""
    rng, [hold] = context.rng, hold_request(context)
    until = Trigger(
        rng.choice(context.group.inner), log_uniform(rng, 1, 8), context.at_us + outlasting_us(context) // 2
    )
    return [replace(hold, duration_us=2 * max(hold.duration_us, *context.group.timeouts_us), until=until)]
