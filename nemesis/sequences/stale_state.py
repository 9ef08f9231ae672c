"""Sequences in which a node acts on state that has just become stale.

An example is a leader's view of a follower's log. Such a moment is short and leaves no trace once the update has
arrived. So each sequence delays or blocks the update, and lets the node continue.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.administration import OPERATORS_TOPICS
from fencepost.nemesis.sequences.interrupted_changes import (
    repeated_deletion,
)
from fencepost.nemesis.sequences.kraft import follower_of, hit_by

#: The workload topic whose configuration these sequences change.
_TOPIC = "orders"


def emptied_follower(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower loses power and the end of its logs, catches up, and loses power again.

    The controller unfences it before it reaches the leaders, whose responses are slow.
    """
    session_us = timing.session_timeout_us
    name = f"emptied {at_us}"
    restart_us = rng.between(500, session_us // 8)
    apart_us = restart_us + rng.between(session_us // 6, session_us // 2)
    joined = Trigger("broker.isr-committed", rng.between(1, 4), at_us + restart_us)
    return [
        Fault("power-loss", restart_us, at_us, None, follower_of(partition), name=name),
        Fault("power-loss", restart_us, None, joined, hit_by(name)),
        Fault("cut-roles", apart_us, None, joined, hit_by(name), others="brokers"),
        Fault(
            "slow",
            apart_us + session_us,
            None,
            joined,
            hit_by(name),
            others="brokers",
            direction="in",
            latency_us=rng.between(session_us // 20, session_us // 3),
        ),
    ]


def last_deletion(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Run `repeated_deletion` at the very end, when no later update can repair its effect."""
    lasts_us = timing.request_timeout_us + timing.session_timeout_us * 3 // 2
    ends_us = timing.end_us - rng.between(1, timing.session_timeout_us // 2)
    return repeated_deletion(rng, timing, partition, max(timing.begin_us, ends_us - lasts_us))


def long_absence(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower is shut down, or cut off from other brokers, until the heal. The others must go on without it."""
    if rng.chance(1, 2):
        return [Fault("shutdown", timing.end_us, at_us, None, follower_of(partition))]
    return [Fault("cut-roles", timing.end_us, at_us, None, follower_of(partition), others="brokers")]


def missed_change(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker is down while a topic is deleted and created again. It then finds the old topic's logs on its disk."""
    topic, step_us = rng.choice(OPERATORS_TOPICS), timing.session_timeout_us // 2
    return [
        Fault("create-topic", 0, at_us, None, {}, topic=topic),
        Fault("kill", rng.between(step_us * 3, step_us * 5), at_us + step_us, None, {"role": "broker"}),
        Fault("delete-topic", 0, at_us + step_us * 2, None, {}, topic=topic),
        Fault("create-topic", 0, at_us + step_us * 3, None, {}, topic=topic),
    ]
