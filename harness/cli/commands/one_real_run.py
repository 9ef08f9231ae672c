"""One run on real servers, from its options to its exit code."""

import shlex
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from fencepost.harness.cli.commands.real import COMMAND_PLACEHOLDER, COMMANDS
from fencepost.histories.errors import EXIT_CODES, FencepostError, InputError, StoreError
from fencepost.histories.event import FAULT

if TYPE_CHECKING:
    from fencepost.harness.real.hosts.sandbox import Sandbox
    from fencepost.harness.real.run.cluster import RealCluster
    from fencepost.harness.real.run.execution import Clients, RealRunResult
    from fencepost.harness.real.run.spec import RealRunSpec
    from fencepost.harness.real.run.wall_clock import WallClock
    from fencepost.histories.event import Event
    from fencepost.nemesis.core.faults import Fault


class Target(Protocol):
    """The system under test.

    name: the subcommand. mode: of the history. kinds_mode: the simulation mode whose kinds of fault apply.
    nodes, place: descriptions of the cluster and of where it runs. setup: its options by name, to be stored.
    recovery_us: the time within which all clients must be served after the faults.
    """

    name: str
    mode: str
    kinds_mode: str
    nodes: str
    place: str
    setup: dict[str, Any]
    recovery_us: int

    @property
    def secrets(self) -> Sequence[str]:
        """Values of the user's files that must not get into stored logs or messages."""

    def sandbox(self) -> "Sandbox":
        """Return the sandbox for its hosts, to be used as a context manager."""

    def cluster(self, sandbox: "Sandbox", clock: "WallClock") -> Any:
        """Return the `RealCluster`, not yet started."""

    def clients(self, cluster: Any, spec: "RealRunSpec") -> "Clients":
        """Return the clients, not yet started."""

    def generate_schedule(self, seed: int, duration_us: int, kinds: Sequence[str]) -> "list[Fault]":
        """Return a random schedule with these kinds of fault."""

    def header(self, cluster: Any) -> dict[str, Any]:
        """Return entries for the history's header, after the run. `release` is the servers' version."""

    def figures(self, header: dict[str, Any], events: "Sequence[Event]") -> dict[str, list[str]]:
        """Return the lines to print with the verdict, by label."""


class _RunSettings(NamedTuple):
    """seed, duration_us: from the options or the stored run. faults: of the given schedule, or None."""

    seed: int
    duration_us: int
    faults: list[dict[str, Any]] | None


def run_and_report(target: Target, options: dict[str, Any]) -> int:
    """Run the test, store it and print the verdict. Return the exit code. The process enters its own namespaces here.

    options: those of `real.real_run_options`. Raises InputError if the run cannot start.
    Ctrl-C, SIGTERM and SIGHUP end the run early: the cluster is cleaned up, and the history so far is checked.
    """
    from fencepost.harness.real.run import execution
    from fencepost.harness.real.run.spec import RealRunSpec
    from fencepost.harness.real.run.wall_clock import WallClock
    from fencepost.harness.real.system.signals import deferred, interruptible
    from fencepost.harness.search.campaign import check_store
    from fencepost.harness.terminal import output
    from fencepost.harness.terminal.progress import Progress

    check_store(options["store"])
    asked = _run_settings(options)
    left: list[str] = []
    with interruptible(), target.sandbox() as sandbox, ExitStack() as at_the_end:
        cluster = target.cluster(sandbox, WallClock())
        # The user must learn of leftovers on the cluster even after a crash.
        at_the_end.callback(lambda: output.warn_unstored(dict.fromkeys((*cluster.warnings, *left))))
        kinds = _kinds(cluster, options["faults"], target.kinds_mode)
        faults = (
            asked.faults
            if asked.faults is not None
            else [fault.to_data() for fault in target.generate_schedule(asked.seed, asked.duration_us, kinds)]
        )
        spec = RealRunSpec(target.name, target.mode, target.nodes, asked.seed, asked.duration_us, faults, target.setup)
        if not options["as_json"]:
            _print_setup(target, cluster, spec.is_scenario)
        with Progress() as watch:
            clients = target.clients(cluster, spec)
            watch.begin("starting the servers")
            _start(cluster, clients, target.secrets)
            with deferred() as interrupted:
                try:
                    execution.execute(cluster, clients, spec, target.recovery_us, watch, interrupted)
                finally:
                    watch.begin("cleaning up")
                    left += cluster.clean_up()
            named = [name.strip() for name in options["faults"].split(",")]
            cluster.gaps += _kinds_missed(cluster, [kind for kind in kinds if kind in named])
            result = execution.check_run(cluster, spec, target.header(cluster), watch)
        data = {**_stored(target, cluster, result, options["store"]), "left_behind": left}
        output.print_json(data) if options["as_json"] else output.print_run(result, data, options["verbose"])
    output.warn_unstored([*filter(None, [data["unstored"]]), *(["interrupted"] if interrupted.is_set() else [])])
    return EXIT_CODES[data["verdict"]]


def _start(cluster: "RealCluster", clients: "Clients", secrets: Sequence[str]) -> None:
    """Start the servers and prepare the clients. A server that refuses to start may quote its settings."""
    from fencepost.harness.real.run.redaction import RedactedError

    try:
        cluster.start()
        clients.prepare()
    except FencepostError as error:
        raise RedactedError(error, secrets) from None
    for host in cluster.sandbox.hosts.values():
        host.disk.mark_synced()


def _kinds_missed(cluster: "RealCluster", named: Sequence[str]) -> list[str]:
    """Return a gap for each kind of --faults that was attempted but never injected, or one if none was attempted."""
    tried = [event for event in cluster.recorder.events if event.type == FAULT and event.f in named]
    if named and not tried:
        return ["none of the faults that --faults names was due; give a longer --duration"]
    injected = {event.f for event in tried if event.error is None}
    missed = {event.f: event.error for event in tried if event.f not in injected}
    return [f"--faults names {kind}, but none was injected: {why}" for kind, why in missed.items()]


def _stored(target: Target, cluster: "RealCluster", result: "RealRunResult", store: Path) -> dict[str, Any]:
    """Store the run with the servers' logs, and an HTML report if it failed. Return its report as plain data."""
    from fencepost.harness.real.run.execution import store_logs
    from fencepost.harness.report.writing import report_failure
    from fencepost.harness.runs import run as runs

    data = {
        **runs.report(result),
        "figures": target.figures(result.header, result.events),
        "run_directory": None,
        "unstored": None,
    }
    try:
        data["run_directory"] = str(runs.store_run(result, store))
        data["replay"] = result.spec.replay_command + (
            "" if result.spec.is_scenario else f" {shlex.quote(data['run_directory'])}"
        )
        store_logs(cluster, Path(data["run_directory"]), target.secrets)
        data["unstored"] = report_failure(result, data)
    except StoreError as error:
        data["unstored"], data["replay"] = str(error), shlex.join(["fencepost", *_without_commands(sys.argv[1:])])
    return data


def _without_commands(arguments: Sequence[str]) -> list[str]:
    """Return the arguments with `COMMAND_PLACEHOLDER` in place of each of the user's commands."""
    flags = [f"--{name}" for name in COMMANDS]
    words = [
        word
        for argument in arguments
        for word in (argument.split("=", 1) if argument.partition("=")[0] in flags else [argument])
    ]
    return [COMMAND_PLACEHOLDER if before in flags else word for before, word in pairwise(["", *words])]


def given_schedule(path: Path) -> tuple[Any, str]:
    """Read a schedule file, an example or the spec of a stored run. Return its content and its path.

    Raises InputError, in one line.
    """
    from fencepost.harness.schedules.example_schedules import schedule_file
    from fencepost.histories.store import SPEC, read_json, run_file

    path = run_file(path, SPEC) if path.is_dir() else schedule_file(path)
    return read_json(path), str(path)


def _run_settings(options: dict[str, Any]) -> _RunSettings:
    """Resolve the seed, the duration and the schedule. Raises InputError, in one line."""
    path, stored, faults = options["schedule"], {}, None
    if path is not None:
        if options["faults"] != "all":
            raise InputError("--faults: cannot be used with --schedule, which lists all faults; use one of them")
        from fencepost.harness.schedules.schedule_file import asked, is_spec, read_schedule
        from fencepost.harness.simulation.spec import check_faults
        from fencepost.nemesis.core.events import is_general

        data, where = given_schedule(path)
        faults = read_schedule(data, where)
        for index, fault in enumerate(check_faults(faults, where)):
            for name, trigger in fault.triggers.items():
                if name == "until" or is_general(trigger.point):
                    raise InputError(
                        f"{where}: fault {index}: {name}: real servers do not report {trigger.point}; "
                        "give the fault a fixed time and duration"
                    )
        stored, faults = (data, faults) if is_spec(data) else ({}, asked(faults))
    ends_us = [fault.get("at_us", 0) + fault.get("duration_us", 0) for fault in faults or ()]
    length_us = max(ends_us) + 1_000_000 if ends_us else 30_000_000
    seed, duration_us = (
        given if given is not None else stored.get(name, default)
        for name, given, default in (("seed", options["seed"], 1), ("duration_us", options["duration"], length_us))
    )
    if duration_us < 1_000_000:
        raise InputError("--duration: must be at least 1s")
    return _RunSettings(seed, duration_us, faults)


def _kinds(cluster: "RealCluster", selection: str, mode: str) -> tuple[str, ...]:
    from fencepost.harness.real.run.schedule import kinds_for
    from fencepost.nemesis.core.fields import FaultError

    try:
        return kinds_for(cluster, selection, mode)
    except FaultError as error:
        raise InputError(f"--faults: {error}") from None


def _print_setup(target: Target, cluster: "RealCluster", is_scenario: bool) -> None:
    """Print the cluster and, unless a scenario chooses them, the faults that it does not support."""
    from fencepost.harness.real.network.proxies import LIMITS
    from fencepost.harness.text.printer import Printer
    from fencepost.nemesis.schedule.reading import kinds_of

    reasons: dict[str, list[str]] = {}
    for kind in () if is_scenario else kinds_of(target.kinds_mode):
        why = cluster.cannot(kind, (*cluster.brokers, *cluster.zookeepers)[0])
        if why is not None and why != cluster.NOT_APPLICABLE:
            reasons.setdefault(why, []).append(kind)
    page = Printer()
    page.listed("real", [f"{target.name}, {target.nodes}, {target.place}"])
    if cluster.sandbox.why_no_network is not None:
        limits = (
            LIMITS
            if cluster.sandbox.link_control
            else ("for network faults, install a C compiler and reinstall Fencepost")
        )
        page.listed("note", [f"hosts are loopback addresses: {cluster.sandbox.why_no_network}", limits], style="yellow")
    page.listed("omitted", [f"{', '.join(kinds)}: {why}" for why, kinds in reasons.items()], style="dim")
