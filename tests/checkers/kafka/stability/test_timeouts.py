"""A member is expelled only after a whole timeout."""

from typing import Any

import pytest
from written.checked_history import broken_rules
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.stability.timeouts import Timeouts

TIMEOUT_US = 900_000
TIMING = {"broker_session_timeout_us": TIMEOUT_US, "replica_lag_time_max_us": TIMEOUT_US}
EXPIRED = {"member": "m", "timer": "session", "waited_us": TIMEOUT_US, "timeout_us": TIMEOUT_US, "partition": "a-0"}
LEADS = {"topic_id": "id", "isr": [1, 2]}
ON_TIME_OR_NOT = pytest.mark.parametrize(("waited_us", "is_wrong"), [(TIMEOUT_US, False), (TIMEOUT_US - 1, True)])


def broken(history: WrittenHistory) -> list[str]:
    return broken_rules(history.header, history.recorder.events, Timeouts)


@ON_TIME_OR_NOT
def test_a_timer_of_a_group_waits_for_its_timeout(waited_us: int, is_wrong: bool) -> None:
    history = WrittenHistory()
    history.observe("group-member-expired", 1, {**EXPIRED, "waited_us": waited_us}, key="g")
    assert broken(history) == ["NoEarlyTimeout"] * is_wrong


@ON_TIME_OR_NOT
@pytest.mark.parametrize(
    ("role", "key", "role_value", "expulsion", "value"),
    [
        ("coordinator-loading", "a-0", None, "group-member-expired", EXPIRED),
        ("controller-claimed", None, {}, "broker-changed", {"broker": 11, "state": "FENCED"}),
        ("zk-state", None, {"state": "leading"}, "zk-session-expired", {"session": 7, "timeout_us": TIMEOUT_US}),
        ("leader-start", "a-0", LEADS, "isr-proposed", {**LEADS, "isr": [1]}),
    ],
)
def test_a_new_leader_restarts_the_timeout(
    role: str, key: str | None, role_value: Any, expulsion: str, value: Any, waited_us: int, is_wrong: bool
) -> None:
    history = WrittenHistory(timing=TIMING)
    history.observe(role, 1, role_value, key=key, at_us=5)
    history.observe(expulsion, 1, value, key=key, at_us=5 + waited_us)
    assert broken(history) == ["NoEarlyTimeout"] * is_wrong


@ON_TIME_OR_NOT
def test_a_jump_of_the_leaders_clock_counts_for_as_much_as_it_moved(waited_us: int, is_wrong: bool) -> None:
    history = WrittenHistory(timing=TIMING)
    history.observe("leader-start", 1, LEADS, key="a-0", at_us=5)
    history.fault("clock-jump", {"nodes": [1], "offset_us": waited_us - 2}, at_us=6)
    history.observe("isr-proposed", 1, {**LEADS, "isr": [1]}, key="a-0", at_us=7)
    assert broken(history) == ["NoEarlyTimeout"] * is_wrong
