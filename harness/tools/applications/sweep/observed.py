"""What a sweep learns from the runs of one case, beside their verdict. `SeedOutcome.extra` has it as JSON data."""

from collections.abc import Sequence
from typing import NamedTuple, Self

from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.tools.applications.sweep.requests import Request, request_from_json
from fencepost.harness.tools.applications.sweep.steps import ServiceStep


class Observed(NamedTuple):
    """What the service did in a case. The defaults are for a case that was not run, or whose worker was lost.

    fault: a description of the fault in the run that has decided the case.
    exited: the process exited in each run, although the fault did not end it.
    provoked: for each run, the requests that followed its fault. The sweep's second round fails those.
    steps: the writes, commits and dependency calls of all runs.
    keepers: the topics, tables and files in which the service has put the case's malformed record.
    """

    fault: str | None = None
    restarts: int = 0
    exited: bool = False
    provoked: Sequence[Sequence[Request]] = ()
    steps: Sequence[ServiceStep] = ()
    keepers: Sequence[str] = ()

    def add_to(self, outcome: SeedOutcome) -> None:
        """Put this into an outcome. The names of the fields are keys of the journal."""
        outcome.extra |= self._asdict()

    @classmethod
    def of(cls, outcome: SeedOutcome | None) -> Self:
        """Return what `add_to` has put into an outcome, which may have come from the journal."""
        data = {} if outcome is None else outcome.extra
        stored = cls(**{name: data[name] for name in cls._fields if name in data})
        return stored._replace(
            provoked=[list(map(request_from_json, requests)) for requests in stored.provoked],
            steps=list(map(ServiceStep._make, stored.steps)),
            keepers=tuple(stored.keepers),
        )
