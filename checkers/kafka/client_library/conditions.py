"""Decides whether the faults before a moment were a *short retriable condition*, which a library must outlast.

They are if each only makes a client try again, and if together they have lasted less than any of the driver's timeouts.
Only the time up to that moment counts: a library may not give up in the first second of a long outage either.
"""

from itertools import pairwise

from fencepost.checkers.kafka.application.recovery_timeout import end_of
from fencepost.checkers.kafka.client_library.reports import Reports
from fencepost.checkers.kafka.client_library.rules import DriverRole
from fencepost.histories.vocabulary import Injected

SHORT_US = 2_500_000
#: A client may learn this long after a fault what it has cost, such as its session or its transaction.
AFTERMATH_US = 15_000_000
#: These break connections or move leaders, and leave no request waiting.
_OF_SERVERS = ("kill", "shutdown")
_OTHERS = ("reset", "close-idle", "evict-fetch-sessions", "stale-metadata", "reassign-partition", "elect-leader")


def short_condition(reports: Reports, role: DriverRole, time_us: int) -> list[Injected]:
    """Return the recent faults that concern a client, if all are retriable and shorter than its timeouts; else none."""
    wire, since_us = reports.wire, time_us - AFTERMATH_US
    others = [
        host for host, host_role in zip(wire.app_header.hosts, reports.facts.roles, strict=False) if host_role != role
    ]
    recent = [
        fault
        for fault in wire.faults.values()
        if fault.event.time_us <= time_us and end_of(fault, wire) >= since_us and fault.event.node not in others
    ]
    changes = [*(change for change in reports.facts.serving if change[0] < time_us), (time_us, True)]
    spans_us = [(start, end) for (start, serves), (end, _) in pairwise(changes) if not serves and end >= since_us]
    spans_us += [(window.event.time_us, min(time_us, end_of(window, wire))) for window in recent]
    total_us = reached_us = 0
    for start_us, end_us in sorted(spans_us):
        total_us += max(0, end_us - max(start_us, reached_us))
        reached_us = max(reached_us, end_us)
    faults = [window.event for window in recent]
    return faults if total_us <= SHORT_US and all(_is_retriable(reports, fault) for fault in faults) else []


def condition_name(fault: Injected) -> str:
    """Return `REQUEST:ERROR` for an injected error, and the kind of any other fault."""
    return fault.f if fault.answers_with is None else f"{fault.request}:{fault.answers_with}"


def _is_retriable(reports: Reports, fault: Injected) -> bool:
    facts = reports.facts
    if fault.answers_with is not None:
        is_late = fault.delay_us >= SHORT_US
        return condition_name(fault) in facts.retriable and not (is_late or facts.documents(condition_name(fault)))
    # Such a fault can lead to any retriable error, also to one that the library documents as fatal.
    is_mild = fault.f in _OTHERS or (fault.f in _OF_SERVERS and fault.node not in reports.wire.app_header.hosts)
    return is_mild and not facts.documented
