"""Finds the parts of a spec that whole Kafka in virtual time cannot follow.

What a user has written is refused with these names. What a seed or a strategy has generated is left out.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from fencepost.harness.java.class_paths import is_before
from fencepost.harness.java.upgrade_paths import why_unsupported
from fencepost.harness.spec.abilities import NOT_IN_UPGRADES, unsupported_in
from fencepost.harness.spec.configuration import SHORTCUTS, config_of
from fencepost.harness.spec.contents import uses_share_groups, uses_tiered_topics, uses_transactions
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.operations.kinds import OF_JAVA
from fencepost.harness.spec.plugins.plugin import change_names
from fencepost.harness.spec.run_spec import TRANSACTIONS, RunSpec
from fencepost.harness.spec.virtual_points import has_counterpart
from fencepost.harness.spec.whole_kafka import FIRST_WITH_SHARE_GROUPS, WholeKafka
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.histories.transaction_steps import LoseGroup, Send
from fencepost.histories.workload import Op
from fencepost.model.configuration.known import (
    DYNAMIC_QUORUM,
    KAFKA_VERSION,
    LOG_DIRECTORIES,
    RELEASES,
    TRANSACTION_VERSION,
    client_fields,
    definitions,
)
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import check_defined, whole_number
from fencepost.model.metadata.records import SCRAM_MECHANISMS
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.selection import named_kinds
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.reading import without_dangling
from fencepost.nemesis.schedule.validation import targets_of
from fencepost.nemesis.sequences.catastrophic import CATASTROPHIC

#: The model's names for what Kafka has in its format and in `log.dirs`.
OF_STORAGE = (DYNAMIC_QUORUM, LOG_DIRECTORIES, "fencepost.metadata.log.directory")
ELIGIBLE_LEADERS = "eligible.leader.replicas.enable"
#: The prefixes of the settings of features that the servers get only if the run uses them.
UNUSED_FEATURES = ("authorizer.", "remote.", "log.local.", "share.", "group.share.")
#: The model's clients can keep to version 1 of the transaction protocol. Java's take the newest of their servers.
CLIENT_PROTOCOL = "fencepost.client.transaction.version"
#: One client writes the input, one transforms it, and one runs the other transactions.
LEAST_CLIENTS = 3

_ACL = ("key", "principal", "operation", "permission")
_MEMBER = (
    "group",
    "topics",
    "instance",
    "isolation_level",
    "protocol",
    "assignor",
    "auto_commit",
    "by_regex",
    "second_consumer",
)
#: The servers take these, although no operation uses them.
_OF_FEATURES = ("authorizer.", "super.users", "allow.everyone.", "share.", "group.share.", "log.local.", "remote.log.m")
#: The limits of the servers' settings, by the ends of their names.
_MOST = {"num.partitions": 10_000, ".threads": 1_000, ".fetchers": 1_000, ".threads.per.data.dir": 1_000}
_LEAST = re.compile(r"\[(\d+),\.\.\.")
#: More names would make a refusal hard to read. All operations are kept in memory, so a mistyped rate could fill it.
_MOST_NAMED, _MOST_OPERATIONS = 4, 1_000_000
FIRST_WITH_CLOSE_OPTIONS = "4.1"
_VOTER = ("key", "directory", "describe_first")
#: The operations of Java's clients, with the fields that they obey beside `_OF_ALL_OPERATIONS`.
_FIELDS = {
    "produce": (
        *("topic", "partition", "count", "acks", "idempotent", "retries", "batches", "linger_us", "restart"),
        *("key", "tombstone", "skew_us", "unbatched"),
    ),
    "poll": (
        *(*_MEMBER, "restart", "busy_us", "by_pattern", "wakeup_us"),
        *("paused", "seek", "commit_on_revoke", "current_lag"),
    ),
    "subscribe": (*_MEMBER, "restart", "by_pattern", "commit_on_revoke"),
    "unsubscribe": (*_MEMBER, "keep", "membership"),
    "commit-offsets": (*_MEMBER, "offsets", "asynchronous"),
    "fetch-offsets": ("group", "partitions", "require_stable"),
    "final-offsets": ("group", "partitions", "require_stable"),
    "describe-group": ("group", "protocol"),
    "delete-records": ("topic", "partition", "offset"),
    "final-read": ("topic", "partition", "isolation_level"),
    "init-transactions": ("key", "timeout_us", "attempts"),
    "txn": (*_MEMBER, "restart", "key", "timeout_us", "attempts", "steps", "end", "output"),
    "create-topic": ("key", "partition_count", "replication_factor", "configs", "assignments"),
    "delete-topic": ("key",),
    "describe-topics": (),
    "describe-config": ("key",),
    "alter-config": ("key", "name", "value", "as_client"),
    "alter-group-config": ("key", "name", "value"),
    "alter-broker-config": ("key", "name", "value"),
    "elect-leader": ("key", "election_type"),
    "reassign": ("key", "replicas"),
    "create-partitions": ("key", "count"),
    "create-acl": _ACL,
    "delete-acl": _ACL,
    "describe-acls": ("key",),
    "alter-client": ("key", "name", "value"),
    "describe-client": ("key",),
    "delete-group": ("group",),
    "delete-offsets": ("group", "partitions"),
    "list-offsets": ("topic", "partition", "isolation_level", "timestamp"),
    "unregister-broker": ("key",),
    "add-controller": _VOTER,
    "remove-controller": _VOTER,
    "share-poll": ("group", "topics", "answers", "max_records", "strict", "final"),
    "share-acknowledge": ("group", "answers", "asynchronous"),
    "share-close": ("group", "crash"),
    "alter-share-offsets": ("group", "topic", "offset"),
    "list-groups": (),
    "describe-transactions": ("key",),
}
#: These say when and how often an operation runs, and what only Java's clients have.
_OF_ALL_OPERATIONS = (
    *("f", "at_us", "client", "asked", "entry", "quiet", "pause_us", "retry", "repeat_until_us", "queue"),
    *(field.name for field in OF_JAVA),
)
#: The model's own names for the release and for feature levels, and a switch that changes only its speed.
_TRANSLATED = (KAFKA_VERSION, TRANSACTION_VERSION, ELIGIBLE_LEADERS, SHORTCUTS)


class CannotFollowError(InputError):
    """Whole Kafka cannot follow a part of a spec. why: which part, without the spec's source and the advice."""

    why: str = ""


def virtual_obstacles(spec: RunSpec) -> list[str]:
    """Return the name of each part of a spec that a run in virtual time cannot follow."""
    kinds = named_kinds(spec.draw_from) if spec.faults is None else []
    operations = () if spec.whole_kafka and spec.whole_kafka.has_generated_load else spec.operations
    found = [
        *(["a procedure"] if spec.procedure is not None else []),
        *(f"the change {name} of a plugin" for name in change_names(spec.plugins)),
        *([f"share groups before Kafka {FIRST_WITH_SHARE_GROUPS}"] if _lacks_share_groups(spec) else []),
        *([f"the field membership before Kafka {FIRST_WITH_CLOSE_OPTIONS}"] if _lacks_close_options(spec) else []),
        *(["consumers before Kafka 0.9"] if spec.consumer_config else []),
        *([f"--faults {CATASTROPHIC}"] if spec.faults is None and CATASTROPHIC in spec.draw_from.split(",") else []),
        *(f"the fault {kind}" for kind in kinds if kind in unsupported_in(spec.mode)),
        *(name for fault in spec.schedule for name in fault_obstacles(fault, spec.mode)),
        *(name for operation in operations for name in operation_obstacles(operation)),
        *(f"the setting {name}" for name in settings_of_model(spec)),
        *(f"{name}={spec.properties[name]}, which is outside Kafka's range" for name in _out_of_range(spec)),
    ]
    return list(dict.fromkeys(found))


def _lacks_share_groups(spec: RunSpec) -> bool:
    return spec.whole_kafka is not None and not spec.whole_kafka.has_share_groups and uses_share_groups(spec)


def _lacks_close_options(spec: RunSpec) -> bool:
    is_old = spec.whole_kafka is not None and is_before(spec.whole_kafka.release, FIRST_WITH_CLOSE_OPTIONS)
    return is_old and any(operation.membership for operation in spec.operations)


def refuse_obstacles(spec: RunSpec, where: str) -> None:
    """Raise InputError unless whole Kafka can follow all of a spec."""
    found = [*(f"--bug {bug}" for bug in spec.bugs), *virtual_obstacles(spec)]
    found += ["the flaws of the model"] if spec.flaws is not None else []
    found += ["fixed assignments"] if spec.assignments else []
    if found:
        kinds = (*named_kinds(spec.draw_from), *(fault.kind for fault in spec.schedule))
        reasons = [
            unsupported_in(spec.mode)[kind] for kind in kinds if found == [f"the fault {kind}"] and kind in KINDS
        ]
        why = f" ({reasons[0]})" if reasons else ""
        why = f"whole Kafka cannot follow {some_of(found)}{why}"
        refusal = CannotFollowError(f"{where}: {why}; take that out, or use the model")
        refusal.why = why
        raise refusal
    if spec.whole_kafka is None:
        return
    if spec.workload is None and spec.whole_kafka.rate * spec.duration_us > _MOST_OPERATIONS * 1_000_000:
        raise InputError(f"--rate {spec.whole_kafka.rate}: a run has at most {_MOST_OPERATIONS:,} operations; lower it")
    for name, text in (*spec.properties.items(), *spec.further.servers.items()):
        most = next((most for end, most in _MOST.items() if name.endswith(end)), None)
        if most is not None and (whole_number(text) or 0) > most:
            raise InputError(f"{where}: {name}={text:.20}: one JVM cannot hold that many; give at most {most:,}")
    _check_upgrade(spec, spec.whole_kafka)
    _check_clients(spec)


def _check_upgrade(spec: RunSpec, kafka: WholeKafka) -> None:
    """Raise InputError for an upgrade that Kafka does not support, or that the operator could not finish."""
    if (target := kafka.upgrade_to) is None:
        return
    kinds = (*named_kinds(spec.draw_from), *(fault.kind for fault in spec.schedule))
    unfit = [f"the fault {kind}" for kind in kinds if kind in NOT_IN_UPGRADES]
    unfit += ["a fault that remains"] if any(fault.remains for fault in spec.schedule) else []
    unfit += ["--kafka-code"] if spec.kafka_code is not None else []
    unfit += ["tiered topics"] if uses_tiered_topics(spec) else []
    unfit += ["--mode migration"] if spec.mode == "migration" else []
    if unfit:
        raise InputError(f"--upgrade-to: cannot be used with {unfit[0]} in virtual time; leave one of them out")
    if why := why_unsupported(spec.mode, kafka.release, target):
        raise InputError(f"--upgrade-to {target}: {why}")
    if target == kafka.release and not kafka.is_local_build:
        raise InputError(
            f"--upgrade-to {target}: the cluster begins with that; name the older one with --kafka-version"
        )


def _check_clients(spec: RunSpec) -> None:
    """Raise InputError for what Java's clients would refuse when they start."""
    config = config_of(spec)
    if spec.workload is None and not spec.draws_cluster and uses_transactions(spec):
        if spec.consumer_properties.get("enable.auto.commit", "").lower() == "true":
            raise InputError("enable.auto.commit=true: cannot be used with transactions, which commit the offsets")
        if spec.producer_properties and not config.producer.enable_idempotence:
            raise InputError("the producer's settings: transactions need acks=all and enable.idempotence=true")
    if spec.workload is None and spec.shape.clients < LEAST_CLIENTS and spec.workload_kind == TRANSACTIONS:
        raise InputError(f"--clients {spec.shape.clients}: transactions need at least {LEAST_CLIENTS}")


def some_of(obstacles: Sequence[str]) -> str:
    """Name the first few, and count the others."""
    more = f" and {len(obstacles) - _MOST_NAMED} more" if len(obstacles) > _MOST_NAMED else ""
    return f"{', '.join(obstacles[:_MOST_NAMED])}{more}"


def written_part(spec: RunSpec, has_written_workload: bool) -> RunSpec:
    """Return the spec without the faults, operations and settings that a seed has generated.

    has_written_workload: that is known. In a stored run, only an operation that is `asked` shows it.
    """
    spec = without_settings(spec, [name for name, source in spec.sources.items() if source == GENERATED])
    if (
        spec.workload is not None
        and not has_written_workload
        and not any(operation.is_hand_written for operation in spec.operations)
    ):
        spec = spec.with_operations([])
    if spec.faults is None:
        return spec
    return spec.with_schedule(
        without_dangling(fault for fault in spec.schedule if fault.part_of or not fault.is_generated)
    )


def without_obstacles(spec: RunSpec) -> RunSpec:
    """Return the spec without the faults, operations and settings that a run in virtual time cannot follow."""
    spec = without_settings(spec, [*settings_of_model(spec), *_out_of_range(spec)])
    if spec.workload is not None:
        spec = spec.with_operations(possible_operations(spec.operations))
    return spec if spec.faults is None else spec.with_schedule(possible_faults(spec.schedule, spec.mode))


def without_settings(spec: RunSpec, unfit: Collection[str]) -> RunSpec:
    """Return the spec without these settings of its servers and clients."""

    def fitting(settings: Mapping[str, str]) -> dict[str, str]:
        return {name: value for name, value in settings.items() if name not in unfit}

    return replace(
        spec,
        properties=fitting(spec.properties),
        producer_properties=fitting(spec.producer_properties),
        consumer_properties=fitting(spec.consumer_properties),
        sources=fitting(spec.sources),
    )


def possible_faults(faults: Iterable[Fault], mode: Mode) -> list[Fault]:
    """Return the faults that have no obstacle, and do not refer to one that has."""
    return without_dangling(fault for fault in faults if not any(fault_obstacles(fault, mode)))


def possible_operations(operations: Iterable[Op]) -> list[Op]:
    """Return the operations that have no obstacle."""
    return [operation for operation in operations if not any(operation_obstacles(operation))]


def settings_of_model(spec: RunSpec) -> list[str]:
    """Return the names of the spec's settings that Kafka and its Java clients would ignore."""
    of_brokers = definitions("broker", spec.release.name if spec.release else RELEASES[-1])
    obeyed = {
        *(client_fields().keys() - {CLIENT_PROTOCOL}),
        *(name for name in spec.properties if name.startswith(_OF_FEATURES)),
        *(name for name in of_brokers if not name.startswith(UNUSED_FEATURES)),
        *_TRANSLATED,
        *OF_STORAGE,
    }
    # A setting that only repeats the value which the run would have without it is no obstacle.
    release = {name: value for name, value in spec.properties.items() if name == KAFKA_VERSION}
    usual = config_of(RunSpec(seed=0, mode=spec.mode, profile=spec.profile, properties=release)).properties
    given = (*spec.properties.items(), *spec.producer_properties.items(), *spec.consumer_properties.items())
    return [name for name, value in given if name not in obeyed and value != usual.get(name)]


def _out_of_range(spec: RunSpec) -> Iterator[str]:
    """Yield the settings whose values only the model takes, such as segments of a few hundred bytes."""
    known = definitions("broker", spec.release.name if spec.release else RELEASES[-1])
    for name, text in spec.properties.items():
        try:
            if name in known and known[name].kind in ("short", "int", "long"):
                check_defined(Property(name, text, ""), known[name])
        except PropertyError:
            yield name


def within_range(name: str, text: str, spec: RunSpec) -> str:
    """Return the value of a broker's or a topic's setting, or the release's minimum if it is a smaller size or time.

    Kafka 3 takes segments of the model's sizes too, but then fails at real batches, which are larger.
    """
    release = spec.release.name if spec.release and not name.endswith("segment.bytes") else RELEASES[-1]
    known = definitions("broker", release).get(name) or definitions("topic", release).get(name)
    least = known and _LEAST.match(known.valid)
    # A workload also sends wrong values on purpose, such as negative ones.
    return least[1] if least and 0 < (whole_number(text) or 0) < int(least[1]) else text


def fault_obstacles(fault: Fault, mode: Mode) -> Iterator[str]:
    """Yield the fault's kind if it cannot be injected, and each of its points that Kafka does not show."""
    if fault.kind not in KINDS or fault.kind in unsupported_in(mode):
        yield f"the fault {fault.kind}"
    yield from (
        f"the target {target['function']} of a plugin" for _, target in targets_of(fault) if "function" in target
    )
    for name, trigger in fault.triggers.items():
        if not has_counterpart(trigger.point):
            yield f"{name} {trigger.point}"


def operation_obstacles(operation: Op) -> Iterator[str]:
    """Yield the parts of an operation that Java's clients cannot follow."""
    if operation.f not in _FIELDS:
        yield f"the operation {operation.f}"
        return
    for name, value in vars(operation.without(*_OF_ALL_OPERATIONS, *_FIELDS[operation.f])).items():
        if value != getattr(Op, name):
            yield f"the field {name} of {operation.f}"
    if operation.restart == "bump":
        yield "restart=bump of produce"
    if operation.f == "alter-client" and operation.name in SCRAM_MECHANISMS:
        yield "a SCRAM credential"
    for step in operation.steps:
        if isinstance(step, Send) and step.is_too_large:
            yield "the step send-too-large"
        elif step == LoseGroup("crash"):
            yield "the step lose-group by a crash"
