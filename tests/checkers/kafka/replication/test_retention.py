"""The rules about retention: each with a history that violates it, and a similar one that does not."""

from collections.abc import Callable
from itertools import count
from typing import Any

import pytest
from written.checked_history import broken_rules, result_of
from written.partition_history import PartitionHistory

from fencepost.checkers.core.findings import Offsets
from fencepost.checkers.kafka.replication.retention import Retention
from fencepost.harness.judging.run import run
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.spec.features import Feature, features_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import FAULT
from fencepost.histories.vocabulary import OBSERVATIONS
from fencepost.model.broker.log_retention import LogRetention
from fencepost.model.broker.partition import Partition

EXPIRED, REUSED, RETURNS = "OnlyExpiredPrefixDeleted", "NoOffsetReused", "FollowerBehindStartReturns"
SECOND = 1_000_000


def committed(**settings: str) -> PartitionHistory:
    """Broker 1 leads. It and broker 2 have six records, of which four are committed. Broker 3 has one."""
    history = PartitionHistory(
        properties={"log.cleanup.policy": "delete", "log.retention.bytes": "-1"},
        timing={"log_retention_us": 5 * SECOND},
        recovery_us={"replicas": 2 * SECOND},
    )
    for name, value in settings.items():
        fields = {"resource_type": "topic", "resource_name": "orders", "name": name.replace("_", "."), "value": value}
        history.commit(("ConfigRecord", fields))
    history.leads(1, 0, (1, 2))
    for follower in (2, 3):
        history.follows(follower, 1, 0)
    history.everyone_writes(0, "r0")
    history.everyone_writes(0, "r1", "r2", "r3", "r4", "r5", nodes=(1, 2))
    history.reaches(1, 0, 4, (1, 2))
    history.follower_reaches(2, 0, 4)
    return history


def deletes(history: PartitionHistory, node: int = 1, **changes: Any) -> PartitionHistory:
    facts = {"why": "time", "log_start_offset": 3, "age_us": 6 * SECOND, "kept_bytes": 192}
    history.about("log-start", node, {**facts, "end_offset": 6, "high_watermark": 4, **changes}, leader_epoch=0)
    return history


def rules(history: PartitionHistory) -> list[str]:
    return broken_rules(history.header, history.events, Retention)


@pytest.mark.parametrize(
    ("settings", "deletion", "broken"),
    [
        ({}, {}, []),
        ({}, {"age_us": 5 * SECOND}, [EXPIRED]),
        ({"retention_ms": "1000"}, {"age_us": 2 * SECOND}, []),
        ({}, {"why": "size"}, [EXPIRED]),
        ({"retention_bytes": "192"}, {"why": "size"}, []),
        ({"retention_bytes": "193"}, {"why": "size"}, [EXPIRED]),
        ({}, {"why": "request", "age_us": 0, "log_start_offset": 4}, []),
        ({}, {"why": "request", "log_start_offset": 5, "high_watermark": 6}, [EXPIRED]),
        ({}, {"why": "disk-pressure"}, [EXPIRED]),
        ({}, {"end_offset": 3}, [REUSED]),
    ],
)
def test_only_what_has_expired_is_deleted(
    settings: dict[str, str], deletion: dict[str, Any], broken: list[str]
) -> None:
    assert rules(deletes(committed(**settings), **deletion)) == broken


@pytest.mark.parametrize(("offset", "broken"), [(3, []), (4, [EXPIRED])])
def test_a_follower_deletes_no_more_than_its_leader(offset: int, broken: list[str]) -> None:
    assert rules(deletes(deletes(committed()), 2, why="leader", age_us=0, log_start_offset=offset)) == broken


@pytest.mark.parametrize(("node", "offset", "broken"), [(3, 3, []), (3, 4, [EXPIRED]), (2, 3, [EXPIRED])])
def test_only_a_follower_behind_its_leaders_start_begins_again(node: int, offset: int, broken: list[str]) -> None:
    history = deletes(committed())
    history.starts_over(node, 1, offset)
    assert rules(history) == broken


@pytest.mark.parametrize(("start", "end", "broken"), [(3, 6, []), (0, 6, []), (4, 6, [EXPIRED]), (0, 0, [REUSED])])
def test_a_log_opens_as_it_was_left(start: int, end: int, broken: list[str]) -> None:
    history = deletes(committed())
    history.about("log-opened", 1, {"log_start_offset": start, "end_offset": end, "high_watermark": start})
    assert rules(history) == broken


@pytest.mark.parametrize(("start", "damaged", "broken"), [(3, True, []), (4, True, [EXPIRED]), (3, False, [EXPIRED])])
def test_a_log_starts_over_after_a_corrupt_batch_below_its_start(start: int, damaged: bool, broken: list[str]) -> None:
    history = deletes(committed())
    history.dies(1, lost_from=1, wiped=True, damaged=damaged)
    history.about("log-opened", 1, {"log_start_offset": start, "end_offset": start, "high_watermark": start})
    assert rules(history) == broken


@pytest.mark.parametrize(("added", "broken"), [(2, []), (3, [REUSED])])
def test_a_replica_that_is_assigned_again_gets_a_new_log(added: int, broken: list[str]) -> None:
    history = deletes(committed(), 2)
    history.commit(history.change(replicas=[1, 2, 3], adding_replicas=[added]))
    history.opened(2, 0)
    assert rules(history) == broken


@pytest.mark.parametrize(("end", "epoch", "broken"), [(100, 1, []), (99, 1, [REUSED]), (100, 2, [REUSED])])
def test_a_broker_may_apply_its_new_assignment_before_any_controller(end: int, epoch: int, broken: list[str]) -> None:
    history = deletes(committed(), 2)
    write = {"base_offset": 99, "end_offset": 100, "records": [history.change(adding_replicas=[2])]}
    history.observe("metadata-write", 2, None, write, controller_epoch=1)
    history.observe(
        "metadata-applied", 2, None, {"end_offset": end, "digest": "", "role": "broker"}, leader_epoch=epoch
    )
    history.opened(2, 0)
    assert rules(history) == broken


@pytest.mark.parametrize(
    ("restarted", "dead", "waited_us", "broken"),
    [
        (3, [], 2 * SECOND - 10_000, []),
        (3, [], 2 * SECOND, [RETURNS]),
        (3, [101, 102], 2 * SECOND, []),
        (3, [101], 2 * SECOND, [RETURNS]),
        (2, [101, 102], 2 * SECOND, [RETURNS]),
    ],
)
def test_a_follower_begins_again_in_time_unless_it_cannot_register(
    restarted: int, dead: list[int], waited_us: int, broken: list[str]
) -> None:
    history = deletes(committed())
    history.observe("node-started", restarted, None, incarnation=2)
    healed = history.add(FAULT, "heal", value={"quiet_us": waited_us, "outside": dead})
    end = history.add(FAULT, "quiet-end", value={"nodes": {}})
    history.events[-1] = end._replace(time_us=healed.time_us + waited_us)
    assert rules(history) == broken


# --- planted bugs, in the default seeds -------------------------------------------------------------------------------


def first_violations(seeds: int) -> set[str]:
    """Return the rules that the first failing seed with retention breaks."""
    with_retention = (seed for seed in count(1) if Feature.RETENTION in features_of("kraft", seed))
    for _, seed in zip(range(seeds), with_retention, strict=False):
        if violations := violations_of(run(RunSpec(seed, "kraft", draws_cluster=True)).results):
            return {violation.rule for violation in violations}
    return set()


def one_segment_more(correct: Callable[[LogRetention, Partition, int], int]) -> Callable[..., int]:
    def start(retention: LogRetention, partition: Partition, limit: int) -> int:
        offset = correct(retention, partition, limit)
        later = (one.end_offset for one in retention.committed_segments(partition) if one.end_offset > offset)
        return next(later, offset) if offset > partition.log.start_offset else offset

    return start


@pytest.mark.parametrize("method", ["start_by_time", "start_by_size"])
def test_the_deletion_of_one_segment_too_many_is_found(method: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(LogRetention, method, one_segment_more(getattr(LogRetention, method)))
    assert EXPIRED in first_violations(8)


def test_a_follower_that_never_begins_again_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Partition, "start_over", lambda *_: None)
    assert RETURNS in first_violations(8)


@pytest.mark.soak
def test_clean_seeds_break_no_rule() -> None:
    assert not first_violations(4)


def test_a_workload_without_final_reads_must_have_requested_a_deletion_too() -> None:
    history = deletes(committed(), why="request")
    history.header.scheduled_operations = 2
    assert rules(history) == [EXPIRED]


@pytest.mark.parametrize(
    ("how", "full_disk_us", "served_from", "broken"),
    [
        ("shutdown", 999, 0, ["DeletedRecordsStayDeleted"]),
        ("shutdown", 1_000, 0, []),
        ("shutdown", 999, 3, []),
        ("kill", 999, 0, []),
    ],
)
def test_whole_kafka_serves_no_deleted_record_after_a_clean_shutdown(
    how: str, full_disk_us: int, served_from: int, broken: list[str]
) -> None:
    history = PartitionHistory(target="kafka", observations=list(OBSERVATIONS))
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "r0", "r1", "r2", "r3")
    history.add(FAULT, "full-disk", node=1, value={"nodes": [1], "duration_us": full_disk_us})  # 1 ms before the next
    history.about("log-start", 1, {"log_start_offset": 3, "end_offset": 4, "high_watermark": 4}, leader_epoch=0)
    history.observe("node-stopped", 1, None, {"how": how})
    history.leads(1, 1, (1, 2, 3))
    history.asks("final-read", "orders-0", {}, result={"records": [], "log_start_offset": served_from})
    assert rules(history) == broken


def test_a_wrong_deletion_hides_no_later_one_of_the_same_replica() -> None:
    history = deletes(deletes(committed(), log_start_offset=2, age_us=0), log_start_offset=4, age_us=0)
    result = result_of(history.header, history.events, Retention)
    assert [violation.offsets for violation in result.violations] == [Offsets(1, 1), Offsets(3, 3)]
