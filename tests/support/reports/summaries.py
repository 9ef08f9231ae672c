"""The sentences of the steps to a violation, and a small history with faults to explain."""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.results.analysis.causes import Causes
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder
from reports.reported import reported

HEADER = Header(controllers=[101, 102, 103], brokers=[1, 2, 3], clients=[1001, 1002])


def because(
    header: dict[str, Any],
    events: Sequence[Event],
    time_us: int,
    node: int | None,
    key: str | None,
    indexes: Sequence[int],
) -> list[str]:
    violation = reported({"rule": "Any", "time_us": time_us, "node": node, "key": key, "events": indexes})
    return [step.words for step in Causes(header, events).steps(violation)]


def faulty_history() -> Recorder:
    """A controller is paused, another claims; broker 2 loses its tail; the unrelated broker 3 is killed."""
    recorder = Recorder()
    recorder.fault(1_000_000, "kill", 3, {"fault": 0, "nodes": [3], "duration_us": 10_000})
    recorder.observe(1_010_000, "node-started", 3, None, None, None, {"incarnation": 3})
    recorder.fault(3_020_000, "pause", 101, {"fault": 1, "nodes": [101], "duration_us": 9_370_000})
    recorder.fault(3_500_000, "isolate", None, {"fault": 2, "nodes": []}, "no node fits the target")
    recorder.observe(4_000_000, "controller-claimed", 102, None, {"next_offset": 9}, None, {"controller_epoch": 4})
    recorder.fault(5_000_000, "power-loss", 2, {"fault": 3, "nodes": [2], "duration_us": 1_000_000})
    recorder.observe(5_000_000, "disk-lost", 2, "orders-0/x", {"from_offset": 57, "end_offset": 58}, None, None)
    recorder.observe(6_000_000, "node-started", 2, None, None, None, {"incarnation": 3})
    recorder.observe(
        6_100_000, "leader-start", 2, "orders-0", {"isr": [2], "epoch_start_offset": 57}, None, {"leader_epoch": 5}
    )
    recorder.observe(6_200_000, "leader-start", 2, "orders-1", {"isr": [2]}, None, {"leader_epoch": 9})
    recorder.observe(12_390_000, "node-resumed", 101, None, None, None, None)
    recorder.observe(12_404_000, "request-accepted", 2, None, None, None, {"controller_epoch": 3})
    recorder.fault(20_000_000, "isolate", 2, {"fault": 4, "nodes": [2], "duration_us": 50_000_000})
    recorder.fault(30_000_000, "heal", None, {"quiet_us": 1})
    return recorder
