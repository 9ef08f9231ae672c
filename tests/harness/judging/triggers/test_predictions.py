"""A new mistake that resembles a known flaw gets no name, because the flaw does not predict its values."""

import pytest
from written.flaw_history import END_US, Cluster, Record, at, is_accepted, relation_of

from fencepost.checkers.core.findings import Violation
from fencepost.checkers.suite.damage import Relation
from fencepost.histories.header import Header

MINIMUM = "min.insync.replicas"


def setting(resource: str, name: str, value: str | None) -> Record:
    """Return the record of a topic's setting or, with an empty resource, of the cluster's default."""
    resource_type = "topic" if resource else "broker"
    return "ConfigRecord", {"resource_type": resource_type, "resource_name": resource, "name": name, "value": value}


@pytest.mark.parametrize(("resource", "value"), [("other", "2"), ("", "2"), ("t", "3")])
def test_a_later_write_of_a_minimum_does_not_renew_the_race_of_a_raised_one(resource: str, value: str) -> None:
    cluster = Cluster(**{MINIMUM: "1"})
    raised = cluster.commit(setting("t", MINIMUM, "2"))
    cluster.observe("node-started", 3, {}, at_us=raised.time_us + 10_000_000)
    cluster.commit(setting(resource, MINIMUM, value))
    shrunk = cluster.change(isr=[1], eligible_leader_replicas=[2])
    assert not is_accepted(cluster, at(shrunk, "LeaderCandidateCompleteness", "t-0", 2))


def test_a_raised_default_of_the_cluster_has_the_race_too() -> None:
    cluster = Cluster()
    cluster.commit(setting("", MINIMUM, "2"))
    shrunk = cluster.change(isr=[1], eligible_leader_replicas=[2])
    assert is_accepted(cluster, at(shrunk, "LeaderCandidateCompleteness", "t-0", 2))


@pytest.mark.parametrize(
    ("resource", "name", "is_known"),
    [("t", MINIMUM, True), ("", MINIMUM, True), ("other", MINIMUM, False), ("t", "retention.ms", False)],
)
def test_only_a_partitions_own_minimum_is_known_to_clear_its_eligible_replicas(
    resource: str, name: str, is_known: bool
) -> None:
    cluster = Cluster()
    cluster.change(leader=-1, isr=[], eligible_leader_replicas=[1, 2])
    cluster.commit(setting(resource, name, "2"), ("ClearElrRecord", {"name": "t"}))
    assert is_accepted(cluster, Violation("IsrEventuallyConverges", "", (), END_US, key="t-0")) == is_known


@pytest.mark.parametrize(("first", "again", "is_known"), [("ab", "ab", True), ("a", "a", False), ("ab", "b", False)])
def test_a_restarted_replica_is_known_to_forget_only_the_batches_before_the_last(
    first: str, again: str, is_known: bool
) -> None:
    cluster = Cluster()
    for epoch, records in enumerate((first, again)):
        cluster.of_replica("log-opened", 1)
        for sequence, record in enumerate(records):
            cluster.of_replica("log-append", 1, role="leader", records=[record], producer=[7, epoch, sequence])
    final = cluster.client("ok", "final-read", "t-0", {"records": list(enumerate(first + again))})
    assert is_accepted(cluster, at(final, "duplicate", "t-0")) == is_known


@pytest.mark.parametrize("has_restarted", [True, False])
def test_only_a_restarted_follower_is_known_to_have_no_broker_epoch(has_restarted: bool) -> None:
    cluster = Cluster(isr=[1])
    for _ in range(1 + has_restarted):
        cluster.observe("node-started", 2, {})
    proposal = {"topic_id": "id", "isr": [1, 2], "maximal_isr": [1, 2], "broker_epochs": [5, -1]}
    cluster.observe("isr-proposed", 1, proposal, "t-0", leader_epoch=0, partition_epoch=0)
    cluster.lose(2)
    joined = cluster.change(isr=[1, 2])
    assert is_accepted(cluster, at(joined, "LeaderCandidateCompleteness", "t-0", 2)) == has_restarted


@pytest.mark.parametrize(
    ("name", "value", "is_known"),
    [
        ("retention.ms", "2000", True),
        ("retention.ms", "2001", False),
        ("retention.ms", "-1", False),
        ("retention.bytes", "100", True),
        ("retention.bytes", "101", False),
        ("retention.bytes", "-1", False),
        ("cleanup.policy", "compact,delete", True),
        ("cleanup.policy", "compact", False),
    ],
)
def test_a_stale_setting_explains_only_a_deletion_that_its_value_allows(name: str, value: str, is_known: bool) -> None:
    cluster = Cluster(**{name: value})
    cluster.commit(("RemoveTopicRecord", {"topic_id": "id"}))
    cluster.create("new")
    cluster.observe("node-started", 1, {})
    deletion = {"topic_id": "new", "log_start_offset": 5, "batch_age_us": 2_000_000, "file_bytes": 100}
    assert (
        is_accepted(cluster, at(cluster.of_replica("log-start", 1, **deletion), "OnlyExpiredPrefixDeleted", "t-0"))
        == is_known
    )


def test_a_stale_retention_time_explains_young_records_on_a_broker_with_a_wrong_clock() -> None:
    cluster = Cluster(**{"retention.ms": "9000"})
    cluster.commit(("RemoveTopicRecord", {"topic_id": "id"}))
    cluster.create("new")
    cluster.observe("node-started", 1, {})
    cluster.fault("clock-skew", {"nodes": [1]}, node=1)
    raised = cluster.of_replica("log-start", 1, topic_id="new", log_start_offset=5, batch_age_us=0)
    assert is_accepted(cluster, at(raised, "OnlyExpiredPrefixDeleted", "t-0"))


def test_a_pattern_without_matches_explains_nothing_if_its_member_had_no_partitions() -> None:
    cluster = Cluster()
    for member in ({"awaits_matches": True}, {}):
        value = {
            "why": "write",
            "member": "m",
            "members": {"m": {**member, "protocol": "consumer", "topics": [], "target": []}},
        }
        change = cluster.observe("consumer-group-changed", 1, value, "g", group_epoch=3, assignment_epoch=3)
    assert not is_accepted(cluster, at(change, "GroupEventuallyConverges", "g"))


@pytest.mark.parametrize(
    ("server", "group", "relation"),
    [(1, "g", Relation.EXPLAINED), (2, "g", Relation.MAY_BE), (1, "h", Relation.MAY_BE)],
)
def test_a_deposed_coordinator_explains_a_repeated_input_only_if_it_has_served_offsets(
    server: int, group: str, relation: Relation
) -> None:
    cluster, home = Cluster(), {"partition": "__consumer_offsets-0"}
    cluster.header = cluster.header.updated(Header(target="kafka", observations=["log-append"]))
    for node in (1, 2):
        load = {"loaded_to": 0, "log_end_offset": 0}
        cluster.observe("coordinator-loaded", node, load, home["partition"], coordinator_epoch=node)
    accepted = cluster.observe("txn-offsets-accepted", 2, {**home, "offsets": {"t-0": 3}}, "g", coordinator_epoch=2)
    cluster.observe("offsets-served", server, {**home, "offsets": {"t-0": 1}}, group, coordinator_epoch=server)
    assert relation_of(cluster, at(accepted, "ExactlyOnceTransform", "g")) is relation


@pytest.mark.parametrize("is_registering", [True, False])
def test_a_narrow_first_partition_explains_a_last_leader_that_its_registration_elects(is_registering: bool) -> None:
    cluster, second = Cluster(**{MINIMUM: "2"}), {"topic_id": "id", "partition": 1}
    cluster.change(isr=[1], replicas=[1])
    state = {"leader": 1, "isr": [1, 2], "replicas": [1, 2], "leader_epoch": 0, "partition_epoch": 0}
    cluster.commit(("PartitionRecord", {**second, **state}))
    cluster.change(partition=1, isr=[1])
    cluster.change(partition=1, leader=-1, isr=[], eligible_leader_replicas=[1], last_known_elr=[1])
    election = "PartitionChangeRecord", {**second, "leader": 1, "isr": [1], "eligible_leader_replicas": []}
    registration = {"broker_id": 1 if is_registering else 2, "broker_epoch": 2, "incarnation_id": "b", "fenced": True}
    cluster.commit(election, ("RegisterBrokerRecord", registration))
    start = cluster.observe("leader-start", 1, {"topic_id": "id", "end_offset": 0}, "t-1", leader_epoch=2)
    assert is_accepted(cluster, at(start, "LeaderCompleteness", "t-1", 1)) == is_registering
