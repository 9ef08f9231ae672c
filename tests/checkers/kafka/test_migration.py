"""The rules about a migration, each with a violating history and a similar valid one."""

from typing import Any

import pytest
from written.checked_history import broken_rules, result_of, results_of

from fencepost.checkers.kafka.migration.dual_writes import DualWrites
from fencepost.checkers.kafka.migration.handover import Handover
from fencepost.checkers.kafka.migration.merged_log import MergedMetadataLog
from fencepost.checkers.kafka.migration.progress import DuringMigration, MigrationProgress
from fencepost.checkers.kafka.migration.strays import StrayReplicas
from fencepost.checkers.kafka.recovery.liveness import Liveness
from fencepost.checkers.kafka.recovery.liveness_zookeeper import ZkLiveness
from fencepost.checkers.kafka.replication.committed_records import CommittedRecords
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder

TOPIC = ("TopicRecord", {"name": "orders", "topic_id": "orders@1"})
STATE = {"leader": 1, "leader_epoch": 0, "isr": [1, 2], "leader_recovery_state": 0}
PARTITION = (
    "PartitionRecord",
    {
        "topic_id": "orders@1",
        "partition": 0,
        "replicas": [1, 2],
        "adding_replicas": [],
        "removing_replicas": [],
        "partition_epoch": 0,
        **STATE,
    },
)
PRE_MIGRATION, MIGRATION = (("ZkMigrationStateRecord", {"zk_migration_state": state}) for state in (2, 1))


def setting(value: str | None) -> tuple[str, dict[str, Any]]:
    return "ConfigRecord", {"resource_type": "topic", "resource_name": "orders", "name": "retention.ms", "value": value}


def producer_ids(first: int) -> tuple[str, dict[str, Any]]:
    return "ProducerIdsRecord", {"broker_id": 1, "broker_epoch": 1, "next_producer_id": first}


class MigrationHistory:
    """One ZooKeeper (201), controllers 101 to 103 and brokers 1 and 2; each event is 1 ms after the one before."""

    def __init__(self) -> None:
        self.recorder = Recorder()
        self.header = {
            "mode": "migration",
            "zookeepers": [201],
            "controllers": [101, 102, 103],
            "brokers": [1, 2],
            "recovery_us": {"connections": 1_000, "quorum": 1_000},
        }
        self.ends = {"zookeeper": 0, "quorum": 0}
        self.time_us = 0

    def observe(self, f: str, node: int | None, value: Any = None, key: str | None = None) -> None:
        self.time_us += 1_000
        self.recorder.observe(self.time_us, f, node, key, value, None, None)

    def _apply(self, side: str, node: int, records: tuple[tuple[str, dict[str, Any]], ...]) -> None:
        first = self.ends[side]
        self.ends[side] += len(records)
        listed = [[first + place, kind, fields] for place, (kind, fields) in enumerate(records)]
        self.observe("metadata-applied", node, {"role": "controller", "records": listed, "end_offset": self.ends[side]})

    def in_zookeeper(self, *records: tuple[str, dict[str, Any]]) -> None:
        self._apply("zookeeper", 201, records)

    def in_quorum(self, *records: tuple[str, dict[str, Any]]) -> None:
        self._apply("quorum", 101, records)

    def claim(self) -> None:
        self.observe("migration-claimed", 101, {"next_offset": self.ends["zookeeper"], "epoch_start_offset": 0})

    def written_up_to(self, offset: int, later_writes: int = 0) -> None:
        end = self.ends["zookeeper"] - later_writes
        self.observe("migration-written", 101, {"offset": offset, "writes": 1, "base_offset": 0, "end_offset": end})

    def state(self, node: int, state: str) -> None:
        self.observe("migration-state", node, {"state": state})

    def end(self, next_step: str | None, rolls_back: bool = False) -> None:
        operator = {"next": next_step, "node": 1, "rolls_back": rolls_back}
        self.recorder.fault(self.time_us, "quiet-end", None, {"operator": operator})

    def migrated(self) -> MigrationHistory:
        """Both sides hold the topic, and the quorum decides."""
        self.in_zookeeper(TOPIC, PARTITION, setting("1"))
        self.claim()
        self.in_quorum(TOPIC, PARTITION, setting("1"), MIGRATION)
        return self

    def rules(self) -> list[str]:
        return broken_rules(self.header, self.recorder.events, Handover, DualWrites, MigrationProgress, StrayReplicas)


@pytest.fixture
def history() -> MigrationHistory:
    return MigrationHistory()


# --- the hand-over ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("taken", "rules"),
    [
        ((TOPIC, PARTITION, setting("1"), producer_ids(1000)), []),
        ((TOPIC, PARTITION, setting("1"), producer_ids(0)), ["MetadataArrivesWhole"]),
        ((TOPIC, PARTITION, producer_ids(1000)), ["MetadataArrivesWhole"]),
        (
            (("TopicRecord", {"name": "orders", "topic_id": "orders@2"}), PARTITION, setting("1"), producer_ids(1000)),
            ["MetadataArrivesWhole"],
        ),
    ],
)
def test_all_metadata_of_zookeeper_is_migrated(
    history: MigrationHistory, taken: tuple[tuple[str, dict[str, Any]], ...], rules: list[str]
) -> None:
    history.in_zookeeper(TOPIC, PARTITION, setting("1"), producer_ids(1000))
    history.claim()
    history.in_quorum(*taken, MIGRATION)
    assert history.rules() == rules


def test_writes_to_zookeeper_after_the_claim_need_not_be_migrated(history: MigrationHistory) -> None:
    history.in_zookeeper(TOPIC, PARTITION)
    history.claim()
    history.in_zookeeper(setting("1"))
    history.in_quorum(TOPIC, PARTITION, MIGRATION)
    assert history.rules() == []


@pytest.mark.parametrize(
    ("topic", "outcome", "is_created_again", "is_wrong"),
    [
        ("orders", "ok", False, False),
        ("orders", "info", False, False),
        ("orders", "fail", False, True),
        ("audit", "ok", False, True),
        ("orders", "ok", True, True),
    ],
)
def test_only_a_topic_in_deletion_may_be_left_behind(history, topic, outcome, is_created_again, is_wrong) -> None:
    history.in_zookeeper(("TopicRecord", {"name": "orders", "topic_id": "orders@0"}))
    for type_ in ("invoke", outcome):
        history.recorder.client(history.time_us, type_, "delete-topic", 0, topic, {})
    if is_created_again:
        history.in_zookeeper(("RemoveTopicRecord", {"topic_id": "orders@0"}), TOPIC)
    history.claim()
    history.in_quorum(MIGRATION)
    assert history.rules() == ["MetadataArrivesWhole"] * is_wrong


@pytest.mark.parametrize(
    ("written", "taken", "is_claimed_again", "is_wrong"),
    [
        ([setting("2")], [setting("2"), producer_ids(1000)], False, False),
        ([setting(None)], [producer_ids(1000)], False, False),
        ([setting("2")], [producer_ids(1000)], False, True),
        ([setting("2"), setting("3")], [setting("2"), producer_ids(1000)], True, True),
        ([producer_ids(2000)], [setting("1"), producer_ids(2000)], False, True),
    ],
    ids=["changed", "removed", "never removed", "before the last claim", "by a deposed controller"],
)
def test_the_copy_may_have_what_a_broker_has_written_after_the_claim(
    history: MigrationHistory, written: list[Any], taken: list[Any], is_claimed_again: bool, is_wrong: bool
) -> None:
    history.in_zookeeper(TOPIC, PARTITION, setting("1"), producer_ids(1000))
    history.claim()
    history.in_zookeeper(*written)
    if is_claimed_again:
        history.claim()
    history.in_quorum(TOPIC, PARTITION, *taken, MIGRATION)
    assert broken_rules(history.header, history.recorder.events, Handover) == ["MetadataArrivesWhole"] * is_wrong


@pytest.mark.parametrize(("owner", "rules"), [("topic", []), ("broker", ["MetadataArrivesWhole"])])
def test_a_deletion_does_not_cover_the_settings_of_a_broker_with_the_topics_name(history, owner, rules) -> None:
    setting = {"resource_type": owner, "resource_name": "1", "name": "min.insync.replicas", "value": "2"}
    history.in_zookeeper(("TopicRecord", {"name": "1", "topic_id": "1@0"}), ("ConfigRecord", setting))
    for type_ in ("invoke", "ok"):
        history.recorder.client(history.time_us, type_, "delete-topic", 0, "1", {})
    history.claim()
    history.in_quorum(MIGRATION)
    assert history.rules() == rules


@pytest.mark.parametrize("is_migrated", [False, True])
@pytest.mark.parametrize("requested", ["orders", "audit"])
def test_no_topic_is_removed_unasked_before_the_finalisation(history, is_migrated: bool, requested: str) -> None:
    for type_ in ("invoke", "ok"):
        history.recorder.client(0, type_, "delete-topic", 0, requested, {})
    history.migrated() if is_migrated else history.in_zookeeper(TOPIC, PARTITION)
    history.observe(
        "log-opened",
        1,
        {"topic_id": "orders@1", "end_offset": 0, "log_start_offset": 0, "high_watermark": 0},
        "orders-0",
    )
    (history.in_quorum if is_migrated else history.in_zookeeper)(("RemoveTopicRecord", {"topic_id": "orders@1"}))
    result = result_of(history.header, history.recorder.events, CommittedRecords)
    assert (result.unchecked, list(result.counts)) == ({}, ["TopicLastsUntilDeleted"])


def test_the_quorum_commits_no_metadata_before_the_handover(history: MigrationHistory) -> None:
    history.in_quorum(PRE_MIGRATION)
    assert history.rules() == []
    history.in_quorum(TOPIC)
    assert history.rules() == ["OneSideDecides"]


# --- dual writes ------------------------------------------------------------------------------------------------------


def test_zookeeper_follows_the_quorum_and_may_leave_changes_out(history: MigrationHistory) -> None:
    history.migrated().in_quorum(setting("2"), setting("3"), setting("4"))
    history.in_zookeeper(setting("2"))
    history.in_zookeeper(setting("4"))
    history.written_up_to(6)
    assert history.rules() == []


@pytest.mark.parametrize(("committed", "epoch", "is_ahead"), [(1, 1, False), (0, 1, True), (1, 2, True)])
def test_zookeeper_may_get_what_a_busy_controller_has_committed_and_not_applied(
    history: MigrationHistory, committed: int, epoch: int, is_ahead: bool
) -> None:
    history.migrated().observe("migration-state", 101, {"state": "DUAL_WRITE"})
    end, observe = history.ends["quorum"], history.recorder.observe
    write = {"base_offset": end, "end_offset": end + 1, "records": [setting("2")]}
    observe(history.time_us, "metadata-write", 101, None, write, None, {"controller_epoch": 1})
    mark = {"high_watermark": end + committed, "state": "leader"}
    observe(history.time_us, "raft-high-watermark", 101, None, mark, None, {"leader_epoch": epoch})
    history.in_zookeeper(setting("2"))
    assert history.rules() == ["WrittenBehind"] * is_ahead


@pytest.mark.parametrize("late", ["2", "5"])
def test_zookeeper_goes_neither_back_nor_ahead(history: MigrationHistory, late: str) -> None:
    history.migrated().in_quorum(setting("2"), setting("3"))
    history.in_zookeeper(setting("3"))
    history.in_zookeeper(setting(late))
    assert history.rules() == ["WrittenBehind"]


@pytest.mark.parametrize(("offset", "rules"), [(4, []), (5, ["WrittenUpToOffset"])])
def test_zookeeper_is_complete_up_to_its_offset(history: MigrationHistory, offset: int, rules: list[str]) -> None:
    history.migrated().in_quorum(setting("2"), setting("3"))
    history.in_zookeeper(setting("2"))
    history.written_up_to(offset)
    assert history.rules() == rules


@pytest.mark.parametrize(("later_writes", "rules"), [(1, []), (0, ["WrittenUpToOffset"])])
def test_a_late_response_is_not_compared_with_later_writes(
    history: MigrationHistory, later_writes: int, rules: list[str]
) -> None:
    history.migrated().in_quorum(setting("2"), setting("3"), setting("4"), setting("3"))
    history.in_zookeeper(setting("2"))
    history.in_zookeeper(setting("3"))
    history.written_up_to(6, later_writes)
    assert history.rules() == rules


def test_zookeeper_has_new_entries_up_to_the_recorded_offset(history: MigrationHistory) -> None:
    history.in_zookeeper(TOPIC, PARTITION)
    history.claim()
    history.in_quorum(TOPIC, PARTITION, MIGRATION)
    history.in_quorum(setting("1"), setting("2"))
    history.written_up_to(3)
    assert history.rules() == ["WrittenUpToOffset"]


@pytest.mark.parametrize(("last", "rules"), [("2", ["RolledBackWhole"]), ("3", [])])
def test_zookeeper_has_everything_at_a_rollback(history: MigrationHistory, last: str, rules: list[str]) -> None:
    """After the rollback, ZooKeeper's metadata may change freely."""
    history.migrated().in_quorum(setting("2"), setting("3"))
    history.in_zookeeper(setting(last))
    history.observe("migration-step", None, {"step": "delete-znodes", "node": 101})
    history.in_zookeeper(setting("4"))
    assert history.rules() == rules


def test_the_merged_log_continues_with_zookeepers_metadata_after_a_rollback(history: MigrationHistory) -> None:
    """This holds even where it differs from the quorum's metadata."""
    history.in_zookeeper(("RegisterBrokerRecord", {"broker_id": 1}))
    history.in_quorum(*(("RegisterBrokerRecord", {"broker_id": broker}) for broker in (1, 2)))
    history.migrated().in_quorum(setting("2"))
    history.observe("migration-step", None, {"step": "delete-znodes", "node": 101})
    history.in_zookeeper(setting("3"))
    line = MergedMetadataLog(Header.of(history.header))
    seen = [line(event) for event in history.recorder.events]
    returned, last = [event.value["records"] for event in seen[-2:] if event is not None]
    assert [[kind, fields] for _, kind, fields in returned] == [
        list(PRE_MIGRATION),
        ["UnregisterBrokerRecord", {"broker_id": 2}],
        ["RegisterBrokerRecord", {"broker_id": 1}],
        list(setting("1")),
    ]
    assert [[kind, fields] for _, kind, fields in last] == [list(setting("3"))]
    offsets = [record[0] for event in seen if event is not None for record in event.value["records"]]
    assert offsets == sorted(set(offsets))


@pytest.mark.parametrize(
    ("is_deleted", "copied", "is_removed"), [(True, [], True), (True, [setting("1")], False), (False, [TOPIC], False)]
)
def test_the_settings_of_a_half_deleted_topic_end_at_the_handover_unless_copied(
    history, is_deleted, copied, is_removed
):
    history.in_zookeeper(TOPIC, setting("1"))
    if is_deleted:
        history.in_zookeeper(("RemoveTopicRecord", {"topic_id": "orders@1"}))
    history.in_quorum(*copied, MIGRATION)
    *_, handover = map(MergedMetadataLog(Header.of(history.header)), history.recorder.events)
    assert (setting(None) in [(kind, fields) for _, kind, fields in handover.records]) == is_removed


# --- progress ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("last", "rules"), [("DUAL_WRITE", []), ("SYNC_KRAFT_TO_ZK", ["DualWriteBoundedTime"])])
def test_a_new_controller_writes_soon(history: MigrationHistory, last: str, rules: list[str]) -> None:
    for node in (201, 101, 102, 103):
        history.observe("node-started", node)
    history.migrated()
    history.state(102, "WAIT_FOR_CONTROLLER_QUORUM")
    history.state(102, last)
    for _ in range(4):
        history.in_quorum(setting("1"))
    assert history.rules() == rules


@pytest.mark.parametrize(("next_step", "rules"), [(None, []), ("hybrid", ["MigrationEventuallyCompletes"])])
def test_the_migration_completes(history: MigrationHistory, next_step: str | None, rules: list[str]) -> None:
    history.end(next_step)
    assert history.rules() == rules


@pytest.mark.parametrize(("outside", "rules"), [([1], []), ([], ["MigrationEventuallyCompletes"])])
def test_only_a_permanent_fault_explains_an_incomplete_migration(history: MigrationHistory, outside, rules) -> None:
    history.observe("node-stopped", 1, {"how": "kill"})
    history.recorder.fault(history.time_us, "heal", None, {"outside": outside})
    history.end("hybrid")
    assert history.rules() == rules


@pytest.mark.parametrize(
    ("step", "outside", "is_migrated", "has_just_begun", "is_wrong"),
    [
        ("await-dual-writes", [2], False, False, False),
        ("await-dual-writes", [201], True, False, False),
        ("await-dual-writes", [2], True, False, True),
        ("await-dual-writes", [103], True, False, True),
        ("kraft", [2], True, True, False),
        ("kraft", [2], True, False, True),
        ("remove-quorum", [103], True, False, False),
        ("remove-quorum", [2], True, False, True),
        ("delete-znodes", [102, 103], True, False, True),
    ],
)
def test_a_failed_node_explains_only_a_step_that_waits_for_it(
    history, step, outside, is_migrated, has_just_begun, is_wrong
) -> None:
    if is_migrated:
        history.migrated()
    history.recorder.fault(history.time_us, "heal", None, {"outside": outside})
    history.observe("migration-step", None, {"step": step, "node": 1})
    history.time_us += 0 if has_just_begun else 10_000
    history.end(step)
    assert history.rules() == ["MigrationEventuallyCompletes"] * is_wrong


@pytest.mark.parametrize("is_restarting", [False, True])
def test_zookeeper_mode_must_recover_while_the_migration_waits_for_a_failed_broker(history, is_restarting) -> None:
    """No server runs at the end, which the failure of broker 2 does not explain."""
    history.recorder.fault(0, "heal", None, {"outside": [2]})
    if is_restarting:
        history.observe("migration-step", None, {"step": "hybrid", "node": 1})
    operator = {"next": "hybrid" if is_restarting else "await-dual-writes"}
    history.recorder.fault(history.time_us, "quiet-end", None, {"operator": operator, "nodes": {}})
    results = results_of(history.header, history.recorder.events, Liveness, ZkLiveness)
    assert any("ControllerAvailability" in result.counts for result in results) != is_restarting
    assert any(result.unchecked for result in results)


def test_a_broker_that_is_down_explains_an_incomplete_rollback(history: MigrationHistory) -> None:
    history.recorder.fault(history.time_us, "heal", None, {"outside": [1]})
    history.end("zookeeper", rolls_back=True)
    assert history.rules() == []


@pytest.mark.parametrize(("step", "rules"), [("hybrid", []), ("zookeeper", ["RolledBackForGood"])])
def test_no_handover_during_a_rollback(history: MigrationHistory, step: str, rules: list[str]) -> None:
    history.observe("migration-step", None, {"step": step, "node": 1})
    history.migrated()
    assert history.rules() == rules


# --- stray replicas ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("observation", "rules"),
    [
        (("replica-stopped", 2, {"topic_id": "orders@1", "deleted": True}, "orders-0"), []),
        (("migration-step", None, {"step": "kraft", "node": 2}), []),
        (("node-paused", 2), []),
        (("migration-state", 101, {"state": "INACTIVE"}), []),
        (("node-paused", 1), ["NoStrayReplica"]),
    ],
)
def test_a_broker_on_zookeeper_deletes_its_stray_replicas(
    history: MigrationHistory, observation: tuple[Any, ...], rules: list[str]
) -> None:
    """Broker 2 has a stray replica, unless it has deleted it, starts in KRaft mode, or cannot get the request."""
    for node in (201, 101, 102, 103, 1, 2):
        history.observe("node-started", node)
    history.migrated()
    history.in_quorum(
        ("RegisterBrokerRecord", {"broker_id": 2, "broker_epoch": 5, "incarnation_id": "2-a", "fenced": False}),
        ("ZkBrokerRecord", {"broker_id": 2, "is_migrating": True}),
    )
    history.observe("log-opened", 2, {"topic_id": "orders@1"}, "orders-0")
    history.state(101, "DUAL_WRITE")
    reassigned = dict.fromkeys(("isr", "adding_replicas", "removing_replicas", "leader_recovery_state"))
    history.in_quorum(
        ("PartitionChangeRecord", {"topic_id": "orders@1", "partition": 0, "leader": -2, **reassigned, "replicas": [1]})
    )
    history.observe(*observation)
    history.in_zookeeper(("PartitionRecord", {**PARTITION[1], "replicas": [1]}))
    for _ in range(2):
        history.in_quorum()
    assert history.rules() == rules


def test_a_broker_keeps_its_assigned_replicas(history: MigrationHistory) -> None:
    for node in (201, 101, 102, 103, 1, 2):
        history.observe("node-started", node)
    history.migrated()
    history.observe("log-opened", 2, {"topic_id": "orders@1"}, "orders-0")
    history.state(101, "DUAL_WRITE")
    for _ in range(4):
        history.in_quorum()
    assert history.rules() == []


@pytest.mark.parametrize(
    ("then", "rules"),
    [
        (lambda _: None, ["DualWriteBoundedTime"]),
        (lambda history: history.in_zookeeper(setting("2")), []),
        (lambda history: history.in_quorum(setting("1")), []),
        (lambda history: history.observe("migration-state", 101, {"state": "INACTIVE"}), []),
        (lambda history: history.observe("migration-state", 102, {"state": "INACTIVE"}), ["DualWriteBoundedTime"]),
    ],
)
def test_a_change_reaches_zookeeper_in_time_while_a_controller_makes_dual_writes(then, rules) -> None:
    history = MigrationHistory().migrated()
    for node in (101, 102, 103, 201):
        history.observe("node-started", node, {})
    history.observe("migration-state", 101, {"state": "DUAL_WRITE"})
    history.in_quorum(setting("2"))
    then(history)
    history.time_us += 10_000
    history.observe("node-started", 1, {})
    assert broken_rules(history.header, history.recorder.events, DualWrites) == rules


@pytest.mark.parametrize(
    ("state", "stopped", "rules"),
    [
        ("ZK_MIGRATION", (101, 102), []),
        ("ZK_MIGRATION", (101,), ["ControllerBoundedTime"]),
        ("WAIT_FOR_BROKERS", (101, 102), ["ControllerBoundedTime"]),
    ],
)
def test_from_its_claim_on_a_controller_needs_the_quorum(
    history: MigrationHistory, state: str, stopped: tuple[int, ...], rules: list[str]
) -> None:
    history.header["recovery_us"] |= {"brokers": 1_000_000}
    history.recorder.observe(0, "controller-claimed", 1, None, {}, None, {"controller_epoch": 1})
    history.state(101, state)
    for node in stopped:
        history.observe("node-stopped", node, {"how": "kill"})
    history.recorder.observe(history.time_us, "controller-renounced", 1, None, {}, None, {"controller_epoch": 1})
    history.recorder.fault(60_000_000, "reset", None, {"nodes": [], "duration_us": 0})
    assert broken_rules(history.header, history.recorder.events, DuringMigration) == rules


def test_a_controller_whose_driver_never_starts_still_owes_dual_writes(history: MigrationHistory) -> None:
    for node in (201, 101, 102, 103):
        history.observe("node-started", node)
    history.migrated()
    history.recorder.observe(history.time_us, "controller-claimed", 102, None, {}, None, {"controller_epoch": 9})
    for _ in range(5):
        history.in_quorum(setting("1"))
    assert history.rules() == ["DualWriteBoundedTime"]
