"""`fencepost real`: start real servers on this machine, inject faults, and check the history."""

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

_SHARED_OPTIONS = (
    click.option(
        "--duration",
        type=TIME,
        help="How long faults are injected. Startup and recovery take extra time.  "
        "[default: as long as the schedule, or 30s]",
    ),
    click.option(
        "--seed",
        type=IntRange(0, 7),
        help="Seed of the faults and the workload. Real servers never behave exactly the same twice.  "
        "[default: that of the stored run, or 1]",
    ),
    click.option(
        "--faults",
        type=Name("kinds", completion.fault_kinds, "kill,pause", many=True),
        default="all",
        show_default=True,
        metavar="all|core|KIND,...",
        help="The kinds of fault in the random schedule (see `fencepost faults`).",
    ),
    click.option(
        "--schedule",
        type=FileOrName(completion.schedules),
        metavar="FILE|EXAMPLE|RUN_DIR",
        help="A JSON file with the faults, the name of an example (see `fencepost faults examples`), or a "
        "stored run whose faults are injected again.",
    ),
    click.option("--store", type=path_type(), default="store", show_default=True, help="The folder for stored runs."),
    click.option("--verbose", is_flag=True, help="Also print each skipped fault and the digest."),
    click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text."),
)


def real_run_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options that all `real` subcommands share."""
    for option in reversed(_SHARED_OPTIONS):
        command = option(command)
    return command


@click.group(short_help="Test real servers under faults.", invoke_without_command=True)
@click.pass_context
def real(context: click.Context) -> None:
    """Start real servers on this machine, inject faults, and check what their clients saw.

    Each server runs in its own namespaces, which end with the command. Nothing is left behind, and no root is needed.
    """
    if context.invoked_subcommand is None:
        click.echo(context.get_help())


@real.command(short_help="Test a ZooKeeper ensemble.")
@click.option("--nodes", type=IntRange(1, 3), default=3, show_default=True, help="How many servers, 1 to 7.")
@click.option("--clients", type=IntRange(1, 5), default=5, show_default=True, help="How many clients.")
@click.option("--zookeeper-version", metavar="VERSION", help="The release, from Maven Central.  [default: 3.9.4]")
@click.option(
    "--zookeeper-home",
    type=path_type(),
    help="Use this unpacked distribution instead of fetching one.  [default: ZOOKEEPER_HOME]",
)
@click.option(
    "--zookeeper-properties", type=path_type(), help="Your own zoo.cfg. Fencepost sets the servers, ports and folders."
)
@real_run_options
def zookeeper(
    nodes: int,
    clients: int,
    zookeeper_version: str | None,
    zookeeper_home: Path | None,
    zookeeper_properties: Path | None,
    **options: Any,
) -> int:
    """Test a real ZooKeeper ensemble under faults.

    \b
    fencepost real zookeeper --duration 2m
    fencepost real zookeeper --zookeeper-version 3.8.4 --faults kill,isolate

    Updates must be linearizable, a session must never see older state than before, and locks must be exclusive. Plain
    reads may be stale.
    """
    from fencepost.harness.cli.commands.one_real_run import run_and_report
    from fencepost.harness.real.java.distributions import zookeeper_class_path
    from fencepost.harness.simulation.spec import MAX_CLIENTS, MAX_ZOOKEEPERS

    if sys.platform != "linux":
        raise InputError("ZooKeeper servers can be started only on Linux")
    for name, number, most in (("nodes", nodes, MAX_ZOOKEEPERS), ("clients", clients, MAX_CLIENTS)):
        if number > most:
            raise InputError(f"--{name} {number}: must be at most {most}")
    if find_spec("kazoo") is None:
        raise InputError("ZooKeeper's clients need kazoo, which is not installed; pip install 'fencepost[real]'")
    if None not in (zookeeper_version, zookeeper_home):
        raise InputError("--zookeeper-version: cannot be used with --zookeeper-home, which fixes the version")
    own = {} if zookeeper_properties is None else _own_settings(zookeeper_properties)
    class_path = zookeeper_class_path(zookeeper_home, zookeeper_version)
    from fencepost.harness.real.zookeeper.target import ZooKeeperTarget

    given = {
        "nodes": nodes,
        "clients": clients,
        "zookeeper_version": zookeeper_version,
        "zookeeper_home": zookeeper_home,
        "zookeeper_properties": zookeeper_properties,
    }
    return run_and_report(ZooKeeperTarget(nodes, clients, class_path, own, changed_options(given)), options)


def changed_options(given: dict[str, Any]) -> dict[str, Any]:
    """Return the command's options that differ from their defaults, as plain data."""
    command = click.get_current_context().command
    defaults = {option.name: option.default for option in command.params}
    return {
        name: COMMAND_PLACEHOLDER if name in COMMANDS else _plain(value)
        for name, value in given.items()
        if value is not False and value not in (None, (), defaults[name])
    }


def _plain(value: Any) -> Any:
    """Convert a value for JSON. A repeatable option becomes a list."""
    return [str(one) for one in value] if isinstance(value, tuple) else value if isinstance(value, int) else str(value)


def _own_settings(path: Path) -> dict[str, str]:
    """Read the user's zoo.cfg. Raises InputError, in one line, for settings that ZooKeeper would refuse."""
    from fencepost.harness.cli.configuration_files import properties_of
    from fencepost.harness.cluster_files.forms import Form
    from fencepost.model.configuration.checked_zookeeper import read_zookeeper_properties

    properties = properties_of(path, Form.ZOOKEEPER)
    read_zookeeper_properties(properties, str(path))
    return {item.name: item.value for item in properties}
