"""Whole runs in which a broker's syncs, checkpoints and recovery decide the result."""

from dataclasses import replace

import pytest
from small_runs.orders_runs import ORDERS, at, create, fault, orders_spec, writes

from fencepost import run
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.histories import vocabulary as ev
from fencepost.model.broker.partition import Partition

pytestmark = pytest.mark.slow

#: Ten records in four segments. A clean restart then moves the recovery point into the last one.
SEGMENTS = [create(segment_ms="120"), writes(1000), writes(1700, times=1)]
RESTART = fault("shutdown", 2000, duration="300ms")


def events(result, kind, node=None):
    found = [event for event in result.events if isinstance(event, kind) and str(event.key).startswith("orders-0")]
    return [event for event in found if node in (None, event.node)]


def broken(result):
    return {violation.rule for violation in violations_of(result.results)}


def acknowledged_us(result):
    return [event.time_us for event in result.events if event.f == "produce" and event.type == "ok"]


@pytest.mark.parametrize("acks", [1, -1])
@pytest.mark.parametrize(("configs", "waits"), [({"flush_messages": "1"}, True), ({}, False)])
def test_a_stalled_leader_acknowledges_only_what_it_need_not_sync(acks, configs, waits):
    result = run(orders_spec([create(**configs), writes(1000), writes(2500, acks)], [fault("stalled-disk", 2000)]))
    assert result.verdict == "valid"
    assert any(2_000_000 < time_us < 4_000_000 for time_us in acknowledged_us(result)) != waits
    assert not events(result, ev.IsrProposed)


def test_a_follower_that_waits_for_its_sync_leaves_the_isr():
    spec = orders_spec(
        [create(flush_messages="1"), writes(1000), writes(2100, times=30)],
        [fault("stalled-disk", 2000, node=2, duration="3900ms")],
        {"replica.lag.time.max.ms": "1000"},
    )
    result = run(spec)
    assert result.verdict == "valid"
    assert list(events(result, ev.IsrProposed)[0].isr) == [1, 3]


def test_a_power_loss_may_take_an_append_whose_sync_is_stalled_unless_it_was_committed(monkeypatch):
    spec = orders_spec(
        [create(flush_messages="1"), writes(1000), writes(2500, times=1)],
        [fault("stalled-disk", 2000), fault("power-loss", 3000)],
    )
    result = run(spec)
    assert result.verdict == "valid"
    assert [loss.from_offset for loss in events(result, ev.DiskLost)] == [10]
    monkeypatch.setattr(Partition, "_flush_if_due", lambda partition, _: partition.log.flush())
    assert "SyncedRecordsSurvive" in broken(run(spec))


def test_a_new_leader_commits_nothing_of_a_fetch_with_two_epochs_before_its_sync():
    """Broker 3 fetches the offsets from 10 on at once. The new epoch among them blocks its log first."""
    faults = [
        *(fault("link", 2000, node=3, duration="700ms", other=f"node {other}") for other in (1, 2)),
        fault("shutdown", 2200, duration="3s"),
        fault("stalled-disk", 2600, node=3, duration="3s"),
        fault("shutdown", 3100, node=2),
    ]
    workload = [create(flush_messages="1", min_insync_replicas="1"), writes(1000), writes(2050, acks=1, times=12)]
    result = run(orders_spec(workload, faults, {"replica.lag.time.max.ms": "5000"}))
    assert events(result, ev.LeaderStart, 3)[0].end_offset > 16
    commits = [event for event in events(result, ev.HighWatermark, 3) if event.high_watermark > 10]
    assert commits[0].time_us >= 5_600_000


@pytest.mark.parametrize(("stalls", "lost_from"), [([], 10), ([fault("stalled-disk", 900)], 0)])
def test_a_rolled_segment_is_synced_in_the_background(stalls, lost_from):
    result = run(orders_spec(SEGMENTS, [*stalls, fault("power-loss", 2000)]))
    assert result.verdict == "valid"
    assert [loss.from_offset for loss in events(result, ev.DiskLost)] == [lost_from]


@pytest.mark.parametrize(("stop", "start_offset"), [("kill", 0), ("shutdown", 6)])
@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_deleted_records_return_only_after_a_crash_before_the_checkpoint(stop, start_offset, mode):
    workload = [create(), writes(1000), at(1800, "delete-records", **ORDERS, offset=6)]
    result = run(orders_spec(workload, [fault(stop, 2000)], mode=mode))
    assert result.verdict == "valid"
    assert events(result, ev.LogOpened, 1)[-1].log_start_offset == start_offset


def test_a_clean_shutdown_stores_the_high_watermark():
    rarely = {"replica.high.watermark.checkpoint.interval.ms": "3600000"}
    result = run(orders_spec(SEGMENTS, [RESTART], rarely))
    assert events(result, ev.LogOpened, 1)[-1].high_watermark == 11


def damaged_run(node=1, asked=False, beyond=False):
    damage = fault("corrupted-record", 3560, node, duration="10ms", file="orders-0", beyond=beyond)
    restart = {**RESTART, "target": f"node {node}"}
    spec = orders_spec(SEGMENTS, [restart, damage])
    return run(replace(spec, faults=[{**one, "asked": asked} for one in spec.faults]))


def test_damage_below_the_recovery_point_stays_and_fails_the_reads_of_its_leader():
    result = damaged_run(asked=True)
    assert events(result, ev.LogOpened, 1)[-1].corrupt_offset is not None
    assert [read.type for read in result.events if read.f == "final-read"] == ["invoke", "fail"]
    assert result.verdict != "valid"


def test_damage_that_stays_on_a_follower_is_not_valid():
    result = damaged_run(node=3, asked=True)
    assert result.verdict == "unknown"
    assert "still has a corrupt batch" in result.evidence.reasons[0]


@pytest.mark.parametrize(("times_ms", "verdict"), [([3560], "valid"), ([3560, 4200, 4900], "unknown")])
def test_deleting_the_first_corrupt_batch_is_not_enough_if_there_are_several(times_ms, verdict):
    damage = [fault("corrupted-record", time_ms, 3, duration="10ms", file="orders-0") for time_ms in times_ms]
    offset = 2 if times_ms[1:] else 3
    workload = [*SEGMENTS, at(5800, "delete-records", **ORDERS, offset=offset)]
    spec = orders_spec(workload, [{**RESTART, "target": "node 3"}, *damage])
    result = run(replace(spec, faults=[{**one, "asked": True} for one in spec.faults]))
    assert events(result, ev.LogOpened, 3)[-1].corrupt_offset < offset
    assert result.verdict == verdict


def test_a_generated_fault_damages_only_what_recovery_checks():
    result = damaged_run()
    assert result.verdict == "valid"
    assert [(loss.from_offset, loss.damaged) for loss in events(result, ev.DiskLost)] == [(10, True)]


def test_a_catastrophic_fault_explains_an_unreadable_log():
    result = damaged_run(beyond=True)
    assert events(result, ev.LogOpened, 1)[-1].corrupt_offset is not None
    assert result.verdict == "valid"


def test_a_start_that_reaches_no_controller_keeps_the_clean_shutdown():
    """Broker 3 is the only eligible replica that has the records."""
    faults = [
        fault("shutdown", 1000, node=2, duration="5s"),
        fault("shutdown", 2500, node=3, duration="500ms"),
        fault("isolate", 2900, node=3, duration="1500ms"),
        fault("power-loss", 3000, duration="2500ms"),
    ]
    properties = {"eligible.leader.replicas.enable": "true", "initial.broker.registration.timeout.ms": "1000"}
    result = run(replace(orders_spec([create(), writes(1800)], faults, properties), excuses=False))
    assert [event.how for event in result.events if isinstance(event, ev.NodeStopped) and event.node == 3][1:]
    assert result.verdict == "valid"
    assert events(result, ev.LeaderStart, 3)[0].end_offset == 10


def test_an_inherited_log_start_beyond_the_end_is_a_violation():
    reproduction = bug_reproduction("INHERITED-LOG-START").run
    workload = [operation for operation in reproduction.workload if not 5_600_000 < operation["at_us"] < 7_000_000]
    result = run(replace(reproduction, workload=workload))
    assert events(result, ev.LogOpened, 3)[-1].end_offset == 6
    assert "OnlyExpiredPrefixDeleted" in broken(result)


@pytest.mark.parametrize(("directory", "verdict"), [(0, "unknown"), (1, "valid")])
def test_only_a_directory_without_the_metadata_log_can_be_removed(directory, verdict):
    removal = fault("log-directory-failure", 2000, directory=directory, removed=True)
    result = run(orders_spec([create(), writes()], [removal], {"fencepost.log.directories": "2"}))
    assert result.verdict == verdict
