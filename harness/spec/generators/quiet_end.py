"""Removes from the end of a generated workload the operations that could repair a stuck coordinator.

Some simulated runs stop their faults early, at `quiet_us`, to see whether the cluster recovers unaided. But a member
that joins or leaves starts a new rebalance, and a new producer ends the open transaction of its id. Both hide a
coordinator that is stuck. So from that time on, the clients only write, read and commit.

The recovery period begins at `times.heal_us`, and its operations have the field `quiet`. "load" is ordinary traffic,
which is dropped once the cluster has recovered. "service" marks the closing tests that everything works again, which
begin by `services_us`.
"""

from operator import attrgetter

from fencepost.harness.spec.generators.clients import Operations, membership, services_us
from fencepost.harness.spec.timing import Phases
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.kernel.randomness import Stream

_STEADY = ("produce", "poll", "commit-offsets", "fetch-offsets", "list-offsets")
#: With one of these fields, an operation changes a group or a producer, or overwrites offsets.
_DISTURBING = ("restart", "busy_us", "second_consumer", "offsets", "protocol")


def falling_quiet(
    operations: Operations, rng: Stream, quiet_us: int, client: ClientConfig, times: Phases
) -> Operations:
    """Return the workload with only half of its steady load from `quiet_us` on, sorted by time.

    Members that would leave their group after max.poll.interval.ms poll often enough to stay.
    """
    kept = [
        operation
        for operation in operations
        if operation.at_us < quiet_us
        or operation.quiet == "service"
        or operation.retry  # administration that must succeed, such as the removal of a DENY ACL
        or (_is_steady(operation) and rng.chance(1, 2))
    ]
    # Repeat each client's last ordinary poll until the closing tests, without its marks of the recovery period.
    polls = {operation.client: operation for operation in operations if operation.f == "poll" and _is_steady(operation)}
    interval_us = max(client.max_poll_interval_us // 2, client.heartbeat_interval_us)
    for last in polls.values():
        poll = last.without("quiet", "pause_us")
        for at_us in range(quiet_us + rng.below(interval_us), services_us(times), interval_us):
            kept.append(poll | Op(at_us=at_us) | (Op(quiet="load") if at_us >= times.heal_us else Op()))
    return sorted(kept, key=attrgetter("at_us"))


def _is_steady(operation: Op) -> bool:
    """Whether the operation is ordinary traffic, which changes no group's members and replaces no producer."""
    # A poll with another group, topics or instance id than the client's usual ones would cause a rebalance.
    keeps_membership = operation.f != "poll" or operation | membership(operation.client) == operation
    return operation.f in _STEADY and keeps_membership and operation.only(*_DISTURBING) == Op()
