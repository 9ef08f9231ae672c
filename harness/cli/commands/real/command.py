"""`fencepost real`: start real servers on this machine, inject faults, and check the history.

This module has the group of commands, `real zookeeper`, and what `real kafka` shares with it. Each command builds a
*target*, which knows how to start or reach the servers and their clients. `run_and_report` runs it under the faults
that the options ask for, and prints the verdict.
"""

import shlex
import sys
import time
from collections.abc import Iterable, Sequence
from functools import partial
from importlib.util import find_spec
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.commands.real.stored_setup import RealCommand
from fencepost.harness.cli.options import (
    Option,
    declared,
    typed_parameters,
)
from fencepost.harness.cli.values import FLAG, PATH, IntRange, Text
from fencepost.harness.options.given import WorkloadOptions, reads
from fencepost.harness.runtime.extras import install_hint
from fencepost.harness.runtime.text.plain import remark
from fencepost.histories.errors import EXIT_CODES, InputError
from fencepost.histories.text.plurals import count

if TYPE_CHECKING:
    from fencepost.harness.engines.servers.cluster import RealCluster
    from fencepost.harness.results.terminal.screen import Screen
    from fencepost.harness.tools.real_time.run.lifecycle import RealTarget, RunRequest
    from fencepost.harness.tools.real_time.run.spec import RealRunSpec

#: The options that hold the user's commands. These may hold tokens, so stored runs have the placeholder instead.
COMMANDS = ("kill", "stop", "start", "pause", "unpause")
_PLACEHOLDER = "YOUR_COMMAND"
#: When a fault begins that is a line without a time. By then the topics exist, and the clients work.
_READY = "8s"
#: The options of all `real` commands.
REAL_RUN = (
    shared.DURATION.here(unset="as long as the schedule, or 30s"),
    shared.SEED.here("In real time, servers never behave exactly the same twice.", "that of the stored run, or 1"),
    shared.FAULTS,
    shared.SCHEDULE,
    *shared.VERDICT,
)
#: The options of a campaign. The first three ask for one.
REAL_CAMPAIGN = (
    shared.RUNS.here("The seeds count up from --seed."),
    shared.TIME_LIMIT,
    shared.UNTIL_FAILURE,
    Option("--resume", FLAG, "Continue the interrupted campaign with these options."),
    Option(
        "--jobs", IntRange(1, 2), "Number of clusters at a time. In real time, each needs about two CPUs.", default=1
    ),
    shared.KEEP,
    shared.SHRINK,
    shared.BUDGET.here(default="10m"),
)


@click.group(short_help="Test Kafka or ZooKeeper as processes, in real time.", invoke_without_command=True)
@click.pass_context
def real(context: click.Context) -> None:
    """Start real servers on this machine, inject faults, and check what their clients saw.

    Each server runs in its own namespaces, which end with the command. Nothing is left behind, and no root is needed.
    """
    if context.invoked_subcommand is None:
        click.echo(context.get_help())


class RealZooKeeperOptions(WorkloadOptions):
    nodes: int
    zookeeper_version: str | None = None
    zookeeper_home: Path | None = None
    zookeeper_properties: Path | None = None


@real.command(cls=RealCommand, first=("duration", "faults"), short_help="Test a ZooKeeper ensemble.")
@Option("--zookeepers nodes", IntRange(1, 3), "Number of servers, 1 to 7.", default=3)
@shared.CLIENTS.here(default=5)
@Option("--zookeeper-version", Text("VERSION"), "The release, from Maven Central.", "3.9.4")
@Option("--zookeeper-home", PATH, "Use this unpacked distribution instead of fetching one.", "ZOOKEEPER_HOME")
@shared.ZOOKEEPER_PROPERTIES.here("Fencepost sets the servers, ports and folders.")
@declared(*REAL_RUN)
@reads(RealZooKeeperOptions)
def zookeeper(options: RealZooKeeperOptions) -> int:
    """Test a real ZooKeeper ensemble under faults.

    \b
    fencepost real zookeeper --duration 2m
    fencepost real zookeeper --zookeeper-version 3.8.4 --faults kill,isolate

    Updates must be linearizable, a session must never see older state than before, and locks must be exclusive. Plain
    reads may be stale.
    """
    from fencepost.harness.java.distributions import zookeeper_class_path
    from fencepost.harness.options.cluster_files.reading.forms import Form
    from fencepost.harness.options.configuration_files import properties_of
    from fencepost.harness.spec.shape_checks import MAX_CLIENTS
    from fencepost.model.configuration.checked_zookeeper import read_zookeeper_properties
    from fencepost.model.configuration.shape import MAX_ZOOKEEPERS

    if sys.platform != "linux":
        raise InputError("ZooKeeper servers can be started only on Linux")
    for name, number, most in (
        ("zookeepers", options.nodes, MAX_ZOOKEEPERS),
        ("clients", options.clients, MAX_CLIENTS),
    ):
        if number > most:
            raise InputError(f"--{name} {number}: must be at most {most}")
    require_packages("kazoo")
    if None not in (options.zookeeper_version, options.zookeeper_home):
        raise InputError("--zookeeper-version: cannot be used with --zookeeper-home, which fixes the version")
    properties = (
        [] if options.zookeeper_properties is None else properties_of(options.zookeeper_properties, Form.ZOOKEEPER)
    )
    read_zookeeper_properties(properties, str(options.zookeeper_properties))
    class_path = zookeeper_class_path(options.zookeeper_home, options.zookeeper_version)
    from fencepost.harness.tools.real_time.zookeeper.target import ZooKeeperTarget

    own = {item.name: item.value for item in properties}
    return run_and_report(ZooKeeperTarget(options.nodes, options.clients, class_path, own, stored_setup()), options)


def require_packages(*packages: str) -> None:
    """Raise InputError if one of these packages of the extra `real` is not installed."""
    for package in packages:
        if find_spec(package.removesuffix("-python")) is None:
            raise InputError(f"this command needs {package}, which is not installed; {install_hint('real')}")


def request_of(options: WorkloadOptions, lines: Sequence[str] = ()) -> RunRequest:
    """Return what the options of `REAL_RUN` ask of a run. Raises InputError.

    lines: the values of --fault.
    """
    from fencepost.harness.results.runs.store import check_store
    from fencepost.harness.spec.schedules.schedule_file import given_schedule, schedule_of
    from fencepost.harness.tools.real_time.run.lifecycle import requested

    check_store(options.store)
    schedule = None
    if options.schedule is not None:
        shared.refuse(["faults"], "cannot be used with --schedule, which lists all faults; use one of them")
        schedule = given_schedule(options.schedule, lines=lines, ready=_READY)
    elif lines:
        shared.refuse(["faults"], "cannot be used with --fault, which lists all faults; use one of them")
        schedule = schedule_of(list(lines), "--fault", ready=_READY)
    remark(*schedule.notes if schedule else ())
    request = requested(schedule, options.seed, options.duration)
    return request._replace(selection=options.faults, excuses=not options.no_excuses)


def run_and_report(target: RealTarget, options: WorkloadOptions, request: RunRequest | None = None) -> int:
    """Run the test, store it and print the verdict. Return the exit code.

    request: instead of the one that the options make.
    """
    from fencepost.harness.results.runs.report import StoredAt
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.junit import case_of, remove_junit, write_junit
    from fencepost.harness.results.terminal.screen import Screen
    from fencepost.harness.results.terminal.summary import summary_of
    from fencepost.harness.tools.real_time.run.lifecycle import real_run

    request = request or request_of(options)
    remove_junit(options.junit)
    setup, began = Screen(verbose=options.verbose), time.monotonic()
    with real_run(target, request, options.store, partial(_add_setup, setup, target)) as (result, real):
        report = real.report
        replay = report.replay or shlex.join(["fencepost", *_without_secrets(sys.argv[1:])])
        report.stored_at = StoredAt(report.run_directory, replay, report.unstored)
        if options.as_json:
            output.print_json(real.to_data())
        else:
            output.print_run(result, report, options.verbose, warnings=real.notes, setup=setup, figures=real.figures)
    case = case_of(result.spec.name, report, replay, time.monotonic() - began)
    write_junit(options.junit, "real", lambda: [case], summary_of(report))
    return EXIT_CODES[report.verdict]


def stored_setup() -> dict[str, Any]:
    """Return the options that describe the target and differ from their defaults, by their flags' names."""
    from fencepost.harness.tools.real_time.run.spec import setup_name

    context, setup = click.get_current_context(), dict[str, Any]()
    of_run = {option.name for option in (*REAL_RUN, shared.FAULT, *REAL_CAMPAIGN)} - {shared.STRICT.name}
    for option in typed_parameters(context.params.keys() - of_run):
        name, value = setup_name(option.opts[0]), context.params[str(option.name)]
        if isinstance(value, tuple):
            setup[name] = _without_secrets(map(str, value))
        elif value != option.default:
            if option.name in COMMANDS:
                setup[name] = _PLACEHOLDER
            elif isinstance(value, int):
                setup[name] = value
            else:
                setup[name] = str(value)
    return setup


def _without_secrets(arguments: Iterable[str]) -> list[str]:
    """Return the arguments with a placeholder for each of the user's commands, and without secret properties."""
    from fencepost.harness.engines.servers.redaction import redacted, secrets_in

    flags = [f"--{name}" for name in COMMANDS]
    words = [
        word for argument in arguments for word in (argument.split("=", 1) if argument.startswith("--") else [argument])
    ]
    secrets = secrets_in(dict(word.partition("=")[::2] for word in words))
    return [_PLACEHOLDER if before in flags else redacted(word, secrets) for before, word in pairwise(["", *words])]


def _add_setup(screen: Screen, target: RealTarget, cluster: RealCluster, spec: RealRunSpec) -> None:
    """Add the cluster and, unless --flaw chooses them, the faults that it does not support."""
    from fencepost.nemesis.schedule.reading import kinds_of

    reasons: dict[str, list[str]] = {}
    if not spec.is_reproduction:
        for kind in kinds_of(target.kinds_mode):
            why = cluster.cannot(kind, (*cluster.brokers, *cluster.zookeepers)[0])
            if why is not None and why != cluster.NOT_APPLICABLE:
                reasons.setdefault(why, []).append(kind)
    screen.listed("real", [f"{target.name}, {target.nodes}, {target.place}"])
    screen.listed("note", cluster.limits, style="yellow")
    omitted = [f"{', '.join(kinds)}: {why}" for why, kinds in reasons.items()]
    number = count(sum(map(len, reasons.values())), "kind")
    screen.listed("omitted", omitted if screen.verbose or not omitted else [f"{number} of fault (--verbose says why)"])
