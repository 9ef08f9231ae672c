"""Turns the plan of an application into one in virtual time.

A plan says how to run the application, and its `time` makes the cluster for each run. In virtual time the application's
Python processes get a simulated clock and network, so a run repeats exactly. A setup still runs in real time, and what
it has left is copied into the run. A fork server is a process that has imported the libraries, to start instances fast.
"""

import os
import secrets
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.spec.whole_kafka import Inspection
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase, Time
from fencepost.harness.tools.applications.virtual.cluster import KNOWN_SALT, SteppedCluster
from fencepost.harness.tools.applications.virtual.difference import difference
from fencepost.harness.tools.applications.virtual.launch import (
    Invocation,
    Launch,
    close_fork_servers,
    launch_command,
    launch_directly,
)
from fencepost.harness.tools.applications.virtual.preparation import Prepared, prepare
from fencepost.harness.tools.applications.virtual.sources import Sources, read_sources
from fencepost.harness.tools.applications.virtual.stored_command import (
    CommandLine,
    StoredCommand,
    may_store,
    write_command,
)
from fencepost.harness.tools.applications.virtual.supervisor import Launcher, Observed
from fencepost.histories.errors import InputError
from fencepost.histories.store import COMMAND
from fencepost.histories.text import flags

#: Long faults cost little, so generated ones may outlast aiokafka's default timeouts.
_LONGEST_TIMEOUT_US = 90_000_000
_MOST_FORK_SERVERS = 8

#: The digests of the sources that this process is known to have in its directory.
_present: set[tuple[str, str]] = set()


@dataclass
class VirtualTime(Time):
    """Makes the clusters of `exec --virtual-time`, and repeats their runs.

    deployment, sources, directory: the application, its code, and where it was started.
    arguments: the command line of Fencepost for `replay`, or None.
    salt: the key of the hashes in a history.
    prepared: what the first setup has left.
    debug_us: when to stop in the debugger.
    inspection: how a replay looks closer at the JVM of a Java program.
    observed: of the last run.
    """

    deployment: Deployment
    sources: Sources
    directory: str
    arguments: list[str] | None
    output: int | None
    salt: str = field(repr=False)
    prepared: Prepared | None = field(default=None, repr=False)
    debug_us: int | None = None
    inspection: Inspection = field(default_factory=Inspection)
    observed: Observed = field(default_factory=Observed, repr=False)

    def identity(self) -> str:
        return "virtual time"

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"observed": Observed()}

    def new_cluster(self, run_plan: LiveClusterPlan, run: RunCase, watch: ProgressListener) -> SteppedCluster:
        self._find_sources()
        close_fork_servers(keep=_MOST_FORK_SERVERS)
        prepared = prepare(run_plan.deployment, self.output, run, watch)
        # The setup runs each time, and its values may hold the real time. If it has written the same keys as the first
        # time, use the first records, so that all runs get the same input.
        if prepared is not None and self.prepared is not None and prepared.is_like(self.prepared):
            prepared = self.prepared
        self.prepared = self.prepared or prepared
        files: dict[str, Callable[[Path], None]] = {}
        if self.arguments is not None:
            line = CommandLine(self.arguments, self.directory) if may_store(self.arguments) else None
            command = StoredCommand(line, self.sources.digest, run, prepared)
            files[COMMAND] = partial(write_command, command)
        cluster = self._cluster_of(Launcher(self._launch, self.debug_us), run_plan, prepared, files)
        self.observed = cluster.observed
        return cluster

    def _cluster_of(
        self,
        launcher: Launcher,
        plan: LiveClusterPlan,
        prepared: Prepared | None,
        files: Mapping[str, Callable[[Path], None]],
    ) -> SteppedCluster:
        return SteppedCluster(launcher, plan, prepared, self.salt, files)

    def forget_processes(self) -> None:
        close_fork_servers()

    def repeat(
        self, plan: ApplicationPlan, run: RunCase, run_directory: str | None
    ) -> tuple[ApplicationResult, str | None]:
        if run_directory is None:
            return super().repeat(plan, run, None)
        # In a fork of the same process, a run that depends on memory addresses would seem to repeat.
        self.forget_processes()
        result = plan.run(run, NO_PROGRESS)
        return result, self.difference(Path(run_directory), result)

    def difference(self, run_directory: Path, result: ApplicationResult) -> str | None:
        """Return where the last run first differs from a stored one, or None. Raises InputError."""
        where = difference(run_directory, result, self.observed.lines)
        if where is not None and (file := self.shared_file()):
            return f"{where}; it uses the file {file}, so let {flags.SETUP} reset it, or keep it in FENCEPOST_RUN_DIR"
        return where

    def shared_file(self) -> str | None:
        """Return a file that the last run wrote outside its own directory, and that may so affect the next run."""
        return next((os.path.relpath(path) for path in self.observed.shared_files), None)

    def _launch(self, program: Invocation) -> Launch:
        if self.debug_us is not None:
            return partial(launch_directly, program, True)
        return partial(launch_command, program, self.sources.libraries)

    def _find_sources(self) -> None:
        """Change to the directory that has the application's code. Raises InputError if none has.

        A worker on another machine must have the same code: in its own directory, or in that of the command.
        """
        if (os.getcwd(), self.sources.digest) in _present:
            return
        for directory in filter(os.path.isdir, (os.getcwd(), self.directory)):
            if read_sources(self.deployment, Path(directory)).digest == self.sources.digest:
                os.chdir(directory)
                _present.add((os.getcwd(), self.sources.digest))
                return
        raise InputError(
            f"the worker on {os.uname().nodename} does not have the application's files as they were at the "
            f"start; they must be the same in its own directory, or in {self.directory}"
        )


def in_virtual_time(
    plan: ApplicationPlan, arguments: list[str] | None = None, kind: type[VirtualTime] = VirtualTime
) -> ApplicationPlan:
    """Return the plan with the application inside the simulation.

    arguments: those of `fencepost`, for `replay`.
    """
    deployment = plan.deployment
    salt = KNOWN_SALT if deployment.keeps_records else secrets.token_hex(16)
    time = kind(deployment, read_sources(deployment), os.getcwd(), arguments, plan.output, salt)
    _present.add((time.directory, time.sources.digest))
    return replace(plan, time=time, is_exact=True, longest_timeout_us=_LONGEST_TIMEOUT_US)
