import pytest
from reports.reported import reported

from fencepost.harness.results.analysis.causes import Causes
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder


def _faults(lost_us: int) -> list[str]:
    recorder = Recorder()
    seen = {"topic_id": None, "isr": [1, 2], "replicas": [1, 2], "told_by": 1}
    recorder.observe(0, "leader-seen", 1, "orders-0", seen, None, {"leader_epoch": 0})
    for number, (node, begin_s) in enumerate([(1, 1), (3, 4), (2, 4), (101, 4), (1, 9)]):
        value = {"fault": number, "nodes": [node], "duration_us": 2_000_000}
        recorder.fault(begin_s * 1_000_000, "stalled-disk", node, value)
    header = Header(mode="kraft", target="kafka", brokers=[1, 2, 3], controllers=[101])
    return Causes(header, recorder.events).faults(
        reported({"rule": "NoAckedRecordLost", "key": "orders-0", "time_us": lost_us})
    )


def test_only_faults_on_its_replicas_and_controllers_at_that_time_are_listed() -> None:
    replica, controller = _faults(5_000_000)
    assert "broker 2" in replica
    assert "controller 101" in controller


def test_a_fault_that_has_ended_without_an_effect_is_not_listed() -> None:
    assert _faults(3_500_000) == []


@pytest.mark.parametrize(("partition", "is_named"), [("orders-0", True), ("payments-0", False)])
def test_an_old_fault_that_destroyed_its_data_comes_before_all_later_ones(partition: str, is_named: bool) -> None:
    recorder = Recorder()
    seen = {"topic_id": None, "isr": [1, 2], "replicas": [1, 2], "told_by": 1}
    recorder.observe(0, "leader-seen", 1, "orders-0", seen, None, {"leader_epoch": 0})
    recorder.fault(1_000_000, "power-loss", 2, {"fault": 0, "nodes": [2], "duration_us": 1_000_000})
    lost = {"how": "power-loss", "lost": 3, "kept": 0}
    recorder.observe(1_000_000, "disk-lost", 2, f"{partition}/log", lost, None, None)
    recorder.observe(2_000_000, "node-started", 2, None, {}, None, None)
    for number in range(1, 30):
        value = {"fault": number, "nodes": [1], "duration_us": 9_000_000}
        recorder.fault(3_000_000 + number, "stalled-disk", 1, value)
    recorder.observe(5_000_000, "node-started", 3, None, {}, None, None)
    causes = Causes(Header(mode="kraft", target="kafka", brokers=[1, 2, 3], controllers=[101]), recorder.events)
    violation = reported({"rule": "NoAckedRecordLost", "key": "orders-0", "time_us": 5_000_000})
    assert ("without power" in causes.faults(violation)[0]) == is_named
    assert any("without power" in step.words for step in causes.steps(violation)) == is_named
