"""A broker remembers the newest controller, and asks it before it shuts down."""

import pytest
from written.checked_history import broken_rules
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.metadata.broker_process import BrokerProcess


@pytest.mark.parametrize(("own", "restarts", "rules"), [(4, False, []), (3, False, ["EpochFencing"]), (0, True, [])])
def test_a_process_keeps_the_epoch_that_it_has_obeyed(own: int, restarts: bool, rules: list[str]) -> None:
    history = WrittenHistory(mode="zk")
    history.observe("request-accepted", 11, {"local_controller_epoch": 3}, controller_epoch=4)
    if restarts:
        history.start(11)
    history.observe("request-accepted", 11, {"local_controller_epoch": own}, controller_epoch=5)
    assert broken_rules(history.header, history.recorder.events, BrokerProcess) == rules


@pytest.mark.parametrize(
    ("mode", "setting", "before", "is_broken"),
    [
        ("zk", "true", "RUNNING", True),
        ("kraft", "true", "RUNNING", True),
        ("kraft", "false", "RUNNING", False),
        ("kraft", "true", "PENDING_CONTROLLED_SHUTDOWN", False),
        ("migration", "true", "RUNNING", True),
        ("hybrid", "true", "RUNNING", False),
    ],
)
def test_a_running_broker_asks_before_it_shuts_down(mode: str, setting: str, before: str, is_broken: bool) -> None:
    history = WrittenHistory(mode=mode, zookeepers=[201], properties={"controlled.shutdown.enable": setting})
    if mode == "hybrid":
        history.header["mode"] = "migration"
        history.observe("broker-registered", 11, {})
        history.state(11, "follower", 1, leader=1)
    for state in (before, "SHUTTING_DOWN"):
        history.observe("broker-state", 11, {"state": state, "incarnation_id": "i"})
    assert broken_rules(history.header, history.recorder.events, BrokerProcess) == ["ShutdownIsControlled"] * is_broken
