"""Whether a run of real servers went as planned.

The header's `gaps` says what did not, a sentence each, and makes the verdict `unknown`. Examples: the run was
interrupted; a client did not stop; the command that kills a broker failed. Where `recovery_checked` is false, clients
may have gone unserved for such a reason, so the rules about recovery report no violation.
"""

from typing import Any

from fencepost.checkers.core.findings import BaseChecker, Checker, Result
from fencepost.histories.event import Event


class RunGaps(BaseChecker):
    """Reports the header's gaps, also when a stored run is checked again."""

    name = "run"
    consumes: frozenset[str] = frozenset()

    def feed(self, event: Event) -> None:
        """It takes no events."""

    def finish(self) -> Result:
        """One gap for each of the header's."""
        for reason in self.header["gaps"]:
            self.gap(reason)
        return super().finish()


def is_recovery_checked(header: dict[str, Any]) -> bool:
    """Whether the servers alone are to blame if clients were not served after the faults."""
    return bool(header.get("recovery_checked", True))


def build(header: dict[str, Any]) -> list[Checker]:
    """The checker for a history with this header; none for a run that went as planned."""
    return [RunGaps(header)] if header.get("gaps") else []
