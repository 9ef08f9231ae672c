"""The removal of a member on whole Kafka, against its requests. A session lasts 45 s."""

import pytest
from written.logged_group import Members, member
from written.tolerated_history import OFFSETS

from fencepost.histories.event import FAULT

EARLY = ["NoEarlyTimeout"]


def broken(history: Members) -> list[str]:
    return history.broken("logged-sessions")


def removed_after(history: Members, seconds: int) -> list[str]:
    history.observe("broker-polled", 1, None, {})
    history.wait(seconds)
    history.stores("write", None)
    return broken(history)


@pytest.mark.parametrize(("seconds", "expected"), [(44, EARLY), (45, [])])
def test_a_session_begins_with_the_last_accepted_heartbeat(seconds: int, expected: list[str]) -> None:
    history = Members()
    history.stores("load", m=member(1))
    history.wait(100)
    history.reads("consumer-heartbeat", 1)
    history.responds(member="m", generation=1)
    assert removed_after(history, seconds) == expected


@pytest.mark.parametrize(("seconds", "expected"), [(44, EARLY), (45, [])])
def test_a_loaded_members_session_begins_with_the_election(seconds: int, expected: list[str]) -> None:
    history = Members()
    history.stores("load", m=member(1))
    assert removed_after(history, seconds) == expected


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"generation": -1}, []),
        ({"generation": -2}, EARLY),
        ({"generation": 0, "member": "successor", "instance": "a"}, []),
        ({"generation": 0, "member": "successor", "instance": "b"}, EARLY),
    ],
)
def test_only_a_leave_or_a_successor_removes_a_member_at_once(fields: dict, expected: list[str]) -> None:
    history = Members()
    history.stores("load", m=member(1) | {"instance": "a"})
    history.reads("consumer-heartbeat", **fields)
    assert removed_after(history, 1) == expected


@pytest.mark.parametrize(("epoch", "expected"), [(1, []), (-2, EARLY)])
def test_a_revocation_can_time_out_unless_its_static_member_has_left(epoch: int, expected: list[str]) -> None:
    history = Members()
    history.stores("load", m=member(epoch) | {"state": "UNREVOKED_PARTITIONS"})
    assert removed_after(history, 1) == expected


@pytest.mark.parametrize(("session_s", "rebalance_s", "expected"), [(6, 30, EARLY), (5, 30, []), (6, 5, [])])
def test_a_classic_member_has_the_timeouts_of_its_join(session_s: int, rebalance_s: int, expected: list[str]) -> None:
    history = Members()
    history.reads("join", -1, session_timeout_us=session_s * 1_000_000, rebalance_timeout_us=rebalance_s * 1_000_000)
    history.stores("creation", m=member(1) | {"protocol": "classic"})
    history.responds(member="m", generation=1)
    assert removed_after(history, 5) == expected


@pytest.mark.parametrize(
    ("silent_s", "last", "expected"),
    [
        (51, None, ["SilentMemberRemoved"]),
        (49, None, []),
        (51, "heartbeat", []),
        (51, "removal", []),
        (51, "change of the ISR", []),
        (51, "fault", []),
    ],
)
def test_a_silent_member_is_gone_at_the_end(silent_s: int, last: str | None, expected: list[str]) -> None:
    history = Members()
    history.commit(history.change((1, 2, 3), topic_id=OFFSETS))
    history.stores("load", m=member(1))
    if last != "fault":
        history.add(FAULT, "heal", value={"quiet_us": 0})
    history.observe("broker-polled", 1, None, {})
    history.wait(silent_s)
    if last == "heartbeat":
        history.reads("consumer-heartbeat", 1)
    elif last == "removal":
        history.stores("load")
    elif last == "change of the ISR":
        history.commit(history.change((1, 3, 2), topic_id=OFFSETS))
    elif last == "fault":
        history.add(FAULT, "heal", value={"quiet_us": 0})
    history.add(FAULT, "quiet-end", value={"nodes": {}})
    assert broken(history) == expected


@pytest.mark.parametrize(("value", "expected"), [("60000", []), ("45000", ["SilentMemberRemoved"])])
def test_a_running_session_keeps_the_length_that_the_group_had(value: str, expected: list[str]) -> None:
    history = Members()
    history.commit(history.change((1, 2, 3), topic_id=OFFSETS))
    history.stores("load", m=member(1))
    for given in (value, None):
        change = {"name": "consumer.session.timeout.ms", "value": given}
        history.asks("alter-group-config", "g", change, result=change)
    history.add(FAULT, "heal", value={"quiet_us": 0})
    history.observe("broker-polled", 1, None, {})
    history.wait(51)
    history.add(FAULT, "quiet-end", value={"nodes": {}})
    assert broken(history) == expected


@pytest.mark.parametrize(("rebalance_s", "expected"), [(5, []), (30, EARLY)])
def test_a_static_members_first_join_has_no_member_id(rebalance_s: int, expected: list[str]) -> None:
    timeouts = {"session_timeout_us": 10_000_000, "rebalance_timeout_us": rebalance_s * 1_000_000}
    history = Members()
    history.reads("join", -1, member="", instance="a", **timeouts)
    history.stores("creation", m=member(1) | {"protocol": "classic", "instance": "a"})
    history.responds(member="m", generation=1)
    history.reads("join", -1, instance="a", **timeouts)
    history.wait(4)
    history.responds("COORDINATOR_LOAD_IN_PROGRESS")
    assert removed_after(history, 2) == expected
