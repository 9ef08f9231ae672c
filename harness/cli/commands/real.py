"""`fencepost real`: real servers on this machine, started, struck and judged."""

import sys
from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import click

from fencepost.harness.cli import completion
from fencepost.harness.cli.options import path_type
from fencepost.harness.cli.values import TIME, FileOrName, IntRange, Name
from fencepost.histories.errors import InputError

#: The options that hold the user's commands. These may hold tokens, so stored runs have the placeholder instead.
COMMANDS = ("kill", "stop", "start", "pause", "resume")
COMMAND_PLACEHOLDER = "YOUR_COMMAND"

_TRIAL_OPTIONS = (
    click.option("--duration", type=TIME, help="Time in which faults strike; starting and recovering come on top.  "
                 "[default: as long as the schedule, or 30s]"),
    click.option("--seed", type=IntRange(0, 7),
                 help="Faults and workload are drawn from it; what the servers make of them is never quite the same.  "
                 "[default: that of the stored run, or 1]"),
    click.option("--faults", type=Name("kinds", completion.fault_kinds, "kill,pause", many=True), default="all",
                 show_default=True, metavar="all|core|KIND,...",
                 help="The kinds of fault that the schedule is drawn from (see `fencepost faults`)."),
    click.option("--schedule", type=FileOrName(completion.schedules), metavar="FILE|EXAMPLE|RUN_DIR",
                 help="A JSON file with the faults, an example by its name (see `fencepost faults examples`), or a "
                 "stored run whose faults strike again."),
    click.option("--store", type=path_type(), default="store", show_default=True, help="Where runs are kept."),
    click.option("--verbose", is_flag=True, help="Tell more: each fault that was skipped, the digest."),
    click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text."),
)


def trial_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options that every trial has."""
    for option in reversed(_TRIAL_OPTIONS):
        command = option(command)
    return command


@click.group(short_help="Strike real servers on this machine, and judge them.", invoke_without_command=True)
@click.pass_context
def real(context: click.Context) -> None:
    """Start real servers on this machine, strike them as the simulated ones are, and judge what their clients saw.

    Each server is on a host of its own, in namespaces that end with the command: nothing is left behind, and no root
    is needed.
    """
    if context.invoked_subcommand is None:
        click.echo(context.get_help())


@real.command(short_help="A ZooKeeper ensemble.")
@click.option("--nodes", type=IntRange(1, 3), default=3, show_default=True, help="How many servers, 1 to 7.")
@click.option("--clients", type=IntRange(1, 5), default=5, show_default=True, help="How many clients.")
@click.option("--zookeeper-version", metavar="VERSION", help="The release, from Maven Central.  [default: 3.9.4]")
@click.option("--zookeeper-home", type=path_type(), help="An unpacked distribution instead.  [default: ZOOKEEPER_HOME]")
@click.option("--zookeeper-properties", type=path_type(), help="Your own zoo.cfg; servers, ports and folders are ours.")
@trial_options
def zookeeper(
    nodes: int, clients: int, zookeeper_version: str | None, zookeeper_home: Path | None,
    zookeeper_properties: Path | None, **options: Any
) -> int:
    """Strike a ZooKeeper ensemble, and judge what it promises its clients.

    \b
    fencepost real zookeeper --duration 2m
    fencepost real zookeeper --zookeeper-version 3.8.4 --faults kill,isolate

    Updates must be linearizable, a session must never see the ensemble go back, locks must exclude each other. Plain
    reads may be old.
    """
    from fencepost.harness.cli.commands.one_real_run import run_and_tell
    from fencepost.harness.real.distributions import zookeeper_class_path
    from fencepost.harness.simulation.spec import MAX_CLIENTS, MAX_ZOOKEEPERS

    if sys.platform != "linux":
        raise InputError("ZooKeeper's servers are started on Linux only")
    for name, number, most in (("nodes", nodes, MAX_ZOOKEEPERS), ("clients", clients, MAX_CLIENTS)):
        if number > most:
            raise InputError(f"--{name} {number}: must be at most {most}")
    if find_spec("kazoo") is None:
        raise InputError("ZooKeeper's clients need kazoo, which is not installed; pip install 'fencepost[real]'")
    if None not in (zookeeper_version, zookeeper_home):
        raise InputError("--zookeeper-version: cannot be used with --zookeeper-home; the distribution has its own")
    own = {} if zookeeper_properties is None else _own_settings(zookeeper_properties)
    class_path = zookeeper_class_path(zookeeper_home, zookeeper_version)
    from fencepost.harness.real.zookeeper.target import ZooKeeperTarget

    given = {"nodes": nodes, "clients": clients, "zookeeper_version": zookeeper_version,
             "zookeeper_home": zookeeper_home, "zookeeper_properties": zookeeper_properties}
    return run_and_tell(ZooKeeperTarget(nodes, clients, class_path, own, own_setup(given)), options)


def own_setup(given: dict[str, Any]) -> dict[str, Any]:
    """Those of the command's own options that say something else than their defaults, as plain data."""
    command = click.get_current_context().command
    defaults = {option.name: option.default for option in command.params}
    return {name: COMMAND_PLACEHOLDER if name in COMMANDS else _plain(value) for name, value in given.items()
            if value is not False and value not in (None, (), defaults[name])}


def _plain(value: Any) -> Any:
    """A value as JSON has it; of an option that may be repeated, a list."""
    return [str(one) for one in value] if isinstance(value, tuple) else value if isinstance(value, int) else str(value)


def _own_settings(path: Path) -> dict[str, str]:
    """A user's zoo.cfg, as far as it can be theirs. Raises InputError, in one line, for what ZooKeeper refuses."""
    from fencepost.harness.cli.configuration_files import properties_of
    from fencepost.harness.cluster_files.forms import Form
    from fencepost.model.configuration.checked_zookeeper import read_zookeeper_properties

    properties = properties_of(path, Form.ZOOKEEPER)
    read_zookeeper_properties(properties, str(path))
    return {item.name: item.value for item in properties}
