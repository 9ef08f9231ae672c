"""One trial of real servers, from its options to its exit code."""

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
    from fencepost.harness.real.cluster import RealCluster
    from fencepost.harness.real.site import Site
    from fencepost.harness.real.spec import TrialSpec
    from fencepost.harness.real.trial import Clients, TrialResult
    from fencepost.harness.real.wall_clock import WallClock
    from fencepost.histories.event import Event
    from fencepost.nemesis.core.faults import Fault


class Target(Protocol):
    """What is tried.

    name: as the command has it. mode: of the histories. kinds_mode: the mode of the simulation whose faults it has.
    nodes: the cluster in words. place: where it is, in words. setup: its options by their names, to be stored.
    recovery_us: within which everybody must be served again after the faults.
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

    def site(self) -> "Site":
        """Where its hosts are; left in the end."""

    def cluster(self, site: "Site", clock: "WallClock") -> Any:
        """The servers, not yet started: a `RealCluster`."""

    def clients(self, cluster: Any, spec: "TrialSpec") -> "Clients":
        """Those who use it."""

    def draw(self, seed: int, duration_us: int, kinds: Sequence[str]) -> "list[Fault]":
        """A schedule of these kinds."""

    def header(self, cluster: Any) -> dict[str, Any]:
        """What checkers and reports are told besides, once it has run; `release` is what the servers say they are."""

    def figures(self, header: dict[str, Any], events: "Sequence[Event]") -> dict[str, list[str]]:
        """What people ask besides the verdict: lines by their label."""


class _Asked(NamedTuple):
    """seed, duration_us: as the options or the stored run say. faults: of the schedule that was given, or None."""

    seed: int
    duration_us: int
    faults: list[dict[str, Any]] | None


def run_and_tell(target: Target, options: dict[str, Any]) -> int:
    """Try it, store it and print the verdict; gives the exit code. From here on this process is in its own namespaces.

    options: those of `real_command.trial_options`. Raises InputError when it cannot be tried.
    Ctrl-C, SIGTERM and SIGHUP end it early: the cluster is cleaned up, and the history so far is checked.
    """
    from fencepost.harness.real import trial
    from fencepost.harness.real.interruption import deferred, interruptible
    from fencepost.harness.real.spec import TrialSpec
    from fencepost.harness.real.wall_clock import WallClock
    from fencepost.harness.search.campaign import check_store
    from fencepost.harness.terminal import output
    from fencepost.harness.terminal.progress import Progress

    check_store(options["store"])
    asked = _asked(options)
    left: list[str] = []
    with interruptible(), target.site() as site, ExitStack() as at_the_end:
        cluster = target.cluster(site, WallClock())
        # Also after a crash the user must learn what has stayed on the cluster.
        at_the_end.callback(lambda: output.warn_unstored(dict.fromkeys((*cluster.warnings, *left))))
        kinds = _kinds(cluster, options["faults"], target.kinds_mode)
        faults = asked.faults if asked.faults is not None else [
            fault.to_data() for fault in target.draw(asked.seed, asked.duration_us, kinds)]
        spec = TrialSpec(
            target.name, target.mode, target.nodes, asked.seed, asked.duration_us, faults, target.setup)
        if not options["as_json"]:
            _print_what(target, cluster)
        with Progress() as watch:
            clients = target.clients(cluster, spec)
            watch.begin("starting the servers")
            _start(cluster, clients, target.secrets)
            with deferred() as interrupted:
                try:
                    trial.play(cluster, clients, spec, target.recovery_us, watch, interrupted)
                finally:
                    watch.begin("cleaning up")
                    left += cluster.clean_up()
            named = [name.strip() for name in options["faults"].split(",")]
            cluster.gaps += _kinds_missed(cluster, [kind for kind in kinds if kind in named])
            result = trial.judge(cluster, spec, target.header(cluster), watch)
        data = {**_stored(target, cluster, result, options["store"]), "left_behind": left}
        output.print_json(data) if options["as_json"] else output.print_run(result, data, options["verbose"])
    output.warn_unstored([*filter(None, [data["unstored"]]), *(["interrupted"] if interrupted.is_set() else [])])
    return EXIT_CODES[data["verdict"]]


def _start(cluster: "RealCluster", clients: "Clients", secrets: Sequence[str]) -> None:
    """Start the servers and prepare the clients. A server that refuses to start may quote its settings."""
    from fencepost.harness.real.redaction import RedactedError

    try:
        cluster.start()
        clients.prepare()
    except FencepostError as error:
        raise RedactedError(error, secrets) from None
    for host in cluster.site.hosts.values():
        host.disk.settle()


def _kinds_missed(cluster: "RealCluster", named: Sequence[str]) -> list[str]:
    """Gaps for the kinds of --faults that were tried and never injected, or if no fault was even tried."""
    tried = [event for event in cluster.recorder.events if event.type == FAULT and event.f in named]
    if named and not tried:
        return ["none of the faults that --faults names was due; give a longer --duration"]
    injected = {event.f for event in tried if event.error is None}
    missed = {event.f: event.error for event in tried if event.f not in injected}
    return [f"--faults names {kind}, but none was injected: {why}" for kind, why in missed.items()]


def _stored(target: Target, cluster: "RealCluster", result: "TrialResult", store: Path) -> dict[str, Any]:
    """The run's report, once it is in the store with what the servers said, and with its page if it failed."""
    from fencepost.harness.real.trial import keep_logs
    from fencepost.harness.report.writing import report_failure
    from fencepost.harness.runs import run as runs

    data = {**runs.report(result), "figures": target.figures(result.header, result.events), "run_directory": None,
            "unstored": None}
    try:
        data["run_directory"] = str(runs.store_run(result, store))
        data["replay"] = f"{result.spec.replay_command} {shlex.quote(data['run_directory'])}"
        keep_logs(cluster, Path(data["run_directory"]), target.secrets)
        data["unstored"] = report_failure(result, data)
    except StoreError as error:
        data["unstored"], data["replay"] = str(error), shlex.join(["fencepost", *_without_commands(sys.argv[1:])])
    return data


def _without_commands(arguments: Sequence[str]) -> list[str]:
    """The arguments with `COMMAND_PLACEHOLDER` for each of the user's commands."""
    flags = [f"--{name}" for name in COMMANDS]
    words = [word for argument in arguments
             for word in (argument.split("=", 1) if argument.partition("=")[0] in flags else [argument])]
    return [COMMAND_PLACEHOLDER if before in flags else word for before, word in pairwise(["", *words])]


def given_schedule(path: Path) -> tuple[Any, str]:
    """What a schedule's file holds, an example's, or the spec of a stored run; and where it stands.

    Raises InputError, in one line.
    """
    from fencepost.harness.schedules.example_schedules import schedule_file
    from fencepost.histories.store import SPEC, read_json, run_file

    path = run_file(path, SPEC) if path.is_dir() else schedule_file(path)
    return read_json(path), str(path)


def _asked(options: dict[str, Any]) -> _Asked:
    """What the options ask for. Raises InputError, in one line."""
    path, stored, faults = options["schedule"], {}, None
    if path is not None:
        if options["faults"] != "all":
            raise InputError("--faults: cannot be used with --schedule, which says all faults; use one of them")
        from fencepost.harness.schedules.schedule_file import asked, is_spec, read_schedule
        from fencepost.harness.simulation.spec import check_faults

        data, where = given_schedule(path)
        faults = read_schedule(data, where)
        check_faults(faults, where)
        stored, faults = (data, faults) if is_spec(data) else ({}, asked(faults))
    ends_us = [fault.get("at_us", 0) + fault.get("duration_us", 0) for fault in faults or ()]
    length_us = max(ends_us) + 1_000_000 if ends_us else 30_000_000
    seed, duration_us = (
        given if given is not None else stored.get(name, default) for name, given, default in (
            ("seed", options["seed"], 1), ("duration_us", options["duration"], length_us)))
    if duration_us < 1_000_000:
        raise InputError("--duration: must be at least 1s; nothing is seen in less")
    return _Asked(seed, duration_us, faults)


def _kinds(cluster: "RealCluster", selection: str, mode: str) -> tuple[str, ...]:
    from fencepost.harness.real.drawing import kinds_for
    from fencepost.nemesis.core.fields import FaultError

    try:
        return kinds_for(cluster, selection, mode)
    except FaultError as error:
        raise InputError(f"--faults: {error}") from None


def _print_what(target: Target, cluster: "RealCluster") -> None:
    """What is about to be tried, and which faults it cannot have."""
    from fencepost.harness.real.proxies import LIMITS
    from fencepost.harness.text.printer import Printer
    from fencepost.nemesis.schedule.reading import kinds_of

    reasons: dict[str, list[str]] = {}
    for kind in kinds_of(target.kinds_mode):
        why = cluster.cannot(kind, (*cluster.brokers, *cluster.zookeepers)[0])
        if why is not None and why != cluster.NOT_THERE:
            reasons.setdefault(why, []).append(kind)
    page = Printer()
    page.listed("real", [f"{target.name}, {target.nodes}, {target.place}"])
    if cluster.site.why_no_network is not None:
        limits = LIMITS if cluster.site.wires else "to strike links, install a C compiler, and Fencepost again"
        page.listed("note", [f"hosts are loopback addresses: {cluster.site.why_no_network}", limits], style="yellow")
    page.listed("cannot", [f"{', '.join(kinds)}: {why}" for why, kinds in reasons.items()], style="dim")
