"""Remarks about a high watermark, and about a decided transaction under a new coordinator."""

from typing import Any

import pytest

from fencepost.harness.results.analysis.facts.remarks import remarks_on
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder

HEADER = Header.of({"mode": "kraft", "controllers": [101], "brokers": [1, 2]})


def _remarks(recorder: Recorder, index: int) -> str:
    return ". ".join(one.words for one in remarks_on(HistoryIndex(HEADER, recorder.events), recorder.events[index], ()))


@pytest.mark.parametrize("commit_us", [3_000, 5_000_000])
def test_a_stalled_high_watermark_is_compared_with_replicas_outside_the_isr(commit_us: int) -> None:
    recorder = Recorder()

    def add(time_us: int, f: str, node: int, **value: Any) -> None:
        recorder.observe(time_us, f, node, "orders-0", {"topic_id": "orders@1", **value}, None, {"leader_epoch": 0})

    add(0, "leader-start", 1, isr=[1], replicas=[1, 2], end_offset=0, high_watermark=0, min_isr=1)
    add(1_000, "follower-start", 2, leader=1, end_offset=0, high_watermark=0)
    add(2_000, "log-append", 1, role="leader", base_offset=0, records=["a"])
    add(commit_us, "high-watermark", 1, role="leader", high_watermark=1, isr=[1], maximal_isr=[1], min_isr=1)
    for words in ("min.insync.replicas=1", "the log end of broker 2, which was outside the ISR"):
        assert (words in _remarks(recorder, 2)) == (commit_us > 1_000_000)


@pytest.mark.parametrize("isr", [[1], []])
def test_a_leaders_own_isr_is_named_only_if_it_is_reported(isr: list[int]) -> None:
    recorder = Recorder()

    def add(f: str, node: int, **value: Any) -> None:
        recorder.observe(0, f, node, "orders-0", {"topic_id": "orders@1", **value}, None, {"leader_epoch": 0})

    add("follower-start", 2, leader=1, end_offset=0, high_watermark=0)
    add("log-append", 1, role="leader", base_offset=0, records=["a"])
    add("high-watermark", 1, role="leader", high_watermark=1, isr=isr, maximal_isr=[1, 2])
    assert "broker 2, a member of" in _remarks(recorder, 2)
    assert ("the leader's own ISR was" in _remarks(recorder, 2)) == bool(isr)


@pytest.mark.parametrize(
    ("completion_us", "words"),
    [
        (2_000, ""),
        (
            5_000_000,
            "it took over the transaction of app in PrepareCommit, and that state did not change until 5.000 s",
        ),
    ],
)
def test_a_new_coordinator_that_leaves_a_decided_transaction(completion_us: int, words: str) -> None:
    recorder, stored = Recorder(), "__transaction_state-0"
    state = {"state": "PrepareCommit", "partition": stored, "record_offset": 0}
    recorder.observe(0, "txn-state-written", 1, "app", state, None, None)
    recorder.observe(1_000, "txn-coordinator-loaded", 2, stored, {"loaded_to": 1, "log_end_offset": 1}, None, None)
    recorder.observe(completion_us, "txn-state-written", 2, "app", {**state, "state": "CompleteCommit"}, None, None)
    assert _remarks(recorder, 1) == words


def test_a_late_claim_of_an_older_epoch_is_no_takeover() -> None:
    recorder = Recorder()
    for node, epoch in ((103, 4), (101, 3), (102, 5)):
        recorder.observe(0, "controller-claimed", node, None, {}, None, {"controller_epoch": epoch})
    history_index = HistoryIndex(Header.of({**HEADER, "controllers": [101, 102, 103]}), recorder.events)
    assert history_index.successor(103, 2) is None
    assert history_index.successor(103, 3) == recorder.events[2]


@pytest.mark.parametrize("has_replicated", [True, False])
def test_on_whole_kafka_a_decision_is_early_only_if_a_member_of_the_isr_lacks_it(has_replicated: bool) -> None:
    recorder, log, epoch = Recorder(), "__transaction_state-0", {"leader_epoch": 0}
    start = {"topic_id": "t", "isr": [1, 2], "replicas": [1, 2], "end_offset": 0, "high_watermark": 0}
    batch = {"topic_id": "t", "base_offset": 0, "records": ["app"]}
    state = {"partition": log, "partitions": ["orders-0"], "record_offset": 0, "state": "PrepareAbort"}
    recorder.observe(0, "leader-start", 1, log, start, None, epoch)
    recorder.observe(1, "log-append", 1, log, batch | {"role": "leader"}, None, epoch)
    recorder.observe(1, "txn-state-written", 1, "app", state, None, {"producer_id": 0, "producer_epoch": 1})
    if has_replicated:
        recorder.observe(2, "log-append", 2, log, batch | {"role": "follower"}, None, epoch)
    marker = {"role": "leader", "marker": ["ABORT", 0], "producer": [0, 1, -1]}
    recorder.observe(3, "log-append", 2, "orders-0", batch | marker, None, epoch)
    remarks = remarks_on(
        HistoryIndex(Header.of({**HEADER, "target": "kafka"}), recorder.events), recorder.events[-1], ()
    )
    assert any("not yet committed" in remark.words for remark in remarks) != has_replicated
