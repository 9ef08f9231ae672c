"""Whether a run of real servers went as planned.

The header's `gaps` says what did not, a sentence each, and makes the verdict `unknown`. Examples: the run was
interrupted; a client did not stop; the command that kills a broker failed. Where `recovery_checked` is false, clients
may have gone unserved for such a reason, so the rules about recovery report no violation.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker, Target


class RunGaps(BaseChecker):
    """Reports the header's gaps, also when a stored run is checked again."""

    name = "run"
    targets = (Target.REAL_KAFKA, Target.REAL_ZOOKEEPER)
    consumes: frozenset[str] = frozenset()

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return bool(header.get("gaps"))

    def finish(self) -> Result:
        """One gap for each of the header's."""
        for reason in self.header["gaps"]:
            self.gap(reason)
        return super().finish()


def is_recovery_checked(header: dict[str, Any]) -> bool:
    """Whether the servers alone are to blame if clients were not served after the faults."""
    return bool(header.get("recovery_checked", True))
