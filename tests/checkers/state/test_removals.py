"""The event in which a record left the last log that had it."""

import pytest

from fencepost.checkers.state.removals import last_removal
from fencepost.checkers.state.timeline import Timeline
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder

POSITION = {"end_offset": 5, "high_watermark": 0}
REMOVING = [
    ("log-truncate", "orders-0", {**POSITION, "end_offset": 4, "old_end_offset": 5}),
    ("log-start", "orders-0", {**POSITION, "log_start_offset": 5, "why": "time"}),
    ("replica-stopped", "orders-0", {"deleted": True}),
    ("disk-lost", "orders-0/x", {"from_offset": 4, "end_offset": 5}),
]
KEEPING = [
    ("log-truncate", "orders-0", {**POSITION, "old_end_offset": 6}),
    ("log-start", "orders-0", {**POSITION, "log_start_offset": 4, "why": "time"}),
    ("replica-stopped", "orders-0", {"deleted": False}),
    ("disk-lost", "orders-1/x", {"from_offset": 0, "end_offset": 5}),
]


@pytest.mark.parametrize("last", REMOVING + KEEPING)
def test_only_the_removal_of_the_last_copy_counts(last: tuple[str, str, dict]) -> None:
    recorder, append = Recorder(), ("log-append", "orders-0", {"base_offset": 3, "records": ["a", "b"]})
    for node, (f, key, value) in ((1, append), (2, append), (1, REMOVING[0]), (2, last)):
        recorder.observe(1, f, node, key, {"topic_id": "x", **value}, None, {"leader_epoch": 0})
    removal = last_removal(Timeline.of(Header(mode="kraft"), recorder.events), "orders-0", "b")
    assert removal == (recorder.events[-1] if last in REMOVING else None)
    assert last_removal(Timeline.of(Header(mode="kraft"), recorder.events), "orders-0", "b", offset=9) is None
