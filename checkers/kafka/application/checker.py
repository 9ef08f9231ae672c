"""Checks a real application: its writes, its progress, its pipelines, and the user's `--verify` command.

The history has the requests that the application sent, and the logs as they were at the end. The header's *facts* add
what only the harness knows, such as which topics form a pipeline and how the processes ended. Nearly all work is done
in `finish`, one claim after another:

- Writes: each acknowledged record is in the log, once and in order.
- Progress: its consumers and producers went on after the faults.
- Pipelines: each input has one output, or the output equals that of a run without faults.
- Verification: the user's command has succeeded.

`turn_to` chooses the claim to which the following comparisons, violations and gaps belong.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from fencepost.checkers.core.claims import APPLICATION, ClaimId, ClaimKind, Count
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.outcomes import Outcome
from fencepost.checkers.core.routing import Handler
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application import coverage, expiry, rules
from fencepost.checkers.kafka.application.effects import FoundPipeline, Severity
from fencepost.checkers.kafka.application.groups import commit_beyond_end
from fencepost.checkers.kafka.application.identities import group_changes, shared_transactional_ids
from fencepost.checkers.kafka.application.known_bugs import bug_behind
from fencepost.checkers.kafka.application.pipelines import order
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.pipelines.baseline import Comparison
from fencepost.checkers.kafka.application.pipelines.dead_letters import is_repeated_dead_letter, missing_dead_letter
from fencepost.checkers.kafka.application.pipelines.findings import PipelineDamage, findings_in
from fencepost.checkers.kafka.application.pipelines.found import found_accounts
from fencepost.checkers.kafka.application.pipelines.members import MixedGroup, mixed_groups
from fencepost.checkers.kafka.application.pipelines.recovery import Flow, change_in, flows_of
from fencepost.checkers.kafka.application.pipelines.share_groups import accepts_of, exhausted_inputs
from fencepost.checkers.kafka.application.pipelines.sides import Sides, stored_in, without_id_words
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.questions import as_question, as_violation, partial_requests, with_story
from fencepost.checkers.kafka.application.requests import ApplicationReader
from fencepost.checkers.kafka.application.rules import ALLOWANCES as ALLOWANCES
from fencepost.checkers.kafka.application.stopping import stalls_before_stop
from fencepost.checkers.kafka.application.story import story_of
from fencepost.checkers.kafka.checker import HistorySource, View
from fencepost.checkers.kafka.guarantees.checker import Guarantees
from fencepost.checkers.kafka.guarantees.damage import Damage
from fencepost.checkers.kafka.guarantees.losses import NOT_READ, Losses, promised_sends
from fencepost.checkers.kafka.guarantees.order import find_reordered
from fencepost.checkers.kafka.guarantees.traffic import Log, Partition, Send
from fencepost.checkers.policy.causes import ALLOWED, NOT_OBSERVED, NOTHING_TO_COMPARE
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count


class Application(Guarantees):
    """Adds progress, pipelines and `--verify` to the client guarantees. Memory grows with the number of records."""

    name = "application"
    targets = (HistorySource.SIMULATION, HistorySource.RELAYED_KAFKA)
    lost_rule, duplicate_rule, order_rule = rules.LOST, rules.TWICE, rules.ORDER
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

    reader: ApplicationReader

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.application is not None and header.client is None

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state, ApplicationReader(header, state))
        self._facts = self.reader.facts
        self._end: Event | None = None
        self._mixed_groups: list[MixedGroup] = []

    def handler_for(self, event: Event) -> Handler | None:
        return self._on_end if isinstance(event, ev.QuietEnd) else super().handler_for(event)

    def _on_end(self, event: ev.QuietEnd) -> None:
        self._end = event

    def finish(self) -> Result:
        facts, end = self._facts, self._end
        facts.leave_open(self.claims)
        if end is None:
            self.gap("the run has no final logs")
            return super().finish()
        losses = self._check_own_writes()
        if facts.lacks_feature:
            # Its reads are unknown, and the feature's errors can explain any stall, missing output or failed check.
            return super().finish()
        progress = self._check_progress(end)
        accounts = [Account(Sides(self.reader, pipeline), progress, end) for pipeline in facts.described]
        undeclared = found_accounts(progress, end)
        self._check_identities([*accounts, *(account for _, account in undeclared)])
        for account in accounts:
            self._check_pipeline(account)
        accounts += self._check_effects(undeclared, progress, end)
        self._check_dead_letter(accounts)
        flows = list(flows_of(accounts, progress))
        self._check_flows(flows, progress, end)
        self._note_expiry()
        self._note_untried_order()
        self._check_exhausted(accounts)
        self._check_verification(progress, end)
        whole = self.turn_to(ClaimId(ClaimKind.COMPLETE_RUN))
        whole.limits += coverage.not_covered(self.reader, losses, progress)
        if any(accepts_of(account).unchecked for account in accounts):
            whole.limits.append("whether each record was accepted only after its output was durable (NoEarlyAccept)")
        has_read = any(one.advances for one in progress.group_lags) and facts.ended_us is not None
        has_checked = (
            coverage.own_records(losses)
            or has_read
            or accounts
            or self.reader.effects.states
            or facts.verified is not None
        )
        if not (has_checked or self.has_gaps or self.violations):
            self.gap(
                "the application wrote no acknowledged record and consumed none in a group, so there was nothing "
                f"to check; if its work is outside Kafka, give {flags.VERIFY}"
            )
        topics = {each.topic for each in self.reader.finish()} | {
            place for found in self.reader.effects.pipelines for place in found.places
        }
        self.notes += [
            f"{flags.allow(text)} has no effect, because there is no such topic"
            for text in facts.allow
            if text.partition(":")[2] not in ("", *topics)
        ]
        return replace(
            super().finish(),
            outcomes=[one for account in accounts for one in account.counts()],
            routes={flow.name: flow.routes for flow in flows},
        )

    def is_own(self, send: Send) -> bool:
        """The feed and the setup send records too."""
        return send.owner is not None

    def check_order(self, partition: Partition, log: Log) -> None:
        """Readers rely on the order within a key, so a retry behind other keys is a violation only with `--strict`."""
        if (damage := find_reordered(partition, log, self.reader)) is None:
            return
        within_key = find_reordered(partition, log, self.reader, within_keys=True)
        if within_key is not None or not self.header.excuses:
            self.found(rules.ORDER, within_key or damage)
            return
        what = f"a failed record of {partition.topic} was sent again after records of other keys; --strict forbids that"
        if what not in self.notes:
            self.notes.append(Note.of(NoteKind.OVERTAKEN, partition.topic, what))

    def _check_identities(self, accounts: Sequence[Account]) -> None:
        self.compared(rules.OWN_TRANSACTIONAL_ID, len(self.reader.producer_inits) if self._facts.services[1:] else 0)
        for _, damage in shared_transactional_ids(self.reader):
            self.found(rules.OWN_TRANSACTIONAL_ID, damage)
        self._mixed_groups = list(mixed_groups(self.reader, accounts))
        self.notes += map(str, self._mixed_groups)
        self.notes += dict.fromkeys(
            f"{self._facts.name_of(change.new.instance)} joined another group after its restart, so it kept no offsets"
            for change in group_changes(self.reader)
        )

    def _note_untried_order(self) -> None:
        for topic in coverage.without_repeated_keys(self.reader):
            what = f"no key of {topic} was repeated, so the order within a key was not tried"
            self.notes.append(Note.of(NoteKind.UNIQUE_KEYS, topic, what))

    def _check_own_writes(self) -> dict[Partition, Losses]:
        """Report lost, duplicate and reordered writes, and count what became of each acknowledged record.

        A *send* is one batch in a Produce request, and a record is known by its send and its `place` in it. `Losses`
        has the sends that were `compared` with the log, and the missing records: `lost`, or `unsure` if retention or
        the like may have removed them. A *challenge* is a write that met a fault.
        """
        claim = self.turn_to(ClaimId(ClaimKind.ACKNOWLEDGED_RECORDS, APPLICATION))
        losses = self.check_writes(self.reader.finish())
        self._note_unchecked_writes(losses)
        for partition, found in losses.items():
            due = set(found.compared)
            expired_below = 0 if partition.log is None else partition.log.expired_below
            missing = {(one.send, one.place): Count.NOT_READ for one in found.unsure}
            missing |= {
                (one.send, one.place): Count.EXPECTED_LOSSES if self.lost[one.send.records[one.place]] else Count.LOST
                for one in found.lost
            }
            for send in filter(self.is_own, promised_sends(partition.sends)):
                claim.count(Count.ACKNOWLEDGED, len(send.records))
                for place in range(len(send.records)):
                    has_expired = send.offset is not None and send.offset + place < expired_below
                    kept = Count.EXPIRED if has_expired else Count.READ_BACK
                    claim.count(missing.get((send, place), kept) if send in due else Count.NOT_READ)
        sends = (send for partition in losses for send in partition.sends)
        claim.count(Count.CHALLENGES, sum(coverage.has_met_fault(self.reader, send) for send in sends))
        claim.waive(NOT_OBSERVED.name, claim.counts[Count.NOT_READ])
        claim.covers += coverage.covered_writes(losses)
        if not claim.counts[Count.ACKNOWLEDGED]:
            claim.waive(NOTHING_TO_COMPARE.name)
        return losses

    def _note_expiry(self) -> None:
        """Input that nobody could read is no progress. In a pipeline with an output for each input, it is a skip."""
        self.turn_to(ClaimId(ClaimKind.RECOVERY, APPLICATION))
        for unread in expiry.unread_records(self.reader):
            if unread.is_input and not self.violations and not self._facts.allows(rules.SKIPPED, unread.topic):
                self.gap(f"{unread}. {expiry.advice_for(unread.deletion)}, or accept this with {flags.allow('skips')}")
            else:
                self.notes.append(Note.of(NoteKind.EXPIRED, unread.topic, str(unread)))

    def _check_dead_letter(self, accounts: Sequence[Account]) -> None:
        self.notes += [
            f"a dead letter in {topic} was written again after a restart; only a transaction prevents that"
            for topic in self._facts.dead_letter[1:]
            if is_repeated_dead_letter(self.reader, topic)
        ]
        missing = missing_dead_letter(self.reader, accounts)
        if isinstance(missing, PipelineDamage):
            self.found(*missing)
        elif missing is not None and not self.violations:
            self.gap(with_story(missing.question, self.reader, missing.damage))

    def _check_exhausted(self, accounts: Sequence[Account]) -> None:
        """Input that Fencepost has made unusual on purpose may be dropped."""
        self.compared(rules.EXHAUSTED_INPUT, len(self.reader.shared))
        dropped = list(exhausted_inputs(self.reader, accounts))
        if sum(records for _, records in dropped) <= len(self._facts.droppable):
            self.notes += [damage.what for damage, _ in dropped]
        else:
            for damage, _ in dropped:
                self.found(rules.EXHAUSTED_INPUT, damage)

    def _check_verification(self, progress: ApplicationProgress, end: Event) -> None:
        facts = self._facts
        if facts.verified is None:
            return
        claim = self.turn_to(ClaimId(ClaimKind.VERIFY))
        claim.covers.append("the test's assertions" if facts.is_assertion else format(flags.VERIFY))
        self.compared(rules.VERIFIED)
        if facts.verified == 0:
            return
        failed = f"command of {flags.VERIFY} exited with code {facts.verified}"
        has_work_left = any(one.left and one not in progress.unseen for one in progress.group_lags)
        if facts.halted_by is not None:
            claim.waive(NOT_OBSERVED.name)
        elif facts.was_stopped and has_work_left:
            why = f"the application was stopped before it had caught up; use {flags.UNTIL_CAUGHT_UP}"
            self.gap(f"the {failed}, but {why}", GapKind.UNFINISHED)
        elif facts.environment_gap:
            self.gap(f"the {failed}, but {facts.environment_gap}", GapKind.ENVIRONMENT)
        else:
            self.report(
                rules.VERIFIED, "An assertion of the test failed" if facts.is_assertion else f"The {failed}", end
            )

    def found(
        self,
        rule: Rule,
        damage: Damage | None,
        topics: Sequence[str] = (),
        is_unexplained: bool = False,
        teller: ApplicationReader | None = None,
    ) -> None:
        """Report a finding, or note it if `--allow` accepts it.

        topics: by default that of its partition.
        is_unexplained: as in a pipeline's `PipelineDamage`.
        teller: has the ids for its story, if those are tokens.
        """
        if damage is None:
            return
        if self._facts.allows(rule, *topics or [topic_of(str(damage.key))], is_unexplained=is_unexplained):
            self.claim_of(rule).waive(ALLOWED.name)
            self.notes.append(Note.of(NoteKind.ALLOWED, rule.name, f"allowed: {damage.what}"))
        else:
            known = len(self.violations)
            self._attribute(rule, damage, [*topics, str(damage.key), topic_of(str(damage.key))])
            self.violations[known:] = [
                replace(one, story=story_of(teller or self.reader, damage)) for one in self.violations[known:]
            ]

    def _attribute(self, rule: Rule, damage: Damage, subjects: Sequence[str]) -> None:
        """Report a finding, and name the known bug of a client library behind it. An accepted bug gives only a gap."""
        bug = None if damage.cause.is_flaw else bug_behind(self._facts, rule, damage, subjects)
        if bug is None:
            super().found(rule, damage)
        elif bug.name in self._facts.accepted:
            self.gap(bug.set_aside, GapKind.ACCEPTED)
        else:
            known = len(self.violations)
            super().found(rule, damage._replace(blame=bug.blame))
            self.violations[known:] = [replace(one, client_bug=bug.name) for one in self.violations[known:]]

    def _checks_duplicates(self, topic: str) -> bool:
        """A pipeline's own rules say what it may write again. A missing feature can be the cause of a restart."""
        return not self._facts.lacks_feature and not self.reader.is_output(topic)

    def counts_restarts(self, topic: str) -> bool:
        """A new process may write a dead letter again, and its state to a compacted topic, which keeps one value."""
        may_repeat = topic in self._facts.compacted or is_repeated_dead_letter(self.reader, topic)
        return self._checks_duplicates(topic) and not may_repeat

    def cannot_tell_duplicates(self, topic: str, records: int) -> None:
        if self._checks_duplicates(topic) and not self._facts.allows(rules.TWICE, topic):
            super().cannot_tell_duplicates(topic, records)

    def _note_unchecked_writes(self, losses: Mapping[Partition, Losses]) -> None:
        """Add a gap for writes that could not be checked, and a note for records that the producer gave up on."""
        given_up: dict[str, set[str]] = {}
        for partition, found in losses.items():
            if found.unchecked[NOT_READ]:
                self.gap(f"{partition.key} has no leader at the end, so its records were not checked")
            if any(send not in self.reader.contents for send in found.compared):
                self.gap(f"a batch for {partition.key} cannot be read, so its records were not checked")
            if (
                self.header.requested_faults
                and not self._facts.allows(rules.LOST, partition.topic)
                and any(send.acks == 0 and send.owner is not None for send in partition.sends)
            ):
                self.gap(
                    f"{partition.key} was written with acks=0, and records that were sent into a broken "
                    f"connection cannot be seen; set acks=all, or accept this with {flags.allow('losses')}"
                )
            given_up.setdefault(partition.topic, set()).update(
                record
                for send in partition.sends
                if not send.is_acknowledged and not send.is_transactional
                for record in send.records
            )
        for topic, records in given_up.items():
            if records:
                for partition in [each for each in losses if each.topic == topic]:
                    records.difference_update(() if partition.log is None else partition.log.records())
                    records.difference_update(*(send.records for send in partition.sends if send.is_acknowledged))
            if records:
                self.notes.append(
                    Note.of(
                        NoteKind.UNACKNOWLEDGED,
                        topic,
                        f"{topic} lacks {count(len(records), 'record')} for which the producer got no "
                        "acknowledgement; the application must handle such errors",
                    )
                )

    def _check_pipeline(self, account: Account) -> None:
        sides, pipeline, expect = account.sides, account.sides.pipeline, self._facts.expect
        claim = self.turn_to(ClaimId(ClaimKind.PIPELINE, pipeline.name))
        findings, gaps = [*findings_in(account, self._mixed_groups), *order.reordered(account)], list(account.gaps)
        if expect == "each":
            compared = len(sides.inputs.keys() - sides.doubtful - sides.exempt)
            self.notes += [note for note in sides.notes if note not in self.notes]
        else:
            comparison = Comparison(account)
            # An outcome names the input, so it says more than the same difference from the baseline.
            known = {(one.rule, topic) for one in findings for topic in one.topics}
            findings += [one for one in comparison.findings() if (one.rule, one.topics[-1]) not in known]
            compared, gaps = comparison.compared, gaps + comparison.gaps
            self._note_undecoded(pipeline.sources + pipeline.sinks if pipeline.sources and pipeline.sinks else [])
        for finding in findings:
            self.found(*finding)
        if not gaps and not claim.violations and (why := sides.why_first_output_is_untested()):
            gaps.append(why)
        if self._facts.halted_by is not None:  # only the input that it has passed is checked
            gaps.clear()
            claim.waive(NOT_OBSERVED.name, len(account.having(Outcome.PENDING)) or 1)
        causes = [str(group) for group in self._mixed_groups if group.explains(account)]
        for gap in gaps:
            self.gap("; ".join([*causes, gap]))
        self.notes += order.keyless_notes(account)
        self.compared(rules.SKIPPED if expect == "each" else rules.SAME_OUTPUT, compared)
        self.compared(rules.EARLY_ACCEPT, accepts_of(account).compared)
        claim.count(Count.RECORDS, compared)
        claim.count(Count.CHALLENGES, len(self.reader.faults))
        if compared and not gaps:
            claim.covers.append(f"{claim.title} ({count(compared, 'record')}, {flags.expect(expect)})")

    def _check_effects(
        self, undeclared: Sequence[tuple[FoundPipeline, Account]], progress: ApplicationProgress, end: Event
    ) -> list[Account]:
        """Check the places that the harness has found, and return the accounts of those that count."""
        effects = self.reader.effects
        accounts = []
        explained: dict[str, str] = {}
        for found, account in undeclared:
            if found.missing != Severity.NOTE:
                accounts.append(account)
                self._count_found(account)
            for finding in (*findings_in(account, self._mixed_groups), *order.reordered(account)):
                if not found.question:
                    self._weigh(finding, found, account)
                elif finding.rule is rules.SKIPPED:
                    explained[found.question] = as_question(finding, found, account)
        self.compared(rules.PARTIAL, len(effects.unsure) if effects.pipelines[1:] else 0)
        for partial in partial_requests(progress, end):
            if isinstance(partial, PipelineDamage):
                self.found(*partial, self.reader.by_tokens)
            elif not self.violations:
                self._ask(partial)
        for source, place in effects.states:
            claim = self.turn_to(ClaimId(ClaimKind.PIPELINE, f"{source}:{place}"))
            self.compared(rules.SAME_OUTPUT)
            claim.count(Count.RECORDS, self.reader.count_in([source]) if source else len(effects.accepted_us))
            claim.count(Count.CHALLENGES, len(self.reader.faults))
            claim.covers.append(f"the final state of {place}")
        is_unfinished = self._facts.has_failed or any(group_lag.left for group_lag in coverage.checked_groups(progress))
        for severity, what, advice in effects.differences:
            if severity == Severity.VIOLATION and not is_unfinished:
                self.report(rules.SAME_OUTPUT, f"The place {what}", end)
            elif severity == Severity.NOTE:
                self.notes.append(what)
            elif not self.violations:
                self._ask("; ".join(filter(None, (explained.get(what, what), advice))))
        if effects.unchecked and not self._facts.has_verify:
            self.turn_to(ClaimId(ClaimKind.COMPLETE_RUN)).count(Count.UNCHECKED_CONSUMERS, len(effects.unchecked))
        return accounts

    def _count_found(self, account: Account) -> None:
        sides = account.sides
        claim = self.turn_to(ClaimId(ClaimKind.PIPELINE, sides.pipeline.name))
        compared = len(sides.inputs.keys() - sides.exempt)
        if self._facts.halted_by is not None:  # only the input that it has passed is checked
            claim.waive(NOT_OBSERVED.name, len(account.having(Outcome.PENDING)) or 1)
        else:
            for gap in account.gaps if compared else [f"{sides.source} had no input, so {sides.sink} was not checked"]:
                self.gap(gap)
        self.compared(rules.SKIPPED, compared)
        self.compared(rules.EARLY_ACCEPT, accepts_of(account).compared)
        claim.count(Count.RECORDS, compared)
        claim.count(Count.CHALLENGES, len(self.reader.faults))
        place = sides.sink if sides.alternatives else sides.pipeline.place
        claim.covers.append(f"{sides.source} to {place} ({count(compared, 'record')})")

    def _weigh(self, finding: PipelineDamage, found: FoundPipeline, account: Account) -> None:
        """Report a finding in a place that nobody has declared."""
        rule, damage, topics, is_unexplained = finding
        topics = [*topics, *found.places]
        is_missing = rule in (rules.SKIPPED, rules.CONSUMER_PROGRESS, rules.PRODUCER_PROGRESS)
        severity = found.missing if is_missing else found.extra
        if severity == Severity.NOTE:
            self.notes.append(Note.of(NoteKind.OPTIONAL_EFFECT, found.place, f"not required: {damage.what}"))
        elif severity == Severity.VIOLATION or self._facts.allows(rule, *topics, is_unexplained=is_unexplained):
            self.found(rule, as_violation(finding, found), topics, is_unexplained, self.reader.by_tokens)
        else:
            self._ask(as_question(finding, found, account))

    def _ask(self, question: str) -> None:
        """A user who has given `--verify` has said what matters."""
        if self._facts.has_verify:
            self.notes.append(question)
        else:
            self.gap(question)

    def _check_flows(self, flows: Sequence[Flow], progress: ApplicationProgress, end: Event) -> None:
        facts = self._facts
        if not (self.reader.faults or facts.disturbed_us) or facts.halted_by is not None:
            return
        self.turn_to(ClaimId(ClaimKind.RECOVERY, APPLICATION))
        for flow in flows:
            self.compared(rules.SAME_OUTCOME)
            change = change_in(flow, progress, end)
            if isinstance(change, Damage):
                self.found(rules.SAME_OUTCOME, change)
            elif change is not None and not self.violations:
                self.gap(change.message, change.kind)

    def _note_undecoded(self, topics: list[str]) -> None:
        """The comparison with a baseline takes the bytes. Only that of the order needs ids."""
        records = [
            one for one in stored_in(self.reader, topics) if one.place in self.reader.contents[one.send].undecoded
        ]
        self.notes += [f"{words}; their order was not checked" for words in without_id_words(self.reader, records)]

    def _check_progress(self, end: Event) -> ApplicationProgress:
        """Report stalled consumers and producers.

        `progress.standings` has each group's steps forward (`advances`), and how many records it has `left`. The
        `unseen` groups never commit, so their progress is not known.
        """
        claim = self.turn_to(ClaimId(ClaimKind.RECOVERY, APPLICATION))
        progress = ApplicationProgress(self.reader, self._facts.ended_us or end.time_us)
        claim.covers += coverage.covered_groups(progress)
        claim.count(Count.CHALLENGES, len(self.reader.faults))
        if self._facts.halted_by is not None:
            who = self._facts.name_of(self._facts.halted_by)
            what = f"{who} exited with an error at a record that is too large, which ended the run"
            self.notes.append(Note.of(NoteKind.HALTED, who, what))
        if self._facts.ended_us is None or self._facts.halted_by is not None:
            progress.stalls.clear()
            claim.waive(NOT_OBSERVED.name)
            return progress
        writers = {send.owner for each in self.reader.finish() for send in each.sends if self.is_own(send)}
        self.compared(rules.PRODUCER_PROGRESS, len(writers))
        if self._facts.was_stopped:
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
        if self._facts.was_stalled and not progress.stalls:
            why = "the application made no progress within the time limit, and went on only when it was stopped"
            self.gap(why, GapKind.UNFINISHED)
        for rule, damage in progress.stalls:
            if self._facts.environment_gap:
                self.gap(f"the application made no progress, but {self._facts.environment_gap}", GapKind.ENVIRONMENT)
            else:
                self.found(rule, damage._replace(event=end))
        for gap in progress.gaps:
            self.gap(gap, GapKind.UNFINISHED)
        if self._facts.must_catch_up and progress.unread:
            self.gap(
                f"the application never read {', '.join(progress.unread)}, so it has not caught up; if that is no "
                f"input, give it {flags.A_DURATION} instead of {flags.UNTIL_CAUGHT_UP}",
                GapKind.UNFINISHED,
            )
        read = {each.topic for each in self.reader.finish() if each.reads}
        if (unread := [topic for topic in self._facts.fed if topic not in read]) and not self._facts.has_failed:
            self.gap(f"the application never read {', '.join(unread)}; give --feed a topic that it consumes")
        self.notes += progress.notes
        inputs = self.reader.checked_inputs
        for group_lag in progress.unseen:
            if self._facts.verified is None and not inputs.issuperset(each.topic for each in group_lag.partitions):
                self.gap(
                    f"group {group_lag.group.name} fetched its records but committed no offset, so its progress is "
                    f"not known; commit offsets, or give {flags.PIPELINE} or {flags.VERIFY}"
                )
