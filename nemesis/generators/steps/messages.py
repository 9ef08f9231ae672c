"""Steps that hold a message back, so that it arrives after its retry or after later steps, or that lose it."""

from dataclasses import replace

from fencepost.nemesis.core.events import FAULT_BEGAN, OBSERVED, SENT
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.steps.choices import at, hold_at, outlasting_us, requests_of, small_count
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


def delay_response(context: Context) -> list[Fault]:
    """Hold a response for less than its request's timeout, so that its receiver acts on what is no longer true."""
    rng, timeout_us = context.rng, context.timing.broker_request_timeout_us
    point = SENT + rng.choice([message for message in context.group.messages if message.endswith("Response")])
    # It waits for no earlier fault, whose type of response may never be sent.
    from_us = context.at_us + (rng.below(timeout_us) if context.earlier else 0)
    return [hold_at(context, Trigger(point, small_count(rng), from_us), timeout_us * rng.between(30, 95) // 100)]


def lose_acknowledgements(context: Context) -> list[Fault]:
    """Break the connections of a node that takes over or starts, each time that the quorum is about to store a write.

    The write takes effect, so the node meets its own work when it tries again.
    """
    rng, group, quorum = context.rng, context.group, context.group.upstream
    begun = at(context, rng.choice((*group.election, *group.takeover[:2], OBSERVED + "node-started")))
    # The tiny pause only names the node for the later faults.
    faults = [Fault("pause", 100, None, begun, dict(HERE), name=context.next_name)]
    stored = "zookeeper.proposed" if quorum == "zookeepers" else "raft.leader-appended"
    for _ in range(rng.between(1, 5)):
        later = context.after(*faults)
        trigger = at(later, stored, small_count(rng))
        faults.append(Fault("reset", 0, None, trigger, hit_by(context.next_name), others=quorum, name=later.next_name))
    return faults
