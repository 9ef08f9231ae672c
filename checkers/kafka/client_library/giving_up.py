"""Checks that a library neither aborts its process, nor gives up after a single retriable error.

The library runs inside a *driver*, a small program that prints its calls and errors; `reports` has those lines beside
the requests. A driver's own crash is not held against the library. An abort is, if it came inside a call of the library
or after a fault.

The second check applies only to a run whose single fault is one retriable error. The library must retry then, and so
may neither fail a send nor report a fatal error.
"""

import re

from fencepost.checkers.core.details import Details
from fencepost.checkers.kafka.client_library.reports import Comparison, Instance, Reports
from fencepost.checkers.kafka.client_library.rules import RETRIES, SURVIVES, Feature, Role
from fencepost.checkers.kafka.guarantees.damage import NO_BLAME, Damage
from fencepost.histories.durations import seconds
from fencepost.histories.vocabulary import DriverError, DriverSendResult

#: The signals with which a process ends itself, and whose numbers are the same on all systems.
_ABORTS = {4: "SIGILL", 6: "SIGABRT", 8: "SIGFPE", 11: "SIGSEGV"}
#: A shell reports a signal as this plus its number.
_SHELL_OFFSET = 128


def abort_of(reports: Reports, instance: Instance) -> Damage | None:
    """Return the crash of a driver if it is the library's: that was at work, and in a call or under a fault."""
    # A driver that never sent a request may just be broken, except in a short run with one chosen error (a case).
    if instance.crash is None or not (instance.has_requests or reports.facts.is_case):
        return None
    crash, methods = instance.crash  # the exit, and the library's methods that had not returned
    name = _ABORTS.get(-crash.code if crash.code < 0 else crash.code - _SHELL_OFFSET)
    is_after_fault = any(one.event.index < crash.index for one in reports.wire.faults.values())
    if name is None or not (methods or is_after_fault):
        return None
    where = f" in {methods[-1]}" if methods else ""
    what = f"At {seconds(crash.time_us)} the {instance.role} aborted with {name}{where}"
    return Damage(what, NO_BLAME, crash, details=Details(symptom=(name, *methods[-1:])))


def error_kind(library_message: str | None) -> str:
    """Return a library's error without its ids, offsets and times. The driver reports only its text."""
    return re.sub(r"\d[\d.,]*", "", library_message or "")


def compare_endurance(reports: Reports, role: Role, result: Comparison) -> None:
    """Add the findings about a role's aborts, and about its answer to the run's only error."""
    fault = next((one.event for one in reports.wire.faults.values()), None)
    for instance in reports.of_role(role):
        if (abort := abort_of(reports, instance)) is not None:
            result.findings.append((SURVIVES[role], abort))
        if abort is not None or instance.crash is None:
            result.compared[SURVIVES[role]] += 1
        if fault is None or reports.facts.why_not_applicable(RETRIES[role]):
            continue
        result.compared[RETRIES[role]] += 1
        if (error := _fatal_error(reports, instance, fault.index)) is None:
            continue
        how = "gave up" if isinstance(error, DriverError) else "failed a send"
        what = f"{role} {how} after one retriable error ({reports.facts.retriable_error}): {error.message}"
        if reports.wire.facts.environment_gap:
            result.gaps.append(f"the {what}, but {reports.wire.facts.environment_gap}")
        else:
            details = Details(symptom=(error.f, str(reports.facts.retriable_error), error_kind(error.message)))
            damage = Damage(f"The {what}", NO_BLAME, error, [fault.index], details=details)
            result.findings.append((RETRIES[role], damage))


def _fatal_error(reports: Reports, instance: Instance, since: int) -> DriverError | DriverSendResult | None:
    """Return the first failed send or fatal error from the event with the index `since` on.

    If the library cannot pass group metadata to a transaction, the pipeline's driver itself gives up after a rebalance.
    Its fatal error then counts only if another error came before it.
    """
    may_be_own = instance.role is Role.PIPELINE and Feature.GROUP_METADATA in reports.facts.unsupported
    has_cause = not may_be_own
    for error in instance.errors:
        if error.index < since or error.time_us > reports.facts.checked_us:
            continue
        if isinstance(error, DriverSendResult):
            return error
        if not (isinstance(error, DriverError) and error.is_fatal):
            has_cause = True
        elif has_cause:
            return error
    return None
