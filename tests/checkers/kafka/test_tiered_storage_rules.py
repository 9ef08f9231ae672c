"""Each rule of tiered storage catches a mistake in the model. The known bugs break the remaining ones."""

import pytest
from small_runs.tiered_runs import (
    TRANSACTION,
    after_losing_broker_4,
    checked,
    fault,
    final_read,
    tiered_run,
    violated,
    writes,
)
from written.checked_history import result_of, with_change
from written.real_history import KEY, ClientHistory

import fencepost
from fencepost.checkers.kafka.black_box.remote_records import RemoteRecords
from fencepost.checkers.kafka.derived.logs import DerivedFromLogs
from fencepost.checkers.kafka.tiered_storage.progress import TieringProgress
from fencepost.checkers.kafka.tiered_storage.segments import RemoteSegments
from fencepost.checkers.policy.causes import NODE_MISSING
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.broker.tiered.copier import SegmentCopier
from fencepost.model.broker.tiered.expiry import RemoteExpiry
from fencepost.model.broker.tiered.reads import RemoteReads
from fencepost.model.broker.tiered.remote_log import RemoteLog
from fencepost.model.cluster.remote_store import RemoteStore

CHECKERS = RemoteSegments, TieringProgress, DerivedFromLogs
WIPED = [fault("wiped-disk", 2500, 500, node=3)]
DATA_OF = SegmentCopier.data_of


def nothing(*_):
    pass


@pytest.mark.parametrize(
    ("component", "method", "mistake", "rule"),
    [
        (SegmentCopier, "run", nothing, "TieringCatchesUp"),
        (RemoteExpiry, "run", nothing, "TieringCatchesUp"),
        (RemoteLog, "delete", lambda _, segments, then: then(), "TieringCatchesUp"),
        (RemoteStore, "_delete", lambda store, _, reply: store._acknowledge(reply), "NoOrphanedSegment"),
        (RemoteStore, "_put", lambda store, _, reply: store._acknowledge(reply), "CopiedBeforeLocalDeletion"),
        (RemoteLog, "readable_start", lambda remote: remote.log.local_start_offset, "CommittedOffsetInSomeTier"),
        (SegmentCopier, "data_of", lambda *given: DATA_OF(*given)._replace(earlier=()), "LogStateMatchesLog"),
        (SegmentCopier, "data_of", lambda *given: DATA_OF(*given)._replace(epochs=()), "LogStateMatchesLog"),
    ],
)
def test_a_mistake_breaks_its_rule(monkeypatch, component, method, mistake, rule):
    monkeypatch.setattr(component, method, mistake)
    assert rule in violated(checked(tiered_run(writes(1000, 1100), WIPED, {"retention.ms": "4000"}), *CHECKERS))


def test_the_same_run_without_a_mistake_breaks_none():
    assert violated(checked(tiered_run(writes(1000, 1100), WIPED, {"retention.ms": "4000"}), *CHECKERS)) == set()


@pytest.mark.parametrize("configs", [{}, {"local.retention.ms": "-2", "local.retention.bytes": "128"}])
def test_local_logs_must_shrink(monkeypatch, configs):
    monkeypatch.setattr(ReplicaLog, "delete_local_before", nothing)
    assert violated(checked(tiered_run(writes(1000, 1100, 1200), (), configs), *CHECKERS)) == {"TieringCatchesUp"}


@pytest.mark.parametrize("is_hasty", [False, True])
def test_the_records_of_an_open_transaction_are_not_copied(monkeypatch, is_hasty):
    if is_hasty:
        monkeypatch.setattr(SegmentCopier, "may_copy", lambda _, segment: not segment.is_active)
    steps = [["send", "orders", 0], ["flush"], ["pause", 1_000_000]]
    run = tiered_run([{"at": "1s", "client": 1, "f": "txn", "key": "t", "steps": steps}])
    assert violated(checked(run, RemoteSegments)) == ({"OnlyStableOffsetsCopied"} if is_hasty else set())


@pytest.mark.parametrize(
    ("f", "change", "rule"),
    [
        ("remote-read", {"records": ["other", "records"]}, "TiersAgree"),
        ("log-reset", {"local_start_offset": 5}, "RebuiltFollowerMatchesLeader"),
        ("local-segments", {"local_start_offset": 99}, "CommittedOffsetInSomeTier"),
    ],
)
def test_a_wrong_observation_breaks_its_rule(f, change, rule):
    run = tiered_run(writes(1000, 1100), WIPED)
    assert rule in violated(checked(run, RemoteSegments, events=with_change(run.recorder.events, f, {}, change)))


@pytest.mark.parametrize(
    ("configs", "start", "local_start", "verdict"),
    [
        ({}, 0, 1, "valid"),
        ({}, 0, 0, "unknown"),
        ({}, 5, 6, "invalid"),
        ({"retention.bytes": "1201"}, 5, 6, "invalid"),
        ({"retention.bytes": "1200"}, 5, 6, "unknown"),
        ({"retention.ms": "2000"}, 5, 6, "unknown"),
        ({"retention.ms": "4000"}, 5, 6, "invalid"),
    ],
)
def test_real_brokers_keep_what_retention_demands_and_read_from_the_store(configs, start, local_start, verdict):
    history = ClientHistory(workload="tiered")
    history.ask("create-topic", "orders", {"configs": configs}, {})
    read = {"records": [[start, "a"]], "log_start_offset": start, "local_start_offset": local_start}
    history.ask("final-read", KEY, {}, {**read, "value_bytes": 1000})
    assert result_of(history.header, history.recorder.events, RemoteRecords).verdict == verdict


@pytest.mark.parametrize(
    ("checker", "operations"),
    [
        ("client-guarantees", writes(1000)),
        ("transaction-reads", [TRANSACTION, final_read("16s", isolation_level="read_committed")]),
    ],
)
def test_remote_records_may_stay_unread_only_if_their_metadata_is_gone(monkeypatch, checker, operations):
    result = fencepost.run(after_losing_broker_4(operations, metadata_broker=4).spec)
    assert result.verdict == "valid"
    assert any(NODE_MISSING.name in claim.waived for one in result.results for claim in one.claims)
    monkeypatch.setattr(RemoteReads, "read", nothing)
    result = fencepost.run(after_losing_broker_4(operations, metadata_broker=1).spec)
    assert result.verdict != "valid"
    assert any(gap.message.startswith(checker) for gap in result.gaps)
