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
    from fencepost.harness.real.kafka.clients.choice import ClientChoice
    from fencepost.model.configuration.cluster.reading import GivenCluster
    from fencepost.model.configuration.shape import Shape

#: The default release for each mode.
_RELEASES = {"kraft": "4.4.0", "zk": "3.9.1"}
_SCENARIOS = ("late-end-txn", "unreplicated-decision", "late-join")
#: The only options that a scenario takes.
_SCENARIO_OPTIONS = ("scenario", "control", "kafka_version", "kafka_home", "store", "verbose", "as_json")
_CLIENT_OPTIONS = ("clients", "rate", "producer_properties", "consumer_property", "workload")

#: The options for a cluster that Fencepost starts, and those for an existing one.
_MANAGED_OPTIONS = (
    "mode",
    "controllers",
    "brokers",
    "combined",
    "zookeepers",
    "kafka_version",
    "kafka_home",
    "server_properties",
)
_EXISTING_OPTIONS = ("bootstrap_server", "command_config", *COMMANDS)


def _command(name: str, does: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    return click.option(f"--{name}", metavar="COMMAND", help=f"Your command that {does}.")


@real.command(short_help="Test a Kafka cluster.")
@click.option(
    "--mode", type=Choice(["kraft", "zk"]), help="KRaft mode or ZooKeeper mode.  [default: from your files, else kraft]"
)
@click.option(
    "--controllers", type=IntRange(1, 3), help="How many controllers (KRaft).  [default: from your files, else 3]"
)
@click.option("--brokers", type=IntRange(1, 3), help="How many brokers.  [default: from your files, else 3]")
@click.option("--combined", is_flag=True, help="Each controller is a broker, too.")
@click.option(
    "--zookeepers",
    type=IntRange(1, 3),
    default=3,
    show_default=True,
    help="How many ZooKeeper servers (ZooKeeper mode).",
)
@click.option("--clients", type=IntRange(1, 6), default=6, show_default=True, help="How many clients.")
@click.option(
    "--rate",
    type=IntRange(0, 100),
    default=100,
    show_default=True,
    help="Writes and reads per second, in addition to the random operations.",
)
@click.option(
    "--kafka-version",
    metavar="VERSION",
    help=f"The release, from Maven Central.  [default: {_RELEASES['kraft']}; on ZooKeeper {_RELEASES['zk']}]",
)
@click.option(
    "--kafka-home",
    type=path_type(),
    help="Use this unpacked distribution; Maven is then not needed.  [default: KAFKA_HOME]",
)
@click.option(
    "--server-properties",
    type=path_type(),
    multiple=True,
    help="Your own server.properties, or a folder of them. Repeat it for each node. Fencepost sets ids, "
    "addresses and folders.",
)
@click.option("--producer-properties", type=path_type(), help="Your own producer.properties, for all producers.")
@click.option(
    "--consumer-property",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a property of all consumers, such as group.protocol=consumer.",
)
@click.option(
    "--workload",
    type=Choice(["plain", "transactions"]),
    default="plain",
    show_default=True,
    help="With transactions: Jepsen's transactions, and a consume-transform-produce pipeline.",
)
@click.option(
    "--scenario", type=Choice(list(_SCENARIOS)), help="Show a flaw of Kafka, with its own cluster, clients and faults."
)
@click.option("--control", is_flag=True, help="Run the scenario without the step that causes the flaw.")
@click.option(
    "--bootstrap-server",
    metavar="HOST:PORT,...",
    help="Test an existing cluster. The run touches only its own topics, groups and ACLs, and removes them.",
)
@click.option(
    "--command-config",
    type=path_type(),
    help="TLS and SASL settings, in the properties file that Kafka's own tools take.",
)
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
    fencepost real kafka --workload transactions
    fencepost real kafka --mode zk --faults kill,isolate
    fencepost real kafka --bootstrap-server localhost:9092

    Acknowledged records must survive, in one order. Commits, settings and topics must survive, too. After the faults,
    all clients must be served again.
    """
    for package, module in (("kafka-python", "kafka"), ("kio", "kio"), ("kazoo", "kazoo")):
        if find_spec(module) is None:
            raise InputError(f"this command needs {package}, which is not installed; pip install 'fencepost[real]'")
    if options["scenario"] is not None:
        return _run_scenario(options)
    if options["control"]:
        raise InputError("--control: use it with --scenario")
    if options["bootstrap_server"] is not None:
        return _test_existing(options)
    for name in _EXISTING_OPTIONS:
        if options.pop(name) is not None:
            raise InputError(f"--{name.replace('_', '-')}: use it with --bootstrap-server")
    from fencepost.harness.cli.commands.one_real_run import run_and_report
    from fencepost.harness.real.kafka.connection.codecs import require_codec

    setup = {name: options.pop(name) for name in (*_MANAGED_OPTIONS, *_CLIENT_OPTIONS)}
    mode, cluster = _given_cluster(setup, options["schedule"])
    producer = _producer_settings(setup["producer_properties"], mode)
    choice = _client_choice(setup, producer)
    own = {name: item.value for name, item in cluster.given.items.items()}
    require_codec(own.get("compression.type"), "--server-properties")
    class_path = _class_path(setup, mode)
    from fencepost.harness.real.kafka.managed.target import KafkaTarget, release_of

    is_old = release_of(class_path).startswith(("2.", "3."))
    if mode == "zk" and not is_old:
        raise InputError(f"--mode zk: Kafka {release_of(class_path)} cannot run on ZooKeeper; use 3.9 or older")
    choice.check_brokers(not is_old)
    return run_and_report(
        KafkaTarget(
            mode, _shape(setup, cluster), class_path, own, {}, producer, setup["rate"], changed_options(setup), choice
        ),
        options,
    )


def _class_path(setup: dict[str, Any], mode: str) -> str:
    from fencepost.harness.real.java.distributions import kafka_class_path

    if None not in (setup["kafka_version"], setup["kafka_home"]):
        raise InputError("--kafka-version: cannot be used with --kafka-home, which fixes the version")
    unpacked = setup["kafka_home"] or os.environ.get("KAFKA_HOME")
    return kafka_class_path(setup["kafka_home"], setup["kafka_version"] or (None if unpacked else _RELEASES[mode]))


def _run_scenario(options: dict[str, Any]) -> int:
    """Run a scenario. Return the exit code."""
    from fencepost.harness.cli.commands.one_real_run import run_and_report
    from fencepost.harness.real.kafka.clients.choice import require_librdkafka

    context = click.get_current_context()
    for name in options:
        if name not in _SCENARIO_OPTIONS and context.get_parameter_source(name) is ParameterSource.COMMANDLINE:
            raise InputError(
                f"--{name.replace('_', '-')}: cannot be used with --scenario, which has its own cluster, "
                "clients and faults"
            )
    require_librdkafka()
    from fencepost.harness.real.kafka.scenarios.target import LIMIT_US, ScenarioTarget

    setup = {name: options[name] for name in ("scenario", "control", "kafka_version", "kafka_home")}
    target = ScenarioTarget(setup["scenario"], setup["control"], _class_path(setup, "kraft"), changed_options(setup))
    return run_and_report(target, {**options, "duration": LIMIT_US})


def _client_choice(setup: dict[str, Any], producer: dict[str, str]) -> "ClientChoice":
    """Return the workload and the consumers' settings. Raises InputError for what would have no effect."""
    from fencepost.harness.cli.configuration_files import named
    from fencepost.harness.real.kafka.clients.choice import choose_clients

    consumer = named(setup["consumer_property"], "--consumer-property", "group.protocol=consumer")
    return choose_clients(setup["workload"] == "transactions", setup["clients"], producer, consumer)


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
                f"--{name.replace('_', '-')}: cannot be used with --bootstrap-server, which starts no servers"
            )
        options.pop(name)
    setup = {name: options.pop(name) for name in (*_EXISTING_OPTIONS, *_CLIENT_OPTIONS)}
    commands = Commands({name: setup[name] for name in COMMANDS if setup[name] is not None})
    config = setup["command_config"]
    security = {} if config is None else read_command_config(config)
    producer = _producer_settings(setup["producer_properties"], "kraft")
    return run_and_report(
        ExistingTarget(
            addresses(setup["bootstrap_server"]),
            security,
            commands,
            setup["clients"],
            producer,
            setup["rate"],
            changed_options(setup),
            _client_choice(setup, producer),
        ),
        options,
    )


def _given_cluster(setup: dict[str, Any], schedule: Path | None) -> "tuple[str, GivenCluster]":
    """Return the mode, and the cluster of the user's files. Raises InputError for settings that Kafka would refuse."""
    from fencepost.harness.cli.commands.one_real_run import given_schedule
    from fencepost.harness.cli.configuration_files import mode_of_nodes, node_files
    from fencepost.harness.schedules.schedule_file import mode_for
    from fencepost.model.configuration.cluster.reading import GivenCluster, read_cluster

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
        controllers, max(brokers, controllers if combined else 1), setup["clients"], combined, setup["zookeepers"]
    )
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
