"""The console of `fencepost cluster`: it shows leaders and ISRs, and takes faults as they are typed.

That command runs a simulated Kafka cluster for the user's own clients. `converse` reads the lines, and `obey` carries
each out. A scenario is a predefined group of faults that waits for something a client does, such as a commit.
"""

import os
import select
import sys
from collections.abc import Callable

from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.simulation.cluster_state import ClusterState
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS
from fencepost.histories.errors import InputError
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.lines import SYNTAX

HELP = (
    f"A fault is {SYNTAX}. Without `for` it lasts until `heal`:",
    "  kill leader orders-0 for 5s",
    "  isolate broker 2",
    "  delay broker 1 from brokers by 80ms",
    "  fail Produce with NOT_ENOUGH_REPLICAS for 3s",
    f"Scenarios: {', '.join(name for name, scenario in SCENARIOS.items() if not scenario.kills)}",
    "Also: heal, status, help, quit. `fencepost faults` lists all kinds.",
)
_REFRESH_S = 0.25
#: The live view shows this many partitions; `status` shows all.
_MOST_SHOWN = 10


def status(cluster: LiveCluster, most: int | None = None) -> list[str]:
    """Return the console's status: a line for the brokers, and a line for each of the first `most` partitions."""
    with cluster.server.locked() as execution:
        state = ClusterState(execution)
        nodes = map(execution.cluster.node, execution.cluster.brokers)
        brokers = [f"{node.node_id} {'paused' if node.paused else 'up' if node.running else 'DOWN'}" for node in nodes]
        controller = "none" if state.controller is None else state.controller
        lines = [f"brokers  {', '.join(brokers)}; controller {controller}"]
        lines += execution.gateway.refusals()
        try:
            names = [name for name in state.partitions if not name.startswith("__")]
            partitions = list(map(state.partition, names[:most]))
        except InputError as error:
            return [*lines, str(error)]
    width = max((len(partition.name) for partition in partitions), default=0)
    lines += [
        f"{partition.name:<{width}}  leader {'none' if partition.leader < 0 else partition.leader}  "
        f"ISR {','.join(map(str, partition.isr))}  "
        f"replicas {','.join(map(str, partition.replicas))}"
        for partition in partitions
    ]
    return lines + ([f"and {len(names) - len(partitions)} more partitions"] if len(names) > len(partitions) else [])


def refuse_crash(name: str) -> None:
    """Raise InputError if this is a scenario that kills the application, whose processes the console does not know."""
    if name in SCENARIOS and SCENARIOS[name].kills:
        raise InputError(f"{name}: `fencepost cluster` has nothing to kill; run the application with `fencepost exec`")


def obey(cluster: LiveCluster, line: str, say: Callable[..., None]) -> bool:
    """Carry out a typed line. Return False if it ends the cluster."""
    line = line.strip()
    if line in ("quit", "exit"):
        return False
    if line in ("help", "?", "status"):
        say(*(status(cluster) if line == "status" else HELP))
    elif line == "heal":
        cluster.heal()
        say("all faults have ended")
    elif line:
        try:
            refuse_crash(line)
            cluster.inject(line)
            say(f"waiting for the application to {SCENARIOS[line].needs}" if line in SCENARIOS else f"injected: {line}")
        except InputError as error:
            say(f"refused: {error}")
    return True


def converse(cluster: LiveCluster, page: Printer) -> None:
    """Read and carry out the console's commands until `quit` or Ctrl-C; on a terminal also until Ctrl-D."""

    def say(*lines: str) -> None:
        page.fit()
        for line in lines:
            page.line(line, hang=2)

    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        _converse_in_pipe(cluster, say)
        return
    from prompt_toolkit import PromptSession
    from prompt_toolkit.completion import WordCompleter

    session: PromptSession[str] = PromptSession(
        "> ",
        bottom_toolbar=lambda: "\n".join(status(cluster, _MOST_SHOWN)),
        refresh_interval=_REFRESH_S,
        completer=WordCompleter([*KINDS, *SCENARIOS, "heal", "help", "status", "quit"], sentence=True),
        complete_while_typing=False,
    )
    try:
        while obey(cluster, session.prompt(), say) and cluster.server.error is None:
            pass
    except EOFError:
        return


def _converse_in_pipe(cluster: LiveCluster, say: Callable[..., None]) -> None:
    """Run the console without a terminal, and print each line of the cluster's status when it changes.

    At the end of the standard input, the cluster keeps running.
    """
    # A job in the background would be stopped if it read its terminal.
    is_readable = not sys.stdin.isatty() or os.tcgetpgrp(0) == os.getpgrp()
    inputs = [0] if is_readable else []  # the file descriptor of stdin, until it ends
    unread = b""  # the start of an unfinished line
    shown: list[str] = []
    while cluster.server.error is None:
        lines = status(cluster, 10 * _MOST_SHOWN)
        if changed := [line for line in lines if line not in shown]:
            say(*changed)
        shown = lines
        if select.select(inputs, [], [], 2 * _REFRESH_S)[0]:
            data = os.read(0, 4096)
            inputs = inputs if data else []
            *typed, unread = (unread[-4096:] + (data or b"\n")).split(b"\n")
            if not all(obey(cluster, line.decode(errors="replace"), say) for line in typed):
                return
