"""What the runs of an application share, and what one of them gets. It is plain data, for other processes."""

import contextlib
import json
import math
import os
import re
import tempfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.application.cluster.live_cluster import LiveCluster
from fencepost.harness.application.deployment.course import Outputs
from fencepost.harness.application.processes.instances import Command
from fencepost.harness.application.processes.output_tail import without_secrets
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.targets import is_topic
from fencepost.nemesis.generators.selection import ALL

#: How long `--feed` writes without `--duration`.
FEED_US = 20_000_000
_MOST_PER_SECOND = 10_000


class Feed(NamedTuple):
    """Input that is written during a run."""

    topic: str
    per_second: float

    def due(self, elapsed_us: int) -> int:
        """Return how many records are written within this time. The first is written at once."""
        return math.ceil(self.per_second * elapsed_us / 1_000_000)


def read_feed(text: str) -> Feed:
    """Read `TOPIC:N/s`. Raises InputError."""
    found = re.fullmatch(r"(.+):(\d{1,9}(?:\.\d{1,9})?)(?:/s)?", text, re.ASCII)
    if found is None or not is_topic(found[1]) or not 0 < float(found[2]) <= _MOST_PER_SECOND:
        raise InputError(f"--feed {text!r:.60}: write TOPIC:N/s with at most {_MOST_PER_SECOND:,}, such as orders:50/s")
    return Feed(found[1], float(found[2]))


class Run(NamedTuple):
    """One run. faults: the arguments of `LiveCluster.inject`. baseline: the outputs that it must repeat.

    directory: a new one for the application's files. is_quiet: it is one of many, so its output is not shown, and
    Ctrl-C drops it instead of checking it. committing: the groups that commit offsets in a run without faults.
    only: the indexes of the instances that run, if the plan's `parts` allow fewer than all.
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


#: Performs one run and checks it. It does not store it. It must be a module-level function.
Perform = Callable[["Plan", Run, ProgressListener], ApplicationResult]


@dataclass
class Time:
    """What depends on the time in which the application runs. This is real time; `harness.virtual` has the other."""

    def new_cluster(self, arguments: dict[str, Any], run: Run, watch: ProgressListener) -> LiveCluster:
        """Return the cluster of a run, with these arguments of `LiveCluster`. Raises InputError."""
        return LiveCluster(**arguments)

    def repeat(self, plan: "Plan", run: Run, run_directory: str | None) -> tuple[ApplicationResult, str | None]:
        """Perform a stored run again. If runs are exact and the two differ, also return where they first do."""
        return plan.run(run, NO_PROGRESS), None

    def shared_file(self) -> str | None:
        """Return a file that the runs so far are known to have used outside their own directories."""
        return None


@dataclass(frozen=True)
class Plan:
    """How an application is run.

    cluster: the keyword arguments of `LiveCluster`, except for those that a `Run` has.
    duration_us: stop the command after this time. timeout_us: otherwise it fails if it runs for longer.
    instances: the fewest to run. draw_from: as `--faults`. name: the prefix of its stored runs.
    is_exact: a run is a function of the plan and the `Run`, so that one repetition proves something.
    hits_instances: generated faults may kill, stop and pause the application.
    longest_timeout_us: generated faults outlast the clients' timeouts up to this one.
    reduced_rules: the failures of only so many rules are repeated and shrunk; None for all.
    """

    command: Command
    perform: Perform
    cluster: dict[str, Any] = field(default_factory=dict)
    setup: Command | None = None
    duration_us: int | None = None
    timeout_us: int = 600_000_000
    until_caught_up: bool = False
    instances: int = 1
    feeds: tuple[Feed, ...] = ()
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
        return bool(self.cluster.get("expect", "each") != "each")

    def new_cluster(self, run: Run, watch: ProgressListener) -> LiveCluster:
        """Return the cluster of a run, not yet started. Raises InputError."""
        own = {"seed": run.seed, "instances": run.instances, "baseline": run.baseline, "directory": run.directory}
        return self.time.new_cluster(self.cluster | own, run, watch)

    def run(self, run: Run, watch: ProgressListener) -> ApplicationResult:
        """Perform a run in a directory of its own, which is deleted afterwards. Raises InputError."""
        with tempfile.TemporaryDirectory(prefix="fencepost-run-", ignore_cleanup_errors=True) as directory:
            instances = max(self.instances, run.instances)
            with infrequent_gc() if self.is_exact else contextlib.nullcontext():
                return self.perform(self, run._replace(directory=Path(directory), instances=instances), watch)

    def symptom(self, violation: Mapping[str, Any]) -> str:
        """Return what a smaller exact run must keep of a violation, to be the same failure."""
        return str(violation["rule"])

    def parts(self, run: Run, rule: str) -> dict[str, list[int]]:
        """Return the sets of instances that may break a rule without the others, by their names, the smallest first."""
        return {}

    def errors_in(self, result: ApplicationResult) -> list[dict[str, Any]]:
        """Return the errors that brokers sent in a run and that a fault `fail` can send too, as its fields."""
        return []

    def store(self, result: ApplicationResult, name: str) -> None:
        """Store a run under the name of its schedule."""
        store = Path(self.cluster.get("store", "store"))
        checks = {key: value for key, value in self.cluster.items() if key not in ("store", "records", "users")}
        subject = json.dumps([os.getcwd(), self.command_lines(), checks], default=str, sort_keys=True)
        result.store(store, f"{self.name}-{name}", self.cluster.get("records", True), without_secrets(subject))

    def command_lines(self) -> list[object]:
        """Return the command and the setup, if there is one. They may hold passwords."""
        return [getattr(one.words, "text", one.words) for one in (self.command, self.setup) if one is not None]
