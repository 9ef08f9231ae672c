"""Checks that each input of an application has its output: in a topic, a table or a file.

The user may declare a pipeline, such as `orders:invoices`. For other consumers, runs without faults have found where
the input goes. Either way, an `Account` says what became of each input, and this module reports what is wrong with it.
"""

from collections.abc import Sequence

from fencepost.checkers.core.claims import APPLICATION, ClaimId, ClaimKind, Count
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.outcomes import Outcome
from fencepost.checkers.kafka.application import coverage, rules
from fencepost.checkers.kafka.application.delivery import deliveries, undelivered
from fencepost.checkers.kafka.application.effects import Severity
from fencepost.checkers.kafka.application.identities import group_changes, shared_transactional_ids
from fencepost.checkers.kafka.application.pipelines import order
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.pipelines.baseline import OutputComparison
from fencepost.checkers.kafka.application.pipelines.dead_letters import is_repeated_dead_letter, missing_dead_letter
from fencepost.checkers.kafka.application.pipelines.findings import PipelineDamage, findings_in
from fencepost.checkers.kafka.application.pipelines.found import FoundSides, found_accounts
from fencepost.checkers.kafka.application.pipelines.members import MixedGroup, mixed_groups
from fencepost.checkers.kafka.application.pipelines.share_groups import accepts_of
from fencepost.checkers.kafka.application.pipelines.sides import Sides, stored_in, without_id_words
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.questions import as_question, as_violation, partial_requests, with_story
from fencepost.checkers.kafka.application.rules import ALLOWANCES as ALLOWANCES
from fencepost.checkers.kafka.application.writes import ApplicationWrites
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.histories.event import Event


class OutputCheck:
    """Compares the outputs of all pipelines with their inputs, and reports to the application's checker."""

    def __init__(self, checker: ApplicationWrites) -> None:
        self._checker = checker
        self._reader = checker.reader
        self._app_header = checker.reader.app_header
        self._mixed_groups: list[MixedGroup] = []
        #: By a question of the runs without faults, the same question with what has happened to an input here.
        self._explained: dict[str, str] = {}
        #: The pipelines whose skipped input is a violation, or is allowed.
        self._with_skips: list[Account] = []

    def run(self, progress: ApplicationProgress, end: Event) -> list[Account]:
        """Report skipped, repeated and reordered inputs, and return what became of the input of each pipeline."""
        accounts = [Account(Sides(self._reader, pipeline), progress, end) for pipeline in self._app_header.described]
        accounts += found_accounts(progress, end)
        self._check_identities(accounts)
        for account in accounts:
            self._check_pipeline(account)
        self._check_effects(progress, end)
        counted = [account for account in accounts if account.sides.missing != Severity.NOTE]
        self._check_dead_letter(counted)
        self._check_delivery(progress, end)
        return counted

    def _check_delivery(self, progress: ApplicationProgress, end: Event) -> None:
        for delivery in deliveries(progress):
            self._checker.turn_to(ClaimId(ClaimKind.RECOVERY, APPLICATION))
            self._checker.compared(rules.SKIPPED, delivery.passed)
            damage = undelivered(self._reader, delivery, self._with_skips, end)
            self._checker.found(rules.SKIPPED, damage, [delivery.topic])
            if delivery.doubtful and not self._app_header.allows(rules.SKIPPED, delivery.topic):
                self._checker.gap(delivery.question)
            if delivery.earlier:
                self._checker.notes.append(delivery.note)

    def _check_identities(self, accounts: Sequence[Account]) -> None:
        self._checker.compared(
            rules.OWN_TRANSACTIONAL_ID, len(self._reader.producer_inits) if self._app_header.services[1:] else 0
        )
        for _, damage in shared_transactional_ids(self._reader):
            self._checker.found(rules.OWN_TRANSACTIONAL_ID, damage)
        self._mixed_groups = list(mixed_groups(self._reader, accounts))
        self._checker.notes += map(str, self._mixed_groups)
        self._checker.notes += dict.fromkeys(
            f"{self._app_header.name_of(change.new.instance)} joined another group after its restart, "
            "so it kept no offsets"
            for change in group_changes(self._reader)
        )

    def _check_pipeline(self, account: Account) -> None:
        """Check one output, whether the user has declared it or runs without faults have shown it."""
        sides, pipeline, expect = account.sides, account.sides.pipeline, account.sides.reader.app_header.expect
        findings, gaps = [*findings_in(account, self._mixed_groups), *order.reordered(account)], list(account.gaps)
        if sides.missing == Severity.NOTE:  # nothing is claimed about this output
            self._weigh(findings, account)
            return
        claim = self._checker.turn_to(ClaimId(ClaimKind.PIPELINE, pipeline.name))
        if expect == "each":
            compared = len(sides.inputs.keys() - sides.doubtful - sides.exempt)
            self._checker.notes += [note for note in sides.notes if note not in self._checker.notes]
        else:
            comparison = OutputComparison(account)
            # An outcome names the input, so it says more than the same difference from the baseline.
            known = {(finding.rule, topic) for finding in findings for topic in finding.topics}
            findings += [
                finding for finding in comparison.findings() if (finding.rule, finding.topics[-1]) not in known
            ]
            compared, gaps = comparison.compared, gaps + comparison.gaps
            self._note_undecoded(pipeline.sources + pipeline.sinks if pipeline.sources and pipeline.sinks else [])
        self._weigh(findings, account)
        if not gaps and not claim.violations and (why := sides.why_first_output_is_untested()):
            gaps.append(why)
        if self._app_header.halted_by is not None:  # only the input that it has passed is checked
            gaps.clear()
            claim.waive(NOT_OBSERVED.name, len(account.having(Outcome.PENDING)) or 1)
        causes = [str(group) for group in self._mixed_groups if group.explains(account)]
        for gap in gaps:
            self._checker.gap("; ".join([*causes, gap]))
        self._checker.notes += [] if pipeline.place else order.keyless_notes(account)
        self._checker.compared(rules.SKIPPED if expect == "each" else rules.SAME_OUTPUT, compared)
        self._checker.compared(rules.EARLY_ACCEPT, accepts_of(account).compared)
        claim.count(Count.RECORDS, compared)
        claim.count(Count.CHALLENGES, len(self._reader.faults))
        if compared and not gaps:
            claim.covers.append(sides.checked_words(claim.title, compared))

    def _note_undecoded(self, topics: list[str]) -> None:
        """Note the records whose id could not be decoded, so that their order was not checked.

        They are still compared with the run without faults, which needs only their bytes.
        """
        records = [
            record
            for record in stored_in(self._reader, topics)
            if record.place in self._reader.contents[record.send].undecoded
        ]
        self._checker.notes += [
            f"{sentence}; their order was not checked" for sentence in without_id_words(self._reader, records)
        ]

    def _check_effects(self, progress: ApplicationProgress, end: Event) -> None:
        """Report what concerns no single output of an input: failed requests, sums, and open questions."""
        effects = self._reader.effects
        self._checker.compared(rules.PARTIAL, len(effects.unsure) if effects.pipelines[1:] else 0)
        for partial in partial_requests(progress, end):
            if isinstance(partial, PipelineDamage):
                self._checker.found(*partial, self._reader.by_tokens)
            elif not self._checker.violations:
                self._ask(partial)
        for source, destination in effects.states:
            claim = self._checker.turn_to(ClaimId(ClaimKind.PIPELINE, f"{source}:{destination}"))
            self._checker.compared(rules.SAME_OUTPUT)
            claim.count(Count.RECORDS, self._reader.count_in([source]) if source else len(effects.accepted_us))
            claim.count(Count.CHALLENGES, len(self._reader.faults))
            claim.covers.append(f"the final state of {destination}")
        is_unfinished = self._app_header.has_failed or any(
            group_lag.left for group_lag in coverage.checked_groups(progress)
        )
        for severity, what, advice in effects.differences:
            if severity == Severity.VIOLATION and not is_unfinished:
                self._checker.report(rules.SAME_OUTPUT, f"The place {what}", end)
            elif severity == Severity.NOTE:
                self._checker.notes.append(what)
            elif not self._checker.violations:
                self._ask("; ".join(filter(None, (self._explained.get(what, what), advice))))
        if effects.unchecked and not self._app_header.has_verify:
            self._checker.turn_to(ClaimId(ClaimKind.COMPLETE_RUN)).count(
                Count.UNCHECKED_CONSUMERS, len(effects.unchecked)
            )

    def _weigh(self, findings: Sequence[PipelineDamage], account: Account) -> None:
        """Report each finding as a violation. At a place that was only discovered, it may be a question or a note."""
        sides = account.sides
        found = sides.found if isinstance(sides, FoundSides) else None
        for finding in findings:
            rule, damage, topics, is_unexplained = finding
            topics = [*topics, *(found.places if found else ())]
            is_missing = rule in (rules.SKIPPED, rules.CONSUMER_PROGRESS, rules.PRODUCER_PROGRESS)
            severity = sides.missing if is_missing else sides.extra
            is_allowed = self._app_header.allows(rule, *topics, is_unexplained=is_unexplained)
            if found and found.question:
                if rule is rules.SKIPPED:
                    self._explained[found.question] = as_question(finding, found, account)
            elif found and severity == Severity.NOTE:
                self._checker.notes.append(
                    Note.of(NoteKind.OPTIONAL_EFFECT, found.place, f"not required: {damage.what}")
                )
            elif found and severity == Severity.QUESTION and not is_allowed:
                self._ask(as_question(finding, found, account))
            else:
                damage = as_violation(finding, found) if found else damage
                self._checker.found(rule, damage, topics, is_unexplained, sides.reader)
                self._with_skips += [account] if rule is rules.SKIPPED else []

    def _ask(self, question: str) -> None:
        """Make the verdict UNKNOWN with a question for the user.

        With `--verify` it is only a note, because that command already says what matters.
        """
        if self._app_header.has_verify:
            self._checker.notes.append(question)
        else:
            self._checker.gap(question)

    def _check_dead_letter(self, accounts: Sequence[Account]) -> None:
        self._checker.notes += [
            f"a dead letter in {topic} was written again after a restart; only a transaction prevents that"
            for topic in self._app_header.dead_letter[1:]
            if is_repeated_dead_letter(self._reader, topic)
        ]
        missing = missing_dead_letter(self._reader, accounts)
        if isinstance(missing, PipelineDamage):
            self._checker.found(*missing)
        elif missing is not None and not self._checker.violations:
            self._checker.gap(with_story(missing.question, self._reader, missing.damage))
