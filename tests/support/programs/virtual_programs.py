"""Runs a few lines of Python in virtual time, against one broker and without a verdict."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.virtual.cluster import SteppedCluster
from fencepost.harness.tools.applications.virtual.launch import launch_command
from fencepost.harness.tools.applications.virtual.supervisor import Launcher

#: One line, so that a program's own lines begin with line 2.
PRELUDE = "import asyncio, os, signal, socket, sys, time; SERVERS = os.environ['KAFKA_BOOTSTRAP_SERVERS']\n"


@contextmanager
def started(folder: Path, source: str, *faults: object, words: tuple[str, ...] = (), **arguments: object) -> Iterator:
    """Yield the cluster and the supervisor of the program `app.py`. words: its command, if Python alone is not."""
    (script := folder / "app.py").write_text(PRELUDE + source.removeprefix("\n"))
    launcher = Launcher(lambda program: partial(launch_command, program, ()))
    deployment = describe({"brokers": 1, "controllers": 1, **arguments})
    with SteppedCluster(launcher, LiveClusterPlan(deployment, arguments.get("seed", 1), directory=folder)) as cluster:
        cluster.inject(*faults)
        yield cluster, cluster.supervise(Command(words or (sys.executable, str(script)), None))


def printed(folder: Path, source: str, *faults: object, for_s: float = 60, **arguments: object) -> list[str]:
    """Return the lines that a program prints, which must not fail. It gets SIGTERM after this virtual time."""
    with started(folder, source, *faults, **arguments) as (cluster, supervisor):
        supervisor.wait(for_s)
    lines = [line.text for line in cluster.observed.lines]
    assert not cluster.diagnostics.failures, (cluster.diagnostics.failures, lines)
    return lines
