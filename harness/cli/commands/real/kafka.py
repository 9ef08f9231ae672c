"""`fencepost real kafka`: test a Kafka cluster that Fencepost starts, or an existing one.

The options choose one of three targets: brokers that are started here (`_managed`), a cluster that runs already
(`_existing`, with `--bootstrap-server`), or the scripted reproduction of a flaw (`--flaw`). The first two are returned
as a function that makes the target, because a campaign makes a new one for each run, in another process.

With `--virtual-time` or a written workload, the command is `run` or `campaign` with `--real-kafka` (`virtual_time`).
"""

import re
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.commands.real.command import (
    COMMANDS,
    REAL_CAMPAIGN,
    REAL_RUN,
    request_of,
    require_packages,
    run_and_report,
    stored_setup,
)
from fencepost.harness.cli.commands.real.servers import (
    DescribedCluster,
    RealKafkaOptions,
    class_path_for,
    described_cluster,
)
from fencepost.harness.cli.commands.real.stored_setup import RealCommand
from fencepost.harness.cli.options import (
    Option,
    declared,
    refuse,
)
from fencepost.harness.cli.values import FLAG, PATH, Choice, IntRange, Text
from fencepost.harness.options.given import reads
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.whole_kafka import DEFAULT_RELEASES
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode

if TYPE_CHECKING:
    from fencepost.harness.engines.servers.clients.choice import ClientChoice
    from fencepost.harness.options.configuration_files import Configuration
    from fencepost.harness.tools.real_time.run.lifecycle import RealTarget

_FLAWS = (
    "late-end-txn",
    "unreplicated-decision",
    "partial-load",
    "elected-twice",
    "late-join",
    "unstored-start",
    "counted-twice",
    "missed-voters",
)
#: The only options that --flaw takes.
_OF_FLAWS = {"scenario", "control", "kafka_version", "kafka_home", "store", "junit", "verbose", "as_json"}
_NOT_IN_VIRTUAL_TIME = ("scenario", "bootstrap_server", "command_config", *COMMANDS)
#: The options for a cluster that Fencepost starts.
_MANAGED = (
    shared.MODE.here("`migration` needs --virtual-time.", "the schedule's or your files', or kraft"),
    *shared.QUORUM,
    shared.BROKERS,
    *shared.BROKER_SETTINGS,
    Option(
        "--kafka-version",
        Text("VERSION"),
        "The release, from Maven Central.",
        "{kraft}; on ZooKeeper {zk}".format(**DEFAULT_RELEASES),
    ),
    Option("--kafka-home", PATH, "Use this unpacked distribution or built source tree.", "KAFKA_HOME"),
    Option(
        "--upgrade-to",
        Text("VERSION"),
        "Upgrade the running cluster to this release, or in real time to the build in a folder.",
    ),
)
_OF_VIRTUAL_TIME = (
    shared.KAFKA_CODE[0].here("With --virtual-time, the patch can be of any module."),
    *(option for option in shared.KAFKA_CODE[1:] if option.name != "kafka_parts"),
    shared.KAFKA_COVERAGE,
    shared.PLUGIN,
    Option(
        "--accept",
        Text("ID"),
        "In virtual time, do not fail for this recognised flaw. `known` accepts all, and those of a patch's baseline.",
        multiple=True,
    ),
)
_OWN = {
    "schedule": shared.SCHEDULE.here("Also the id of a known bug. That, or a workload, implies --virtual-time."),
    "duration": shared.DURATION.here(unset="the schedule's, or 30s; virtual: 60s or 2m"),
}
#: The default fault period of an upgrade is this long for each restart, and twice more.
_UPGRADE_STEP_US = 30_000_000


@click.command(
    cls=RealCommand,
    first=("fault", "kafka-version", "duration", "faults"),
    short_help="Test a Kafka cluster.",
)
@Option(
    "--virtual-time",
    FLAG,
    "Short for `run --real-kafka` or `campaign --real-kafka`, with further options. It needs JDK 25.",
)
@declared(*_MANAGED, shared.CLIENTS, shared.WORKLOAD.here(unset="plain, without a transactional.id"))
@Option("--rate", IntRange(0, 100), "Writes and reads per second, in addition to the random operations.", default=100)
@declared(*shared.CLIENT_SETTINGS, *_OF_VIRTUAL_TIME)
@Option(
    "--flaw scenario",  # stored runs have it under this name
    Choice(_FLAWS),
    "Reproduce a flaw of Kafka, with its own cluster, clients and faults.",
)
@Option("--control", FLAG, "Run the reproduction without the step that causes the flaw.")
@shared.BOOTSTRAP_SERVER.here("The run touches only its own topics, groups and ACLs, and removes them.")
@shared.COMMAND_CONFIG
@Option("--kill", Text("COMMAND"), "Your command that kills one of its brokers, such as 'docker kill kafka-{node}'.")
@Option("--stop", Text("COMMAND"), "Your command that shuts a broker down gracefully.")
@Option("--start", Text("COMMAND"), "Your command that starts a broker again.")
@Option("--pause", Text("COMMAND"), "Your command that pauses a broker, such as 'docker pause kafka-{node}'.")
@Option("--unpause", Text("COMMAND"), "Your command that resumes a paused broker.")
@declared(*(_OWN.get(option.name, option) for option in REAL_RUN), shared.FAULT, *REAL_CAMPAIGN)
@reads(RealKafkaOptions)
def kafka(options: RealKafkaOptions) -> int:
    """Test a real Kafka cluster under faults.

    \b
    fencepost real kafka --fault "kill leader orders-0 for 10s"
    fencepost real kafka --kafka-version 3.9.1 --upgrade-to 4.4.0
    fencepost real kafka --workload transactions
    fencepost real kafka --schedule my-schedule.json --controllers 1
    fencepost real kafka --mode zk --faults kill,isolate
    fencepost real kafka --bootstrap-server localhost:9092

    Acknowledged records must survive, in one order. Commits, settings and topics must survive, too. After the faults,
    all clients must be served again.
    """
    from fencepost.harness.cli.commands.real.virtual_time import run_in_virtual_time, run_written_workload

    if not options.is_campaign and options.scenario is None:
        refuse(["accept", *(option.name for option in REAL_CAMPAIGN)], "use it with --runs or --time-limit")
    if options.virtual_time:
        refuse((*_NOT_IN_VIRTUAL_TIME, "control"), "cannot be used with --virtual-time")
        return run_in_virtual_time(options)
    if options.scenario is None:
        refuse(["control"], "use it with --flaw")
    if options.bootstrap_server is None and options.scenario is None:
        refuse(("command_config", *COMMANDS), "use it with --bootstrap-server")
    match [] if options.scenario else run_written_workload(options):
        case int(exit_code):
            return exit_code
        case notes:
            return _in_real_time(options, notes)


def _in_real_time(options: RealKafkaOptions, notes: list[str]) -> int:
    """Perform the run or the campaign, and return the exit code. notes: about the schedule. Raises InputError."""
    refuse([option.name for option in _OF_VIRTUAL_TIME], "use it with --virtual-time")
    if options.mode == "migration":
        raise InputError("--mode migration: use it with --virtual-time")
    require_packages("kafka-python", "kio", "kazoo")
    if options.scenario is not None:
        return _reproduce(options.scenario, options)
    if options.bootstrap_server is None:
        cluster = described_cluster(options)
        make_target, duration_us = _managed(replace(options, kafka_version=cluster.release), cluster)
        notes = [*notes, *cluster.notes]
    else:
        make_target, duration_us = _existing(options, options.bootstrap_server), options.duration
    request = request_of(replace(options, duration=duration_us), options.fault)._replace(notes=tuple(notes))
    if not options.is_campaign:
        return run_and_report(make_target(), options, request)
    from fencepost.harness.cli.commands.real.campaign import run_and_print

    remark(*request.notes)
    return run_and_print(make_target, request, options, options.bootstrap_server is None)


def _managed(options: RealKafkaOptions, cluster: DescribedCluster) -> tuple[partial[Any], int | None]:
    """Return a factory for the cluster that Fencepost starts, and the fault period. An upgrade has its own default."""
    from fencepost.harness.engines.servers.connection.codecs import require_codec
    from fencepost.harness.java.class_paths import release_of
    from fencepost.harness.tools.real_time.kafka.managed.target import KafkaTarget

    spec, own = cluster.spec, cluster.own
    mode, shape, topics = spec.mode, spec.shape, {**spec.further.topics, **spec.topic_config}
    producer, choice = _clients(options, cluster.given)
    require_codec(own.get("compression.type"), "--server-properties")
    class_path = class_path_for(options, mode)
    choice.check_release(release_of(class_path))
    setup = stored_setup() | ({"mode": mode} if mode == "zk" else {})  # the stored schedule names no mode
    upgrade = options.upgrade_to and _upgrade(options.upgrade_to, mode, class_path)
    if upgrade and options.schedule is None and not options.fault and options.duration is None:
        # On ZooKeeper each broker restarts twice: for the new code, and for the new inter.broker.protocol.version.
        restarts = 2 * shape.brokers if mode == "zk" else len({*shape.broker_ids(), *shape.controller_ids()})
        options = replace(options, duration=(restarts + 2) * _UPGRADE_STEP_US)
    make_target = partial(
        KafkaTarget,
        upgrade=upgrade,
        mode=mode,
        shape=shape,
        class_path=class_path,
        own=own,
        topic_config=topics,
        producer=producer,
        per_second=options.rate,
        setup=setup,
        choice=choice,
        of_files=spec if options.has_own_cluster else None,
    )
    return make_target, options.duration


def _upgrade(given: str, mode: Mode, class_path: str) -> str:
    """Return the class path for --upgrade-to. Raises InputError if Kafka does not support that upgrade."""
    from fencepost.harness.java.class_paths import class_path_in, release_of
    from fencepost.harness.java.distributions import kafka_class_path
    from fencepost.harness.java.upgrade_paths import why_unsupported

    built = class_path_in(Path(given)) if Path(given).is_dir() else None
    if built is None and not re.fullmatch(r"\d+\.\d+\.\d[\w.-]*", given):
        raise InputError(f"--upgrade-to {given}: neither a release such as {DEFAULT_RELEASES[mode]}, nor a folder")
    if why := why_unsupported(mode, release_of(class_path), given if built is None else release_of(built)):
        raise InputError(f"--upgrade-to {given}: {why}")
    if (upgrade := built or kafka_class_path(version=given)) == class_path:
        raise InputError(f"--upgrade-to {given}: the cluster begins with that; name the older one with --kafka-version")
    return upgrade


def _existing(options: RealKafkaOptions, bootstrap_server: str) -> partial[Any]:
    from fencepost.harness.engines.servers.connection.bootstrap import addresses
    from fencepost.harness.options.cluster_files.described.description import Description
    from fencepost.harness.options.configuration_files import read_configuration

    refuse([option.name for option in _MANAGED], "cannot be used with --bootstrap-server, which starts no servers")
    refuse(["jobs"], "cannot be used with --bootstrap-server, because the faults of one run would hit the others")
    producer, choice = _clients(options, read_configuration(options, Description(), "kraft"))
    servers, clients, rate = addresses(bootstrap_server), options.clients, options.rate
    return partial(
        _existing_target,
        bootstrap=servers,
        command_config=options.command_config,
        commands={name: line for name in COMMANDS if (line := getattr(options, name)) is not None},
        clients=clients,
        producer=producer,
        per_second=rate,
        setup=stored_setup(),
        choice=choice,
    )


def _existing_target(command_config: Path | None, commands: dict[str, str], **others: Any) -> RealTarget:
    """Build the target for an existing cluster. The run's own process does this, as security settings do not pickle."""
    from fencepost.harness.options.cluster_files.reading.command_config import read_command_config
    from fencepost.harness.tools.real_time.kafka.existing.cluster import ExistingTarget
    from fencepost.harness.tools.real_time.kafka.existing.commands import Commands

    own = Commands(commands)
    security = {} if command_config is None else read_command_config(command_config)
    return ExistingTarget(security=security, commands=own, **others)


def _reproduce(name: str, options: RealKafkaOptions) -> int:
    from fencepost.harness.engines.servers.clients.choice import require_librdkafka

    refuse(
        vars(options).keys() - _OF_FLAWS,
        "cannot be used with --flaw, which has its own cluster, clients and faults",
    )
    require_librdkafka()
    from fencepost.harness.tools.real_time.kafka.reproductions.target import LIMIT_US, ReproductionTarget

    target = ReproductionTarget(name, options.control, class_path_for(options, "kraft"), stored_setup())
    return run_and_report(target, replace(options, duration=LIMIT_US))


def _clients(options: RealKafkaOptions, given: Configuration) -> tuple[dict[str, str], ClientChoice]:
    """Return the producers' settings, and the workload with the consumers' settings. Raises InputError."""
    from fencepost.harness.engines.servers.clients.choice import choose_clients, choose_share_clients
    from fencepost.harness.engines.servers.connection.codecs import require_codec
    from fencepost.harness.engines.servers.connection.consumer_settings import SUPPORTED
    from fencepost.harness.options.configuration_files import named

    remark(*given.producers.remarks, *given.consumers.remarks)
    if codec := given.producers.items.get("compression.type"):
        require_codec(codec.value, codec.origin)
    producer = {name: item.value for name, item in given.producers.items.items()}
    typed = named("--consumer-property", options.consumer_property)
    # An unsupported property of a file is dropped with a remark. One from the command line is passed on to be checked.
    of_file = [item for item in given.consumers.items.values() if item not in typed]
    if unused := [item.name for item in of_file if item.name not in SUPPORTED]:
        remark(f"{options.consumer_properties}: real consumers do not use {', '.join(unused)}")
    consumer = [*(item for item in of_file if item.name in SUPPORTED), *typed]
    if options.workload_kind == "share":
        return producer, choose_share_clients(options.clients, producer, consumer)
    choice = choose_clients(options.workload_kind == "transactions", options.clients, producer, consumer)
    return producer, replace(choice, is_tiered=options.workload_kind == "tiered")
