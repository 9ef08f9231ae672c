"""What the committed metadata names exists, even if no client uses it."""

import json

import pytest
from written.checked_history import broken_rules
from written.partition_history import FAIL, INFO, KEY, TOPIC, TOPIC_ID, PartitionHistory

from fencepost.checkers.kafka.replication.named_state import NamedState
from fencepost.histories.event import FAULT
from fencepost.histories.group_partitions import OFFSETS_TOPIC

MISSING = ["NamedStateExists"]


def remove(history):
    history.commit(history.change((1, 3), 1, replicas=[1, 3]))


def add_again(history):
    remove(history)
    history.commit(history.change((1, 2, 3), 1, replicas=[1, 2, 3]))


@pytest.mark.parametrize(
    ("before", "epoch", "rules"),
    [
        (lambda history: None, 0, MISSING),
        (lambda history: history.asks("delete-topic", TOPIC, {}, INFO, {}), 0, []),
        (lambda history: history.asks("delete-topic", TOPIC, {}, FAIL, {}), 0, MISSING),
        (remove, 0, []),
        (add_again, 0, []),
        (add_again, 2, MISSING),
    ],
)
def test_a_log_is_deleted_only_with_its_replica_or_its_topic(before, epoch, rules):
    history = PartitionHistory()
    before(history)
    history.about("replica-stopped", 2, {"deleted": True}, leader_epoch=epoch)
    assert broken_rules(history.header, history.events, NamedState) == rules


@pytest.mark.parametrize(
    ("has_file", "leads", "end_us", "rules"),
    [
        (True, True, 9_000_000, []),
        (False, True, 9_000_000, MISSING),
        (True, False, 9_000_000, MISSING),
        (False, False, 500_000, []),
    ],
)
def test_at_the_end_each_broker_has_its_logs_and_its_roles(has_file, leads, end_us, rules):
    history = PartitionHistory()
    if leads:
        history.leads(1, 0, (1, 2, 3))
    broker = {"state": "RUNNING", "broker_epoch": 0, "logs": [f"{KEY}/{TOPIC_ID}"] if has_file else []}
    end = history.add(FAULT, "quiet-end", value={"nodes": {"1": {"broker": broker}}})
    assert broken_rules(history.header, [*history.events[:-1], end._replace(time_us=end_us)], NamedState) == rules


@pytest.mark.parametrize(
    ("leads", "end_us", "rules"), [(True, 1_900_000, []), (True, 2_100_000, MISSING), (False, 1_100_000, MISSING)]
)
def test_a_new_leader_has_one_more_second_to_load_its_groups(leads, end_us, rules):
    history = PartitionHistory()
    if leads:
        history.leads(1, 0, (1, 2, 3))
    broker = {"state": "RUNNING", "broker_epoch": 0, "logs": [f"{KEY}/{TOPIC_ID}"]}
    end = history.add(FAULT, "quiet-end", value={"nodes": {"1": {"broker": broker}}})
    events = [of_offsets_topic(event) for event in (*history.events[:-1], end._replace(time_us=end_us))]
    assert broken_rules(history.header, events, NamedState) == rules


def of_offsets_topic(event):
    key, value = json.loads(json.dumps([event.key, event.value]).replace(TOPIC, OFFSETS_TOPIC))
    return event._replace(key=key, value=value)
