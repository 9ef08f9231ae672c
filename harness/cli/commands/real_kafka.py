"""`fencepost real kafka`: test a Kafka cluster that Fencepost starts, or an existing one."""

import os
from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

from fencepost.harness.cli.commands.real import COMMANDS, changed_options, real, real_run_options
from fencepost.harness.cli.options import path_type
from fencepost.harness.cli.values import Choice, IntRange
from fencepost.harness.text.plain import say
from fencepost.histories.errors import InputError

if TYPE_CHECKING:
    from fencepost.model.configuration.cluster import GivenCluster
    from fencepost.model.configuration.shape import Shape

#: The default release for each mode.
_RELEASES = {"kraft": "4.4.0", "zk": "3.9.1"}


#: The options for a cluster that Fencepost starts, and those for an existing one.
_MANAGED_OPTIONS = ("mode", "controllers", "brokers", "combined", "zookeepers", "kafka_version", "kafka_home",
           "server_properties")
_EXISTING_OPTIONS = ("bootstrap_server", "command_config", *COMMANDS)


def _command(name: str, does: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    return click.option(f"--{name}", metavar="COMMAND", help=f"Your command that {does}.")


@real.command(short_help="Test a Kafka cluster.")
@click.option("--mode", type=Choice(["kraft", "zk"]),
              help="KRaft mode or ZooKeeper mode.  [default: from your files, else kraft]")
@click.option("--controllers", type=IntRange(1, 3),
              help="How many controllers (KRaft).  [default: from your files, else 3]")
@click.option("--brokers", type=IntRange(1, 3), help="How many brokers.  [default: from your files, else 3]")
@click.option("--combined", is_flag=True, help="Each controller is a broker, too.")
@click.option("--zookeepers", type=IntRange(1, 3), default=3, show_default=True,
              help="How many ZooKeeper servers (ZooKeeper mode).")
@click.option("--clients", type=IntRange(1, 6), default=6, show_default=True, help="How many clients.")
@click.option("--rate", type=IntRange(0, 100), default=100, show_default=True,
              help="Writes and reads per second, in addition to the random operations.")
@click.option("--kafka-version", metavar="VERSION",
              help=f"The release, from Maven Central.  [default: {_RELEASES['kraft']}; on ZooKeeper {_RELEASES['zk']}]")
@click.option("--kafka-home", type=path_type(),
              help="Use this unpacked distribution; Maven is then not needed.  [default: KAFKA_HOME]")
@click.option("--server-properties", type=path_type(), multiple=True,
              help="Your own server.properties, or a folder of them. Repeat it for each node. Fencepost sets ids, "
                   "addresses and folders.")
@click.option("--producer-properties", type=path_type(), help="Your own producer.properties, for all producers.")
@click.option("--bootstrap-server", metavar="HOST:PORT,...",
              help="Test an existing cluster. The run touches only its own topics, groups and ACLs, and removes them.")
@click.option("--command-config", type=path_type(),
              help="TLS and SASL settings, in the properties file that Kafka's own tools take.")
@_command("kill", "kills a broker of the existing cluster, such as 'docker kill kafka-{node}'")
@_command("stop", "shuts a broker down gracefully")
@_command("start", "starts a broker again")
@_command("pause", "pauses a broker, such as 'docker pause kafka-{node}'")
@_command("resume", "resumes a paused broker")
@real_run_options
def kafka(**options: Any) -> int:
    """Test a real Kafka cluster under faults.

    \b
    fencepost real kafka --duration 2m
    fencepost real kafka --mode zk --faults kill,isolate
    fencepost real kafka --bootstrap-server localhost:9092

    Acknowledged records must survive, in one order. Commits, settings and topics must survive, too. After the faults,
    all clients must be served again.
    """
    for package, module in (("kafka-python", "kafka"), ("kio", "kio"), ("kazoo", "kazoo")):
        if find_spec(module) is None:
            raise InputError(f"this command needs {package}, which is not installed; pip install 'fencepost[real]'")
    if options["bootstrap_server"] is not None:
        return _test_existing(options)
    for name in _EXISTING_OPTIONS:
        if options.pop(name) is not None:
            raise InputError(f"--{name.replace('_', '-')}: use it with --bootstrap-server")
    from fencepost.harness.cli.commands.one_real_run import run_and_report
    from fencepost.harness.real.java.distributions import kafka_class_path
    from fencepost.harness.real.kafka.connection.codecs import require_codec

    setup = {name: options.pop(name) for name in (
        "mode", "controllers", "brokers", "combined", "zookeepers", "clients", "rate", "kafka_version", "kafka_home",
        "server_properties", "producer_properties")}
    if None not in (setup["kafka_version"], setup["kafka_home"]):
        raise InputError("--kafka-version: cannot be used with --kafka-home, which fixes the version")
    mode, cluster = _given_cluster(setup, options["schedule"])
    producer = _producer_settings(setup["producer_properties"], mode)
    own = {name: item.value for name, item in cluster.given.items.items()}
    require_codec(own.get("compression.type"), "--server-properties")
    unpacked = setup["kafka_home"] or os.environ.get("KAFKA_HOME")
    class_path = kafka_class_path(
        setup["kafka_home"], setup["kafka_version"] or (None if unpacked else _RELEASES[mode]))
    from fencepost.harness.real.kafka.managed.target import KafkaTarget, release_of

    if mode == "zk" and not release_of(class_path).startswith(("2.", "3.")):
        raise InputError(f"--mode zk: Kafka {release_of(class_path)} cannot run on ZooKeeper; use 3.9 or older")
    return run_and_report(KafkaTarget(
        mode, _shape(setup, cluster), class_path, own, {}, producer, setup["rate"], changed_options(setup)), options)


def _test_existing(options: dict[str, Any]) -> int:
    """Test an existing cluster. Return the exit code."""
    from fencepost.harness.cli.commands.one_real_run import run_and_report
    from fencepost.harness.cluster_files.command_config import read_command_config
    from fencepost.harness.real.kafka.connection.bootstrap import addresses
    from fencepost.harness.real.kafka.existing.cluster import ExistingTarget
    from fencepost.harness.real.kafka.existing.commands import Commands

    context = click.get_current_context()
    for name in _MANAGED_OPTIONS:
        if context.get_parameter_source(name) is ParameterSource.COMMANDLINE:
            raise InputError(
                f"--{name.replace('_', '-')}: cannot be used with --bootstrap-server, which starts no servers")
        options.pop(name)
    setup = {name: options.pop(name) for name in (*_EXISTING_OPTIONS, "clients", "rate", "producer_properties")}
    commands = Commands({name: setup[name] for name in COMMANDS if setup[name] is not None})
    config = setup["command_config"]
    security = {} if config is None else read_command_config(config)
    return run_and_report(ExistingTarget(
        addresses(setup["bootstrap_server"]), security, commands, setup["clients"],
        _producer_settings(setup["producer_properties"], "kraft"), setup["rate"], changed_options(setup)), options)


def _given_cluster(setup: dict[str, Any], schedule: Path | None) -> "tuple[str, GivenCluster]":
    """Return the mode, and the cluster of the user's files. Raises InputError for settings that Kafka would refuse."""
    from fencepost.harness.cli.commands.one_real_run import given_schedule
    from fencepost.harness.cli.configuration_files import mode_of_nodes, node_files
    from fencepost.harness.schedules.schedule_file import mode_for
    from fencepost.model.configuration.cluster import GivenCluster, read_cluster

    nodes = node_files({"server_properties": setup["server_properties"], "env_file": ()})
    mode = setup["mode"] or mode_of_nodes(nodes) or "kraft"
    if schedule is not None:
        data, where = given_schedule(schedule)
        mode = mode_for(data, setup["mode"] or mode_of_nodes(nodes), where)
    if mode not in _RELEASES:
        raise InputError(f"--schedule {schedule}: is for --mode {mode}, which is simulated only; use `fencepost run`")
    if mode == "zk":
        setup["mode"] = mode  # stored with the run, because its schedule names no mode
    return mode, read_cluster(nodes, mode, setup["kafka_version"] or _RELEASES[mode]) if nodes else GivenCluster()


def _shape(setup: dict[str, Any], cluster: "GivenCluster") -> "Shape":
    from fencepost.harness.simulation.spec import check_shape
    from fencepost.model.configuration.shape import Shape

    combined = setup["combined"] or bool(cluster.combined)
    controllers = setup["controllers"] or cluster.controllers or 3
    brokers = setup["brokers"] or cluster.brokers or max(3, cluster.replicas)
    shape = Shape(
        controllers, max(brokers, controllers if combined else 1), setup["clients"], combined, setup["zookeepers"])
    check_shape(shape, "options")
    return shape


def _producer_settings(path: Path | None, mode: str) -> dict[str, str]:
    """Return the user's producer settings. Raises InputError for settings that Kafka would refuse."""
    from fencepost.harness.cluster_files.clients import read_client
    from fencepost.harness.real.kafka.connection.codecs import require_codec
    from fencepost.model.configuration.known import RELEASE_OF_MODE

    if path is None:
        return {}
    given = read_client(path, "producer", RELEASE_OF_MODE[mode])
    for remark in given.remarks:
        say(f"fencepost: {remark}", err=True)
    items = given.items
    if "compression.type" in items:
        require_codec(items["compression.type"].value, items["compression.type"].origin)
    return {name: item.value for name, item in items.items()}
