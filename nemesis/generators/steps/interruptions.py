"""Steps that act inside an operation of several steps, such as a transaction, a rebalance or the load of a coordinator.

A group lists the points between the steps of its operations (`Group.inner`, `Group.loading`). Each interruption can
meet each of them.
"""

from collections.abc import Callable
from dataclasses import replace

from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.steps.choices import (
    CRASH,
    SILENCE,
    at,
    brief_us,
    fault_of,
    kind_with,
    outlasting_us,
    small_count,
)
from fencepost.nemesis.generators.steps.leaders import hand_over_at
from fencepost.nemesis.sequences.kraft import HERE

type _Interruption = Callable[[Context, Trigger], list[Fault]]


def _crash(context: Context, trigger: Trigger) -> list[Fault]:
    """Crash the node, so that it or its successor must finish the operation from the log."""
    duration_us = context.rng.choice((brief_us, outlasting_us))(context)
    return [fault_of(context, kind_with(context, (CRASH,)), trigger, HERE, duration_us)]


def _silence(context: Context, trigger: Trigger) -> list[Fault]:
    """Make the node unreachable past a timeout. It is replaced, and goes on with the operation when it returns."""
    return [fault_of(context, kind_with(context, (SILENCE,)), trigger, HERE, outlasting_us(context))]


def _fail_appends(context: Context, trigger: Trigger) -> list[Fault]:
    """Cut the node off from the brokers.

    The node's appends time out, but stay in its log. If that lasts until the ISR shrinks, they are refused.
    """
    rng, timing = context.rng, context.timing
    duration_us = rng.choice((context.timeout_us, timing.replica_lag_us)) * rng.between(60, 200) // 100
    return [Fault("cut-roles", duration_us, None, trigger, dict(HERE), others="brokers", name=context.next_name)]


def _pause(context: Context, trigger: Trigger) -> list[Fault]:
    """Pause the node for less than its timeout.

    The node keeps its role. What has become due meanwhile, such as compaction or expiry, runs inside the step.
    """
    duration_us = context.rng.between(context.timeout_us // 8, context.timeout_us * 3 // 4)
    return [Fault("pause", duration_us, None, trigger, dict(HERE), name=context.next_name)]


def _disconnect(context: Context, trigger: Trigger) -> list[Fault]:
    """Reset the node's connections, so that requests that have already taken effect are sent again."""
    others = context.group.peers if _is_on_server(trigger) else "brokers"
    return [Fault("reset", 0, None, trigger, dict(HERE), others=others, name=context.next_name)]


def _is_on_server(trigger: Trigger) -> bool:
    return not trigger.point.startswith(("consumer.", "producer."))


_INTERRUPTIONS: tuple[tuple[_Interruption, int], ...] = (
    (_crash, 5),
    (_fail_appends, 4),
    (hand_over_at, 3),
    (_silence, 2),
    (_pause, 1),
    (_disconnect, 1),
)


def _in_step(context: Context) -> Trigger:
    """Return a trigger for a step. It waits for no earlier fault, whose step may never be reached."""
    rng = context.rng
    from_us = context.earlier[-1].begin_us + rng.below(context.timeout_us) if context.earlier else context.at_us
    return Trigger(rng.choice(context.group.inner), min(3, small_count(rng)), from_us)


def interrupt_step(context: Context) -> list[Fault]:
    """Interrupt an operation between two of its steps, in any way."""
    interruption: _Interruption = context.rng.weighted(_INTERRUPTIONS)
    return interruption(context, _in_step(context))


def interrupt_load(context: Context) -> list[Fault]:
    """Interrupt the next coordinator that loads its state, or let its background work run in the middle of that."""
    interruption: _Interruption = context.rng.weighted(
        ((_pause, 4), (_crash, 2), (hand_over_at, 2), (_fail_appends, 2))
    )
    trigger = at(context, context.rng.choice(context.group.loading))
    return interruption(context, trigger)


def pause_in_step(context: Context) -> list[Fault]:
    """Let the timers and requests of some time pile up between two steps of an operation."""
    return _pause(context, _in_step(context))


def disconnect_in_step(context: Context) -> list[Fault]:
    """Break connections between two steps of an operation."""
    return _disconnect(context, _in_step(context))


def stretch(context: Context) -> list[Fault]:
    """Slow the leader's replication a little. Each step takes so long that other work happens in the middle of it."""
    latency_us = log_uniform(context.rng, context.timeout_us // 64, context.timeout_us // 4)
    slow = fault_of(context, "slow", None, context.group.leader, outlasting_us(context))
    return [replace(slow, others="brokers", direction=None, latency_us=latency_us)]
