"""Runs of the repaired model that a wrong rule or a wrong model once failed. Each file is named after the cause."""

import gzip
import json
from pathlib import Path

import pytest
from written.checked_history import broken_rules

from fencepost import run, spec_from_data
from fencepost.checkers.kafka.offsets.committed_offsets import CommittedOffsets
from fencepost.checkers.kafka.specification.offsets import KeptOffsets
from fencepost.checkers.kafka.transactions.offsets import TransactionalOffsets
from fencepost.checkers.suite.registry import CHECKERS
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.zk_broker import lifecycle

FOLDER = Path(__file__).with_name("false_alarms")
SPECS = sorted(FOLDER.glob("*.json*"))


def result_of(path):
    # A spec that needs most of its operations is compressed.
    text = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
    return run(spec_from_data(json.loads(text), path.name))


@pytest.mark.parametrize("path", SPECS, ids=lambda path: path.name.partition(".")[0])
def test_a_former_false_alarm_is_valid(path):
    result = result_of(path)
    assert result.verdict == "valid", [violation.message for one in result.results for violation in one.violations]


@pytest.fixture
def recorded_timing(monkeypatch):
    """These runs need a disk that syncs a new epoch at once, and a rolled segment only after the power loss."""
    monkeypatch.setattr(ReplicaLog, "flush", lambda log: None)
    monkeypatch.setattr(ReplicaLog, "_block", lambda *_: None)


@pytest.mark.usefixtures("recorded_timing")
def test_a_lost_marker_excuses_no_earlier_commit_that_compaction_has_left():
    result = result_of(FOLDER / "commit-marker-lost-after-compaction.json.gz")
    events = [
        event._replace(value={**event.value, "removed": []})
        if (event.f, event.key) == ("log-compacted", "__consumer_offsets-0")
        else event
        for event in result.events
    ]
    broken = broken_rules(result.header, events, CommittedOffsets, TransactionalOffsets)
    assert {"CommittedOffsetReadable", "StableOffsetFetch"} <= set(broken)


@pytest.mark.slow
@pytest.mark.usefixtures("recorded_timing")
def test_a_lost_plain_commit_covers_no_earlier_one_that_the_coordinator_still_has():
    result = result_of(FOLDER / "plain-commit-lost-after-compaction.json.gz")
    events = [
        event._replace(value={**event.value, "removed": []})
        if (event.f, event.node, event.key) == ("log-compacted", 2, "__consumer_offsets-2")
        else event
        for event in result.events
    ]
    assert "StableOffsetFetch" in broken_rules(result.header, events, CommittedOffsets, TransactionalOffsets)


def test_a_cut_off_isr_member_delays_no_other_follower_unless_its_epoch_is_outdated(monkeypatch):
    def end_session_first(broker):
        if broker.state != lifecycle.SHUTTING_DOWN:
            broker._enter(lifecycle.SHUTTING_DOWN)
            broker._client.close()
            lifecycle.wait_for_disk(
                broker._node, broker._node.schedule, lifecycle.EXIT_DELAY_US, broker._node.shut_down
            )

    # The run needs the timing of a broker that closes its session before it syncs its logs.
    monkeypatch.setattr(lifecycle.ZkBrokerLifecycle, "end", end_session_first)
    result = result_of(FOLDER / "isr-member-with-a-former-epoch.json.gz")
    events = [
        event._replace(value={**event.value, "broker_epochs": None}) if event.f == "isr-proposed" else event
        for event in result.events
    ]
    assert "IsrBoundedTime" in broken_rules(result.header, events, *CHECKERS)


@pytest.mark.slow
@pytest.mark.parametrize("change", [{"offsets": {"orders-0": 2}}, {"group": "billing"}], ids=["offset", "group"])
def test_a_lost_abort_explains_only_the_offset_that_its_transaction_had_sent(change):
    result = result_of(FOLDER / "aborted-offset-committed-after-a-loss.json.gz")
    assert not broken_rules(result.header, result.events, KeptOffsets)
    events = [
        event._replace(value={**event.value, **change})
        if (event.f, event.error) == ("txn", "INVALID_TXN_STATE")
        else event
        for event in result.events
    ]
    assert "CommittedOffsetReadable" in broken_rules(result.header, events, KeptOffsets)


def test_a_broker_may_not_lack_metadata_once_the_operator_has_deleted_the_controller_znode():
    result = result_of(FOLDER / "empty-cache-in-a-rollback-in-the-wrong-order.json")
    in_order = {"await-dual-writes": "delete-znodes", "delete-znodes": "await-dual-writes"}
    events = [
        event._replace(value={**event.value, "step": in_order[event.step]})
        if event.f == "migration-step" and event.step in in_order
        else event
        for event in result.events
    ]
    assert "AcknowledgedMetadataWrite" in broken_rules(result.header, events, *CHECKERS)
