"""Runs the simulations of `advise`, in one process or several, and never the same one twice.

The search for improvements asks for many tables that share cases, so each outcome is kept by its cluster and its case.
"""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from fencepost.harness.runtime.pool import WorkersLostError
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.text.words import workers_words
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.cluster.layout import layout_of
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.failures.random_runs import check_run, random_spec
from fencepost.harness.tools.advice.failures.scenario_run import ScenarioTask, simulate
from fencepost.harness.tools.advice.failures.scenarios import FailureScenario
from fencepost.harness.tools.advice.failures.scripted_run import BACKLOG
from fencepost.harness.tools.advice.failures.tiering import simulated_spec
from fencepost.harness.tools.advice.results.outcome import FailureOutcome, unknown
from fencepost.harness.tools.advice.results.table import RowResult

#: A scenario, or the seed of a run with random faults.
Case = FailureScenario | int
type Cases = Mapping[str, Sequence[Case]]


def work(task: ScenarioTask | RunSpec) -> FailureOutcome:
    """Run one task in a worker process."""
    return simulate(task) if isinstance(task, ScenarioTask) else check_run(task)


class Simulator:
    """Runs simulations on the workers, and caches their outcomes.

    After Ctrl-C or the loss of the workers, `interrupted` is set and each run that is not done has a gap.
    """

    def __init__(self, workers: Workers[ScenarioTask | RunSpec, FailureOutcome], watch: ProgressListener) -> None:
        self._workers = workers
        self._watch = watch
        self._done: dict[tuple[object, Case], FailureOutcome] = {}
        self.interrupted = False
        self.lost: str | None = None

    def table(self, subject: AdviceSubject, cases: Cases, doing: str) -> dict[str, RowResult]:
        """Return the rows with the outcomes of their cases, in the same order.

        doing: the text of the progress line.
        """
        layout = layout_of(subject)
        cluster = (json.dumps(replace(subject.spec, sources={}).to_data(), sort_keys=True), layout)
        new = [case for case in _distinct(cases.values()) if (cluster, case) not in self._done]
        tasks = (
            random_spec(subject, case)
            if isinstance(case, int)
            else ScenarioTask(simulated_spec(subject, BACKLOG), layout, case)
            for case in new
        )
        if new and not self.interrupted:
            try:
                self._watch.begin(doing, "runs", len(new))
                for number, (case, outcome) in enumerate(zip(new, self._workers.run(tasks), strict=True), 1):
                    self._done[cluster, case] = outcome or unknown("a worker process died")
                    self._watch.at(number, workers_words(self._workers.remote))
            except KeyboardInterrupt:
                self.interrupted = True
            except WorkersLostError as error:
                self.interrupted, self.lost = True, str(error)
        missing = unknown("interrupted before this failure was simulated")
        return {
            name: RowResult(tuple(self._done.get((cluster, case), missing) for case in listed))
            for name, listed in cases.items()
        }


def _distinct(rows: Iterable[Sequence[Case]]) -> list[Case]:
    return list(dict.fromkeys(case for listed in rows for case in listed))
