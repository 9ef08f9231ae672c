"""The options of `fencepost real kafka`, and which servers they ask for: their release, mode and number."""

import os
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from fencepost.harness.run_options.given import ClusterOptions, CodeOptions, SearchOptions, WorkloadOptions
from fencepost.harness.run_options.real_releases import RELEASES, with_patch
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode

if TYPE_CHECKING:
    from fencepost.harness.run_options.configuration_files import Configuration
    from fencepost.model.configuration.shape import Shape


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


def described_cluster(options: RealKafkaOptions) -> "tuple[Mode, Shape, Configuration]":
    """Return the mode, the nodes, and the user's settings. Raises InputError."""
    from fencepost.harness.run_options.configuration_files import (
        describe_cluster,
        mode_of,
        read_configuration,
        shape_of,
    )
    from fencepost.harness.simulation.schedules.schedule_file import given_schedule

    description, schedule = describe_cluster(options), options.schedule
    options = replace(options, mode=_mode_of_release(options))
    mode = mode_of(options, description, given_schedule(schedule) if schedule else None)
    if mode not in RELEASES:
        raise InputError(f"--schedule {schedule}: is for --mode {mode}, which is simulated only; use `fencepost run`")
    release = options.kafka_version or RELEASES[mode]
    given = read_configuration(replace(options, kafka_version=release), description, mode)
    if description.topics:
        raise InputError(f"{description.topics[0].origin}: a real run has its own topics; use --topic-config")
    shape = replace(shape_of(options, mode, given, options.clients), own_broker_ids=(), own_controller_ids=())
    return mode, shape, given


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
    version = options.kafka_version or (None if unpacked else RELEASES[mode])
    release = release_of(class_path := kafka_class_path(options.kafka_home, version and with_patch(version)))
    if mode == "zk" and not is_before(release, "4"):
        raise InputError(f"--mode zk: Kafka {release} cannot run on ZooKeeper; use 3.9 or older")
    if mode == "kraft" and is_before(release, "2.8"):
        raise InputError(f"Kafka {release} runs only on ZooKeeper; use --mode zk")
    return class_path
