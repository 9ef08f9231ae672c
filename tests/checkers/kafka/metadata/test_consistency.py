"""The rules about committed metadata, each with a violating history and a valid one."""

import pytest
from written.written_history import WrittenHistory
from written.written_metadata import claim, committed, partition, register, topic, unregister

# --- StateMachineDeterminism, MetadataLogMatching ---------------------------------------------------------------------


def test_two_images_at_one_offset():
    history = WrittenHistory()
    history.commit(100)
    history.applied(1, 10, "image")
    history.applied(11, 10, "another", role="broker")
    (violation,) = history.violations("StateMachineDeterminism")
    assert violation.node == 11
    assert "its image differs from that of the controller of node 1 there" in violation.message


def test_equal_images_at_equal_offsets_are_valid():
    history = WrittenHistory()
    history.commit(100)
    history.applied(1, 10, "image")
    history.applied(1, 11, "later")
    history.applied(11, 10, "image", role="broker")
    assert history.rules() == []


def test_batches_of_two_epochs_at_one_offset():
    history = WrittenHistory()
    history.commit(100)
    history.applied(1, 10, "image", epoch=1)
    history.applied(2, 10, "image", epoch=2)
    assert history.rules() == ["MetadataLogMatching"]


def test_metadata_applied_twice():
    history = WrittenHistory()
    history.commit(100)
    history.applied(1, 10, "image")
    history.applied(1, 10, "image")
    assert history.rules() == ["MetadataLogMatching"]


def test_metadata_applied_again_after_a_restart_or_in_the_other_role_is_valid():
    history = WrittenHistory()
    history.commit(100)
    history.applied(1, 10, "image")
    history.applied(1, 10, "image", role="broker")
    history.start(1)
    history.applied(1, 10, "image")
    assert history.rules() == []


@pytest.mark.parametrize(("end", "rules"), [(100, []), (101, ["MetadataLogMatching"])])
def test_metadata_applied_before_it_is_committed(end, rules):
    history = WrittenHistory()
    history.commit(100)
    history.applied(1, end, "image")
    assert history.rules() == rules


# --- BrokerEpochUnique, BrokerEpochOnlyOnRestart ----------------------------------------------------------------------


@pytest.mark.parametrize(
    ("records", "rules"),
    [
        ([register(11, "a", 1), register(12, "b", 1)], ["BrokerEpochUnique"]),
        ([register(11, "a", 2), register(11, "b", 1)], ["BrokerEpochUnique"]),
        ([register(11, "a", 1), register(11, "a", 2)], ["BrokerEpochOnlyOnRestart"]),
        ([register(11, "a", 1), register(11, "a", 1)], []),
        ([register(11, "a", 1), unregister(11, 1), register(11, "a", 3)], []),
        ([register(11, "a", 1), unregister(12, 1), register(11, "a", 3)], ["BrokerEpochOnlyOnRestart"]),
        ([register(11, "a", 2), unregister(11, 2), register(11, "b", 1)], ["BrokerEpochUnique"]),
        ([register(11, "a", 1), register(12, "b", 2), register(11, "c", 3)], []),
    ],
)
def test_broker_epochs_in_committed_registrations(records, rules):
    assert committed(*records).rules() == rules


@pytest.mark.parametrize(
    ("previous", "epoch", "error", "rules"),
    [
        ("a", 60, None, ["BrokerEpochOnlyOnRestart"]),
        ("a", 50, None, []),
        ("b", 60, None, []),
        ("a", -1, "DUPLICATE_BROKER_REGISTRATION", []),
    ],
)
def test_a_registration_of_the_same_incarnation(previous, epoch, error, rules):
    history = WrittenHistory()
    value = {"broker": 11, "incarnation_id": "a", "previous_incarnation_id": previous, "previous_fenced": False}
    history.observe("broker-registration", 1, value, error=error, broker_epoch=epoch, previous_broker_epoch=50)
    assert history.rules() == rules


# --- PartitionEpochMonotone, TopicIdConsistency -----------------------------------------------------------------------

REMOVE = ("RemoveTopicRecord", {"topic_id": "t"})
CHANGE = ("PartitionChangeRecord", {"topic_id": "t", "partition": 0, "isr": [11], "leader": 11})


@pytest.mark.parametrize(
    ("records", "rules"),
    [
        ([topic("orders", "t"), partition("t"), CHANGE, partition("t", 1, 0)], ["PartitionEpochMonotone"]),
        ([topic("orders", "t"), partition("t"), CHANGE, partition("t", 1, 1)], []),
        ([topic("orders", "t"), topic("orders", "u")], ["TopicIdConsistency"]),
        ([topic("orders", "t"), topic("clicks", "t")], ["TopicIdConsistency"]),
        ([topic("orders", "t"), REMOVE, topic("orders", "t")], ["TopicIdConsistency"]),
        ([topic("orders", "t"), REMOVE, topic("orders", "u")], []),
        ([REMOVE], ["TopicIdConsistency"]),
        ([partition("t")], ["TopicIdConsistency"]),
        ([topic("orders", "t"), CHANGE], ["TopicIdConsistency"]),
        ([topic("orders", "t"), topic("clicks", "u"), partition("t"), partition("u"), CHANGE], []),
    ],
)
def test_topics_and_partitions_in_committed_records(records, rules):
    assert committed(*records).rules() == rules


# --- BootstrapRecordsPresent ------------------------------------------------------------------------------------------

VERSION = ("FeatureLevelRecord", {"name": "metadata.version", "level": 25})


@pytest.mark.parametrize(
    ("written", "first", "rules"),
    [
        (VERSION, VERSION, []),
        (VERSION, register(11, "a", 4), ["BootstrapRecordsPresent"]),
        (topic("orders", "id"), register(11, "a", 4), ["BootstrapRecordsPresent"]),
    ],
)
def test_a_new_cluster_commits_its_version_first(written, first, rules):
    """The first controller owes that record, even if it never begins to write it."""
    history = WrittenHistory()
    history.state(1, "leader", 1)
    claim(history, 1, 1)
    value = {"base_offset": 1, "end_offset": 2, "records": [list(written)]}
    history.observe("metadata-write", 1, value, controller_epoch=1)
    history.commit(100)
    history.applied(1, 5, "image", (4, *first))
    assert history.rules() == rules
