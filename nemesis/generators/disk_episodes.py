"""Episodes in which a server reads or rewrites its logs while its disk is slow or failing.

Example: a broker is killed, its disk gets full while it is down, and it starts on that disk. Its recovery then fails
halfway. Other episodes hit a disk only while its server runs.
"""

from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED, SENT
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.steps.choices import (
    MILLISECOND_US,
    PEER,
    at,
    brief_us,
    fault_of,
    leader_or_follower,
    outlasting_us,
    requests_of,
    small_count,
    stop_of,
)
from fencepost.nemesis.sequences.kraft import follower_of, hit_by

_FAILURES = ("full-disk", "io-error", "read-error", "write-error")
_DELAYS = ("slow-reads", "slow-fsync", "stalled-disk")


def _kind_among(context: Context, kinds: tuple[str, ...]) -> str:
    kind: str = context.rng.choice([kind for kind in kinds if kind not in context.timing.lacked_kinds])
    return kind


def start_on_bad_disk(context: Context) -> list[Fault]:
    """Stop a server, and start it on a disk that has become slow or has begun to fail meanwhile."""
    rng, timeout_us = context.rng, context.timeout_us
    stop = stop_of(context, leader_or_follower(context), rng.between(timeout_us // 4, 2 * timeout_us))
    context = context.after(stop)
    while_down = at(context, FAULT_BEGAN, delay_us=stop.duration_us - MILLISECOND_US)
    kind = _kind_among(context, rng.choice((_FAILURES, _FAILURES, _DELAYS)))
    return [stop, fault_of(context, kind, while_down, hit_by(str(stop.name)), outlasting_us(context))]


def power_loss_while_down(context: Context) -> list[Fault]:
    """End a server's process, and then cut its machine's power, so that what the process has not synced is lost."""
    rng, group = context.rng, context.group
    stop = fault_of(context, rng.choice(("kill", "shutdown")), None, group.leader, outlasting_us(context))
    context = context.after(stop)
    while_down = at(context, FAULT_BEGAN, delay_us=stop.duration_us * 3 // 4)
    return [stop, fault_of(context, "power-loss", while_down, hit_by(str(stop.name)), brief_us(context))]


def crash_in_recovery(context: Context) -> list[Fault]:
    """Stop the episode's first server again, soon after it has started."""
    first = context.earlier[0]
    started = Trigger(FAULT_ENDED, from_us=context.at_us, delay_us=brief_us(context), after=first.name)
    return [stop_of(context, hit_by(str(first.name)), brief_us(context), started)]


def fail_access(context: Context) -> list[Fault]:
    """Fail some reads or writes of a request's receiver."""
    trigger = at(context, SENT + context.rng.choice(requests_of(context)), small_count(context.rng))
    return [fault_of(context, _kind_among(context, _FAILURES), trigger, PEER, outlasting_us(context))]


def slow_loads(context: Context) -> list[Fault]:
    """Slow the disks of a coordinator's successors, so that their load is a window for requests and faults."""
    kind = "slow-fsync" if "slow-reads" in context.timing.lacked_kinds else "slow-reads"
    follower, duration_us = follower_of(context.group.partition), 2 * outlasting_us(context)
    first = fault_of(context, kind, None, follower, duration_us)
    return [first, fault_of(context.after(first), kind, None, {**follower, "but": first.name}, duration_us)]
