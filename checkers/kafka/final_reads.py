"""Decides whether an acknowledged write may go without a final read.

The header says beforehand what the clients will read at the end. If such a read is missing or has failed, the history
must show why. Example: broker 3 stays down, and it was the only replica of orders-0 in the ISR.

The checkers that account for each acknowledged write ask here. A `Reason` lets them leave the write out; without one,
the run cannot be VALID.
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.rule import INTACT_RECORDS
from fencepost.checkers.policy.causes import NO_CAUSE, NO_FINAL_READ, Reason
from fencepost.checkers.policy.policy import Finding
from fencepost.checkers.state.basis import basis_of
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header


def why_records_unread(header: Header, state: SharedState, partition: str) -> Reason | None:
    """Return why no final read of a partition has succeeded, or None if one had to."""
    is_announced = header.final_reads is None or partition in header.final_reads
    if not is_announced:
        return NO_FINAL_READ
    return _why_unavailable(header, state, partition)


def why_offset_unread(header: Header, state: SharedState, group: str, partition: str) -> Reason | None:
    """Like `why_records_unread`, for a group's offset of a partition."""
    is_announced = header.final_offsets is None or partition in header.final_offsets.get(group, ())
    if not is_announced:
        return NO_FINAL_READ
    return _why_unavailable(header, state, state.metadata.home(OFFSETS_TOPIC, group))


def why_offline(header: Header, state: SharedState, partition: str) -> Reason | None:
    """Return why whole Kafka cannot serve a partition, or None. The rules about logs still check its records."""
    return _why_unavailable(header, state, partition) if header.is_tapped else None


def _why_unavailable(header: Header, state: SharedState, partition: str) -> Reason | None:
    """Return why the nodes that survive the faults cannot serve a partition, or None if they can."""
    survivors = Survivors(header, state)
    is_polled = header.is_real_kafka and not header.is_tapped
    cause = survivors.seen_unavailable(partition) if is_polled else survivors.unreadable(partition)
    if cause.reason is not None:
        return cause.reason
    # Ask whether a catastrophic fault would explain missing records of this partition after the last event.
    at_the_end = Finding(
        NO_CAUSE,
        assumes=INTACT_RECORDS,
        events=(NEVER,),
        basis=basis_of(state, ClaimKind.RECOVERY, [partition]),
        is_about_recovery=True,
    )
    return state.policy.decide(at_the_end).reason
