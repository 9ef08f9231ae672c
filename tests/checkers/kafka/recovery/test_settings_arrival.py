"""SettingsBoundedTime."""

import pytest
from checked_history import broken_rules
from written_history import WrittenHistory

from fencepost.checkers.kafka.recovery.settings_arrival import SettingsArrival


@pytest.mark.parametrize(
    ("steps", "is_late"),
    [
        ("runs change", True),
        ("runs change reads", False),
        ("runs reads change", True),
        ("runs change stops", False),
        ("change runs", True),
        ("change reads runs", False),
    ],
)
def test_a_running_broker_reads_each_announced_change(steps: str, is_late: bool) -> None:
    history = WrittenHistory(mode="zk", zookeepers=[201], recovery_us={"connections": 100_000})
    commit = {"zxid": 5, "znodes": {}, "announces": ["/config/brokers/<default>"]}
    events = {
        "runs": ("broker-state", 11, {"state": "RUNNING"}),
        "change": ("zk-committed", 201, commit),
        "reads": ("settings-received", 11, {"settings": {}}, "broker:"),
        "stops": ("node-stopped", 11, {"how": "kill"}),
    }
    for step in steps.split():
        history.observe(*events[step])
    history.observe("node-started", 12, incarnation=1, at_us=200_000)
    rules = broken_rules(history.header, history.recorder.events, SettingsArrival)
    assert rules == ["SettingsBoundedTime"] * is_late
