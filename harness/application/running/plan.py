"""What the runs of an application share, and what one of them gets. It is plain data, for other processes.

A `Plan` is the same for all runs: the deployment, which describes the services, the cluster and the checks, and the
function that performs a run. A `Run` has the seed and the faults of one. `Time` makes its cluster. A baseline is the
output of a run without faults, and a scenario is a named fault that waits for a step of the application.
"""

import contextlib
import json
import os
import re
import tempfile
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, ClassVar, NamedTuple

from fencepost.harness.application.cluster.live_cluster import DeployedCluster, LiveCluster
from fencepost.harness.application.deployment.course import Outputs
from fencepost.harness.application.deployment.description import Deployment
from fencepost.harness.application.deployment.scenarios import Occurrence
from fencepost.harness.application.deployment.script import Script
from fencepost.harness.application.processes.output_tail import without_secrets
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.nemesis.generators.selection import ALL

_LONGEST_NAME = 100


class Run(NamedTuple):
    """One run.

    faults: the arguments of `LiveCluster.inject`.
    baseline: the outputs that it must repeat.
    directory: a new one for the application's files.
    is_quiet: it is one of many, so its output is not shown, and Ctrl-C drops it instead of checking it.
    committing: the groups that commit offsets in a run without faults.
    only: the indexes of the instances that run, if the plan's `parts` allow fewer than all.
    script: orders its input and further faults, if it is a run of a sweep.
    """

    name: str
    seed: int
    faults: Sequence[Any] = ()
    instances: int = 1
    baseline: Outputs | None = None
    directory: Path = Path()
    is_quiet: bool = False
    committing: Sequence[str] = ()
    only: Sequence[int] = ()
    script: Script | None = None

    @property
    def service(self) -> str:
        """The service that its scenario is aimed at, and that needs `instances`; or nothing."""
        if self.script is not None:
            return self.script.service
        return next((one.aim.service for one in self.faults if isinstance(one, Occurrence) and one.aim), "")


def run_directory() -> contextlib.AbstractContextManager[str]:
    """Return a context with a new directory for the files of one run."""
    return tempfile.TemporaryDirectory(prefix="fencepost-run-", ignore_cleanup_errors=True)


#: Performs one run and checks it. It does not store it. It must be a module-level function.
Perform = Callable[["Plan", Run, ProgressListener], ApplicationResult]


@dataclass
class Time:
    """What depends on the time in which the application runs. This is real time; `harness.virtual` has the other."""

    skips_waits: ClassVar[bool] = False

    def new_cluster(self, deployment: Deployment, run: Run, watch: ProgressListener) -> LiveCluster:
        """Return the cluster of a run. Raises InputError."""
        return DeployedCluster(deployment, run.seed, run.baseline, run.directory)

    def repeat(self, plan: "Plan", run: Run, run_directory: str | None) -> tuple[ApplicationResult, str | None]:
        """Perform a stored run again. If runs are exact and the two differ, also return where they first do."""
        return plan.run(run, NO_PROGRESS), None

    def why_not(self, faults: Iterable[Mapping[str, Any]]) -> str | None:
        """Return why its clusters cannot have one of these faults, or None."""
        return None

    def shared_file(self) -> str | None:
        """Return a file that the runs so far are known to have used outside their own directories."""
        return None


@dataclass(frozen=True)
class Plan:
    """How an application is run.

    output: the file descriptor that gets the standard output of its commands; None shows nothing.
    is_aimed: each scenario is run for the work of each service and group.
    draw_from: as `--faults`.
    name: the prefix of its stored runs.
    is_exact: a run is a function of the plan and the `Run`, so that one repetition proves something.
    hits_instances: generated faults may kill, stop and pause the application.
    longest_timeout_us: generated faults outlast the clients' timeouts up to this one.
    reduced_rules: the failures of only so many rules are repeated and shrunk; None for all.
    """

    deployment: Deployment
    perform: Perform
    output: int | None = None
    is_aimed: bool = True
    draw_from: str = ALL
    name: str = "exec"
    is_exact: bool = False
    hits_instances: bool = True
    longest_timeout_us: int = 60_000_000
    reduced_rules: int | None = None
    time: Time = field(default_factory=Time)

    @property
    def needs_baseline(self) -> bool:
        """Whether the outputs are compared with those of runs without faults."""
        return self.deployment.expected.needs_baseline

    @property
    def minds_load(self) -> bool:
        """Whether the time of a run passes while it waits for a CPU."""
        return not (self.is_exact or self.time.skips_waits)

    def new_cluster(self, run: Run, watch: ProgressListener) -> LiveCluster:
        """Return the cluster of a run, not yet started. Raises InputError."""
        deployment = self.deployment if run.script is None else run.script.applied_to(self.deployment)
        return self.time.new_cluster(deployment.with_instances(run.instances, run.service), run, watch)

    def run(self, run: Run, watch: ProgressListener) -> ApplicationResult:
        """Perform a run in a directory of its own, which is deleted afterwards. Raises InputError."""
        with (
            run_directory() as directory,
            infrequent_gc() if self.is_exact else contextlib.nullcontext(),
        ):
            return self.perform(self, run._replace(directory=Path(directory)), watch)

    def symptom(self, violation: Mapping[str, Any]) -> tuple[str, ...]:
        """Return what a smaller exact run must keep of a violation, to be the same failure."""
        return (violation["rule"],)

    def parts(self, run: Run, rule: str) -> dict[str, list[int]]:
        """Return the sets of instances that may break a rule without the others, by their names, the smallest first."""
        return {}

    def errors_in(self, result: ApplicationResult) -> list[dict[str, Any]]:
        """Return the errors that brokers sent in a run and that a fault `fail` can send too, as its fields."""
        return []

    def store(self, result: ApplicationResult, name: str) -> None:
        """Store a run under the name of its schedule."""
        deployment, folder = self.deployment, re.sub(r"[^\w.-]", "-", f"{self.name}-{name}")[:_LONGEST_NAME]
        checks = repr((deployment.cluster, deployment.expected))
        subject = without_secrets(json.dumps([os.getcwd(), deployment.command_lines(), checks]))
        result.store(deployment.store, folder, deployment.keeps_records, subject)
