"""After a catastrophic fault, only the rules that must still hold are checked."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import pytest
from written.partition_history import KEY, PartitionHistory
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.client_library.rules import GUARANTEES
from fencepost.checkers.suite.checker_set import CheckerSet, run_checkers
from fencepost.checkers.suite.registry import RULES
from fencepost.harness.judging.run import run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import FAULT, OBSERVE, Event
from fencepost.histories.recorder import Recorder
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.generators.selection import generate_schedule, selected_kinds
from fencepost.nemesis.schedule.reading import fault_from_data

OFFSETS = "__consumer_offsets-1"
METADATA_LOST = ("__cluster_metadata-0", {"from_offset": 0, "end_offset": 9, "wiped": True})
RECORDS_LOST = ("orders-0/t", {"from_offset": 0, "end_offset": 9})


def destroyed(kind: str = "wiped-disk", *files: tuple[str, dict[str, Any]], **more: Any) -> list[Event]:
    """A fault hits node 3 at the very start, and destroys these files."""
    value = {"fault": 0, "nodes": [3], "beyond": True, **more}
    return [
        Event(0, 0, FAULT, kind, None, 3, None, value, None, None),
        *(Event(0, 0, OBSERVE, "disk-lost", None, 3, key, lost, None, None) for key, lost in files),
    ]


def broken(header: dict[str, Any], events: Sequence[Event], before: list[Event]) -> set[str]:
    """Return the rules that are violated in a history with this start."""
    results = run_checkers({**header, "beyond": [before[0].f]}, [*before, *events])
    return {violation.rule for result in results for violation in result.violations}


def quorum_history(build: Callable[[WrittenHistory], Any]) -> tuple[dict[str, Any], Sequence[Event]]:
    history = WrittenHistory()
    build(history)
    return history.header, history.recorder.events


def replica_history(
    build: Callable[[PartitionHistory], Any], isr: tuple[int, ...] = (1, 2, 3)
) -> tuple[dict[str, Any], list[Event]]:
    """Broker 1 leads orders-0 in epoch 1 and holds r0 and r1, of which r0 is committed."""
    history = PartitionHistory()
    history.commit(history.change(isr, 1))
    history.leads(1, 1, isr)
    history.writes(1, 1, "r0", "r1", role="leader")
    build(history)
    return history.header, history.events


def ensemble_history(*epochs: tuple[int, str, int, int]) -> tuple[dict[str, Any], Sequence[Event]]:
    """Servers that enter a state: (server, state, epoch, accepted epoch)."""
    recorder = Recorder()
    for node, state, epoch, accepted in epochs:
        value = {"state": state, "leader": node if state == "leading" else None, "last_zxid": 0}
        recorder.observe(
            1_000, "zk-state", node, None, value, None, {"current_epoch": epoch, "accepted_epoch": accepted}
        )
    return {"mode": "zk", "zookeepers": [1, 2, 3]}, recorder.events


def _votes_twice(history: WrittenHistory) -> None:
    history.vote(2, 1, 5)
    history.vote(2, 3, 5)


def _votes_for_an_older_log(history: WrittenHistory) -> None:
    history.append(2, 1, (0, 1, "a"))
    history.vote(1, 1, 5)
    history.vote(2, 1, 5)


def _falls_back(history: WrittenHistory) -> None:
    history.state(2, "candidate", 5)
    history.state(2, "unattached", 4)


def _truncates_committed_records(history: WrittenHistory) -> None:
    history.append(2, 1, (0, 1, "a"), (1, 1, "b"))
    history.observe("raft-truncate", 2, {"end_offset": 1, "old_end_offset": 2, "high_watermark": 2}, leader_epoch=2)


def _commits_an_earlier_epoch(history: WrittenHistory) -> None:
    history.append(1, 1, (0, 1, "a"))
    history.state(1, "leader", 2)
    history.append(2, 2, (0, 1, "a"))
    history.high_watermark(1, 1, 2, "leader")


def _removes_a_follower_in_sync(history: PartitionHistory) -> None:
    value = {"isr": [1, 2], "maximal_isr": [1, 2, 3], "removed": [[3, 0]], "max_lag_us": 1_000_000}
    history.about("isr-proposed", 1, value, leader_epoch=1, partition_epoch=1)


def _fetches_what_is_not_committed(history: PartitionHistory) -> None:
    value = {"topic_id": "o", "log_start_offset": 0, "end_offset": 40, "high_watermark": 31}
    history.observe("log-opened", 1, OFFSETS, value)
    history.observe(
        "offset-commit-accepted", 1, "billing", {"offsets": {KEY: 7}, "record_offsets": {KEY: 31}, "partition": OFFSETS}
    )
    asked = {"partitions": [KEY], "require_stable": True}
    history.asks("fetch-offsets", "billing", asked, result={"offsets": {KEY: 7}})


def _deletes(high_watermark: int, end_offset: int, history: PartitionHistory) -> None:
    facts = {"why": "request", "log_start_offset": 1, "kept_bytes": 0}
    history.about("log-start", 1, {**facts, "end_offset": end_offset, "high_watermark": high_watermark}, leader_epoch=1)


STAYING = {
    "OnlyExpiredPrefixDeleted": replica_history(partial(_deletes, 0, 2)),
    "NoOffsetReused": replica_history(partial(_deletes, 1, 1)),
    "ElectionSafety": quorum_history(lambda history: [history.state(node, "leader", 5) for node in (1, 2)]),
    "SingleLeader": quorum_history(
        lambda history: [history.state(node, "follower", 5, leader=3 - node) for node in (1, 2)]
    ),
    "VoteOncePerEpoch": quorum_history(_votes_twice),
    "VoteOnlyForNewerLog": quorum_history(_votes_for_an_older_log),
    "MonotonicEpoch": quorum_history(_falls_back),
    "NoTruncationBelowHighWatermark": quorum_history(_truncates_committed_records),
    "CommittedThroughOwnEpoch": quorum_history(_commits_an_earlier_epoch),
    "OnlyLaggingReplicasLeave": replica_history(_removes_a_follower_in_sync),
    "SnapshotDurable": quorum_history(
        lambda history: history.observe(
            "disk-lost", 2, {"lost": "Snapshot", "kept": "None"}, key="__cluster_metadata-0/10-1.checkpoint"
        )
    ),
    "LiveSessionKept": quorum_history(
        lambda history: history.observe(
            "broker-registration", 1, {"broker": 11, "incarnation_id": "b", "previous_silent_us": 5}, broker_epoch=60
        )
    ),
    "EpochFencing": quorum_history(
        lambda history: history.observe(
            "request-accepted",
            11,
            {"topic_id": "t", "request": "Fetch", "from": 12, "local_leader_epoch": 3},
            key="orders-0",
            leader_epoch=1,
        )
    ),
    "AnsweredOnceCommitted": replica_history(lambda history: history.answers(1, 1, 0, "r0", "r1")),
    "OnlyCommittedRead": replica_history(
        lambda history: history.asks("poll", None, {"group": None}, result={"records": {KEY: [[0, "r0"], [1, "r1"]]}})
    ),
    "OnlyCommittedOffsetsFetched": replica_history(_fetches_what_is_not_committed),
    "HighWatermarkWithinLog": replica_history(lambda history: history.follower_reaches(2, 1, 9)),
    "AcksAllNeedsMinIsr": replica_history(lambda history: history.answers(1, 1, 0, "r0"), (1,)),
    "HighWatermarkNeedsMinIsr": replica_history(lambda history: history.reaches(1, 1, 1, (1,)), (1,)),
    "LogStateMatchesLog": replica_history(
        lambda history: history.about("derived-state", 1, {"what": "log", "epochs": []})
    ),
    "CompactionKeepsLatest": replica_history(
        lambda history: history.about("log-compacted", 1, {"end_offset": 2, "removed": [1]})
    ),
    "SyncedRecordsSurvive": replica_history(
        lambda history: [history.observe("node-stopped", 1, None, {"how": "shutdown"}), history.dies(1, lost_from=0)]
    ),
    "LsoIsRight": replica_history(
        lambda history: history.about("stable-read", 1, {"high_watermark": 0, "last_stable_offset": 1})
    ),
    "GroupStateMatchesLog": replica_history(
        lambda history: history.about("derived-state", 2, {"what": "groups", "offset": 0, "rows": {"group/g": []}})
    ),
    "DurableBeforePromised": quorum_history(
        lambda history: history.observe("promise", 2, {"what": "fetch offset", "promised": 5, "durable": 4})
    ),
    "ZkOneLeaderPerEpoch": ensemble_history((1, "leading", 5, 5), (2, "leading", 5, 5)),
    "ZkMonotonicEpoch": ensemble_history((2, "looking", 4, 5), (2, "looking", 4, 4)),
}


#: These rules need long histories, which the tests of their checkers have. Here a stand-in reports them.
REPORTED = {
    "LegalTargetAssignment",
    "ValidPartitionEpoch",
    "ValidStableGroupState",
    "OneOwnerPerEpoch",
    "EpochsMonotone",
    "ReplayEqualsMemory",
    "NoRecordAfterRevocation",
    "TxnStateMatchesLog",
    "DeletedRecordsStayDeleted",
    "NoLostWrite",
    "NoDuplicateWrite",
    "NoReorderedWrite",
    "NoSkippedInput",
    "NoRepeatedInput",
    "NoAbortedInput",
    "NoEarlyAccept",
    "NoExhaustedInput",
    "NoReorderedOutput",
    "SameOutput",
    "ConsumerProgress",
    "ProducerProgress",
    "OutputEnds",
    "NoPartialRequest",
    "NoSharedTransactionalId",
    "NoCommitBeyondEnd",
    "SameOutcome",
    "VerifySucceeds",
    *(rule.name for rule in GUARANTEES),
}


def test_every_rule_without_assumptions_has_a_case_here() -> None:
    assert {*STAYING, *REPORTED} == {rule.name for rule in RULES if not rule.assumes}


def test_only_findings_of_rules_without_assumptions_stay_violations() -> None:
    class StandIn(BaseChecker):
        name, consumes = "stand-in", frozenset({"node-started"})
        rules = tuple(rule for rule in RULES if rule.name in {*REPORTED, "TopicIdConsistency"})

        def feed(self, event: Event) -> None:
            for rule in self.rules:
                self.report(rule, "broken", event)

    header = {**WrittenHistory().header, "beyond": ["wiped-disk"]}
    events = [
        *destroyed("wiped-disk", METADATA_LOST, RECORDS_LOST),
        Event(3, 1, OBSERVE, "node-started", None, 3, None, None, None, {"incarnation": 1}),
    ]
    (result,) = run_checkers(header, events, [StandIn])
    assert {violation.rule for violation in result.violations} == REPORTED


@pytest.mark.parametrize("rule", STAYING)
def test_rules_without_assumptions_are_checked_after_any_catastrophe(rule: str) -> None:
    assert rule in broken(*STAYING[rule], destroyed("wiped-disk", METADATA_LOST, RECORDS_LOST))


@pytest.mark.parametrize(
    ("before", "is_checked"),
    [
        (destroyed("wiped-disk", METADATA_LOST), False),
        (destroyed("power-loss", RECORDS_LOST), True),
        (destroyed("power-loss", ("__cluster_metadata-0", {"from_offset": 8, "end_offset": 9})), True),
        (destroyed("wiped-disk", METADATA_LOST, beyond=False), True),
    ],
)
def test_committed_metadata_is_required_until_the_quorum_loses_synced_data(
    before: list[Event], is_checked: bool
) -> None:
    """Topic "orders" is created twice."""
    history = WrittenHistory()
    history.commit(100)
    for offset, topic_id in enumerate(("a", "b"), 1):
        history.applied(1, offset + 1, topic_id, (offset, "TopicRecord", {"name": "orders", "topic_id": topic_id}))
    assert ("TopicIdConsistency" in broken(history.header, history.recorder.events, before)) is is_checked


def test_acknowledged_records_are_required_until_replicas_lose_them_and_the_report_says_so() -> None:
    def lose(history: PartitionHistory) -> None:
        history.everyone_writes(1, "r2")
        history.reaches(1, 1, 3, (1, 2, 3))
        history.leads(2, 2, (2, 3))

    header, events = replica_history(lose)
    assert "LeaderCompleteness" in broken(header, events, destroyed("clock-jump"))
    before = destroyed("power-loss", RECORDS_LOST)
    assert "LeaderCompleteness" not in broken(header, events, before)
    checkers = CheckerSet({**header, "beyond": ["power-loss"]})
    for event in (*before, *events):
        checkers.feed(event)
    assert not checkers.violated(("LeaderCompleteness",)), "a campaign does not stop for it"
    (note,) = next(result.notes for result in checkers.finish() if result.checker == "beyond-promises")
    assert "power-loss of node 3" in note
    assert "records and offsets" in note


@pytest.mark.parametrize(("selection", "mode"), [("beyond", "kraft"), ("beyond", "zk"), ("all,beyond", "kraft")])
def test_catastrophic_faults_are_generated_on_request(selection: str, mode: str) -> None:
    result = run(RunSpec(seed=1, mode=mode, draw_from=selection, duration_us=8_000_000))
    assert result.verdict == "valid"
    faults = result.spec.faults or []
    assert [fault for fault in faults if fault.get("beyond")]
    assert all(fault.get("beyond", False) for fault in faults) is (selection == "beyond")
    assert [fault_from_data(fault, "fault").to_data() for fault in faults] == faults
    assert result.header["beyond"]


@pytest.mark.soak
def test_catastrophic_faults_are_not_generated_by_default() -> None:
    rhythm = FaultTiming(2_000_000, 28_000_000, 200_000, 900_000, 3_000_000, 3_000_000, ("orders-0",))
    drawn = {
        selection: [
            fault for seed in range(40) for fault in generate_schedule(partial(Stream, seed), rhythm, selection)
        ]
        for selection in ("all", "beyond")
    }
    assert not any(fault.beyond for fault in drawn["all"])
    assert {fault.kind for fault in drawn["beyond"]} == set(selected_kinds("beyond", "kraft"))
    with pytest.raises(FaultError, match="beyond is for --mode kraft and zk only"):
        selected_kinds("all,beyond", "migration")


def test_an_ensemble_that_has_forgotten_the_brokers_sessions_has_not_recovered() -> None:
    result = run(RunSpec(seed=732, mode="zk", draw_from="beyond", duration_us=6_000_000, draws_cluster=True))
    assert result.coverage.faults["wiped-disk"] == 3
    assert "recovered" not in {event.f for event in result.events}
    assert result.verdict == "valid"
