"""Checks a real application: its writes, its progress, its pipelines, and the user's `--verify` command.

The history has the requests that the application sent, and the logs as they were at the end. The `ApplicationHeader`
adds what only the harness knows, such as which topics form a pipeline and how the processes ended. Nearly all work is
done in `finish`, one claim after another:

- Writes: each acknowledged record is in the log, once and in order.
- Progress: its consumers and producers went on after the faults.
- Pipelines: each input has one output, or the output equals that of a run without faults.
- Verification: the user's command has succeeded.

`turn_to` chooses the claim to which the following comparisons, violations and gaps belong.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.checkers.core.claims import APPLICATION, ClaimId, ClaimKind, Count
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.routing import Handler
from fencepost.checkers.kafka.application import coverage, expiry, rules
from fencepost.checkers.kafka.application.blockade import retrying_notes
from fencepost.checkers.kafka.application.groups import commit_beyond_end
from fencepost.checkers.kafka.application.outputs import OutputCheck
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.pipelines.recovery import Flow, change_in, flows_of
from fencepost.checkers.kafka.application.pipelines.share_groups import accepts_of, exhausted_inputs
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.rules import ALLOWANCES as ALLOWANCES
from fencepost.checkers.kafka.application.stopping import stalls_before_stop
from fencepost.checkers.kafka.application.writes import ApplicationWrites
from fencepost.checkers.kafka.checker import HistorySource, View
from fencepost.checkers.kafka.guarantees.damage import Damage
from fencepost.checkers.policy.causes import NOT_OBSERVED, NOTHING_TO_COMPARE
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text import flags


class Application(ApplicationWrites):
    """Checks an application's writes, progress, pipelines and `--verify`. Memory grows with the number of records."""

    name = "application"
    targets = (HistorySource.SIMULATION, HistorySource.RELAYED_KAFKA)
    rules = (
        rules.LOST,
        rules.TWICE,
        rules.ORDER,
        rules.SKIPPED,
        rules.REPEATED,
        rules.ABORTED,
        rules.PARTIAL,
        rules.EARLY_ACCEPT,
        rules.EXHAUSTED_INPUT,
        rules.KEY_ORDER,
        rules.SAME_OUTPUT,
        rules.CONSUMER_PROGRESS,
        rules.COMMIT_AHEAD,
        rules.PRODUCER_PROGRESS,
        rules.SAME_OUTCOME,
        rules.OUTPUT_ENDS,
        rules.OWN_TRANSACTIONAL_ID,
        rules.VERIFIED,
    )
    views = (View.WHOLE,)
    consumes_faults = True

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.application is not None and header.client is None

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._end: Event | None = None

    def handler_for(self, event: Event) -> Handler | None:
        return self._on_end if isinstance(event, ev.QuietEnd) else super().handler_for(event)

    def _on_end(self, event: ev.QuietEnd) -> None:
        self._end = event

    def finish(self) -> Result:
        app_header, end = self._app_header, self._end
        app_header.leave_open(self.claims)
        if end is None:
            self.gap("the run has no final logs")
            return super().finish()
        losses = self._check_own_writes()
        if app_header.lacks_feature:
            # Its reads are unknown, and the feature's errors can explain any stall, missing output or failed check.
            return super().finish()
        progress = self._check_progress(end)
        accounts = OutputCheck(self).run(progress, end)
        flows = list(flows_of(accounts, progress))
        self._check_flows(flows, progress, end)
        self._note_expiry()
        self._note_untried_order()
        self.notes += retrying_notes(self.reader)
        self._check_exhausted(accounts)
        self._check_verification(progress, end)
        whole = self.turn_to(ClaimId(ClaimKind.COMPLETE_RUN))
        whole.limits += coverage.not_covered(self.reader, losses, progress)
        if any(accepts_of(account).unchecked for account in accounts):
            whole.limits.append("whether each record was accepted only after its output was durable (NoEarlyAccept)")
        has_read = any(group_lag.advances for group_lag in progress.group_lags) and app_header.ended_us is not None
        has_checked = (
            coverage.own_records(losses)
            or has_read
            or accounts
            or self.reader.effects.states
            or app_header.verified is not None
        )
        if not (has_checked or self.has_gaps or self.violations):
            self.gap(
                "the application wrote no acknowledged record and consumed none in a group, so there was nothing "
                f"to check; if its work is outside Kafka, give {flags.VERIFY}"
            )
        topics = {partition.topic for partition in self.reader.finish()} | {
            destination for pipeline in self.reader.effects.pipelines for destination in pipeline.places
        }
        self.notes += [
            f"{flags.allow(text)} has no effect, because there is no such topic"
            for text in app_header.allow
            if text.partition(":")[2] not in ("", *topics)
        ]
        return replace(
            super().finish(),
            outcomes=[outcome_count for account in accounts for outcome_count in account.counts()],
            routes={flow.name: flow.routes for flow in flows},
        )

    def _note_untried_order(self) -> None:
        for topic in coverage.without_repeated_keys(self.reader):
            what = f"no key of {topic} was repeated, so the order within a key was not tried"
            self.notes.append(Note.of(NoteKind.UNIQUE_KEYS, topic, what))

    def _note_expiry(self) -> None:
        """Report the records that retention deleted before the application had read them.

        An expired input makes the verdict UNKNOWN, unless `--allow skips` accepts it. Any other record gives a note.
        """
        self.turn_to(ClaimId(ClaimKind.RECOVERY, APPLICATION))
        for unread in expiry.unread_records(self.reader):
            if unread.is_input and not self.violations and not self._app_header.allows(rules.SKIPPED, unread.topic):
                self.gap(f"{unread}. {expiry.advice_for(unread.deletion)}, or accept this with {flags.allow('skips')}")
            else:
                self.notes.append(Note.of(NoteKind.EXPIRED, unread.topic, str(unread)))

    def _check_exhausted(self, accounts: Sequence[Account]) -> None:
        """Report the records that a share group has dropped at its limit of deliveries."""
        self.compared(rules.EXHAUSTED_INPUT, len(self.reader.shared))
        dropped = list(exhausted_inputs(self.reader, accounts))
        # Input that Fencepost has made unusual on purpose may be dropped.
        if sum(records for _, records in dropped) <= len(self._app_header.droppable):
            self.notes += [damage.what for damage, _ in dropped]
        else:
            for damage, _ in dropped:
                self.found(rules.EXHAUSTED_INPUT, damage)

    def _check_verification(self, progress: ApplicationProgress, end: Event) -> None:
        app_header = self._app_header
        if app_header.verified is None:
            return
        claim = self.turn_to(ClaimId(ClaimKind.VERIFY))
        claim.covers.append("the test's assertions" if app_header.is_assertion else format(flags.VERIFY))
        self.compared(rules.VERIFIED)
        if app_header.verified == 0:
            return
        failed = f"command of {flags.VERIFY} exited with code {app_header.verified}"
        has_work_left = any(group_lag.left and group_lag not in progress.unseen for group_lag in progress.group_lags)
        if app_header.halted_by is not None:
            # It has rightly exited at a record that it cannot write, so the rest of its input has no output.
            claim.waive(NOT_OBSERVED.name)
        elif app_header.was_stopped and has_work_left:
            why = f"the application was stopped before it had caught up; use {flags.UNTIL_CAUGHT_UP}"
            self.gap(f"the {failed}, but {why}", GapKind.UNFINISHED)
        elif app_header.environment_gap:
            self.gap(f"the {failed}, but {app_header.environment_gap}", GapKind.ENVIRONMENT)
        else:
            self.report(
                rules.VERIFIED, "An assertion of the test failed" if app_header.is_assertion else f"The {failed}", end
            )

    def _check_flows(self, flows: Sequence[Flow], progress: ApplicationProgress, end: Event) -> None:
        app_header = self._app_header
        if not (self.reader.faults or app_header.disturbed_us) or app_header.halted_by is not None:
            return
        self.turn_to(ClaimId(ClaimKind.RECOVERY, APPLICATION))
        for flow in flows:
            self.compared(rules.SAME_OUTCOME)
            change = change_in(flow, progress, end)
            if isinstance(change, Damage):
                self.found(rules.SAME_OUTCOME, change)
            elif change is not None and not self.violations:
                self.gap(change.message, change.kind)

    def _check_progress(self, end: Event) -> ApplicationProgress:
        """Report stalled consumers and producers.

        `progress.group_lags` has each group's steps forward (`advances`), and how many records it has `left`. The
        `unseen` groups never commit, so their progress is not known.
        """
        claim = self.turn_to(ClaimId(ClaimKind.RECOVERY, APPLICATION))
        progress = ApplicationProgress(self.reader, self._app_header.ended_us or end.time_us)
        claim.covers += coverage.covered_groups(progress)
        claim.count(Count.CHALLENGES, len(self.reader.faults))
        if self._app_header.halted_by is not None:
            who = self._app_header.name_of(self._app_header.halted_by)
            what = f"{who} exited with an error at a record that is too large, which ended the run"
            self.notes.append(Note.of(NoteKind.HALTED, who, what))
        if self._app_header.ended_us is None or self._app_header.halted_by is not None:
            progress.stalls.clear()
            claim.waive(NOT_OBSERVED.name)
            return progress
        writers = {send.owner for partition in self.reader.finish() for send in partition.sends if self.is_own(send)}
        self.compared(rules.PRODUCER_PROGRESS, len(writers))
        if self._app_header.was_stopped:
            self.compared(rules.OUTPUT_ENDS, len(writers))
        self.compared(rules.CONSUMER_PROGRESS, len(coverage.checked_groups(progress)))
        if not self.reader.faults:  # a fault can shorten a log
            self.compared(rules.COMMIT_AHEAD, len(coverage.checked_groups(progress)))
            for group_lag in progress.group_lags:
                self.found(rules.COMMIT_AHEAD, commit_beyond_end(self.reader, group_lag))
        self._report_progress(progress, end)
        if not claim.comparisons:
            claim.waive(NOTHING_TO_COMPARE.name)
        return progress

    def _report_progress(self, progress: ApplicationProgress, end: Event) -> None:
        progress.stalls += stalls_before_stop(progress)
        if self._app_header.was_stalled and not progress.stalls:
            why = "the application made no progress within the time limit, and went on only when it was stopped"
            self.gap(why, GapKind.UNFINISHED)
        for rule, damage in progress.stalls:
            if self._app_header.environment_gap:
                self.gap(
                    f"the application made no progress, but {self._app_header.environment_gap}", GapKind.ENVIRONMENT
                )
            else:
                self.found(rule, damage._replace(event=end))
        for gap in progress.gaps:
            self.gap(gap, GapKind.UNFINISHED)
        if self._app_header.must_catch_up and progress.unread:
            self.gap(
                f"the application never read {', '.join(progress.unread)}, so it has not caught up; if that is no "
                f"input, give it {flags.A_DURATION} instead of {flags.UNTIL_CAUGHT_UP}",
                GapKind.UNFINISHED,
            )
        read = {partition.topic for partition in self.reader.finish() if partition.reads}
        if (
            unread := [topic for topic in self._app_header.fed if topic not in read]
        ) and not self._app_header.has_failed:
            self.gap(f"the application never read {', '.join(unread)}; give --feed a topic that it consumes")
        self.notes += progress.notes
        inputs = self.reader.checked_inputs
        for group_lag in progress.unseen:
            if self._app_header.verified is None and not inputs.issuperset(
                partition.topic for partition in group_lag.partitions
            ):
                self.gap(
                    f"group {group_lag.group.name} fetched its records but committed no offset, so its progress is "
                    f"not known; commit offsets, or give {flags.PIPELINE} or {flags.VERIFY}"
                )
