"""The options of `fencepost real kafka`, and which servers they ask for: their release, mode and number."""

import os
from dataclasses import fields, replace
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from fencepost.harness.options.given import (
    ClusterOptions,
    CodeOptions,
    SearchOptions,
    SimulationOptions,
    WorkloadOptions,
)
from fencepost.harness.spec.whole_kafka import DEFAULT_RELEASES, with_patch
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode

if TYPE_CHECKING:
    from fencepost.harness.options.configuration_files import Configuration
    from fencepost.harness.spec.run_spec import RunSpec


class RealKafkaOptions(SearchOptions, WorkloadOptions, ClusterOptions, CodeOptions):
    kafka_coverage: Path | None = None
    accept: tuple[str, ...] = ()
    upgrade_to: str | None = None
    virtual_time: bool
    fault: tuple[str, ...]
    rate: int
    scenario: str | None = None
    control: bool
    kill: str | None = None
    stop: str | None = None
    start: str | None = None
    pause: str | None = None
    unpause: str | None = None

    @property
    def is_campaign(self) -> bool:
        """Whether an option asks for several runs."""
        return self.until_failure or (self.runs, self.time_limit) != (None, None)


class DescribedCluster(NamedTuple):
    """The cluster that `fencepost run` would derive from the options, for servers in real time.

    release: the one that the user's files name, unless an option does.
    own: the user's settings of all servers. They may be secret.
    notes: what is assumed, replaced or left out.
    """

    spec: RunSpec
    given: Configuration
    release: str | None
    own: dict[str, str]
    notes: tuple[str, ...]


def described_cluster(options: RealKafkaOptions) -> DescribedCluster:
    """Read the options that describe the servers. Raises InputError."""
    from fencepost.harness.engines.servers.kafka_servers import REPLACED_IN_REAL_TIME
    from fencepost.harness.engines.servers.node_settings import given_settings, replaced_in
    from fencepost.harness.java.kafka_code.choice import is_version
    from fencepost.harness.options.configuration_files import describe_cluster, mode_of
    from fencepost.harness.options.further_settings import further_settings, refuse_missing_classes
    from fencepost.harness.options.planning import Purpose, plan_run
    from fencepost.harness.spec.further_settings import Reason
    from fencepost.harness.spec.schedules.schedule_file import given_schedule
    from fencepost.model.configuration.checked import AboutOneValue
    from fencepost.model.configuration.known import LOG_DIRECTORIES

    description, schedule = describe_cluster(options), options.schedule
    is_local = options.kafka_version is None and bool(options.kafka_home or os.environ.get("KAFKA_HOME"))
    in_files = description.release if is_version(description.release or "") and not is_local else None
    options = replace(options, kafka_version=options.kafka_version or in_files)
    options = replace(options, mode=_mode_of_release(options))
    mode = mode_of(options, description, given_schedule(schedule) if schedule else None)
    if mode not in DEFAULT_RELEASES:
        raise InputError(f"--schedule {schedule}: is for --mode {mode}, which is simulated only; use `fencepost run`")
    only_cluster = replace(options, mode=mode, schedule=None, faults="all", duration=None, workload_kind="")
    shared = [field.name for kind in (WorkloadOptions, ClusterOptions) for field in fields(kind)]
    simulated = SimulationOptions(**{name: getattr(only_cluster, name) for name in shared if name != "kafka_home"})
    simulated = replace(simulated, kafka_version=options.kafka_version or DEFAULT_RELEASES[mode])
    built = plan_run(0, replace(simulated, profile="kafka-timeouts"), Purpose.CLUSTER, description=description)
    spec, given = built.spec, built.configuration
    assert given is not None
    refuse_missing_classes(given, further := further_settings(given, spec, is_local))
    # Servers in real time may get secrets and the names of a plugin, because no spec stores their settings.
    passed = [
        name for name in given.cluster.given.items if further.withheld.get(name) in (Reason.UNKNOWN, Reason.SECRET)
    ]
    withheld = {name: why for name, why in further.withheld.items() if name not in passed or name in further.may_decide}
    withheld |= dict.fromkeys((*spec.zookeeper_properties, *further.zookeeper), Reason.TIMEOUTS)
    withheld |= {"log.dirs": Reason.HOSTS} if spec.properties.get(LOG_DIRECTORIES, "1") != "1" else {}
    # The hosts' addresses follow from the usual ids.
    shape = replace(spec.shape, own_broker_ids=(), own_controller_ids=())
    ids = dict(
        zip(
            (*spec.shape.broker_ids(), *spec.shape.controller_ids()),
            (*shape.broker_ids(), *shape.controller_ids()),
            strict=True,
        )
    )
    withheld |= {"node.id": Reason.HOSTS} if list(ids) != list(ids.values()) else {}
    of_nodes = {ids[node]: own for node, own in further.of_nodes.items()}
    spec = replace(spec, shape=shape, further=replace(further, withheld=withheld, of_nodes=of_nodes))
    own = {name: given.cluster.given.items[name].value for name in passed if name not in withheld} | given_settings(
        spec
    )
    fates = spec.further.fates(replaced_in(spec, REPLACED_IN_REAL_TIME))
    notes = [
        note
        for note in built.notes
        if note not in (*given.producers.remarks, *given.consumers.remarks) and not isinstance(note, AboutOneValue)
    ]
    return DescribedCluster(spec, given, options.kafka_version, own, (*notes, *(fate.words() for fate in fates)))


def _mode_of_release(options: ClusterOptions) -> Mode | None:
    """Return --mode, or ZooKeeper mode for a release whose KRaft is missing or a preview. Raises InputError."""
    from fencepost.harness.java.class_paths import class_path_in, is_before, release_of

    home = options.kafka_home or os.environ.get("KAFKA_HOME")
    release = options.kafka_version or ""
    if not release and home and Path(home).is_dir():
        release = release_of(class_path_in(Path(home)))
    mode = options.mode
    if is_before(release, "2.4"):
        raise InputError(f"Kafka {release} is too old; use 2.4.0 or later")
    return mode or ("zk" if is_before(release, "3.3") else None)


def class_path_for(options: ClusterOptions, mode: Mode) -> str:
    """Return the class path that --kafka-version and --kafka-home choose. Raises InputError."""
    from fencepost.harness.java.class_paths import is_before, release_of
    from fencepost.harness.java.distributions import kafka_class_path

    if None not in (options.kafka_version, options.kafka_home):
        raise InputError("--kafka-version: cannot be used with --kafka-home, which fixes the version")
    unpacked = options.kafka_home or os.environ.get("KAFKA_HOME")
    version = options.kafka_version or (None if unpacked else DEFAULT_RELEASES[mode])
    release = release_of(class_path := kafka_class_path(options.kafka_home, version and with_patch(version)))
    if mode == "zk" and not is_before(release, "4"):
        raise InputError(f"--mode zk: Kafka {release} cannot run on ZooKeeper; use 3.9 or older")
    if mode == "kraft" and is_before(release, "2.8"):
        raise InputError(f"Kafka {release} runs only on ZooKeeper; use --mode zk")
    return class_path
