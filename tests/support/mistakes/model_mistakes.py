"""Mistakes in the model that break the rules of the four invariants. They are blunt, so that few runs show them."""

from typing import Any

from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from mistakes.source_edits import Edit, returns


class Mistake:
    """Edits or known bugs that must break each of `rules`, in every mode in which that rule is checked.

    modes: limits it to these, if another mistake serves the others.
    fields: those of a `RunSpec` that shows it. By default, default seeds are tried. A bug's reproduction is first.
    """

    def __init__(self, rules: str, *changes: Edit | str, modes: str = "kraft zk migration", **fields: Any) -> None:
        self.rules, self.modes = rules.split(), modes.split()
        self.edits = [change for change in changes if isinstance(change, Edit)]
        self.bugs = tuple(change for change in changes if isinstance(change, str))
        self.fields = fields


QUORUM, ZOOKEEPER = "kraft migration", "zk migration"
_OFFSETS = "broker.groups.offsets:GroupOffsets"
_CLUSTER = "controller.cluster_control:ClusterControl"
_REPLICATION = "controller.replication_control:ReplicationControl"
_CREATE = "controller.topic_control:TopicControl.create"
_ZK_ADMIN = "zk_controller.admin_manager:ZkAdminManager"
_ZK_SERVICE = "zookeeper.service:ClientService"
_ZK_TREE = "zookeeper.data_tree:DataTree"
_DUAL_WRITE = {"point": "migration.dual-write"}
_CREATION = {
    "at_us": 1_500_000,
    "client": 0,
    "f": "create-topic",
    "partitions": 1,
    "replication_factor": 3,
    "configs": {},
}
#: It comes when a migration has settled, because a broker's ACLs may be stale before that.
_DENIED_WRITE = [
    {**_CREATION, "key": "orders"},
    {
        "at_us": 40_000_000,
        "client": 0,
        "f": "create-acl",
        "key": "topic:orders",
        "principal": "User:client1",
        "operation": "WRITE",
        "permission": "DENY",
    },
    {
        "at_us": 43_000_000,
        "client": 1,
        "f": "produce",
        "topic": "orders",
        "partition": 0,
        "count": 1,
        "acks": -1,
        "idempotent": False,
    },
]
_COMMIT = {"client": 0, "f": "commit-offsets", "group": "billing"}
_FETCH = {"client": 1, "f": "fetch-offsets", "group": "billing", "partitions": [["orders", 0]]}
_READS_OF_OPEN_COMMIT = [
    {**_CREATION, "key": "orders"},
    {**_COMMIT, "at_us": 3_000_000, "offsets": [["orders", 0, 5]]},
    {**_FETCH, "at_us": 4_000_000, "require_stable": True},
    {**_COMMIT, "at_us": 5_100_000, "offsets": [["orders", 0, 7]]},
    {**_FETCH, "at_us": 5_200_000, "require_stable": False},
    {**_FETCH, "at_us": 5_300_000, "require_stable": True},
]


def _every_second(kind: str, role: str) -> list[dict[str, Any]]:
    return [
        {"kind": kind, "at_us": second * 1_000_000, "duration_us": 10_000, "target": {"role": role}}
        for second in range(2, 30)
    ]


def _after_migration(bug_id: str) -> dict[str, Any]:
    """Return the steps of a bug's reproduction, so late that no restart of a migration disturbs them."""
    spec = bug_reproduction(bug_id).run
    steps = {"workload": spec.workload, "faults": spec.faults}
    return {name: [{**one, "at_us": one["at_us"] + 15_000_000} for one in listed] for name, listed in steps.items()}


MISTAKES = [
    Mistake(
        "MetadataChangeRequested",
        Edit(
            "controller.cluster_control:ClusterControl.allocate_producer_ids",
            "AllocateProducerIdsResponse(None,",
            "AllocateProducerIdsResponse(errors.STALE_BROKER_EPOCH,",
        ),
        Edit(
            "zk_controller.isr_events:IsrEvents._on_block_written",
            "AllocateProducerIdsResponse(None,",
            "AllocateProducerIdsResponse(errors.STALE_BROKER_EPOCH,",
        ),
    ),
    # --- a single controller ---
    Mistake(
        "ElectionSafety SingleLeader VoteOncePerEpoch",
        returns("raft.election:ElectionRole.may_grant_vote", True),
        faults=[
            {
                "kind": "slow",
                "at_us": 0,
                "duration_us": 9_000_000,
                "latency_us": 30_000,
                "others": "controllers",
                "target": {"role": "node", "id": voter},
            }
            for voter in (1, 2, 3)
        ]
        + _every_second("kill", "active-controller"),
    ),
    Mistake("SingleControllerPerEpoch", "KAFKA-10527", modes=QUORUM),
    Mistake("SingleControllerPerEpoch", "KAFKA-1096", modes="zk"),
    Mistake("NoSplitBrain", "MISSED-VOTERS", modes="kraft"),
    Mistake("NoSplitBrain", "KAFKA-6082", modes="zk"),
    Mistake("NoSplitBrain", "MIG-FENCE", modes="migration"),
    Mistake("MonotonicEpoch", returns("raft.core:ReplicaCore.initial_role", "Role(UNATTACHED, 0, None, None)")),
    Mistake("ControllerStateIsPrefix", "KAFKA-15345"),
    Mistake(
        "SingleControllerInMigration",
        Edit(
            "migration.migration_zk:MigrationZk._on_controller_read",
            "CONTROLLER, own)",
            "CONTROLLER, own, ephemeral=True)",
        ),
        faults=[
            {"kind": "delay-migration", "at_point": _DUAL_WRITE, "duration_us": 18_000_000},
            {
                "kind": "cut-roles",
                "at_point": _DUAL_WRITE,
                "duration_us": 6_000_000,
                "target": {"role": "here"},
                "others": "zookeepers",
            },
        ],
    ),
    # --- epoch fencing ---
    Mistake("ZkWriteFencing NoStaleAuthority", "KAFKA-6082", modes="zk"),
    Mistake("ZkWriteFencing NoStaleAuthority WrittenBehind", "MIG-FENCE", modes="migration"),
    Mistake("NoStaleAuthority", "OFFSET-COMMIT-FENCING", modes="kraft"),
    Mistake("EpochFencing", "KAFKA-7395"),
    Mistake(
        "LeaderEpochMonotone",
        Edit("broker.partition:Partition.become_follower", "if not new_epoch", "if False"),
        returns("zk_broker.control_requests:ControlRequests.is_stale_leader_epoch", False),
    ),
    Mistake(
        "NoSupersededRole",
        Edit("broker.partition:Partition.become_follower", "", "if self.role == LEADER: return False"),
    ),
    Mistake(
        "BrokersCaughtUpFirst",
        returns(f"{_CLUSTER}.has_caught_up", True),
        Edit(f"{_CLUSTER}.next_state", "not request.want_fence", "True"),
    ),
    Mistake(
        "LiveSessionKept",
        returns(f"{_CLUSTER}.is_duplicate_registration", False),
        faults=_every_second("kill", "broker")[::4],
    ),
    Mistake("ShutdownAwaitsOneChange", "KAFKA-14292"),
    Mistake(
        "ShutdownLeadsNothing",
        returns(f"{_REPLICATION}.has_leaderships", False),
        faults=_every_second("shutdown", "broker")[::4],
    ),
    Mistake(
        "BrokerEpochUnique",
        Edit(f"{_CLUSTER}.register_broker", "(next_offset, True", "(1, True"),
        Edit("zk_controller.metadata_records:MetadataRecords._on_broker", "incarnation_id, zxid", "incarnation_id, 1"),
    ),
    Mistake(
        "BrokerEpochOnlyOnRestart",
        "KAFKA-16952",
        faults=[
            {
                "kind": "reset-at-message",
                "at_point": {"point": "sent:BrokerRegistrationResponse", "count": count},
                "target": {"role": "here"},
            }
            for count in range(1, 12)
        ],
    ),
    Mistake("PartitionEpochMonotone", returns(f"{_REPLICATION}.is_stale_partition_epoch", False), modes="kraft"),
    Mistake(
        "PartitionEpochMonotone",
        Edit(
            "zk_controller.replica_states:ReplicaStateMachine._remove_from_isr",
            "",
            "states = {key: state and state._replace(leader_epoch=-1) for key, state in states.items()}",
        ),
        modes=ZOOKEEPER,
    ),
    Mistake("IneligibleReplicaRefused", returns("zk_controller.isr_events:IsrEvents.is_ineligible_member", False)),
    Mistake(
        "RegisteredImpliesOwnedByLiveSession",
        returns("zk_controller.registration:BrokerRegistrar.action_for_existing", "ADOPT"),
    ),
    # --- committed offsets ---
    Mistake(
        "CommittedOffsetReadable GroupStateMatchesLog",
        Edit("broker.groups.partition:GroupPartition.take_offset", "", "if value and key in self.latest: return"),
    ),
    Mistake(
        "CommittedOffsetLinearizable",
        Edit(f"{_OFFSETS}.visible_offsets", "if request.require_stable", "if not request.require_stable"),
        workload=_READS_OF_OPEN_COMMIT,
        faults=[
            {
                "kind": "pause",
                "at_us": 5_000_000,
                "duration_us": 400_000,
                "target": {"role": "follower", "partition": "__consumer_offsets-0"},
            }
        ],
        properties={"offsets.topic.num.partitions": "1"},
    ),
    Mistake(
        "CommittedOffsetNeverOverwrittenByStaleGeneration CommitGenerationLinearizable",
        "OFFSET-COMMIT-FENCING",
        **_after_migration("OFFSET-COMMIT-FENCING"),
    ),
    Mistake(
        "AtMostOnceOwner",
        returns(
            "client.groups.classic_member:ClassicMember._assign",
            "{member: [('orders', 0)] for member, _ in response.members}",
        ),
    ),
    Mistake(
        "OffsetInUseNeverExpires OffsetKeptForRetention",
        returns("broker.groups.offset_expiry:OffsetExpiry._has_expired", True),
        properties={"offsets.retention.check.interval.ms": "500"},
    ),
    Mistake("CommittedOffsetMonotonePerOwner", "ZK-OFFSETS"),
    Mistake("OffsetStoresAgree", "DUAL-COMMIT"),
    Mistake("DeletedOffsetStaysDeleted", Edit(f"{_OFFSETS}.append_tombstones", "not write.refused", "False")),
    Mistake("CommitAppendedAsSent", Edit(f"{_OFFSETS}._append_commit", "if not records", "if records")),
    Mistake("OffsetKeepsLeaderEpoch", Edit(f"{_OFFSETS}.handle_offset_fetch", "value.leader_epoch", "-1")),
    # --- metadata consistency ---
    Mistake(
        "StateMachineDeterminism MetadataMatchesRecords",
        Edit(
            "broker.metadata_loader:MetadataLoader._apply",
            "delta.replay(record, offset)",
            "type(record).__name__ == 'ConfigRecord' or delta.replay(record, offset)",
        ),
        modes=QUORUM,
    ),
    Mistake(
        "MetadataLogMatching", Edit("broker.metadata_loader:MetadataLoader._apply_all", "in batches", "in batches * 2")
    ),
    Mistake(
        "TopicIdConsistency",
        Edit(_CREATE, "self._stream.bits(64)", "0"),
        Edit(f"{_ZK_ADMIN}._place_topic", "self._stream.bits(64)", "0"),
    ),
    Mistake(
        "BootstrapRecordsPresent",
        returns("controller.state_machine:ControllerStateMachine.has_bootstrap_records", True),
    ),
    Mistake(
        "CommittedMetadataRead",
        Edit("broker.kafka_apis:KafkaApis._handle_describe", "(key[2], value)", "(key[2], value + '0')"),
        Edit(
            "zk_broker.server:ZkBrokerServer._answer_describe",
            "tuple(result.value.entries)",
            "(('retention.ms', '7'),)",
        ),
    ),
    Mistake(
        "MonotonicMetadataRead",
        Edit(
            "broker.kafka_apis:KafkaApis._handle_describe",
            "entries, self.metadata_offset()",
            "entries, min(1, self.metadata_offset())",
        ),
    ),
    Mistake(
        "AcknowledgedMetadataWrite",
        returns("controller.configuration_control:ConfigurationControl.alter", "Result([], AdminResponse(None))"),
        returns(f"{_ZK_ADMIN}._alter_config", "done(AdminResponse(None))"),
    ),
    Mistake("MetadataWritesLinearizable", Edit(_CREATE, "name in self._image.topics", "False"), modes=QUORUM),
    Mistake(
        "MetadataWritesLinearizable",
        Edit(
            f"{_ZK_ADMIN}._alter_config",
            "self._client.request_all([zk.ExistsOp(path)], self._update_config, kind, name, key, value, done)",
            "done(AdminResponse(None)); "
            "self._node.schedule(2_000_000, self._update_config, [], kind, name, key, value, id)",
        ),
        modes="zk",
    ),
    Mistake(
        "DeletionRequested",
        Edit(
            "controller.configuration_control:ConfigurationControl.alter",
            "resource_name, key, value)]",
            "resource_name, key, value), ConfigRecord(resource_type, resource_name, key, None)]",
        ),
        Edit(
            "zk_controller.admin_manager:changed_setting", "", "if present and present.entries: return ConfigZnode(())"
        ),
    ),
    Mistake(
        "AclEnforced DenialEnforced",
        returns("broker.authorizer:Authorizer.is_allowed", True),
        faults=[],
        duration_us=45_000_000,
        workload=_DENIED_WRITE,
    ),
    Mistake(
        "AclsConsulted",
        returns("broker.authorizer:Authorizer.authorise", True),
        faults=[],
        duration_us=45_000_000,
        workload=_DENIED_WRITE,
    ),
    Mistake(
        "InvalidRequestRefused",
        returns("controller.configuration_control:is_legal_topic_name", True),
        faults=[],
        workload=[{**_CREATION, "key": "a b"}],
    ),
    Mistake(
        "NamedStateExists",
        Edit(
            "broker.replica_manager:ReplicaManager.take_role",
            "",
            "if index == 1 and state.leader != self._node.node_id: return",
        ),
    ),
    Mistake(
        "ReassignmentTakesEffect",
        Edit(f"{_REPLICATION}.reassign", "builder.build()", "None"),
        returns(
            "zk_controller.controller:ZkController.reassign",
            "done(AdminResponse(None, {'topic_id': self.parts.context.topics.get(arguments['topic'], '')}))",
        ),
    ),
    Mistake("MetadataMatchesRecords", "KAFKA-928", modes="zk"),
    Mistake("IndexMatchesSource", "KAFKA-5351", modes="kraft"),
    Mistake(
        "IndexMatchesSource ZkEphemeralsGone", Edit(f"{_ZK_TREE}._store", "if node.owner", "if False"), modes=ZOOKEEPER
    ),
    Mistake(
        "FailoverRemovesDeadBrokers", returns("zk_controller.replica_states:ReplicaStateMachine._take_offline", None)
    ),
    Mistake("ZkSingleSystemImage", Edit(f"{_ZK_SERVICE}._answer_read", "self._tree.last_zxid", "1")),
    Mistake(
        "ZkClientOrder",
        Edit(
            f"{_ZK_SERVICE}._take_request",
            "self.upstream.submit(",
            "self._node.schedule(request.xid % 2 * 5000, self.upstream.submit, ",
        ),
    ),
    Mistake(
        "ZkSessionKept",
        Edit("zookeeper.sessions:SessionTracker.touch", "expires_us > session.expires_us", "session.expires_us <= 0"),
    ),
    Mistake(
        "ZkWatchBeforeData",
        returns(f"{_ZK_SERVICE}._notify", "self._node.schedule(500_000, connection.reply.push, event)"),
    ),
    Mistake("ZkStatCurrent", Edit(f"{_ZK_TREE}._note_child_change", "old.mzxid, zxid", "old.mzxid, old.pzxid")),
    Mistake("MetadataArrivesWhole", "KAFKA-15552"),
    Mistake(
        "OneSideDecides",
        Edit(
            f"{_CLUSTER}.register_broker",
            "records: list[Any] = []",
            "from fencepost.model.metadata.records import ConfigRecord; "
            "records = [ConfigRecord('broker', '', 'a', '')]",
        ),
    ),
    Mistake("WrittenUpToOffset", "KAFKA-15010"),
    Mistake("RolledBackWhole", "ROLL-BACK-UNWRITTEN"),
    Mistake(
        "BrokersUpdatedAtTakeover",
        returns("migration.driver:MigrationDriver._update_brokers", "self._enter(DUAL_WRITE)"),
    ),
]
