"""What the valid runs of a whole pytest session have shown. The plugin prints it once, if all tests pass.

Each run of a cluster fixture ends with a verdict and with claims. A claim is something that the run was to show, such
as that no acknowledged record is lost, with counts of its checks. This class adds them up. Under pytest-xdist, each
worker sends its sum to the main process as JSON.
"""

from collections.abc import Mapping, Sequence
from io import StringIO
from typing import Any

from fencepost.checkers.core.claims import Claim, Claims
from fencepost.checkers.core.verdict import VALID, Verdict
from fencepost.harness.results.terminal import guarantees
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.text.printer import Printer
from fencepost.histories.text.plurals import count


class SessionSummary:
    """The guarantees of the fixtures' runs, added up.

    valid: the number of valid runs.
    others: the number of runs that a test has expected to fail, or has set aside. They show no guarantee.
    """

    def __init__(self) -> None:
        self.valid = self.others = self._faults = 0
        self._claims = Claims()

    def add(self, verdict: Verdict, claims: Sequence[Claim]) -> None:
        """Count a run."""
        if verdict == VALID:
            self.valid += 1
            self._faults += guarantees.faults_in(claims)
            # Keep the guarantees of the user's program, or those of the cluster if the run had no program.
            self._claims.add(guarantees.leading(claims))
        else:
            self.others += 1

    def to_json(self) -> dict[str, Any]:
        """Return the summary as plain data, for another process."""
        claims = [claim.to_json() for claim in self._claims.values()]
        return {"valid": self.valid, "others": self.others, "faults": self._faults, "claims": claims}

    def add_json(self, data: Mapping[str, Any]) -> None:
        """Add the result of another process's `to_json`."""
        self.valid += data["valid"]
        self.others += data["others"]
        self._faults += data["faults"]
        self._claims.add(guarantees.claims_in(data))

    def words(self, width: int | None) -> str:
        """Return the lines with which a valid campaign begins.

        width: the terminal's columns; None without one.
        """
        text, claims = StringIO(), self._claims.in_order()
        screen = Screen(Printer(text, width))
        others = f" ({count(self.others, 'other run')} not valid, as the tests allow)" if self.others else ""
        screen.heading(f"VALID: {guarantees.runs_words(self.valid, self._faults)}{others}")
        guarantees.add_guarantees(screen, claims, self._faults > 0, in_pytest=True)
        screen.listed("not checked", guarantees.notable_skips(claims))
        screen.show()
        return text.getvalue()
