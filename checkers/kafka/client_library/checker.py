"""Checks a Kafka client library: did it tell its user the truth, and did it go on after the faults?

For each role, the driver's lines are compared with the requests that the cluster got, and with the final logs.

A finding is a violation only if it must be the library's fault. If the driver broke the line protocol or has wrong
settings, or if the cluster itself lost records, the result is a gap instead. So is a guarantee for which nothing was
compared, except in a case of the sweep.

`Reports` has the printed lines, and as `wire` the requests, logs and faults that the cluster saw. A `Damage` is a
finding with the party to blame. Each role has a claim, to which `turn_to` directs the counts and gaps that follow.
"""

from collections.abc import Iterator
from dataclasses import replace

from fencepost.checkers.core.claims import ClaimId, ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application.known_bugs import Suspect
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource, View
from fencepost.checkers.kafka.client_library.assignments import compare_assignments
from fencepost.checkers.kafka.client_library.closing import compare_closes, has_closed_under_fault
from fencepost.checkers.kafka.client_library.consumer import compare_consumers
from fencepost.checkers.kafka.client_library.facts import OUTPUT, PRODUCED, TOPICS, partitions_of
from fencepost.checkers.kafka.client_library.giving_up import abort_of, compare_endurance, error_kind
from fencepost.checkers.kafka.client_library.known_bugs import bug_of_stall, bug_of_write
from fencepost.checkers.kafka.client_library.producer import compare_producer
from fencepost.checkers.kafka.client_library.progress import Period, RemainingWork, Wait, periods
from fencepost.checkers.kafka.client_library.reports import LibraryComparison, Reports
from fencepost.checkers.kafka.client_library.rules import (
    DUPLICATE_SEND,
    FAILS_OVER,
    GUARANTEES,
    LOST_SEND,
    RECOVERS,
    RETRIES,
    RETURNED,
    SEND_ORDER,
    DriverRole,
)
from fencepost.checkers.kafka.client_library.transactions import compare_transactions
from fencepost.checkers.kafka.guarantees.damage import Damage, Party
from fencepost.checkers.kafka.guarantees.duplicates import find_duplicates
from fencepost.checkers.kafka.guarantees.losses import explain_losses, find_losses
from fencepost.checkers.policy.causes import DELAYED_END, NO_CAUSE
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import rough_duration, seconds
from fencepost.histories.vocabulary import AppFetch, QuietEnd


class ClientLibrary(BaseChecker):
    """Checks what a client library has reported against the requests and the logs.

    It blames the library only if the driver kept to its protocol and the cluster kept its records.
    """

    name = "client-library"
    targets = (HistorySource.SIMULATION, HistorySource.RELAYED_KAFKA)
    rules = tuple(GUARANTEES)
    views = (View.WHOLE,)
    consumes = Reports.CONSUMES
    consumes_faults = True

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.client is not None

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._reports = Reports(header, state)
        self._facts = self._reports.facts
        self._end: Event | None = None
        #: The findings in the requests themselves that are the library's fault. They say what it did wrong.
        self._mistakes: list[tuple[Rule, Damage]] = []

    def feed(self, event: Event) -> None:
        if isinstance(event, QuietEnd):
            self._end = event
        self._reports.take(event)

    def finish(self) -> Result:
        self._reports.wire.app_header.leave_open(self.claims)
        roles = [role for role in DriverRole if self._facts.instances(role)]
        if self._end is None:
            self.gap("the run has no final logs")
        elif (damage := next(self._damage_by_the_cluster(), None)) is not None:
            self.gap(f"the library was not checked, because it is not the cause of this: {damage.what}. {damage.blame}")
        else:
            for role in roles:
                self.turn_to(ClaimId(ClaimKind.CLIENT_LIBRARY, role.value))
                if self._has_kept_the_protocol(role):
                    self._check_role(role, self._end)
        # A violation or a gap ends a run early. A run that all faults have missed has that gap from the suite.
        is_missed = self.header.scheduled_faults and not self._reports.wire.faults
        is_whole = not (self.has_gaps or self.violations or is_missed)
        for role in roles:
            claim = self.turn_to(ClaimId(ClaimKind.CLIENT_LIBRARY, role.value))
            if claim.comparisons:
                claim.covers.append(f"the {role}")
            if is_whole:
                self._demand_guarantees(role)
        return super().finish()

    def _demand_guarantees(self, role: DriverRole) -> None:
        """Make the verdict UNKNOWN if a guarantee of this client applies and was never tested."""
        if self._facts.must_close and not has_closed_under_fault(self._reports, role):
            self.gap(f"the {role} was not closed after the fault had begun", GapKind.FAULT_MISSED)
        for rule, guarantee in GUARANTEES.items():
            # Only some runs have a fault that is short enough to demand a retry.
            is_due = rule is RECOVERS[role] or not (self._facts.is_case or rule is RETRIES[role])
            is_due &= guarantee.usage is None
            if guarantee.role is role and is_due and self._applies(rule) and not self.checks_of(rule):
                what = f"{rule.name} was not checked ({role}: {guarantee.title})"
                self.gap(f"{what}, because the driver reported nothing for it")

    def _applies(self, rule: Rule) -> bool:
        is_about_faults = rule in (*RECOVERS.values(), *FAILS_OVER.values())
        return self._facts.why_not_applicable(rule) is None and (self._facts.has_faults or not is_about_faults)

    def _damage_by_the_cluster(self) -> Iterator[Damage]:
        """Yield the losses and duplicates that the cluster or a setting has caused. Remember those of the library."""
        wire = self._reports.wire
        for topic in TOPICS:
            partitions = wire.of_topics([topic])
            logs = [(partition, partition.log) for partition in partitions if partition.log is not None]
            findings = [
                (DUPLICATE_SEND, damage) for damage in find_duplicates(logs, wire, counts_restarts=False).damage
            ]
            findings += [
                (LOST_SEND, damage)
                for partition in partitions
                for damage in explain_losses(partition, find_losses(partition).lost, wire)
            ]
            for rule, damage in findings:
                party = damage.blame.party
                if party is Party.LIBRARY:
                    self._mistakes.append((rule, damage))
                elif party is Party.CLUSTER or (rule is LOST_SEND and party is not Party.PROTOCOL):
                    yield damage

    def _has_kept_the_protocol(self, role: DriverRole) -> bool:
        """Return whether the test driver's output can be trusted, and make the verdict UNKNOWN for its own failures.

        What a driver has printed before a crash can still be compared.
        """
        numbers = self._facts.instances(role)
        is_sound = True
        for number in numbers:
            instance, who = self._reports.instances[number], f"the driver (instance {number}, the {role})"
            if instance.nonsense is not None:
                self.gap(f"{who} broke the protocol: {instance.nonsense}", GapKind.COMMAND_FAILED)
                is_sound = False
            elif instance.crash is not None and not (instance.internal_error or abort_of(self._reports, instance)):
                crash, methods = instance.crash
                how = f"exited with code {crash.code}" if crash.code >= 0 else f"was ended by signal {-crash.code}"
                how += "".join(f" in {method}" for method in methods[-1:])
                self.gap(
                    f"{who} {how} at {seconds(crash.time_us)}; it must run until it is stopped", GapKind.COMMAND_FAILED
                )
        if (
            is_sound
            and not self._facts.is_case
            and not any(instance.has_requests for instance in self._reports.of_role(role))
        ):
            self.gap(f"the driver did not work as a {role}: the cluster got no such request from it")
            return False
        return is_sound

    def _check_role(self, role: DriverRole, end: Event) -> None:
        reports = self._reports
        if role is DriverRole.PIPELINE:
            comparison = compare_transactions(reports, end)
        else:
            comparison = (compare_producer if role is DriverRole.PRODUCER else compare_consumers)(reports)
        self._leave_out_wrong_settings(role, comparison)
        compare_endurance(reports, role, comparison)
        compare_closes(reports, role, comparison)
        if role is DriverRole.CONSUMER:
            compare_assignments(reports, comparison)
        for gap in comparison.gaps:
            self.gap(gap)
        for rule in filter(self._applies, comparison.compared):
            self.compared(rule, comparison.compared[rule])
        for rule, damage in comparison.findings:
            if self._applies(rule):
                self._report_finding(rule, damage)
        if not any(instance.crash for instance in reports.of_role(role)):
            self._check_progress(role)

    def _report_finding(self, rule: Rule, damage: Damage) -> None:
        """Report a violation by the library, with its cause if the Kafka requests show one."""
        # Of many duplicates, the two findings may each begin with another record.
        mistakes = (
            candidate
            for mistake_rule, candidate in self._mistakes
            if mistake_rule is rule
            and (
                set(candidate.others) <= set(damage.others)
                or (rule is DUPLICATE_SEND and candidate.key in partitions_of(PRODUCED))
            )
        )
        mistake = next(mistakes, None)
        bug = None
        if mistake is not None:
            details = Details(symptom=("wrong-request",))
            damage = damage._replace(what=f"{damage.what}. {mistake.blame.statement}", details=details)
            bug = bug_of_write(self._reports, rule, mistake)
        if not self._reports.wire.faults:
            damage = damage._replace(what=f"{damage.what}. No fault was injected, so check the driver too")
        self._report(rule, damage, bug)

    def _leave_out_wrong_settings(self, role: DriverRole, comparison: LibraryComparison) -> None:
        """Make the verdict UNKNOWN, not INVALID, for the findings that the test driver's own settings explain."""
        partitions = [self._reports.partition(key) for topic in (PRODUCED, OUTPUT) for key in partitions_of(topic)]
        sends = [send for partition in partitions if partition.topic == PRODUCED for send in partition.sends]
        reads = (read.answer for partition in partitions if partition.topic == OUTPUT for read in partition.reads)
        is_plain = bool(sends) and not any(send.is_idempotent for send in sends)
        if role is DriverRole.PRODUCER and self._applies(DUPLICATE_SEND) and is_plain:
            rules, why = [DUPLICATE_SEND, SEND_ORDER], "the producer did not use idempotence"
        elif role is DriverRole.CONSUMER and any(
            isinstance(read, AppFetch) and not read.read_committed for read in reads
        ):
            rules, why = [RETURNED], "the consumer did not fetch with read_committed"
        else:
            return
        comparison.gaps.append(f"{why}; correct the driver's settings, or list the feature as unsupported")
        comparison.findings = [finding for finding in comparison.findings if finding[0] not in rules]
        for rule in rules:
            del comparison.compared[rule]

    def _check_progress(self, role: DriverRole) -> None:
        """Check that a client made progress in the last period without faults, and in the last with one broker down.

        In a period, every partition has a leader and enough replicas. A `RemainingWork` has what the role had not done
        by its end (`waits`). Its `stall` is a wait that has reached the time limit.
        """
        all_periods = periods(self._reports, self._facts.serving, self._facts.checked_us)
        last = {(RECOVERS if period.outage is None else FAILS_OVER)[role]: period for period in all_periods}
        first_fault_us = min((fault.event.time_us for fault in self._reports.wire.faults.values()), default=NEVER)
        for rule, period in last.items():
            remaining = RemainingWork(self._reports, role, period)
            if remaining.stall is not None:
                self._on_stall(rule, remaining, remaining.stall)
            elif remaining.is_done and self._applies(rule) and first_fault_us <= period.start_us:
                self.compared(rule)
            elif (
                period.end_us - period.start_us >= remaining.limit_us and not remaining.is_done and not remaining.waits
            ):
                self.gap(
                    f"the {role} was not tested {_when(period)}: the driver did not start, or got or sent no records"
                )

    def _on_stall(self, rule: Rule, remaining: RemainingWork, stall: Wait) -> None:
        """Report a stall as a violation, or as UNKNOWN if the machine, the driver or another client may cause it."""
        period = remaining.period
        wire = self._reports.wire
        what = (
            f"The {remaining.role} did not go on {_when(period)}: {stall.what} in "
            f"{rough_duration(period.end_us - stall.since_us)}"
        )
        if wire.app_header.environment_gap:
            gap: str | None = wire.app_header.environment_gap
        elif not self._applies(rule) or not wire.faults:
            gap = "no fault was injected, so check the driver first"
        else:
            gap = remaining.why_not_the_library(stall)
        errors = [
            instance.errors[-1]
            for instance in remaining.instances
            if stall.instance in (None, instance) and instance.errors
        ]
        error = max(errors, default=None)
        last_error = "" if error is None else f". Its last error, at {seconds(error.time_us)}: {error.message}"
        if gap is not None:
            kind = GapKind.ENVIRONMENT if wire.app_header.environment_gap else GapKind.UNFINISHED
            self.gap(f"{what[0].lower()}{what[1:]}, but {gap}{last_error}", kind)
            return
        served = f". Every partition had a leader and enough replicas from {seconds(period.start_us)} on"
        others = [event.index for event in (period.outage, error) if event is not None]
        # A call that hangs is often the cause, but has begun a little after the wait for its result.
        call = None if stall.instance else next((wait for wait in remaining.waits if wait.instance), None)
        symptom = [stall.action]
        if call is not None:
            what += f"; {call.what}"
            symptom.append(call.action)
        if error is not None:
            symptom.append(error_kind(error.message))
        damage = Damage(
            what + served + last_error,
            Party.LIBRARY.blamed(),
            stall.event,
            others,
            stall.key or remaining.role,
            details=Details(symptom=tuple(symptom)),
        )
        self._report(rule, damage, bug_of_stall(self._reports, remaining, damage))

    def _report(self, rule: Rule, damage: Damage, bug: Suspect | None) -> None:
        """Report a violation, unless it comes from a known bug that the user has accepted."""
        if bug is None:
            # No library can prevent a flaw of the protocol.
            cause = damage.cause._replace(reason=DELAYED_END) if damage.cause.is_flaw else NO_CAUSE
            self.report(
                rule, damage.what, damage.event, damage.others, key=damage.key, cause=cause, details=damage.details
            )
        elif bug.name in self._reports.wire.app_header.accepted:
            self.gap(bug.set_aside, GapKind.ACCEPTED)
        else:
            known = len(self.violations)
            self.report(
                rule, f"{damage.what}. {bug.blame}", damage.event, damage.others, key=damage.key, details=damage.details
            )
            self.violations[known:] = [replace(violation, client_bug=bug.name) for violation in self.violations[known:]]


def _when(period: Period) -> str:
    return "after the faults" if period.outage is None else f"while broker {period.outage.node} stayed down"
