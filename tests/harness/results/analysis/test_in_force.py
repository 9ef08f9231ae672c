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


def test_without_one_in_force_the_last_before_is_listed() -> None:
    (fault,) = _faults(3_500_000)
    assert "from 1.000 s to 3.000 s" in fault
