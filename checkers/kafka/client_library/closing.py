"""Checks that closing a client ends in time, whatever state the cluster is in.

*ProducerCloses*, *ConsumerCloses*, *PipelineCloses.* A close may take its timeout and 3 s more. Without a timeout, a
producer that has no open send gets 10 s, the longest timeout of its job. A consumer gets 30 s, Java's default, if
the cluster is down for all that time. Any other close must only return after the faults. Only the seconds in which the
driver printed `alive` count, so a busy machine does not break the rule.
"""

from fencepost.checkers.core.details import Details
from fencepost.checkers.kafka.application.recovery_timeout import end_of
from fencepost.checkers.kafka.client_library.facts import TRANSACTION_TIMEOUT_MS
from fencepost.checkers.kafka.client_library.reports import Instance, LibraryCall, LibraryComparison, Reports
from fencepost.checkers.kafka.client_library.rules import CLOSES, DriverRole
from fencepost.checkers.kafka.guarantees.damage import NO_BLAME, Damage
from fencepost.histories.text.durations import SECOND_US, rough_duration, seconds
from fencepost.histories.vocabulary import DriverCall, DriverReturn, DriverSend

_MARGIN_US = 3 * SECOND_US
#: The limit for closing a consumer without a timeout.
UNTIMED_CONSUMER_US = 30 * SECOND_US


def closes_of(instance: Instance) -> list[tuple[DriverCall, LibraryCall]]:
    """Return each call that closes a client, as (the event of its start, the call)."""
    return [(call.begin, call) for call in instance.calls if isinstance(call.begin, DriverCall) and call.begin.is_close]


def has_closed_under_fault(reports: Reports, role: DriverRole) -> bool:
    """Return whether a close began after a fault had. A client that the fault blocks can be closed only afterwards."""
    faults = [fault.event for fault in reports.wire.faults.values()]
    begins = [begin for instance in reports.of_role(role) for begin, _ in closes_of(instance)]
    return any(fault.index < begin.index for fault in faults for begin in begins)


def compare_closes(reports: Reports, role: DriverRole, result: LibraryComparison) -> None:
    """Report the first call of `close` in each instance that took too long."""
    for instance in reports.of_role(role):
        for begin, call in closes_of(instance):
            end_us = reports.facts.checked_us if call.end is None else call.end.time_us
            limit_us = _limit_us(reports, instance, begin)
            if limit_us is None or _was_paused(reports, begin, end_us):
                continue
            running_us = SECOND_US * sum(begin.time_us < alive_us <= end_us for alive_us in instance.alive_us)
            is_late = min(running_us, end_us - begin.time_us) > limit_us + _MARGIN_US + _callbacks_us(
                instance, begin, end_us
            )
            if is_late or isinstance(call.end, DriverReturn):
                result.compared[CLOSES[role]] += 1
            if is_late:
                given = f"a timeout of {rough_duration(limit_us)}"
                if begin.timeout_ms is None:
                    given = (
                        "nothing to send" if role is DriverRole.PRODUCER else "no timeout, while the cluster was down"
                    )
                how = "took" if isinstance(call.end, DriverReturn) else "had not returned after"
                what = (
                    f"At {seconds(begin.time_us)} the {role} called {begin.method} with {given}. "
                    f"It {how} {rough_duration(end_us - begin.time_us)}"
                )
                damage = Damage(what, NO_BLAME, begin, details=Details(symptom=(begin.method,)))
                result.add_if_on_time(reports, CLOSES[role], damage)
                break


def _limit_us(reports: Reports, instance: Instance, close: DriverCall) -> int | None:
    if close.timeout_ms is not None:
        return 1000 * close.timeout_ms
    if reports.facts.has_own_timeouts:
        return None
    if instance.role is DriverRole.CONSUMER:
        # Once the cluster serves again, a close that hangs is a lack of progress.
        before = [serves for time_us, serves in reports.facts.serving if time_us <= close.time_us]
        during = [
            serves for time_us, serves in reports.facts.serving if 0 < time_us - close.time_us <= UNTIMED_CONSUMER_US
        ]
        return None if any([*before[-1:], *during]) else UNTIMED_CONSUMER_US
    sends = (call for call in instance.calls if isinstance(call.begin, DriverSend) and call.begin.index < close.index)
    is_idle = instance.role is DriverRole.PRODUCER and all(send.end and send.end.index < close.index for send in sends)
    return 1000 * TRANSACTION_TIMEOUT_MS if is_idle else None


def _callbacks_us(instance: Instance, close: DriverCall, end_us: int) -> int:
    """Return how long the driver's callbacks took during a `close`, which does not count against the library.

    A commit in a callback is the driver's own call, and has its own timeout.
    """
    inner = (call for call in instance.calls if close.index < call.begin.index and call.begin.time_us < end_us)
    return sum(min(end_us, call.end.time_us if call.end else end_us) - call.begin.time_us for call in inner)


def _was_paused(reports: Reports, close: DriverCall, end_us: int) -> bool:
    """Whether a fault has paused the process during a `close`.

    Its `alive` lines cannot show that, because a timer may make up for the missed ones.
    """
    wire = reports.wire
    host = wire.app_header.hosts[close.instance]
    pauses = (fault for fault in wire.faults.values() if fault.event.f == "pause" and fault.event.node == host)
    return any(pause.event.time_us <= end_us and close.time_us <= end_of(pause, wire) for pause in pauses)
