"""What the valid runs of a whole pytest session have shown. The plugin prints it once, if all tests pass.

Each run of a cluster fixture ends with a verdict and with claims. A claim is something that the run was to show, such
as that no acknowledged record is lost, with counts of its checks. This class adds them up. Under pytest-xdist, each
worker sends its sum to the main process as JSON.
"""

from collections.abc import Mapping, Sequence
from io import StringIO
from typing import Any

from fencepost.checkers.core.claims import Claim, ClaimKind, Claims
from fencepost.checkers.core.plugin_claims import patch_lines, plugin_lines, waived_words
from fencepost.checkers.core.verdict import VALID, Verdict
from fencepost.harness.results.terminal import guarantees
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.terminal.totals import loss_words
from fencepost.harness.runtime.text.printer import Printer
from fencepost.histories.text.plurals import count


class SessionSummary:
    """The guarantees of the fixtures' runs, added up.

    valid: the number of valid runs.
    set_aside: the number of runs of Hypothesis' examples that tested nothing by chance, for example without a fault.
    expected_failures: the number of the other runs that were not valid. Their tests passed, so they expected that.
    """

    def __init__(self) -> None:
        self.valid = self.set_aside = self.expected_failures = self._faults = 0
        self._claims = Claims()

    def add(self, verdict: Verdict, claims: Sequence[Claim], is_set_aside: bool = False) -> None:
        """Count a run. Only a valid run adds to the guarantees."""
        if verdict == VALID:
            self.valid += 1
            self._faults += guarantees.faults_in(claims)
            # Keep the guarantees of the user's program, or those of the cluster if the run had no program.
            self._claims.add(guarantees.leading(claims))
            self._claims.add(
                claim for claim in claims if claim.kind in (ClaimKind.CHANGE, ClaimKind.PATCH, ClaimKind.PLUGIN_FAULT)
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
            "faults": self._faults,
            "claims": claims,
        }

    def add_json(self, data: Mapping[str, Any]) -> None:
        """Add the result of another process's `to_json`."""
        self.valid += data["valid"]
        self.set_aside += data["set_aside"]
        self.expected_failures += data["expected_failures"]
        self._faults += data["faults"]
        self._claims.add(map(Claim.from_json, data["claims"]))

    def words(self, width: int | None) -> str:
        """Return the summary as text: the number of valid runs, and a line for each guarantee.

        width: the terminal's columns; None without one.
        """
        text, claims = StringIO(), self._claims.in_order()
        screen = Screen(Printer(text, width))
        changed = " (model changed by a plugin)" if any(claim.kind == ClaimKind.CHANGE for claim in claims) else ""
        size = guarantees.runs_words(self.valid, self._faults)
        screen.heading(f"VALID: {size}{loss_words(claims)}{changed}{waived_words(claims)}")
        shown = [claim for claim in claims if claim.kind.is_guarantee]
        guarantees.add_guarantees(screen, shown, self._faults > 0, in_pytest=True)
        screen.listed("plugin", plugin_lines(claims))
        screen.listed("patch", patch_lines(claims))
        screen.listed("not checked", guarantees.notable_skips(claims))
        if self.set_aside:
            screen.listed("set aside", [f"{count(self.set_aside, 'more example')} that tested nothing by chance"])
        if self.expected_failures:
            screen.listed("not valid", [f"{count(self.expected_failures, 'more run')}, as the tests expect"])
        screen.show()
        return text.getvalue()
