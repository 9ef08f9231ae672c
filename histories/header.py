"""The header of a history: what was run, and what the run claims to show.

A `Header` is the JSON object of the history's first line, so it keeps the fields of other releases unchanged. Code
reads and writes it through the typed attributes, and mypy finds a misspelt one. A field that the object lacks has its
default, as in the histories of earlier releases. `lacking` says which fields a new history must not lack.
"""

import inspect
from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Any, Literal, Self, dataclass_transform

from fencepost.histories.group_partitions import MASKED, CoordinatorHash
from fencepost.histories.modes import HistoryMode
from fencepost.histories.tiered_storage import TIERED_BROKERS

_NOTHING: Mapping[Any, Any] = MappingProxyType({})

#: The keys of `Header.recovery_us`.
RecoveryPart = Literal["connections", "quorum", "brokers", "replicas", "groups", "clients"]
#: The keys of `Header.timing` that code reads. A header has more.
TimingName = Literal[
    "broker_heartbeat_interval_us",
    "broker_session_timeout_us",
    "controller_quorum_fetch_timeout_us",
    "controller_quorum_request_timeout_us",
    "group_consumer_heartbeat_interval_us",
    "group_consumer_session_timeout_us",
    "isr_change_check_interval_us",
    "isr_change_max_delay_us",
    "leader_imbalance_check_interval_us",
    "log_flush_interval_us",
    "log_flush_scheduler_interval_us",
    "log_flush_start_offset_checkpoint_interval_us",
    "log_retention_by_hours_us",
    "log_retention_by_minutes_us",
    "log_initial_task_delay_us",
    "log_retention_check_interval_us",
    "log_retention_us",
    "log_local_retention_us",
    "remote_task_interval_us",
    "log_roll_by_hours_us",
    "log_roll_us",
    "offsets_retention_us",
    "producer_id_expiration_us",
    "raft_max_fetch_wait_us",
    "replica_fetch_backoff_us",
    "replica_fetch_wait_max_us",
    "replica_lag_time_max_us",
    "replica_socket_timeout_us",
    "request_timeout_us",
    "transaction_abort_interval_us",
    "transactional_id_expiration_us",
    "zookeeper_session_timeout_us",
]


@dataclass_transform(kw_only_default=True, eq_default=False)
class _TypedObject(dict[str, Any]):
    """A JSON object. Each annotation of a subclass becomes a property that reads and writes the field of that name."""

    def __init_subclass__(cls) -> None:
        for name in inspect.get_annotations(cls):
            setattr(cls, name, _field(name, vars(cls)[name]))

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> Self:
        """Return a copy of a JSON object, with typed attributes."""
        made = cls()
        made.update(data)
        return made

    def updated(self, other: Self) -> Self:
        """Return a copy in which the fields that `other` has are replaced."""
        return self.of({**self, **other})


def _field(name: str, default: object) -> property:
    def read(data: dict[str, Any]) -> object:
        value = data.get(name)
        return default if value is None else value

    def write(data: dict[str, Any], value: object) -> None:
        data[name] = value

    return property(read, write)


#: The node id of client 0.
FIRST_CLIENT_ID = 1001
#: The first process id of the operator client, which runs the admin operations of the nemesis.
OPERATORS_PROCESS = 1_000_000
#: On whole Kafka, the hosts of the observer, and of the reader of /controller. No fault hits them.
PROBING_HOSTS = OBSERVER_HOST, CONTROLLER_READER_HOST = 65_001, 65_002
#: The target of a run in which a user's program has used real brokers through Fencepost.
RELAYED_KAFKA = "relayed-kafka"


class Header(_TypedObject):
    """What checkers know about a run besides its events. Times are microseconds."""

    #: `kraft`, `zk`, `migration`, or `zookeeper` for an ensemble without Kafka. Empty if it is not known.
    mode: HistoryMode = ""
    seed: int | None = None
    #: The profile of a simulation's timeouts.
    profile: str | None = None
    #: What the run is to show, made before it began: [kind, subject] of each claim. None in earlier releases.
    claims: Sequence[Sequence[str]] | None = None
    #: The rules that the user has added, without their code.
    user_rules: Sequence[Mapping[str, str]] = ()
    #: The file, the digest and the changes of each plugin.
    plugins: Sequence[Mapping[str, Any]] = ()
    #: At the end of the run, how often each method of their changes has run, by "Class.method".
    calls_of_changes: Mapping[str, int] = _NOTHING
    #: The same for their answers that differed from Kafka's, for the methods that can be compared. None in earlier
    #: releases.
    different_answers: Mapping[str, int] | None = None
    #: Those of these methods that are not among the public decisions.
    private_overrides: Sequence[str] = ()
    #: The changes without a different answer, without each of which the run has another history.
    history_changed_by: Sequence[str] = ()
    #: [kind, message] of each reason against VALID that extra runs with the plugins have found.
    plugin_gaps: Sequence[Sequence[str]] = ()
    #: By rule, such as NoMoreDowntime, how the change serves clients much worse than its baseline in every timing.
    much_worse: Mapping[str, str] = MappingProxyType({})
    #: The rules that those changes break on purpose.
    waived_rules: Sequence[str] = ()
    #: For each of their faults, the positions in the schedule of the parts of each occurrence.
    plugin_faults: Mapping[str, Sequence[Sequence[int]]] = _NOTHING
    #: The names and digests of the builds of Kafka whose classes made the controller's decisions.
    kafka_code: Mapping[str, Any] | None = None
    #: How many decisions they made, and in how many a patch differed from its baseline. None without a patch.
    kafka_decisions: int = 0
    different_decisions: int | None = None
    #: Whether the patch must differ from its baseline, or must not. None in earlier releases, which needed neither.
    must_differ: bool | None = None
    #: On whole Kafka, the first difference may come only from a stall at a lock that one build does not take.
    may_differ_by_stall: bool = False
    #: Whether each changed line of the patch has run, apart from the excluded ones and those that only log or throw.
    #: None in an extra run, and in earlier releases.
    changed_lines: Mapping[str, bool] | None = None
    #: On whole Kafka, a time by which each of those lines had run, if it has.
    line_times_us: Mapping[str, int] = _NOTHING
    #: When the first damage began, in a failing run with a patch. Only the lines that had run by then count.
    first_damage_us: int | None = None
    #: For each class with changed code outside the exclusions, whether any of that has run. Without `changed_lines`,
    #: whether it was initialised.
    changed_classes: Mapping[str, bool] = _NOTHING
    #: With --kafka-coverage, JaCoCo's probes by class.
    kafka_probes: Mapping[str, str] = _NOTHING
    #: The first different decision, the exceptions, and the rules that the patch broke and fixed.
    kafka_findings: Mapping[str, Any] | None = None
    #: The rules that the run breaks only with a flaw that no real server has shown, as an extra run has found.
    doubted_rules: Sequence[str] = ()
    #: In a run with damage: its checks, those within damage, and those within damage that the user has not asked for.
    damaged_checks: Sequence[int] = ()
    #: That run is not one of a campaign or of a test's examples, so it must have enough other checks itself.
    is_judged_alone: bool = False
    #: Whether an extra run has confirmed the known flaw that violations name. None if there was no such run.
    is_flaw_confirmed: bool | None = None
    #: [rule, deadline, node, key, what was observed] of each finding that an earlier version cleared as only slow.
    slow: Sequence[Sequence[Any]] = ()
    #: Another run of the same command or test may reach the changes and inject those faults.
    is_one_of_many: bool = False

    # The cluster.
    controllers: Sequence[int] = ()
    brokers: Sequence[int] = ()
    voters: Sequence[int] = ()
    zookeepers: Sequence[int] = ()
    racks: Mapping[str, Sequence[int]] = _NOTHING
    #: The replicas that the spec has pinned for the partitions of some topics.
    assignments: Mapping[str, Sequence[Sequence[int]]] = _NOTHING
    #: The simulated release has ONLY-VOTER-UNSYNCED, so the only voter of a quorum commits before its fsync.
    only_voter_commits_early: bool = False
    #: The formula that gives a group or a transactional id its partition.
    coordinator_hash: CoordinatorHash = MASKED
    #: The configuration, in Kafka's names and units.
    properties: Mapping[str, str] = _NOTHING
    topic_config: Mapping[str, str] = _NOTHING
    zookeeper_properties: Mapping[str, str] = _NOTHING
    #: The fields of each `OverriddenSetting`.
    overridden_settings: Sequence[Sequence[Any]] = ()
    #: The timeouts of `properties`, by the names of the model's configuration.
    timing: Mapping[TimingName, int] = _NOTHING
    #: The factor by which the times in `properties` and `timing` were shortened.
    times_divided_by: int = 1
    #: The observations that can occur. None stands for all.
    observations: Sequence[str] | None = None
    #: The time limits for each part of a recovery.
    recovery_us: Mapping[RecoveryPart, int] = _NOTHING
    #: At the end of a simulation, how many requests between servers came with an older epoch than their receiver had.
    stale_requests: int = 0
    #: Those that were refused because of that epoch, by its `FencedEpoch`.
    refused_requests: Mapping[str, int] = _NOTHING
    #: Also at the end, how many requests a server answered after their senders had given up.
    late_answers: int = 0
    #: Whether losses by design are tolerated.
    excuses: bool = True
    #: Set only in the views of a migration, whose `mode` is that of one side.
    is_migration: bool = False

    # The clients.
    clients: Sequence[int] = ()
    #: The principal of each client, in the order of `clients`.
    principals: Sequence[str] = ()
    producer_properties: Mapping[str, str] = _NOTHING
    #: The properties of consumers before Kafka 0.9.
    consumer_config: Mapping[str, str] = _NOTHING
    api_timeout_us: int = 0
    transactions: bool = False
    reports_rebalances: bool = False
    retries_without_idempotence: bool = False

    # The workload.
    scheduled_operations: int = 0
    #: The kinds of operation that it has, such as `produce`.
    operations: Sequence[str] = ()
    #: At the end of the run, how many of each kind the clients have begun, by their own count.
    begun_operations: Mapping[str, int] = _NOTHING
    has_final_reads: bool = False
    #: The partitions that clients will read at the end. None stands for all.
    final_reads: Sequence[str] | None = None
    #: By group, the partitions whose committed offsets they will read then. None stands for all.
    final_offsets: Mapping[str, Sequence[str]] | None = None
    #: Whether a final read is repeated if a write was acknowledged after it began. Not so in earlier releases.
    repeats_final_reads: bool = False
    #: Whether the heal closes the clients' connections to lost processes and failed nodes. Not so in earlier releases.
    closes_dead_connections: bool = False
    #: Whether clients need DESCRIBE_CONFIGS and ALTER_CONFIGS for a topic's settings. Not so in earlier releases.
    has_config_permissions: bool = False
    #: On whole Kafka, the fields of each `Storm`.
    storms: Sequence[Sequence[Any]] = ()
    #: What hand-written operations must test, and their `acks` other than -1.
    asked_operations: Sequence[str] = ()
    asked_acks: Sequence[int] = ()
    #: The fields of each `AskedEntry`.
    asked_entries: Sequence[Sequence[Any]] = ()
    #: The workload gives keys to some of its records.
    has_record_keys: bool = False
    #: Those of `workload.JAVA_CALLS` that it uses.
    java_calls: Sequence[str] = ()
    #: A seed has chosen them, so the verdict does not depend on whether each takes place.
    has_generated_calls: bool = False
    #: The number of operations that were added to hand-written ones, by purpose.
    service_operations: Mapping[str, int] = _NOTHING
    #: Every produce may fail.
    optional_writes: bool = False
    #: No produce asks for a new producer, so a client that has written to a partition knows its leader.
    keeps_producers: bool = False
    #: On whole Kafka, the size of the largest value that a produce sends, without the record's id.
    largest_record_bytes: int | None = None
    #: On whole Kafka, when the clients were ended, without leaving their groups. The servers are examined afterwards.
    clients_ended_us: int | None = None
    #: The partitions to which a generated workload keeps writing. A hand-written one has none.
    loaded_partitions: Sequence[str] = ()

    # The faults.
    scheduled_faults: int = 0
    #: The positions in the schedule of the faults that must be injected.
    requested_faults: Sequence[int] = ()
    #: At the end of the run, the positions of the faults whose time or point has come.
    fired_faults: Sequence[int] = ()
    #: The positions of the faults that a running cluster has refused with an error to its user.
    refused_faults: Sequence[int] = ()
    #: The kinds that the user has named for a generated schedule. Each must be injected.
    named_faults: Sequence[str] = ()
    #: The kinds of the faults with that flag.
    asked: Sequence[str] = ()
    beyond: Sequence[str] = ()
    #: [position, point] of each hand-written fault with an `until`.
    until_points: Sequence[tuple[int, str]] = ()

    #: The steps of an operator's procedure, in words. Empty for any other run.
    steps: Sequence[str] = ()
    #: A sentence for each part of the input that bears on these steps, and is not simulated.
    untested_input: Sequence[str] = ()
    #: The topics that must stay writable during these steps.
    writable_topics: Sequence[str] = ()

    # A user's program. The checkers' `ApplicationHeader` and `ClientFacts` have the fields.
    application: Mapping[str, Any] | None = None
    client: Mapping[str, Any] | None = None

    # Real servers.
    #: `kafka`, `zookeeper` or `RELAYED_KAFKA`; None for a simulation.
    target: str | None = None
    release: str = ""
    #: The release to which the run was to upgrade the cluster.
    upgrade_to: str | None = None
    #: The rules that the simulation of a written workload has broken.
    simulated_violations: Sequence[str] = ()
    #: The schedule is that of a known bug or of a simulated failure, so a run without violations proves nothing.
    expects_failure: bool = False
    #: `plain`, `transactions`, `share` or `tiered`.
    workload: str | None = None
    consumer_properties: Mapping[str, str] = _NOTHING
    #: The extra load: its `rate` per second, `begin_us` and `end_us`.
    load: Mapping[str, int] = _NOTHING
    #: What went wrong with the run itself, a sentence each.
    gaps: Sequence[str] = ()
    #: The servers ran in one JVM, in virtual time.
    virtual_time: bool = False
    #: The file system that their disks simulated.
    file_system: str | None = None
    #: Why the history may not show what the servers do, a sentence each. Not even its violations count then.
    doubts: Sequence[str] = ()
    #: Whether requests that still fail after the faults can be blamed on the servers.
    recovery_checked: bool = True

    @property
    def servers(self) -> list[int]:
        """The brokers, controllers and ZooKeeper servers. A node with two roles is there twice."""
        return [*self.brokers, *self.controllers, *self.zookeepers]

    @property
    def is_real_kafka(self) -> bool:
        """Whether the history comes from real brokers, with Fencepost's own clients."""
        return self.target == "kafka"

    @property
    def has_virtual_clock(self) -> bool:
        """Whether computing takes no time, so that a busy machine cannot make a node miss a deadline."""
        return self.target is None or self.virtual_time

    @property
    def shows_server_state(self) -> bool:
        """Whether servers report their own state when it changes. Real ones show it only by what they send or write."""
        return self.target is None

    @property
    def resets_to_start(self) -> bool:
        """Whether a consumer without a valid offset begins at the start of the log."""
        return self.consumer_properties.get("auto.offset.reset", "earliest").lower() == "earliest"

    @property
    def has_implicit_commits(self) -> bool:
        """Whether consumers commit automatically or in a callback. Real clients record no operation for that."""
        return self.consumer_properties.get("enable.auto.commit") == "true" or "commit_on_revoke" in self.java_calls

    @property
    def has_transactions(self) -> bool:
        """Whether clients use transactions."""
        return self.transactions or self.workload == "transactions"

    @property
    def has_share_groups(self) -> bool:
        """Whether the workload has members of share groups."""
        return self.workload == "share" or "share-poll" in self.operations

    @property
    def has_simulated_store(self) -> bool:
        """Whether the brokers of the model or of whole Kafka have tiered storage."""
        is_simulated = self.target is None or (self.virtual_time and self.offers("segment-stored"))
        return is_simulated and self.properties.get(TIERED_BROKERS) == "true"

    @property
    def is_before_claims(self) -> bool:
        """Whether the header was written by a release from before claims.

        It then also lacks the fields that came with them.
        """
        return self.claims is None and "fired_faults" not in self

    @property
    def is_witnessed(self) -> bool:
        """Whether the simulator has recorded the servers' requests, responses and disks. Earlier releases have not."""
        return self.target is None and "controller-request" in (self.observations or ())

    @property
    def is_tapped(self) -> bool:
        """Whether real servers ran in virtual time, and the history has what their messages and files have shown."""
        return self.is_real_kafka and "log-append" in (self.observations or ())

    def offers(self, *observations: str) -> bool:
        """Whether all of these observations can occur."""
        return self.observations is None or all(name in self.observations for name in observations)

    def lacking(self) -> list[str]:
        """Return the fields that this release writes for such a run, and that the header does not have."""
        required = _OF_EVERY_RUN + (_OF_SIMULATIONS if self.target is None else _OF_REAL_SERVERS)
        if self.is_real_kafka:
            required += _OF_REAL_KAFKA
        missing = [name for name in required if self.get(name) is None]
        if self.application is not None:
            missing += [f"application.{name}" for name in OF_APPLICATIONS if name not in self.application]
        if self.client is not None:
            missing += [f"client.{name}" for name in _OF_CLIENTS if name not in self.client]
        return missing


# Stored histories with claims have exactly these. Do not add a field that a later release introduces.
_OF_EVERY_RUN = (
    *("mode", "seed", "claims", "controllers", "brokers", "zookeepers", "clients", "excuses"),
    *("scheduled_faults", "requested_faults", "fired_faults", "named_faults", "asked", "beyond", "until_points"),
)
_OF_SIMULATIONS = (
    *("profile", "voters", "racks", "properties", "topic_config", "zookeeper_properties", "timing"),
    *("times_divided_by", "observations", "recovery_us", "principals", "producer_properties", "consumer_config"),
    *("api_timeout_us", "transactions", "reports_rebalances", "retries_without_idempotence"),
    *("scheduled_operations", "operations", "begun_operations", "has_final_reads", "asked_operations", "asked_acks"),
    *("service_operations", "optional_writes", "refused_faults", "final_reads", "final_offsets"),
)
_OF_REAL_SERVERS = ("begun_operations", "release", "gaps", "recovery_checked")
_OF_REAL_KAFKA = (
    *("observations", "voters", "properties", "topic_config"),
    *("producer_properties", "consumer_properties", "workload", "load"),
)
OF_APPLICATIONS = (
    *("pipelines", "allow", "expect", "hosts", "own_client", "first_event", "healed_us", "ended_us"),
    *("must_catch_up", "is_service", "has_verify", "was_stopped", "has_failed", "gaps", "gap_kinds"),
)
_OF_CLIENTS = ("library", "version", "roles", "unsupported", "serving", "can_fail_over", "has_faults", "checked_us")
