"""When the faults of a run end, and how long the clients may then take to make progress."""

from itertools import pairwise

from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.requests import Window
from fencepost.histories.fault_traits import Trait, has_trait

#: For a client's backoff and the start of a process.
_MARGIN_MS = 10_000
#: A host without power closes no connection, so clients wait for their socket timeout, which they do not send.
_SOCKET_TIMEOUT_MS = 60_000
#: With exponential backoff and jitter, a wait can be so many times the longest before it.
_BACKOFF_GROWTH = 3
_CLUSTER_TIMEOUTS = {"kraft": "broker.session.timeout.ms", "zk": "zookeeper.session.timeout.ms"}


def end_of(window: Window, reader: ApplicationReader) -> int:
    """Return when a fault ends: by itself, or because the user has ended all faults."""
    heals_us = [time_us for time_us in reader.app_header.healed_us if time_us >= window.event.time_us]
    return max(window.held_us, min([window.end_us, *heals_us]))


def limit_us(reader: ApplicationReader) -> int:
    """Return the time within which the clients must make progress."""
    return reader.app_header.recover_within_us or 1000 * _limit_ms(reader) + backoff_us(reader)


def backoff_us(reader: ApplicationReader) -> int:
    """Return how long after the faults an instance may still wait before it repeats a refused call."""
    healed_us = retry_us = max((end_of(fault, reader) for fault in reader.faults.values()), default=0)
    for fault in reader.faults.values():
        if not has_trait(fault.event.f, Trait.MEETS_CALLS):
            continue
        refused = [call for call in reader.failed_calls if fault.event.time_us <= call.time_us <= fault.end_us]
        for caller, last in {(call.instance, call.key): call for call in refused}.items():
            life = reader.ends.lifetime(last.instance, last.index)
            times_us = [call.time_us for call in refused if (call.instance, call.key) == caller and call.index in life]
            longest_us = max((later - earlier for earlier, later in pairwise(times_us)), default=0)
            due_us = last.time_us + _BACKOFF_GROWTH * longest_us
            again_us = (
                call.time_us for call in reader.calls if call.index > last.index and (call.instance, call.key) == caller
            )
            retry_us = max(retry_us, min(due_us, next(again_us, due_us)))
    return retry_us - healed_us


def _limit_ms(reader: ApplicationReader) -> int:
    header, timeouts_ms = reader.header, reader.timeouts_ms
    names = [_CLUSTER_TIMEOUTS.get(header.mode, ""), "replica.lag.time.max.ms"]
    if reader.groups and not timeouts_ms.get("session"):
        names.append("group.consumer.session.timeout.ms")  # with KIP-848 the broker sets it
    cluster_ms = sum(int(header.properties.get(name) or 0) for name in names)
    is_silent = any(fault.event.f == "power-loss" for fault in reader.faults.values())
    return sum(timeouts_ms.values()) + cluster_ms + _MARGIN_MS + (_SOCKET_TIMEOUT_MS if is_silent else 0)
