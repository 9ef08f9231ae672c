"""The failures of a campaign that do not count yet.

There are two reasons to wait. A worker may report a failure early, while it is still confirming it. And a case that
failed while others ran in parallel may have to fail again with nothing else running.

A failure that is never confirmed becomes UNKNOWN, with a description of what was seen. So it is neither dropped nor
blamed on the system under test.
"""

from collections.abc import Collection, Hashable
from dataclasses import replace

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.search.cases import Case
from fencepost.harness.search.journal import UNCONFIRMED
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign


def unconfirmed(failure: SeedOutcome, why: str) -> SeedOutcome:
    """Turn a failure that could not be confirmed into an UNKNOWN outcome, which keeps its violations in `extra`.

    why: the end of the sentence "RULE failed, but ...".
    """
    violation = failure.violations[0]
    gap = Gap(GapKind.UNFINISHED, f"{violation.rule} failed, but {why}. {violation.message}")
    extra = failure.extra | {UNCONFIRMED: [violation.to_data() for violation in failure.violations]}
    return replace(failure.undecided([gap]), violations=[], claims=[], extra=extra)


class Suspects:
    """Holds failures back until they are confirmed, and announces each new cause in `campaign.announcements`.

    confirms_alone: a case that failed while others ran in parallel counts only once a failure with the same cause has
        occurred with nothing else running.
    waiting: the cases that must be repeated for that reason, each with its first outcome.
    """

    def __init__(self, campaign: Campaign, confirms_alone: bool) -> None:
        self._confirms_alone = confirms_alone
        #: The running cases that have had another beside them.
        self._crowded: set[int] = set()
        self._campaign = campaign
        self._subject = campaign.config.subject
        self.waiting: list[tuple[Case, SeedOutcome]] = []
        #: What the present or last run of a case has shown, and what the run before its repetition did.
        self._seen: dict[int, SeedOutcome] = {}
        self._repeated: dict[int, SeedOutcome] = {}
        #: The repeated cases whose workers had confirmed their failures.
        self._had_failed: set[int] = set()
        self._announced: set[Hashable] = set()
        #: Each cause that has shown in a run alone, with the verdict of that run.
        self._recurred: set[tuple[Hashable, str]] = set()

    def note(self, failure: SeedOutcome) -> None:
        """Take a failure, which its worker may still be confirming."""
        if (finding := self._subject.finding_of(failure)) is None:
            return
        self._seen[failure.seed] = failure
        if finding.cause not in self._announced:
            self._announced.add(finding.cause)
            self._campaign.announcements.append(finding.words)

    def settled(self, case: Case, outcome: SeedOutcome, running: Collection[int]) -> SeedOutcome | None:
        """Return the outcome to count for a case that has ended, or None if it must first be repeated alone.

        running: the numbers of the cases that were running until now, this one included.
        """
        number = outcome.seed
        if self._confirms_alone and len(running) > 1:
            self._crowded.update(running)
        was_alone = number not in self._crowded
        self._crowded.discard(number)
        if outcome.verdict == "invalid":
            self.note(outcome)
        earlier = self._repeated.pop(number, None)
        if outcome.verdict == "unknown":
            failure = self._seen.pop(number, earlier)
            if failure is None or UNCONFIRMED in outcome.extra:
                return outcome
            return unconfirmed(failure, f"was not confirmed: {outcome.reason}")
        if number not in self._seen or (outcome.verdict == "valid" and number in self._had_failed):
            self._seen.pop(number, None)
            why = "not when the case was repeated; with --jobs 1, one failure counts"
            return outcome if earlier is None else unconfirmed(earlier, why)
        if was_alone:
            self._recurred.add(self._key(outcome))
        if self._key(outcome) not in self._recurred:
            self.waiting.append((case, outcome))
            return None
        del self._seen[number]
        return outcome

    def begin_repetition(self, outcome: SeedOutcome) -> bool:
        """Return whether a case from `waiting` must still be repeated, and if so note that it starts.

        It need not be if another case has meanwhile shown the same cause with nothing else running.
        """
        is_due = self._key(outcome) not in self._recurred
        failure = self._seen.pop(outcome.seed)
        if is_due:
            self._repeated[outcome.seed] = failure
            self._had_failed |= {outcome.seed} if outcome.verdict == "invalid" else set()
        return is_due

    def resume(self, number: int, earlier: SeedOutcome) -> None:
        """Remember that a case which starts now had an unconfirmed failure before the campaign was interrupted."""
        violations = list(map(ReportedViolation.from_data, earlier.extra[UNCONFIRMED]))
        self._repeated[number] = replace(earlier, seed=number, violations=violations)

    def left(self) -> list[SeedOutcome]:
        """Return the outcomes of the failures that were still open when the campaign ended."""
        why = f"was not confirmed: {self._campaign.stopped}"
        return [unconfirmed(failure, why) for failure in (self._repeated | self._seen).values()]

    def _key(self, outcome: SeedOutcome) -> tuple[Hashable, str]:
        finding = self._subject.finding_of(self._seen[outcome.seed])
        assert finding is not None
        return finding.cause, outcome.verdict
