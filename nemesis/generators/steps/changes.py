"""Steps in which an operator requests a change, and faults that meet that change."""

from dataclasses import replace

from fencepost.nemesis.core.events import FAULT_BEGAN
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.steps.choices import (
    CRASH,
    DISCONNECT,
    LAG,
    REQUEST,
    SILENCE,
    any_fault,
    any_us,
    at,
    brief_us,
    fault_of,
    kind_with,
    outlasting_us,
    small_count,
)
from fencepost.nemesis.sequences.kraft import HERE

_REVERSE = {"create-topic": "delete-topic", "delete-topic": "create-topic"}


def request(context: Context) -> list[Fault]:
    """An operator requests a change."""
    trigger = at(context, FAULT_BEGAN, delay_us=brief_us(context) // 2) if context.earlier else None
    return any_fault(context, (REQUEST,), trigger, context.group.follower)


def interrupt(context: Context) -> list[Fault]:
    """Hit the node that begins to apply a change, before it responds."""
    rng = context.rng
    point = rng.weighted((("controller.appended", 3), ("received:EnvelopeRequest", 1), ("sent:AdminResponse", 1)))
    trigger = at(context, point, small_count(rng))
    effects = rng.weighted((((DISCONNECT,), 2), ((CRASH, SILENCE), 1)))
    return any_fault(replace(context, group=replace(context.group, peers="brokers")), effects, trigger, HERE)


def miss(context: Context) -> list[Fault]:
    """Take a follower out, or let it fall behind, after the last request has taken effect."""
    trigger = at(context, FAULT_BEGAN, delay_us=context.timeout_us // 4)
    name = kind_with(context, context.rng.weighted((((CRASH,), 2), ((SILENCE,), 1), ((LAG,), 1))))
    return [fault_of(context, name, trigger, context.group.follower, outlasting_us(context))]


def change_again(context: Context) -> list[Fault]:
    """Change the object of the episode's last request again: reverse that request, or repeat it with new values."""
    last = next((fault for fault in reversed(context.earlier) if fault.kind in context.group.requests), None)
    if last is None:
        return request(context)
    trigger = at(context, FAULT_BEGAN, delay_us=log_uniform(context.rng, context.timeout_us // 32, context.timeout_us))
    fault = fault_of(context, _REVERSE.get(last.kind, last.kind), trigger, context.group.follower, any_us(context))
    return [replace(fault, topic=last.topic)]
