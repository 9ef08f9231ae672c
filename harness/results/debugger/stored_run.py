"""Opens a stored run for inspection at any time.

A stored run is a directory with the input of a simulation (its spec), its history and its results. The nodes' state is
not stored. But the simulation is deterministic, so it is run once more, with checkpoints on the way and a trace of its
messages. `at` then restores the nearest earlier checkpoint, and runs on from there.

The replay must match the stored history. `model_of` says whether the simulator's code is the `SAME` as when the run was
stored; if not, `SINCE` has the sentence that explains a difference.
"""

import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from fencepost.harness.java.kafka_code.choice import other_build
from fencepost.harness.results.analysis.causes.scheduler_trace import SchedulerTrace
from fencepost.harness.results.debugger.checkpoints import Checkpoints
from fencepost.harness.results.debugger.recorded_run import RecordedRun
from fencepost.harness.results.runs.replay import (
    SAME,
    SINCE,
    UNREPEATABLE,
    first_difference,
    model_of,
    stored_execution,
    stored_spec,
)
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.runs.state_difference import add_state_differences
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.cluster_state import ClusterState
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.plugin_use import acts_during_run
from fencepost.harness.spec.plugins.plugin import Plugin, load_plugins, other_code, plugin_options
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import FencepostError, InputError
from fencepost.nemesis.core.faults import Fault

#: The interval of virtual time at which a checkpoint is considered.
_SLICE_US = 100_000


class OtherModelError(InputError):
    """Another version of the model has stored the run, and this version does not repeat it. why: a sentence."""

    def __init__(self, message: str, why: str) -> None:
        super().__init__(message)
        self.why = why


class StoredRun(RecordedRun):
    """A stored run that can be inspected at any time. `open_run` creates it.

    spec: the run's configuration.
    header, events: its history.
    verdict: `valid`, `invalid` or `unknown`. Only `valid` is true.
    violations: as in `results.json`, the earliest first.
    notes: warnings about the files.
    has_application: its clients were real programs, whose requests are replayed from a recording.
    end_us: the run's end.
    """

    def __init__(
        self, run_directory: Path, watch: ProgressListener, plugins: Sequence[Plugin] = (), kafka_code: Any = None
    ) -> None:
        super().__init__(run_directory, watch)
        report, history = self._loaded.report, self._loaded.history
        self.spec: RunSpec = stored_spec(run_directory).with_plugins(plugins).with_kafka_code(kafka_code)
        code = self.spec.kafka_code
        self.notes += [
            *other_code(report.plugins, plugins),
            *other_build(report.kafka_code, code),
        ]
        if report.crash is not None:
            self.notes.append(f"the model crashed at the end of this run: {report.crash.error}")
        self.has_application = report.application is not None
        #: The simulator raised an exception in the stored run, so the same is expected of each replay.
        self._crashes = report.crash is not None
        model = model_of(report)
        try:
            execution = stored_execution(run_directory, report, plugins, code)
            self.header = execution.header
            self.events = execution.recorder.events
            self.checkpoints = Checkpoints(len(history.events))
            self.trace = SchedulerTrace.of(execution)
            self._run_whole(execution, report, watch)
        except Exception as error:
            if model == SAME or isinstance(error, FencepostError):
                raise
            why = f"{SINCE[model]}, and this version cannot run it again"
            raise OtherModelError(f"{run_directory}: {why}: {type(error).__name__}: {error}", why) from None
        self.end_us = execution.cluster.now_us
        difference = first_difference(history.events, list(self.events))
        # If the stored history was cut short, the replay may go on beyond its end.
        if difference is not None and (history.finished or difference < len(history.events)):
            self._blame_plugins(report, plugins)
            change = "one of its files was changed after it was stored" if model == SAME else SINCE[model]
            why = f"{change}, and the replay differs from event {difference} on"
            message = (
                f"{run_directory}: {why}; `fencepost replay` shows the difference, and `fencepost replay --at 12.5s` "
                "shows the cluster from the stored history"
            )
            raise InputError(message) if model == SAME else OtherModelError(message, why)
        named = (index for violation in self.reported for index in violation.events)
        missing = [index for index in named if index >= len(self.events)]
        if missing:
            raise InputError(
                f"{run_directory}: its results were changed: they name event {missing[0]} of "
                f"{len(self.events)}; `fencepost check {run_directory}` checks the history again"
            )
        # An earlier release stored only the digests of states that differ.
        add_state_differences(
            self.reported, self.events, lambda: stored_execution(run_directory, report, plugins, code)
        )

    @property
    def schedule(self) -> Sequence[Fault]:
        """The run's faults."""
        return self.spec.schedule

    def _blame_plugins(self, report: RunReport, plugins: Sequence[Plugin]) -> None:
        """Raise InputError if the plugins explain why the replay differs."""
        code = self.spec.kafka_code
        if edits := other_code(report.plugins, plugins) + other_build(report.kafka_code, code):
            command = f"fencepost run --schedule {shlex.quote(str(self.run_directory))}{plugin_options(plugins, code)}"
            raise InputError(
                f"{self.run_directory}: {edits[0]}, and the run differs; store the new one with `{command}`"
            )
        if model_of(report) == SAME and acts_during_run(self.spec):
            raise InputError(f"{self.run_directory}: the replay differs; {UNREPEATABLE}")

    def _run_whole(self, execution: Execution, report: RunReport, watch: ProgressListener) -> None:
        execution.stop_after(report.stopped_at)
        execution.with_progress(watch)
        self.checkpoints.offer(execution)
        try:
            while not execution.is_over:
                execution.run_until(execution.cluster.now_us + _SLICE_US)
                self.checkpoints.offer(execution)
        except Exception:
            if not self._crashes:
                raise

    def at(self, when: str | int) -> ClusterState:
        """Return the cluster after everything that happened at or before a time.

        when: a duration such as "12.5s", a number of microseconds, or "violation" for the first violation.
        Raises InputError if `when` is not a time, or if it is "violation" and the run has none.
        """
        time_us = self.time_us(when)
        execution = self.checkpoints.run_before(time_us, list(self.events))
        try:
            execution.run_until(time_us)
        except Exception:
            if not self._crashes:
                raise
        return ClusterState(execution)


def open_run(
    run_directory: Path | str,
    watch: ProgressListener = NO_PROGRESS,
    plugins: Sequence[Any] = (),
    kafka_code: Any = None,
) -> StoredRun:
    """Open a stored run for inspection: `open_run("store/zk-7").at("12.5s").partition("orders-0").isr`.

    This replays the run once, which takes about as long as the original run. Each query then takes less than a second.
    watch: receives the progress.
    plugins: the paths of the run's plugins. A stored run never loads them by itself.
    kafka_code: likewise, the path of its build of Kafka, or the `kafka_code` of a spec.
    Raises InputError if the directory has no complete run, or if the replay differs from the stored history.
    """
    with infrequent_gc():
        return StoredRun(Path(run_directory), watch, load_plugins(plugins, "plugins"), kafka_code)
