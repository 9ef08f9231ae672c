"""The rules about ZooKeeper's sessions and watches, each with a violating history and a valid one."""

import pytest
from written.checked_history import broken_rules
from written.written_zookeeper_history import E1, E2, ZooKeeperHistory

from fencepost.checkers.kafka.zookeeper.sessions import ZooKeeperSessions
from fencepost.histories.vocabulary import OBSERVATIONS

# --- sessions ---------------------------------------------------------------------------------------------------------


def attach(history: ZooKeeperHistory, zxid: int, seen: int) -> None:
    value = {"session": 7, "new": False, "zxid": zxid, "last_zxid_seen": seen}
    history.observe("zk-session-attached", 2, value)


def test_a_server_that_accepts_a_client_that_is_ahead_of_it():
    history = ZooKeeperHistory()
    attach(history, E1 + 3, E1 + 7)
    assert history.rules() == ["ZkSingleSystemImage"]


def test_a_server_may_accept_a_client_at_its_own_zxid():
    history = ZooKeeperHistory()
    attach(history, E1 + 7, E1 + 7)
    assert history.rules() == []


def test_answers_that_go_back_in_time():
    history = ZooKeeperHistory()
    history.answer(7, 1, "GetData", E1 + 7, mzxid=E1 + 1, pzxid=E1 + 1, owner=0)
    history.answer(7, 2, "GetData", E1 + 6, mzxid=E1 + 1, pzxid=E1 + 1, owner=0)
    assert history.rules() == ["ZkSingleSystemImage"]


def test_another_session_may_see_an_older_state():
    history = ZooKeeperHistory()
    history.answer(7, 1, "GetData", E1 + 7, mzxid=E1 + 1, pzxid=E1 + 1, owner=0)
    history.answer(8, 1, "GetData", E1 + 6, mzxid=E1 + 1, pzxid=E1 + 1, owner=0)
    assert history.rules() == []


def test_answers_out_of_order():
    history = ZooKeeperHistory()
    history.answer(7, 2, "Sync", E1 + 1)
    history.answer(7, 1, "Sync", E1 + 1)
    assert history.rules() == ["ZkClientOrder"]


def test_answers_in_order_with_a_gap_are_valid():
    history = ZooKeeperHistory()
    history.answer(7, 1, "Sync", E1 + 1)
    history.answer(7, 3, "Sync", E1 + 1)
    assert history.rules() == []


def test_a_write_that_overtakes_an_earlier_one():
    history = ZooKeeperHistory()
    history.log_request(E1 + 1, 7, 6)
    history.log_request(E1 + 2, 7, 5)
    assert history.rules() == ["ZkClientOrder"]


def test_other_sessions_refused_writes_and_late_appends_of_an_older_leader_are_valid():
    history = ZooKeeperHistory()
    history.log_request(E2 + 1, 7, 6)
    history.log_request(E2 + 2, 8, 5)
    history.log_request(E2 + 3, 7, 5, kind="Error")
    history.log_request(E2 + 4, 7, 0, kind="CloseSession")
    history.observe("zk-append", 2, {"base_offset": 0, "entries": [[E1 + 1, "x", "SetData", 7, 5]]})
    assert history.rules() == []


def test_ephemerals_that_outlive_their_session():
    history = ZooKeeperHistory()
    history.closed(7, E1 + 7, "/a")
    assert history.rules() == ["ZkEphemeralsGone"]


def test_an_ephemeral_of_a_closed_session_that_is_read():
    history = ZooKeeperHistory()
    history.closed(7, E1 + 7)
    history.answer(8, 1, "Exists", E1 + 9, mzxid=E1 + 1, pzxid=E1 + 1, owner=7)
    assert history.rules() == ["ZkEphemeralsGone"]


def test_a_stale_read_of_an_ephemeral_is_valid():
    history = ZooKeeperHistory()
    history.closed(7, E1 + 7)
    history.answer(8, 1, "Exists", E1 + 6, mzxid=E1 + 1, pzxid=E1 + 1, owner=7)
    assert history.rules() == []


def test_a_write_of_a_closed_session():
    history = ZooKeeperHistory()
    history.closed(7, E1 + 7)
    history.answer(7, 1, "Create", E1 + 8, mzxid=E1 + 8, pzxid=E1 + 8, owner=0)
    assert history.rules() == ["ZkEphemeralsGone"]


def test_a_refused_write_of_a_closed_session_is_valid():
    history = ZooKeeperHistory()
    history.closed(7, E1 + 7)
    history.answer(7, 1, "Create", E1 + 8, error="SESSIONEXPIRED")
    assert history.rules() == []


def expired(silent_us: int) -> ZooKeeperHistory:
    history = ZooKeeperHistory()
    history.observe("zk-session-expired", 1, {"session": 7, "timeout_us": 4_000_000, "silent_us": silent_us})
    return history


def test_a_session_expires_no_earlier_than_its_timeout():
    assert expired(3_000_000).rules() == ["ZkSessionKept"]
    assert expired(4_200_000).rules() == []


# --- watches ----------------------------------------------------------------------------------------------------------


def watching(operation: str = "GetData") -> ZooKeeperHistory:
    history = ZooKeeperHistory()
    history.answer(7, 1, operation, E1 + 3, watch=True, mzxid=E1 + 1, pzxid=E1 + 1, owner=0)
    return history


def test_new_data_before_its_event():
    history = watching()
    history.answer(7, 2, "GetData", E1 + 5, mzxid=E1 + 5, pzxid=E1 + 1, owner=0)
    history.watch(7, "changed")
    assert history.rules() == ["ZkWatchBeforeData"]


def test_new_data_after_its_event_is_valid():
    history = watching()
    history.watch(7, "changed")
    history.answer(7, 2, "GetData", E1 + 5, mzxid=E1 + 5, pzxid=E1 + 1, owner=0)
    assert history.rules() == []


def test_a_deletion_before_its_event():
    history = watching()
    history.answer(7, 2, "Exists", E1 + 5, error="NONODE")
    assert history.rules() == ["ZkWatchBeforeData"]


def test_a_creation_before_its_event():
    history = ZooKeeperHistory()
    history.answer(7, 1, "Exists", E1 + 3, error="NONODE", watch=True)
    history.answer(7, 2, "Exists", E1 + 4, error="NONODE")
    assert history.rules() == []
    history.answer(7, 3, "Exists", E1 + 5, mzxid=E1 + 5, pzxid=E1 + 5, owner=0)
    assert history.rules() == ["ZkWatchBeforeData"]


def test_new_children_before_their_event():
    history = watching("GetChildren")
    history.answer(7, 2, "GetChildren", E1 + 5, mzxid=E1 + 1, pzxid=E1 + 5, owner=0)
    assert history.rules() == ["ZkWatchBeforeData"]


def test_new_data_does_not_concern_a_watch_on_the_children():
    history = watching("GetChildren")
    history.answer(7, 2, "GetData", E1 + 5, mzxid=E1 + 5, pzxid=E1 + 1, owner=0)
    assert history.rules() == []


@pytest.mark.parametrize(("server", "rules"), [(1, ["ZkSessionKept"]), (2, [])])
def test_a_write_shows_that_the_leader_has_heard_only_from_its_own_client(server, rules):
    history = ZooKeeperHistory()
    history.observe("zk-session-attached", server, {"session": 7, "new": True, "zxid": 0, "last_zxid_seen": 0})
    history.observe("zk-append", 1, {"base_offset": 0, "entries": [[E1 + 1, "x", "SetData", 7, 5]]})
    history.observe("zk-session-expired", 1, {"session": 7, "timeout_us": 4_000_000, "silent_us": 5_000_000})
    header = {"mode": "zk", "observations": list(OBSERVATIONS), "recovery_us": {"connections": 1}}
    assert broken_rules(header, history.recorder.events, ZooKeeperSessions) == rules
