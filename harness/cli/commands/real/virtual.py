"""`fencepost real kafka --virtual-time`: turns the options into a setup, and into what is asked of its runs.

The setup has one of three sources. A stored run in virtual time has its own. A schedule gives the cluster, the timeouts
and the workload that `fencepost run` would simulate. Without one, each seed chooses the features and settings of its
cluster, unless the user describes it.
"""

import os
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from fencepost.harness.cli.commands.real.command import request_of, stored_setup
from fencepost.harness.cli.commands.real.patch import with_given_code
from fencepost.harness.cli.commands.real.servers import RealKafkaOptions, class_path_for, described_cluster
from fencepost.harness.cli.commands.real.written import Origin, WrittenSchedule, as_simulated, some_of, written_schedule
from fencepost.harness.cli.options import refuse
from fencepost.harness.engines.kafka.confirmation import with_best_seed
from fencepost.harness.engines.kafka.following import following
from fencepost.harness.engines.kafka.from_spec import setup_of
from fencepost.harness.engines.kafka.generation import DURATION_US
from fencepost.harness.engines.kafka.patched import PatchedTarget
from fencepost.harness.engines.kafka.settings import (
    client_settings,
    ignored_among,
)
from fencepost.harness.engines.kafka.setup import PLAIN, TRANSACTIONS, WRITTEN, VirtualSetup
from fencepost.harness.engines.kafka.stored import stored_run
from fencepost.harness.engines.kafka.target import VirtualTarget
from fencepost.harness.java.class_paths import is_before, release_of
from fencepost.harness.jvm.jdk import find_jdk
from fencepost.harness.real.kafka.clients.transactions_workload import LEAST_CLIENTS
from fencepost.harness.real.kafka.servers import generator_config, settings_for, without_host_settings
from fencepost.harness.real.run.lifecycle import RunRequest
from fencepost.harness.real.run.redaction import public
from fencepost.harness.results.runs.on_real_brokers import (
    OLDEST_RELEASE,
    Failure,
    Simulated,
    release_for,
    simulated_failure,
)
from fencepost.harness.results.runs.store import check_store
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.simulation.schedules.schedule_file import given_schedule
from fencepost.harness.simulation.schedules.virtual_obstacles import OF_STORAGE, fault_obstacles, unsupported_in
from fencepost.harness.simulation.spec.implied_settings import dynamic_quorum_notes
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.model.configuration.known import DYNAMIC_QUORUM, GROUP_PROTOCOLS, RELEASES
from fencepost.model.configuration.releases import listed_release
from fencepost.nemesis.core.targets import members
from fencepost.nemesis.generators.selection import named_kinds

if TYPE_CHECKING:
    from fencepost.harness.run_options.configuration_files import Configuration

Planned = tuple[VirtualSetup, str, RunRequest]


def planned_in_virtual_time(options: RealKafkaOptions, is_campaign: bool) -> "tuple[partial[Any], RunRequest]":
    """Return a factory for the target, and what to run on it. Raises InputError for what virtual time cannot do."""
    if options.workload_kind not in ("", PLAIN, TRANSACTIONS):
        raise InputError(f"--workload {options.workload_kind}: cannot be used with --virtual-time")
    find_jdk()  # before a download
    check_store(options.store)
    options, code = with_given_code(options)
    schedule = None
    if options.schedule is not None and (stored := stored_run(options.schedule)) is not None:
        setup, class_path, request = _of_stored_run(options, stored.setup)
    elif options.schedule is not None and (schedule := _simulated_schedule(options)) is not None:
        setup, class_path, request = _of_schedule(options, schedule)
    else:
        setup, class_path, request = _of_options(options)
    _check(setup, request)
    if options.accept and setup.is_local_build and (code is None or code.baseline is None):
        raise InputError("--accept: the flaws of your own build are not known; use --kafka-code with --kafka-baseline")
    if options.accept and setup.mode == "zk" and (code is None or code.baseline is None):
        raise InputError("--accept: no flaw of ZooKeeper mode is recognised in virtual time; take it out")
    build = partial(VirtualTarget, class_path=class_path) if code is None else partial(PatchedTarget, kafka_code=code)
    make_target = partial(build, virtual=setup, setup=stored_setup())
    if request.faults is None and options.duration is None:
        make_target = partial(make_target, fits_themes=True)
    if schedule is not None and setup.followed is not None and options.seed is None and not (is_campaign or code):
        request = with_best_seed(make_target, setup, request)
    return make_target, request


def _simulated_schedule(options: RealKafkaOptions) -> WrittenSchedule | None:
    """Return the schedule, unless it is a run in real time with a generated workload, which has only faults."""
    assert options.schedule is not None
    if (schedule := written_schedule(options.schedule)) is not None:
        schedule.check_options()
        return schedule._replace(is_virtual=True)
    data = given_schedule(options.schedule, takes_steps=True).data
    if isinstance(data, dict) and "target" in data:
        return None
    return WrittenSchedule(Origin.FILE, options.schedule, {}, str(options.schedule), is_virtual=True)


def _of_options(options: RealKafkaOptions, stored: VirtualSetup | None = None) -> Planned:
    """Plan a run from the options. `stored` has the settings that they do not give."""
    mode, shape, given = described_cluster(options)
    class_path = _class_path(options, mode)
    own, topics, producer, consumer = settings = _settings(given)
    counts = (options.brokers, options.controllers, options.zookeepers, options.combined)
    is_described = options.has_own_cluster or any((*counts, *settings))
    is_configured = bool(producer) or (stored is not None and stored.as_configured)
    workload = _workload(options, producer)
    if stored is not None:
        own, topics = {**stored.servers, **own}, {**stored.topic_config, **topics}
        producer, consumer = {**stored.producer, **producer}, {**stored.consumer, **consumer}
    elif workload == TRANSACTIONS:
        consumer.setdefault("isolation.level", "read_committed")
    # The times of a stored run in real time fit its short timeouts. One in virtual time gets no default that it lacked.
    servers = without_host_settings(own) if stored else settings_for(shape, own, is_quick=options.schedule is not None)
    config = generator_config(mode, shape, servers, topics, producer, consumer)
    setup = VirtualSetup(
        mode=mode,
        shape=shape,
        release=release_of(class_path),
        is_local_build=_is_local(options),
        servers=servers,
        producer=client_settings(config.producer, producer),
        consumer=client_settings(config.client, consumer, is_consumer=True),
        zookeeper=given.ensemble.modelled,
        topic_config=topics,
        as_configured=is_configured,
        workload=workload,
        rate=options.rate,
    )
    has_faults = options.schedule is not None or options.fault
    options = options if has_faults else replace(options, duration=options.duration or DURATION_US)
    request = request_of(options, options.fault, has_points=True)
    earlier = None if stored is None else stored.selection
    setup = replace(setup, selection=request.selection if request.faults is None else earlier)
    setup = replace(setup, draws_cluster=request.faults is None and not is_described)
    if mode == "kraft" and DYNAMIC_QUORUM not in servers and (notes := dynamic_quorum_notes(_kinds(request))):
        setup = replace(setup, servers={DYNAMIC_QUORUM: "true", **servers})
        request = request._replace(notes=(*request.notes, *notes))
    return setup, class_path, request


def _kinds(request: RunRequest) -> Sequence[str]:
    """Return the kinds of fault that the user has named."""
    return named_kinds(request.selection) if request.faults is None else [fault.kind for fault in request.faults]


def _of_stored_run(options: RealKafkaOptions, stored: VirtualSetup) -> Planned:
    """The run's own options were added to the typed ones. Its setup has what a schedule had given beside them."""
    shape, has_files = stored.shape, options.has_own_cluster
    mode = options.mode or stored.mode
    options = replace(
        options,
        mode=mode,
        brokers=options.brokers or (None if has_files else shape.brokers),
        controllers=options.controllers or (None if has_files or mode == "zk" else shape.controllers),
        zookeepers=options.zookeepers or (None if has_files or mode != "zk" else shape.zookeepers),
        kafka_version=options.kafka_version or (None if _is_local(options) else stored.release),
    )
    if stored.workload == WRITTEN:
        refuse(("workload_kind", "rate", "topic_config", "clients"), "cannot be used with a written workload")
    setup, class_path, request = _of_options(options, stored)
    setup = replace(setup, zookeeper={**stored.zookeeper, **setup.zookeeper}, features=stored.features)
    setup = replace(setup, seed_features=stored.seed_features)
    if stored.workload == WRITTEN:
        setup = replace(setup, workload=WRITTEN, operations=stored.operations, expects_failure=stored.expects_failure)
        setup = replace(setup, shape=replace(setup.shape, clients=shape.clients), followed=stored.followed)
    return setup, class_path, request


def _of_schedule(options: RealKafkaOptions, schedule: WrittenSchedule) -> Planned:
    refuse(["faults"], "cannot be used with --schedule, which lists all faults; use one of them")
    failure = schedule.failure()
    is_failure = schedule.origin is Origin.BUG or bool(failure.rules)
    given = replace(as_simulated(options, options.fault), workload_kind="")
    spec, unmodelled = schedule.spec(given, may_have_obstacles=is_failure)
    if (is_failure or spec.release is not None) and not options.kafka_version and not _is_local(options):
        options = replace(options, kafka_version=release_for(replace(spec, bugs=tuple(failure.bugs))))
    class_path = _class_path(options, spec.mode)
    release = release_of(class_path)
    modelled = release if listed_release(release) else f"{RELEASES[-1]}.0"
    spec, followed, faults = spec.with_release(modelled), None, list(spec.schedule)
    if is_failure:
        stored = None if schedule.origin is Origin.BUG else schedule.path.parent
        simulated = simulated_failure(spec, modelled, failure, stored)
        schedule.refuse_obstacles(simulated.spec)
        _remark_on(simulated, failure, modelled)
        followed, faults, operations = following(simulated, failure.rules)
        spec = simulated.spec.with_operations(operations)
    schedule.refuse_obstacles(spec)
    is_written = spec.workload is not None and not options.workload_kind
    setup = setup_of(spec, release, WRITTEN if is_written else _workload(options, spec.producer_properties), unmodelled)
    setup = replace(
        setup, is_local_build=_is_local(options), rate=options.rate, expects_failure=is_failure, followed=followed
    )
    return setup, class_path, RunRequest(spec.seed, spec.duration_us or DURATION_US, faults, excuses=spec.excuses)


def _remark_on(simulated: Simulated, failure: Failure, release: str) -> None:
    if simulated.left_out:
        remark(f"left out, because the simulation fails without them too: {some_of(simulated.left_out)}")
    if missing := failure.missing_in(release, simulated.rules, simulated.checked):
        remark(f"{missing}; so the run cannot be VALID")


def _settings(given: "Configuration") -> list[dict[str, str]]:
    """Return the user's settings of the servers, the topics, the producers and the consumers.

    Raises InputError for one that only the model has.
    """
    items = given.cluster.given.items
    of_model = [item for name, item in items.items() if name.startswith("fencepost.") and name not in OF_STORAGE]
    if (item := next(iter([*of_model, *given.old_consumers.items.values()]), None)) is not None:
        raise InputError(f"{item.origin}: {item.name} has no effect with --virtual-time; use `fencepost run`")
    remark(*given.producers.remarks, *given.consumers.remarks)
    parts = (given.cluster.given, given.topics, given.producers, given.consumers)
    own, topics, producer, consumer = ({name: item.value for name, item in part.items.items()} for part in parts)
    if ignored := [name for name in ignored_among(producer | consumer) if name != "transactional.id"]:
        remark(f"the clients of a run in virtual time do not use {', '.join(ignored)}")
    return [own, topics, producer, consumer]


def _workload(options: RealKafkaOptions, producer: dict[str, str]) -> str:
    return TRANSACTIONS if options.workload_kind == TRANSACTIONS or producer.get("transactional.id") else PLAIN


def _is_local(options: RealKafkaOptions) -> bool:
    return options.kafka_version is None and bool(options.kafka_home or os.environ.get("KAFKA_HOME"))


def _class_path(options: RealKafkaOptions, mode: Mode) -> str:
    release = options.kafka_version or ""
    if not is_before(release, OLDEST_RELEASE):
        release = release_of(class_path := class_path_for(options, mode))
    if is_before(release, OLDEST_RELEASE):
        raise InputError(f"--virtual-time: Kafka {release} is too old; use {OLDEST_RELEASE} or later")
    return class_path


def _check(setup: VirtualSetup, request: RunRequest) -> None:
    """Raise InputError for a fault or a setting that the run could not have."""
    unsupported = unsupported_in(setup.mode)
    for kind in _kinds(request):
        if kind in unsupported:
            raise InputError(f"--virtual-time: cannot inject {kind}: {unsupported[kind]}; use `fencepost run`")
    nodes = {*setup.shape.client_ids(), *setup.shape.broker_ids()}
    for fault in request.faults or ():
        if obstacle := next(fault_obstacles(fault, setup.mode), None):
            raise InputError(f"--virtual-time: {obstacle}: only the model has this point; use `fencepost run`")
        for target in (*members(fault.target), *members(fault.other or {})):
            if target.get("type") == "client" and target["id"] not in nodes:
                last = setup.shape.clients - 1
                raise InputError(f"{fault.kind}: the run has only the clients 0 to {last}; give more --clients")
    for settings in (setup.servers, setup.producer, setup.consumer):
        if secret := sorted(settings.keys() - public(settings).keys()):
            raise InputError(f"--virtual-time: the run would store {secret[0]}, which may be secret; take it out")
    if (
        setup.config.client.uses_consumer_protocol
        and is_before(setup.release, "4")
        and GROUP_PROTOCOLS not in setup.servers
    ):
        raise InputError(
            "group.protocol=consumer: needs Kafka 4.0 or later; add --consumer-property group.protocol=classic"
        )
    if setup.workload == TRANSACTIONS:
        if setup.shape.clients < LEAST_CLIENTS:
            raise InputError(f"--clients {setup.shape.clients}: transactions need at least {LEAST_CLIENTS}")
        if setup.consumer["enable.auto.commit"] == "true":
            raise InputError("enable.auto.commit=true: cannot be used with transactions, which commit the offsets")
        if setup.as_configured and not setup.config.producer.enable_idempotence:
            raise InputError("the producer's settings: transactions need acks=all and enable.idempotence=true")
