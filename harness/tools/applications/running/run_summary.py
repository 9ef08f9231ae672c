"""What a campaign keeps of an application's run beside its verdict. `SeedOutcome.extra` has it as JSON data."""

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple, Self

from fencepost.harness.results.runs.application_facts import ApplicationFacts
from fencepost.harness.results.runs.report_json import application_from_data, application_to_data
from fencepost.harness.search.outcome import SeedOutcome

#: The facts that are kept. Others, such as the output, may hold the user's records.
_KEPT = {
    *("checked", "not_checked", "faults", "refusals", "skip_waits", "real_kafka", "kafka_version", "missing_fixes"),
    *("acknowledged", "fetched", "commits", "transactions_committed", "transactions_aborted", "outcomes"),
}


class RunSummary(NamedTuple):
    """The name of a run's schedule, and its figures.

    was_late: it was repeated, because the machine was too slow to keep time.
    """

    schedule: str
    facts: ApplicationFacts
    was_late: bool = False

    def to_data(self) -> dict[str, Any]:
        """Return the fields of a run in `--json` and in the journal."""
        facts = {name: value for name, value in application_to_data(self.facts).items() if name in _KEPT}
        return {"schedule": self.schedule, **facts, "repeated_for_load": self.was_late}

    @classmethod
    def of(cls, outcome: SeedOutcome | None) -> Self | None:
        """Return the summary in an outcome; None if the case was not run, or its worker was lost."""
        if outcome is None or not (data := outcome.extra):
            return None
        return cls(data.get("schedule", ""), application_from_data(data), bool(data.get("repeated_for_load")))


def summaries_of(outcomes: Iterable[SeedOutcome]) -> Iterator[RunSummary]:
    """Yield the summary of each outcome that has one."""
    return (summary for summary in map(RunSummary.of, outcomes) if summary is not None)


def facts_of(outcomes: Iterable[SeedOutcome]) -> Iterator[ApplicationFacts]:
    """Yield the facts that are kept of each run."""
    return (summary.facts for summary in summaries_of(outcomes))
