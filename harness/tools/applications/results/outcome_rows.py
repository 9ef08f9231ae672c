"""Prints what became of the inputs of each pipeline, in one run or in many."""

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import chain

from fencepost.checkers.core.outcomes import Outcome, OutcomeCount
from fencepost.harness.results.runs.application_facts import ApplicationFacts
from fencepost.harness.results.terminal.screen import Screen

_OUTCOME_WORDS = {Outcome.DIVERTED: "dead-lettered", Outcome.DROPPED: "dropped as allowed"}


def add_outcomes(screen: Screen, runs: Iterable[ApplicationFacts]) -> None:
    """Add a row for each pipeline, such as "orders: 190 processed to invoices, 10 skipped"."""
    by_pipeline: dict[tuple[str, str], list[OutcomeCount]] = {}
    for outcome_count in chain.from_iterable(run.outcomes for run in runs):
        by_pipeline.setdefault((outcome_count.service, outcome_count.pipeline), []).append(outcome_count)
    for (service, pipeline), counts in by_pipeline.items():
        source = pipeline.partition(":")[0]
        title = f"{source} ({service})" if source and service else source or service
        screen.listed("input", [": ".join(filter(None, (title, _words(counts))))])


def _words(counts: Sequence[OutcomeCount]) -> str:
    records, without_failure = Counter[tuple[Outcome, str]](), Counter[tuple[Outcome, str]]()
    for outcome_count in sorted(counts, key=lambda outcome_count: list(Outcome).index(outcome_count.outcome)):
        records[outcome_count.outcome, outcome_count.output] += outcome_count.records
        without_failure[outcome_count.outcome, outcome_count.output] += outcome_count.without_failure
    phrases = []
    for (outcome, output), number in records.items():
        phrase = f"{number:,} {_OUTCOME_WORDS.get(outcome, outcome)}"
        if output:
            phrase += f" {'in' if outcome == Outcome.REPEATED else 'to'} {output}"
        if apart := without_failure[outcome, output]:
            phrase += f" ({apart:,} without a crash or an error)"
        phrases.append(phrase)
    return ", ".join(phrases)
