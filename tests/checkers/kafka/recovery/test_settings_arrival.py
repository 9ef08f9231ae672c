"""SettingsBoundedTime."""

import pytest
from written.checked_history import broken_rules
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.recovery.settings_arrival import SettingsArrival
from fencepost.histories.event import INFO, INVOKE, OK
from fencepost.histories.vocabulary import ALL_BROKERS

SECOND = 1_000_000
PATH, ACLS = "/config/brokers/<default>", "/kafka-acl/topic/orders"
SETTING = {"name": "log.retention.ms", "value": "5"}


@pytest.mark.parametrize(
    ("steps", "is_late"),
    [
        ("runs write", False),
        ("runs write notify", True),
        ("runs write notify reads", False),
        ("runs reads write notify", True),
        ("runs write reads notify", False),
        ("runs write notify lags reads", True),
        ("runs write notify stops", False),
        ("runs write notify pauses", False),
        ("runs write notify fails", False),
        ("runs write notify fails waits", True),
        ("write notify runs", True),
        ("write notify reads runs", False),
        ("runs asks write ok", True),
        ("runs asks write ok reads", False),
        ("runs write asks ok", False),
        ("runs asks timeout asks write ok", False),
        ("runs acl", True),
        ("runs acl reads", True),
        ("runs acl reads-acls", False),
    ],
)
def test_a_running_broker_reads_each_completed_change(steps: str, is_late: bool) -> None:
    history = WrittenHistory(mode="zk", zookeepers=[201, 202, 203], recovery_us={"connections": 100_000})
    answer = {"session": 1, "xid": 1, "operation": "GetData", "path": PATH, "zxid": 4}
    events = {
        "runs": ("broker-state", 11, {"state": "RUNNING"}),
        "write": ("zk-committed", 201, {"zxid": 5, "znodes": {PATH: 1}}),
        "notify": ("zk-committed", 201, {"zxid": 6, "znodes": {}, "announces": [PATH]}),
        "acl": ("zk-committed", 201, {"zxid": 7, "znodes": {ACLS: 1}, "announces": [ACLS]}),
        "lags": ("zk-answered", 11, answer),
        "reads": ("settings-received", 11, {"settings": {}}, "broker:"),
        "reads-acls": ("acls-received", 11, {"acls": []}, "topic:orders"),
        "stops": ("node-stopped", 11, {"how": "kill"}),
        "pauses": ("node-paused", 203),
        "waits": ("node-started", 13, None, None, None, SECOND),
    }
    for step in steps.split():
        if step == "fails":
            history.fault("heal", {"outside": [203]})
        elif phase := {"asks": INVOKE, "ok": OK, "timeout": INFO}.get(step):
            history.client(phase, "alter-broker-config", ALL_BROKERS, SETTING)
        else:
            history.observe(*events[step])
    history.observe("node-started", 12, incarnation=1, at_us=history.now_us + 150_000)
    rules = broken_rules(history.header, history.recorder.events, SettingsArrival)
    assert rules == ["SettingsBoundedTime"] * is_late
