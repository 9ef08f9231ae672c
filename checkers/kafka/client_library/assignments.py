"""Checks that a consumer does not lose its assignment without a cause.

*AssignmentKept.* Example: a commit crosses a cooperative rebalance and gets ILLEGAL_GENERATION, and the library drops
all partitions, although it is still a member. A loss has a cause if the consumer is closing, or if one of these came
in the last 15 s: a fault other than the stop of another instance, a partition without enough replicas, or a call, a
join or a pause between calls that took 4 s of the session's 6 s.
"""

from collections.abc import Iterator
from itertools import pairwise

from fencepost.checkers.kafka.application.recovery_timeout import end_of
from fencepost.checkers.kafka.client_library.closing import closes_of
from fencepost.checkers.kafka.client_library.conditions import AFTERMATH_US
from fencepost.checkers.kafka.client_library.facts import SESSION_TIMEOUT_MS
from fencepost.checkers.kafka.client_library.reports import Instance, LibraryComparison, Reports
from fencepost.checkers.kafka.client_library.rules import KEPT, DriverRole
from fencepost.checkers.kafka.guarantees.damage import NO_BLAME, Damage
from fencepost.histories.event import INVOKE
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import DriverRebalance

#: The rest of a session can go to the interval of heartbeats, or to a step's pause.
_LONG_US = 1000 * SESSION_TIMEOUT_MS - 2_000_000
_STOPS = ("kill", "shutdown", "pause")


def compare_assignments(reports: Reports, result: LibraryComparison) -> None:
    """Report the first time that each consumer loses its partitions without a cause."""
    if reports.facts.has_own_timeouts:
        return
    for instance in reports.of_role(DriverRole.CONSUMER):
        lines = [line for line in instance.reading if isinstance(line, DriverRebalance) and line.partitions]
        result.compared[KEPT] += len(lines)
        losses = (line for line in lines if line.is_lost and line.time_us <= reports.facts.checked_us)
        if (loss := next((line for line in losses if not _has_cause(reports, instance, line)), None)) is not None:
            what = (
                f"At {seconds(loss.time_us)} the consumer of instance {loss.instance} reported "
                f"{', '.join(loss.partitions)} as lost, although it had polled in time and no fault had hit it"
            )
            result.add_if_on_time(reports, KEPT, Damage(what, NO_BLAME, loss))


def _has_cause(reports: Reports, instance: Instance, loss: DriverRebalance) -> bool:
    for begin, close in closes_of(instance):
        if begin.index < loss.index and (close.end is None or loss.index < close.end.index):
            return True
    spans_us = _troubles_us(reports, instance, loss)
    return any(start_us <= loss.time_us <= end_us + AFTERMATH_US for start_us, end_us in spans_us)


def _troubles_us(reports: Reports, instance: Instance, loss: DriverRebalance) -> Iterator[tuple[int, int]]:
    """Yield the start and the end of each fault or delay for which a consumer may be removed from its group."""
    wire = reports.wire
    others = set(wire.app_header.hosts) - {wire.app_header.hosts[loss.instance]}
    for fault in wire.faults.values():
        if fault.event.f not in _STOPS or fault.event.node not in others:
            yield fault.event.time_us, end_of(fault, wire)
    for (start_us, is_serving), (end_us, _) in pairwise([*reports.facts.serving, (loss.time_us, True)]):
        if not is_serving:
            yield start_us, end_us
    calls = [call.begin for call in instance.calls if call.begin.index < loss.index]
    joins = [join for join in instance.joins if join.index < loss.index]
    waits = [*pairwise([*calls, loss]), *(pair for pair in pairwise([*joins, loss]) if pair[0].type == INVOKE)]
    yield from ((begin.time_us, end.time_us) for begin, end in waits if end.time_us - begin.time_us >= _LONG_US)
