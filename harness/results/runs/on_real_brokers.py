"""Decides whether real brokers can confirm a simulated failure, and names the command that tries it."""

import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.registry import REAL_KAFKA_RULES
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.replay import stored_spec
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.schedules.bug_reproductions import without_bugs
from fencepost.harness.simulation.schedules.real_obstacles import for_real_brokers, real_obstacles
from fencepost.harness.simulation.spec.as_released import exact_release
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.configuration.known import RELEASES


class Failure(NamedTuple):
    """What a real run is to confirm: a failure that breaks one of `rules`, with the known `bugs` switched on.

    Both are empty for a schedule that is not known to fail.
    """

    rules: Sequence[str] = ()
    bugs: Sequence[str] = ()

    def missing_in(self, release: str, rehearsed: Sequence[str]) -> str | None:
        """Return why a real run of a release cannot confirm it, nor what its own simulation breaks. None if it can.

        rehearsed: the rules that the simulation of that release breaks.
        """
        known = all_bugs()
        if lacked := [bug for bug in self.bugs if bug in known and not known[bug].releases.includes(release)]:
            return f"this run cannot confirm the failure: it needs {joined(lacked)}, which Kafka {release} lacks"
        if self.rules and not set(self.rules) & set(rehearsed):
            return (
                f"this run cannot confirm the failure: simulated as Kafka {release} with real clients' settings, "
                f"the schedule does not break {' or '.join(self.rules)}"
            )
        if rehearsed and not REAL_KAFKA_RULES & set(rehearsed):
            return f"the simulation of Kafka {release} breaks {joined(rehearsed)}, which a real run does not check"
        return None


def stored_rules(run_directory: Path) -> list[str]:
    """Return the rules that a stored run has broken. Raises InputError."""
    return list(dict.fromkeys(violation.rule for violation in stored_report(run_directory).violations))


def real_command(run_directory: Path, shown: str | None = None) -> str | None:
    """Return the command, or None if real brokers cannot follow the run, or cannot confirm its failure.

    shown: the directory as the command is to name it.
    """
    try:
        if stored_report(run_directory).application is not None:
            return None
        spec = stored_spec(run_directory)
        if spec.workload is None or real_obstacles(without_bugs(spec)):
            return None
        release = exact_release(spec) if spec.release is not None else f"{RELEASES[-1]}.0"
        written = for_real_brokers(without_bugs(spec), release)
        failure = Failure(stored_rules(run_directory), spec.bugs)
        if not failure.rules or real_obstacles(written) or failure.missing_in(release, _broken_by(written)):
            return None
    except InputError:
        return None
    return f"fencepost real kafka --schedule {shlex.quote(shown or str(run_directory))}"


def _broken_by(spec: RunSpec) -> list[str]:
    execution = Execution(spec)
    try:
        execution.run_to_end()
    except Exception:  # a crash of the model confirms nothing, and must not hide the stored run's result
        return []
    results = run_checkers(execution.header, execution.recorder.events)
    return [str(violation.rule) for result in results for violation in result.violations]
