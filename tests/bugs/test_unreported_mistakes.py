"""Mistakes that a server does not report, or that no request has asked for. Each run is VALID without its mistake."""

from dataclasses import replace

import pytest
from mistakes.copy_mistakes.scenarios import fault
from mistakes.false_answers import FROM_US, REQUESTS
from mistakes.source_edits import Edit, returns
from small_runs.plugin_runs import NEUTRAL, with_plugin

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import judge, run
from fencepost.harness.spec.generators.clients import new_topic, one_write
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.workload import Op

pytestmark = pytest.mark.slow
CAUSED, ENTRY = "MetadataChangeRequested", "MetadataWritesLinearizable"
_ACTIVATION = "controller.state_machine:ControllerStateMachine._complete_activation"
_INTERNAL = "broker.kafka_apis:KafkaApis.create_internal_topic"
_FAILOVER = {"kind": "shutdown", "at_us": FROM_US, "duration_us": 500_000, "target": "active-controller"}
_TOPIC = {"f": "create-topic", "key": "orders", "partitions": 1, "replication_factor": 3}
#: The removal of a replica gives the same leader a new epoch, of which the consumer has not heard.
_POLLS = [
    new_topic("orders", -1, -1, {}) | Op(at_us=500_000, client=0, assignments=[[1, 2, 3]], retry=True),
    one_write(1_000_000, 0, "orders", 0),
    Op("reassign", at_us=3_000_000, client=0, key="orders-0", replicas=[1, 2]),
    *(Op("poll", at_us=at_us, client=1, group="billing", topics=["orders"]) for at_us in (2_500_000, 3_500_000)),
]


def spec_of(mode: str, *faults: dict, operation: dict | None = None, **fields: object) -> RunSpec:
    request = REQUESTS[0]._replace(faults=faults, operations=(operation,) if operation else ())
    return replace(request.spec(mode, has_pause=False), **fields)


def at_failover(record: str) -> Edit:
    imports = "from fencepost.model.metadata.records import PartitionChangeRecord, ZkBrokerRecord"
    return Edit(_ACTIVATION, "", f"{imports}\nif self.image.topics: return Result([{record}])")


CASES = {
    **{
        name: (rule, at_failover(record), spec_of("kraft", _FAILOVER))
        for name, rule, record in (
            ("feature level", CAUSED, "FeatureLevelRecord('metadata.version', 24)"),
            ("smaller ISR", CAUSED, "PartitionChangeRecord(self.image.topics['orders'], 0, (1, 2))"),
            ("other leader", CAUSED, "PartitionChangeRecord(self.image.topics['orders'], 0, None, 3)"),
            ("record of a migration", CAUSED, "ZkBrokerRecord(1, True)"),
        )
    },
    **{
        f"internal topic, {statement}, {mode}": (rule, Edit(_INTERNAL, "", statement), spec_of(mode))
        for rule, statement in (
            (ENTRY, "replicas = 2"),
            (CAUSED, "partitions -= 1"),
            (ENTRY, "configs = {'min.insync.replicas': '1'}"),
        )
        for mode in ("kraft", "zk")
    },
    "unknown znode": (
        CAUSED,
        Edit("zk_controller.controller:ZkController._ensure_feature", "znodes.FEATURE", "'/other'"),
        spec_of("zk"),
    ),
    "refused creation replaces settings": (
        ENTRY,
        Edit("zk_controller.admin_manager:ZkAdminManager._place_topic", "outcomes[0].result.error is None", "False"),
        spec_of("zk", operation={**_TOPIC, "configs": {"retention.ms": "900000"}}),
    ),
    "standby that makes itself active": (
        "SingleControllerPerEpoch",
        Edit(
            "controller.state_machine:ControllerStateMachine._on_leader_change",
            "",
            "if leader_id not in (None, self._node.node_id): self.is_active, self.controller_epoch = True, epoch",
        ),
        spec_of("kraft"),
    ),
    "consumer's stale leader epoch": (
        "NoStaleAuthority",
        Edit("broker.partition:Partition.fetch", "", "if request.replica_id < 0: request.current_leader_epoch = -1"),
        RunSpec(1, duration_us=4_000_000, faults=[]).with_operations(_POLLS),
    ),
    "early acknowledgement without the record's position": (
        "AnsweredOnceCommitted",
        Edit(
            "broker.groups.offsets:GroupOffsets._append_commit",
            "write.then(self._answer_commit, shard, shard.epoch, write, reply)",
            "reply.send(OffsetCommitResponse(None, shard.epoch))",
        ),
        RunSpec(1, duration_us=3_000_000, faults=[]),
    ),
    **{
        f"commit with another {what}": (
            "CommitAppendedAsSent",
            Edit("broker.groups.offsets:GroupOffsets.commit_records", stored, other),
            RunSpec(1, duration_us=3_000_000, faults=[]),
        )
        for what, stored, other in (
            ("leader epoch", "leader_epoch,", "-1,"),
            ("metadata", "request.metadata.get(partition, '')", "'x'"),
        )
    },
    "tombstone beside a commit": (
        "DeletionRequested",
        Edit(
            "broker.groups.offsets:GroupOffsets._append_commit",
            "",
            "self.append(shard, [(key, None) for key, _ in self.commit_records(request)])",
        ),
        spec_of("kraft"),
    ),
    "follower deletes its records": (
        "OnlyExpiredPrefixDeleted",
        Edit("broker.partition_log:PartitionLog.append_as_follower", "", "self.log.set_start(self.high_watermark)"),
        RunSpec(1, duration_us=3_000_000, faults=[]),
    ),
    "control request outside the channel": (
        "SingleControllerPerEpoch",
        Edit(
            "zk_controller.channel_manager:ControllerChannelManager.send",
            "",
            "from dataclasses import replace\n"
            "self._node.request(broker_id, 'own', replace(request, controller_epoch=0), 1000, lambda _: None)",
        ),
        spec_of("zk"),
    ),
    "no resignation": (
        "DeposedControllerResigns",
        returns("zk_controller.controller:ZkController._resign", None),
        spec_of("zk", {**_FAILOVER, "kind": "pause", "duration_us": 4_000_000}, duration_us=25_000_000),
    ),
    "dropped proposal": (
        "ReplicationQuorumSuperset",
        Edit(
            "broker.partition_isr:PartitionIsr._send_alter_partition",
            "",
            "self._node.schedule(1, setattr, self, 'pending', None)",
        ),
        spec_of("kraft", fault("shutdown", 3, FROM_US, 300_000)),
    ),
    "commit without a synced majority": (
        "MajorityReachedHighWatermark",
        Edit("raft.follower:FollowerRole._append_fetched", "self.must_sync_before_next_fetch()", "False"),
        spec_of("kraft"),
    ),
    "notification is listed but not read": (
        "MetadataMatchesRecords",
        Edit(
            "zk_broker.change_notifications:ChangeNotifications._read_changed",
            "return\n",
            "self._seen[parent] = number; return\n",
        ),
        spec_of(
            "zk",
            {
                "kind": "pause",
                "at_point": {"point": "received:WatchEvent", "from_us": FROM_US, "on": "node 1", "delay_us": 1},
                "duration_us": 4_000_000,
                "target": "here",
            },
            operation={
                "f": "create-acl",
                "key": "topic:x",
                "principal": "User:x",
                "operation": "READ",
                "permission": "DENY",
            },
            duration_us=8_000_000,
        ),
    ),
}


@pytest.mark.parametrize(("rule", "mistake", "spec"), CASES.values(), ids=CASES)
def test_the_mistake_breaks_its_rule(rule, mistake, spec):
    assert run(spec).verdict == "valid"
    with mistake.applied():
        result = judge(CheckedExecution(spec, {rule}))
    assert rule in {one.rule for checked in result.results for one in checked.violations}, result.crash


@pytest.mark.parametrize("name", ["other leader", "smaller ISR", "feature level", "follower deletes its records"])
def test_a_neutral_plugin_hides_no_mistake(name, tmp_path):
    rule, mistake, spec = CASES[name]
    with mistake.applied():
        result = judge(CheckedExecution(with_plugin(spec, NEUTRAL, tmp_path), {rule}))
    assert rule in {one.rule for checked in result.results for one in checked.violations}, result.crash


def test_a_loss_is_not_blamed_on_a_value_that_nobody_chose():
    outage = [fault("wiped-disk", node, FROM_US + 500_000 * node, 100_000) | {"asked": True} for node in (1, 2, 3)]
    commit = {"f": "commit-offsets", "group": "billing", "offsets": [["orders", 0, 0]]}
    with Edit(_INTERNAL, "", "replicas = 1").applied():
        result = run(spec_of("kraft", *outage, operation=commit, properties={"min.insync.replicas": "1"}))
    messages = " ".join(one.message for checked in result.results for one in checked.violations)
    assert "Nobody had configured or requested a replication factor of 1" in messages
    assert "factor of 1 permits this loss" not in messages
