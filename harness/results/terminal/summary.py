"""The one summary of a run, a campaign or a pytest session. The terminal, pytest, JUnit and the pages only render it.

All its numbers come from the claims, so they are the same everywhere. --verbose and the pages add details to them.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from fencepost.checkers.core.claims import Claim, ClaimKind, ClaimOutcome, Status
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.plugin_claims import WAIVED, patch_lines, plugin_lines
from fencepost.checkers.policy.causes import SLOW
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.terminal import guarantees, totals
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.text.words import joined
from fencepost.histories.text.plurals import count

#: The titles are padded to this width. A longer one takes the room that it needs.
_TITLE = 21
#: With more reasons for findings by design, only --verbose lists them.
_MOST_REASONS = 3
#: Two notes say the same if they differ only in their figures.
_FIGURES = re.compile(r"[0-9,]+ \w+")


class Guarantee(NamedTuple):
    """What the runs have shown about one guarantee.

    claim: None for linearizability, which is a part of several claims.
    status: "held", "violated", "unknown", "not tried", "not checked" or "lost by design".
    words: its line in the terminal. details: the figures that --verbose and the pages add; may be empty.
    """

    claim: Claim | None
    title: str
    status: str
    words: str
    details: str = ""

    def line(self, verbose: bool) -> str:
        """Return its words, and with `verbose` its details."""
        return f"{self.words} ({self.details})" if verbose and self.details else self.words


class Summary:
    """What some runs have shown together.

    tolerated: the reason of each finding that is no violation. A simulation's claims have those themselves.
    in_pytest: advice names the arguments of the marker.
    """

    def __init__(
        self, claims: Sequence[Claim], runs: int = 1, tolerated: Iterable[str] = (), in_pytest: bool = False
    ) -> None:
        self.claims, self.runs, self._in_pytest = claims, runs, in_pytest
        self.faults = guarantees.faults_in(claims)
        #: These are the claims of a simulated cluster with Fencepost's own clients.
        self.is_of_simulation = guarantees.is_of_simulation(claims)
        self._tolerated = Counter(reason for reason in tolerated if reason not in (WAIVED, SLOW.name))

    @property
    def size(self) -> str:
        """The words for the headline: "24 runs with 588 faults"."""
        return guarantees.runs_words(self.runs, self.faults)

    @property
    def losses(self) -> str:
        """What the headline adds for losses by design, or nothing."""
        return totals.loss_words(guarantees.leading(self.claims))

    def guarantees(self, verbose: bool = True, asked: Collection[ClaimKind] = ()) -> list[Guarantee]:
        """Return the guarantees that the user asked about; with `verbose`, all of them.

        asked: the kinds that the workload of a simulation is about.
        """
        claims = self.claims
        shown = (
            guarantees.essential(claims, asked) if self.is_of_simulation and not verbose else guarantees.leading(claims)
        )
        shown += [claim for claim in claims if verbose and claim.kind.is_guarantee and claim not in shown]
        found = []
        for claim in shown:
            found.append(self._of_claim(claim))
            if claim.kind == ClaimKind.METADATA_CONSISTENCY:
                found.append(self.linearizability)
        return found

    @property
    def linearizability(self) -> Guarantee:
        """The result of the searches for linearizations."""
        status, evidence = guarantees.linearizability(self.claims, self.is_of_simulation)
        return Guarantee(
            None, guarantees.LINEARIZABILITY, status, evidence if status == "held" else f"{status}: {evidence}"
        )

    def _of_claim(self, claim: Claim) -> Guarantee:
        """A claim that nothing could have broken is not called held."""
        if claim.status == Status.VIOLATED:
            rules = dict.fromkeys(
                [*(rule for rule, checks in claim.rules.items() if checks.violated), *claim.refuted_by]
            )
            words = count(claim.violations, "violation") + (f" of {joined(rules)}" if rules else "")
            return Guarantee(claim, claim.title, "violated", f"violated: {words}")
        if claim.status == Status.OPEN:
            words = "; ".join(gap.message for gap in claim.gaps) or "nothing was compared"
            return Guarantee(claim, claim.title, "unknown", f"unknown: {words}")
        has_faults = self.faults > 0
        if claim.outcome in (ClaimOutcome.LOST_BY_DESIGN, ClaimOutcome.NOT_CHECKED):
            status = claim.outcome.words
        else:
            status = "not tried" if guarantees.why_untried(claim, has_faults) else "held"
        words = guarantees.claim_words(claim, has_faults, self._in_pytest, self.is_of_simulation)
        details = guarantees.details_of(claim) if self.is_of_simulation else ""
        return Guarantee(claim, claim.title, status, words, details)

    def by_design(self, verbose: bool = False) -> list[str]:
        """Return what was lost or broken by design, a line for each reason. Many reasons are only counted."""
        if not self.is_of_simulation:
            return [*totals.loss_lines(self.claims), *totals.tolerated_lines(self._tolerated, self.claims)]
        lines = totals.by_design_lines(self.claims)
        if verbose or len(lines) <= _MOST_REASONS:
            return lines
        return [f"{self.losses.removeprefix('; ').removesuffix(' by design')}, for {len(lines)} reasons; see --verbose"]

    @property
    def unread(self) -> list[str]:
        """A line on the records and commits of a simulation that could not be read back, if there are any."""
        return guarantees.unread_lines(self.claims) if self.is_of_simulation else []

    @property
    def notes(self) -> list[str]:
        """The same as notes, for JUnit and for pytest's warnings."""
        return [
            *(
                Note.of(NoteKind.EXPECTED_LOSS, _FIGURES.sub("", line), f"by design: {line}")
                for line in self.by_design(True)
            ),
            *(f"slow: {line}" for line in totals.slow_lines(self.claims)),
        ]

    def add_guarantees(self, screen: Screen, asked: Collection[ClaimKind] = ()) -> None:
        """Add a line for each guarantee, plugin and patch. A client library has a table of its own."""
        shown = self._without_library(screen.verbose, asked)
        width = max([_TITLE, *(len(row.title) for row in shown)])
        for row in shown:
            screen.heading(f"  {row.title:<{width}}  {row.line(screen.verbose)}", hang=_TITLE + 4)
        screen.listed("not checked", self.unread)
        screen.listed("plugin", plugin_lines(self.claims))
        screen.listed("patch", patch_lines(self.claims))

    def lines(self) -> list[str]:
        """Return the summary as plain lines, for a JUnit report."""
        shown = self._without_library(verbose=True, asked=())
        lines = [f"{row.title}: {row.line(verbose=True)}" for row in shown]
        return [self.size + self.losses, *lines, *(f"not checked: {line}" for line in self.unread), *self.notes]

    def _without_library(self, verbose: bool, asked: Collection[ClaimKind]) -> list[Guarantee]:
        shown = self.guarantees(verbose, asked)
        return [row for row in shown if row.claim is None or row.claim.kind != ClaimKind.CLIENT_LIBRARY]


def summary_of(report: RunReport) -> Summary:
    """Return the summary of one run."""
    return Summary(report.claims or (), tolerated=(loss.reason for loss in report.losses_by_design))
