"""Checks that a library neither breaks down, nor gives up when it should retry.

`reports` has the driver's calls and errors beside the requests. A driver's own crash is not held against the library.
An abort is, if it came inside a call of the library or after a fault. So is a programming error that the driver has
traced to the library, even if the work goes on.

After a single retriable error, or a short retriable condition (`conditions`), the library may neither fail a send nor
report a fatal error. With its defaults or short deadlines it may fail sends. A fatal error just after a retriable one
is then a violation if one retry would have been enough, and otherwise a gap.
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

from fencepost.checkers.core.details import Details
from fencepost.checkers.kafka.application.recovery_timeout import end_of
from fencepost.checkers.kafka.client_library.conditions import AFTERMATH_US, SHORT_US, condition_name, short_condition
from fencepost.checkers.kafka.client_library.facts import GROUPS, REQUEST_TIMEOUT_MS, TRANSACTION_TIMEOUT_MS
from fencepost.checkers.kafka.client_library.reports import Instance, LibraryComparison, Reports
from fencepost.checkers.kafka.client_library.rules import RETRIES, SURVIVES, DriverRole, Feature
from fencepost.checkers.kafka.guarantees.damage import NO_BLAME, Damage
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import DriverError, DriverSendResult, DriverStart

#: The signals with which a process ends itself, and whose numbers are the same on all systems.
_ABORTS = {4: "SIGILL", 6: "SIGABRT", 8: "SIGFPE", 11: "SIGSEGV"}
#: A shell reports a signal as this plus its number.
_SHELL_OFFSET = 128
#: An injected error that has ended within this time has met no retry.
_ONE_ANSWER_US = 5_000


class _Surrender(NamedTuple):
    """The error with which a client has given up, and the start of its process."""

    start: DriverStart
    error: DriverError | DriverSendResult


def abort_of(reports: Reports, instance: Instance) -> Damage | None:
    """Return a finding if the library has crashed the driver's process: inside a call, or after a fault."""
    # A driver that never sent a request may just be broken, except in a short run with one chosen error (a case).
    if instance.crash is None or not (instance.has_requests or reports.facts.is_case):
        return None
    crash, methods = instance.crash  # the exit, and the library's methods that had not returned
    name = _ABORTS.get(-crash.code if crash.code < 0 else crash.code - _SHELL_OFFSET)
    is_after_fault = any(fault.event.index < crash.index for fault in reports.wire.faults.values())
    if name is None or not (methods or is_after_fault):
        return None
    where = f" in {methods[-1]}" if methods else ""
    what = f"At {seconds(crash.time_us)} the {instance.role} aborted with {name}{where}"
    return Damage(what, NO_BLAME, crash, details=Details(symptom=(name, *methods[-1:])))


def error_kind(library_message: str | None) -> str:
    """Return a library's error without its ids, offsets and times. The driver reports only its text."""
    return re.sub(r"\d[\d.,]*", "", library_message or "")


def compare_endurance(reports: Reports, role: DriverRole, result: LibraryComparison) -> None:
    """Report a client's crashes, its library's programming errors, and the errors that it should have retried."""
    for number in reports.facts.instances(role):
        instance = reports.instances[number]
        breakdown = _internal_error(reports, instance, result) or abort_of(reports, instance)
        if breakdown is not None:
            result.findings.append((SURVIVES[role], breakdown))
        if breakdown is not None or instance.crash is None:
            result.compared[SURVIVES[role]] += 1
        if breakdown is None and not reports.facts.why_not_applicable(RETRIES[role]):
            _compare_retries(reports, number, result)


def _internal_error(reports: Reports, instance: Instance, result: LibraryComparison) -> Damage | None:
    """Return a finding for a programming error inside the library.

    Without faults and before any request, a wrong setting or the driver is the likelier cause, so that is a gap.
    """
    if (error := instance.internal_error) is None:
        return None
    what = f"{seconds(error.time_us)} the {instance.role} met a programming error inside its library: {error.message}"
    if reports.facts.has_faults or instance.has_requests:
        return Damage(f"At {what}", NO_BLAME, error, details=Details(symptom=(error_kind(error.message),)))
    result.gaps.append(f"at {what}; no fault was injected, so check the driver and its properties first")
    return None


def _compare_retries(reports: Reports, number: int, result: LibraryComparison) -> None:
    instance, single = reports.instances[number], reports.facts.retriable_error
    rule, faults = RETRIES[instance.role], [fault.event for fault in reports.wire.faults.values()]
    if not faults:
        return
    if not (single or number in reports.facts.patient):
        _compare_fatal_errors(reports, number, result)
        return
    if single or any(short_condition(reports, instance.role, fault.time_us) for fault in faults):
        result.compared[rule] += 1
    for surrender in _surrenders(reports, instance, faults[0].index):
        error = surrender.error
        causes = faults if single else short_condition(reports, instance.role, error.time_us)
        if not causes or (not single and _has_reason(reports, instance.role, surrender)):
            continue
        how = "gave up" if isinstance(error, DriverError) else "failed a send"
        names = single or ", ".join(dict.fromkeys(map(condition_name, causes)))
        condition = "one retriable error" if single else "a short retriable condition"
        what = f"{instance.role} {how} after {condition} ({names}): {error.message}"
        details = Details(symptom=(error.f, *filter(None, [single]), error_kind(error.message)))
        damage = Damage(f"The {what}", NO_BLAME, error, [cause.index for cause in causes], details=details)
        result.add_if_on_time(reports, rule, damage)
        return


def _compare_fatal_errors(reports: Reports, number: int, result: LibraryComparison) -> None:
    """Check the fatal errors of a client that may give up early, because it has default settings or short deadlines."""
    instance, wire = reports.instances[number], reports.wire
    for surrender in _surrenders(reports, instance, 0):
        error = surrender.error
        causes = short_condition(reports, instance.role, error.time_us)
        answers = [
            window
            for window in wire.faults.values()
            if window.event in causes and window.event.answers_with and error.time_us <= end_of(window, wire) + SHORT_US
        ]
        if not (answers and isinstance(error, DriverError)) or _has_reason(reports, instance.role, surrender):
            continue
        window, rule = answers[-1], RETRIES[instance.role]
        name = condition_name(window.event)
        what = f"{instance.role} gave up after a retriable error ({name}): {error.message}"
        is_single = len(causes) == 1 and end_of(window, wire) - window.event.time_us < _ONE_ANSWER_US
        if is_single and number in reports.facts.retrying:
            details = Details(symptom=(error.f, name, error_kind(error.message)))
            result.compared[rule] += 1
            result.add_if_on_time(
                reports, rule, Damage(f"The {what}", NO_BLAME, error, [window.event.index], details=details)
            )
        else:
            result.gaps.append(f"the {what}; its job's limits may allow that, so try --case {window.event.request}")
        return


def _surrenders(reports: Reports, instance: Instance, since: int) -> Iterator[_Surrender]:
    """Yield the first failed send and fatal error of each process, from the event with the index `since` on.

    If the library cannot pass group metadata to a transaction, the pipeline's driver itself gives up after a rebalance.
    Its fatal error then counts only if another error came before it.
    """
    may_be_own = instance.role is DriverRole.PIPELINE and Feature.GROUP_METADATA in reports.facts.unsupported
    start, has_cause, has_failed_send = None, False, False
    for line in sorted([*instance.errors, *(event for event in instance.reading if isinstance(event, DriverStart))]):
        if isinstance(line, DriverStart):
            start, has_cause, has_failed_send = line, not may_be_own, False
        elif start is None or line.index < since or line.time_us > reports.facts.checked_us:
            continue
        elif isinstance(line, DriverSendResult):
            if not has_failed_send:
                yield _Surrender(start, line)
            has_failed_send = True
        elif isinstance(line, DriverError) and line.is_fatal and has_cause:
            yield _Surrender(start, line)
            start = None
        else:
            has_cause = True


def _has_reason(reports: Reports, role: DriverRole, surrender: _Surrender) -> bool:
    """Whether a client may give up despite short faults: after a timeout or a rebalance, or to avoid a duplicate."""
    start, error = surrender
    if isinstance(error, DriverSendResult):
        waited_us = error.time_us - reports.sends[error.record].begin.time_us
        return waited_us >= 1000 * REQUEST_TIMEOUT_MS or Feature.IDEMPOTENCE in reports.facts.unsupported
    begins = [
        transaction.begin
        for transaction in reports.transactions.values()
        if transaction.begin.instance == error.instance
    ]
    begins_us = [begin.time_us for begin in begins if start.index < begin.index < error.index]
    if not begins_us:
        return False
    group, since_us = reports.wire.groups.get(GROUPS[role]), max(begins_us[0], error.time_us - AFTERMATH_US)
    has_rebalanced = group is not None and any(since_us < event.time_us <= error.time_us for event in group.membership)
    return has_rebalanced or error.time_us - begins_us[-1] >= 1000 * TRANSACTION_TIMEOUT_MS
