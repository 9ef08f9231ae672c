"""The roles in a report's timeline."""

import pytest

from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.report.lanes import node_lanes
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder


@pytest.mark.parametrize(
    ("target", "roles"),
    [
        (None, [[1, 9, "leads", 1]]),  # the model would have recorded a resignation, so this is a zombie
        ("kafka", [[1, 5, "leads", 1], [5, 9, "unknown", 1]]),
    ],
)
def test_a_deposed_controller_is_unknown_if_its_resignation_cannot_be_seen(target: str | None, roles: list) -> None:
    recorder = Recorder()
    recorder.observe(1, "controller-claimed", 1, None, {}, None, {"controller_epoch": 1})
    recorder.observe(5, "controller-claimed", 2, None, {}, None, {"controller_epoch": 2})
    recorder.observe(9, "node-started", 3, None, {}, None, None)
    lanes = node_lanes(HistoryIndex(Header(mode="zk", target=target, brokers=[1, 2, 3]), recorder.events))
    assert [lane["roles"] for lane in lanes[:2]] == [roles, [[5, 9, "leads", 2]]]
