"""The inputs for testing a user's Kafka application: an `ApplicationPlan` for all its runs, and a `RunCase` for each.

`fencepost exec` starts the same application many times, each time against a new cluster and with other faults:

    result = plan.run(RunCase("lost-ack", seed=7, faults=["lost-ack"]), NO_PROGRESS)
    plan.store(result, "lost-ack")

`ApplicationPlan.run` makes a temporary directory and calls the plan's `perform`. That function gets a cluster from
`ApplicationPlan.new_cluster`, starts the application's programs (its services), injects the faults and checks the
history. Plans and runs are sent to worker processes, so they hold no open resources.

Some methods here only return a default, because they are hooks for subclasses. Those of `Time` run the application on
another clock or cluster. Those of `ApplicationPlan` help to shrink a failing run, which means to find a smaller run
with the same failure.
"""

import contextlib
import json
import math
import os
import re
import tempfile
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from time import monotonic
from typing import Any, ClassVar, NamedTuple

from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.pool import set_deadline
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.tools.applications.cluster.feeder import least_us
from fencepost.harness.tools.applications.cluster.live_cluster import DeployedCluster, LiveCluster
from fencepost.harness.tools.applications.cluster.probed_services import Probe
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan, Outputs
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.scenarios import Occurrence, PlannedFault
from fencepost.harness.tools.applications.deployment.script import Script
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects, ServiceInput
from fencepost.harness.tools.applications.processes.output_tail import without_secrets
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.selection import ALL

#: The name of a stored run's folder is cut to so many characters.
_LONGEST_NAME = 100
#: Enough to start real brokers, and to check and store a run, on a busy machine.
_OWN_WORK_S = 300
#: A run that is cut off gets this long to end by itself. It may hang in a command, such as its setup.
_ENDING_S = 25


class RunCase(NamedTuple):
    """The seed, the faults and the other settings that differ between the runs of one application.

    name: that of its fault schedule, such as "lost-ack".
    faults: faults and scenarios, which are predefined groups of faults. A scenario is given by its name, or as an
        `Occurrence`, which also says which service it is to hit.
    instances: at least so many processes of `service` are run. A rebalance needs two.
    baseline: the output records of a run without faults, if this run must write the same.
    directory: a new one for the application's files.
    is_quiet: it is one of many, so its output is not shown, and Ctrl-C drops it instead of checking it.
    committing: the consumer groups that commit offsets in a run without faults, and so are expected to here.
    only: the indexes of the instances that are left after shrinking; empty for all.
    script: a fixed order of input and further faults. Only the runs of `exec --sweep` have one.
    effects: where the input must end, as runs without faults have shown. None if there were none yet.
    staged: the consumers to release one by one.
    is_reversed: a staged run has the script's input in reverse.
    reading: the partitions that are read in a run without faults, and so must be here.
    removes_dead_members: a group need not wait for the session of a process that has ended.
    probes: bad records, which take the place of the feeds' input.
    """

    name: str
    seed: int
    faults: Sequence[PlannedFault] = ()
    instances: int = 1
    baseline: Outputs | None = None
    directory: Path = Path()
    is_quiet: bool = False
    committing: Sequence[str] = ()
    only: Sequence[int] = ()
    script: Script | None = None
    effects: ExpectedEffects | None = None
    staged: Sequence[ServiceInput] = ()
    reading: Sequence[str] = ()
    removes_dead_members: bool = False
    probes: Sequence[Probe] = ()
    is_reversed: bool = False

    @property
    def service(self) -> str:
        """The name of the service that the script or the first targeted scenario tests; empty if there is none."""
        if self.script is not None:
            return self.script.service
        return next((fault.aim.service for fault in self.faults if isinstance(fault, Occurrence) and fault.aim), "")


def run_directory() -> contextlib.AbstractContextManager[str]:
    """Return a context with a new directory for the files of one run."""
    return tempfile.TemporaryDirectory(prefix="fencepost-run-", ignore_cleanup_errors=True)


#: Performs one run and checks it. It does not store it. It must be a module-level function.
Perform = Callable[["ApplicationPlan", RunCase, ProgressListener], ApplicationResult]


@dataclass
class Time:
    """Makes the clusters of a plan, and so decides on which clock the application runs.

    This class gives a simulated cluster on the real clock. Subclasses give one in virtual time, one whose clock jumps
    over idle periods, or real brokers.
    """

    #: Whether the clock jumps ahead while all programs are waiting.
    skips_waits: ClassVar[bool] = False
    #: Whether the first run in a process costs much more than the later ones.
    is_slow_to_start: ClassVar[bool] = False

    def new_cluster(self, run_plan: LiveClusterPlan, run: RunCase, watch: ProgressListener) -> LiveCluster:
        """Return the cluster of a run. Raises InputError."""
        return DeployedCluster(run_plan)

    def repeat(
        self, plan: ApplicationPlan, run: RunCase, run_directory: str | None
    ) -> tuple[ApplicationResult, str | None]:
        """Perform the run that is stored in `run_directory` again.

        Return the new result, and where it first differs from the stored one. That is always None here: runs on the
        real clock are not expected to be identical.
        """
        return plan.run(run, NO_PROGRESS), None

    def forget_processes(self) -> None:
        """End the processes that earlier runs have left for the next one. This class keeps none."""

    def confirmed(
        self, plan: ApplicationPlan, run: RunCase, result: ApplicationResult, trouble: str, watch: ProgressListener
    ) -> ApplicationResult:
        """Return the final result of a run. A subclass whose clock can cause failures repeats those in real time."""
        return result

    def why_not(self, faults: Iterable[Fault]) -> str | None:
        """Return why this kind of cluster does not support one of these faults, or None.

        The simulation supports all.
        """
        return None

    def identity(self) -> str:
        """Return a text that identifies the kind of cluster and clock, for the fingerprint of `--resume`."""
        return repr(self)

    def shared_file(self) -> str | None:
        """Return a file through which one run may affect the next, if one is known. This class tracks no files."""
        return None


@dataclass(frozen=True)
class ApplicationPlan:
    """What all runs of an application share.

    deployment: what the user has configured: the services' commands, the cluster, the input, the checks (`expected`)
        and where runs are stored.
    output: the file descriptor that gets the standard output of the commands; None shows nothing.
    is_aimed: a scenario is run once for each service and consumer group. Otherwise it hits whichever acts first.
    draw_from: the kinds from which random faults are generated, as `--faults` names them.
    name: the prefix of its stored runs.
    is_exact: runs are deterministic, as in virtual time, so the same `RunCase` always gives the same history.
    hits_instances: random faults may kill, stop and pause the application, and not only the brokers.
    longest_timeout_us: random faults outlast the clients' timeouts up to this one.
    reduced_rules: one failure is repeated and shrunk for each violated rule, up to so many rules; None for all.
    cut_off_s: the monotonic time at which its runs are ended, however far they are.
    on_unconfirmed: gets a failure before that is repeated in real time.
    never: the kinds of unusual input that the user has ruled out, each with its topic.
    compose_topics: the topics that only a Compose file names. They may belong to other services.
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
    cut_off_s: float = math.inf
    on_unconfirmed: Callable[[ApplicationResult], None] | None = None
    never: frozenset[tuple[str, str]] = frozenset()
    compose_topics: tuple[str, ...] = ()

    @property
    def needs_baseline(self) -> bool:
        """Whether the outputs are compared with those of runs without faults."""
        return self.deployment.expected.needs_baseline

    @property
    def minds_load(self) -> bool:
        """Whether a busy machine can spoil a run, because the application's timers go on while it waits for a CPU."""
        return not (self.is_exact or self.time.skips_waits)

    @property
    def longest_s(self) -> float:
        """The time limit of a run: the user's timeout for each phase that can take it, plus its other durations.

        The phases are the setup, the start, the work, the recovery, three checking commands, and two for each service.
        """
        deployment = self.deployment
        phases_us = (7 + 2 * len(deployment.services)) * deployment.timeout_us
        grace_us = sum(service.command.grace_us for service in deployment.services)
        input_us = deployment.duration_us or least_us(deployment.feeds)
        return (phases_us + grace_us + input_us) / 1_000_000 + _OWN_WORK_S

    def new_cluster(self, run: RunCase, watch: ProgressListener) -> LiveCluster:
        """Return the cluster of a run, not yet started. In a worker, its deadline begins. Raises InputError."""
        # A script may let failed services restart, and extend the timeout.
        deployment = self.deployment if run.script is None else run.script.applied_to(self.deployment)
        limit_s = self.longest_s + (deployment.timeout_us - self.deployment.timeout_us) / 1_000_000
        limit_s = min(limit_s, max(0, self.cut_off_s - monotonic()) + _ENDING_S)
        set_deadline(limit_s)
        run_plan = LiveClusterPlan(
            deployment=deployment.with_instances(run.instances, run.service),
            seed=run.seed,
            baseline=run.baseline,
            directory=run.directory,
            effects=run.effects,
            committing=run.committing,
            reading=run.reading,
            must_catch_up=self.deployment.until_caught_up,
            removes_dead_members=run.removes_dead_members,
            is_scripted=run.script is not None,
            cut_off_s=self.cut_off_s,
        )
        cluster = self.time.new_cluster(run_plan, run, watch)
        if deployment.keeps_records:
            set_deadline(limit_s, lambda: [line for supervisor in cluster.supervisors for line in supervisor.output])
        return cluster

    def run(self, run: RunCase, watch: ProgressListener, trouble: str = "") -> ApplicationResult:
        """Perform a run in a directory of its own, which is deleted afterwards. Raises InputError.

        trouble: the kind of the run's fault. With `--skip-waits`, a failure may have to be confirmed in real time. That
            is done once for each combination of rule, service and this kind.
        """
        with (
            run_directory() as directory,
            infrequent_gc() if self.is_exact else contextlib.nullcontext(),
        ):
            result = self.perform(self, run._replace(directory=Path(directory)), watch)
        return self.time.confirmed(self, run, result, trouble, watch)

    def symptom(self, violation: ReportedViolation) -> tuple[str, ...]:
        """Return what shrinking must preserve of a violation in a deterministic run. By default, only its rule."""
        return (violation.rule,)

    def parts(self, run: RunCase, rule: str) -> dict[str, list[int]]:
        """Return the subsets of instances with which shrinking should try to violate `rule`. By default, none.

        Each is a name and a value for `RunCase.only`. The smallest comes first.
        """
        return {}

    def errors_in(self, result: ApplicationResult) -> list[Fault]:
        """Return the run's error responses that shrinking may inject in place of their causes. By default, none.

        Each is a fault of the kind `fail`, which makes a broker answer with an error.
        """
        return []

    def further_data(self, result: ApplicationResult) -> dict[str, Any]:
        """Return what a campaign keeps of a run beside its `RunSummary`, as JSON data. By default, nothing."""
        return {}

    def store(self, result: ApplicationResult, name: str) -> None:
        """Store a run under the name of its schedule."""
        deployment = self.deployment
        folder = re.sub(r"[^\w.-]", "-", f"{self.name}-{name}")[:_LONGEST_NAME]
        # `subject` identifies this test, so that the stored run of another test with the same name is not replaced.
        checks = repr((deployment.cluster, deployment.expected))
        subject = without_secrets(json.dumps([os.getcwd(), deployment.command_lines(), checks]))
        result.store(deployment.store, folder, deployment.keeps_records, subject)
