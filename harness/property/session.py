"""What the valid runs of a whole pytest session have shown. The plugin prints it once, if all tests pass.

Each run of a cluster fixture ends with a verdict and with claims. A claim is something that the run was to show, such
as that no acknowledged record is lost, with counts of its checks. This class adds them up. Under pytest-xdist, each
worker sends its sum to the main process as JSON.
"""

from collections.abc import Mapping, Sequence
from io import StringIO
from typing import Any

from fencepost.checkers.core.claims import Claim, ClaimKind, Claims, Count
from fencepost.checkers.core.plugin_claims import waived_words
from fencepost.checkers.core.verdict import VALID, Verdict
from fencepost.harness.results.runs.header_rows import HeaderRow
from fencepost.harness.results.terminal import guarantees
from fencepost.harness.results.terminal.output import shortened
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.terminal.summary import Summary
from fencepost.harness.runtime.text.printer import Printer
from fencepost.histories.text.plurals import count

_BESIDE_GUARANTEES = (ClaimKind.CHANGE, ClaimKind.PATCH, ClaimKind.CHANGED_CODE, ClaimKind.PLUGIN_FAULT)


class SessionSummary:
    """The guarantees of the fixtures' runs, added up.

    valid: the number of valid runs.
    set_aside: the number of runs of Hypothesis' examples that tested nothing by chance, for example without a fault.
    expected_failures: the number of the other runs that were not valid. Their tests passed, so they expected that.
    """

    def __init__(self) -> None:
        self.valid = self.set_aside = self.expected_failures = 0
        self._claims = Claims()
        #: The header lines of the valid runs, each once, as (label, line).
        self._header: dict[tuple[str, str], None] = {}

    def add(
        self, verdict: Verdict, claims: Sequence[Claim], is_set_aside: bool = False, header: Sequence[HeaderRow] = ()
    ) -> None:
        """Count a run. Only a valid run adds to the guarantees."""
        if verdict == VALID:
            self.valid += 1
            # The unusual settings differ from one example to the next.
            rows = [row for row in header if not row.is_background and row.label != "unusual"]
            self._header |= dict.fromkeys((row.label, line) for row in rows for line in row.lines)
            # Keep the guarantees of the user's program, or those of the cluster if the run had no program.
            self._claims.add(guarantees.leading(claims))
            self._claims.add(
                claim for claim in claims if claim.kind in _BESIDE_GUARANTEES or claim.counts[Count.INJECTED]
            )
        elif is_set_aside:
            self.set_aside += 1
        else:
            self.expected_failures += 1

    def to_json(self) -> dict[str, Any]:
        """Return the summary as plain data, for another process."""
        claims = [claim.to_json() for claim in self._claims.values()]
        return {
            "valid": self.valid,
            "set_aside": self.set_aside,
            "expected_failures": self.expected_failures,
            "claims": claims,
            "header": list(map(list, self._header)),
        }

    def add_json(self, data: Mapping[str, Any]) -> None:
        """Add the result of another process's `to_json`."""
        self.valid += data["valid"]
        self.set_aside += data["set_aside"]
        self.expected_failures += data["expected_failures"]
        self._claims.add(map(Claim.from_json, data["claims"]))
        self._header |= dict.fromkeys((label, line) for label, line in data["header"])

    def words(self, width: int | None, verbose: bool = False) -> str:
        """Return the summary as text: the number of valid runs, and a line for each guarantee.

        width: the terminal's columns; None without one.
        """
        text, claims = StringIO(), self._claims.in_order()
        screen = Screen(Printer(text, width), verbose)
        changed = " (model changed by a plugin)" if any(claim.kind == ClaimKind.CHANGE for claim in claims) else ""
        summary = Summary(claims, self.valid, in_pytest=True)
        screen.heading(f"VALID: {summary.size}{summary.losses}{changed}{waived_words(claims)}")
        # Some tests may have a program, and others only the cluster.
        of_cluster = [claim for claim in claims if not guarantees.is_of_program(claim)]
        has_both = not summary.is_of_simulation and guarantees.is_of_simulation(of_cluster)
        if has_both:
            of_program = [claim for claim in claims if claim not in of_cluster or claim.counts[Count.INJECTED]]
            _add_guarantees(screen, Summary(of_program, in_pytest=True))
        _add_guarantees(screen, Summary(of_cluster, in_pytest=True) if has_both else summary)
        for label in dict.fromkeys(label for label, _ in self._header):
            lines = [line for other, line in self._header if other == label]
            screen.listed(label, shortened(lines, "line", verbose))
        if self.set_aside:
            screen.listed("not counted", [f"{count(self.set_aside, 'more example')} that tested nothing by chance"])
        if self.expected_failures:
            screen.listed("not valid", [f"{count(self.expected_failures, 'more run')}, as the tests expect"])
        screen.show()
        return text.getvalue()


def _add_guarantees(screen: Screen, summary: Summary) -> None:
    # Only a workload that is about transactions or share groups gives them anything to compare.
    compared = {claim.kind for claim in summary.claims if claim.comparisons}
    summary.add_guarantees(screen, compared & {ClaimKind.TRANSACTIONS, ClaimKind.SHARE_GROUPS})
    screen.listed("by design", summary.by_design(screen.verbose))
    with screen.verbose_if(summary.is_of_simulation):
        screen.listed("not checked", guarantees.notable_skips(summary.claims))
