"""Each trigger of a flaw of Kafka's Raft, in a history that has it and in one that just misses it."""

import pytest
from written.written_history import WrittenHistory

from fencepost.checkers.core.observations import NEVER
from fencepost.harness.judging.triggers.history import History
from fencepost.harness.judging.triggers.raft import raft_triggers

LOG = "__cluster_metadata-0"


def triggers(history):
    """Return each flaw, and whether its trigger has ended."""
    acts = raft_triggers(History(history.header, history.recorder.events))
    lasting = {act.cause for act in acts if act.until_us == NEVER}
    return {act.cause: act.cause not in lasting for act in acts}


def voters(history, node, ids, offset, f="raft-voters"):
    own = {"own": [node, f"{node}-1", ""]} if f == "raft-voters" else {}
    value = {"voters": [[one, f"{one}-1", ""] for one in ids], "offset": offset, **own}
    history.observe(f, node, value, leader_epoch=1)


def commit(history, end, **synced):
    value = {"high_watermark": end, "state": "leader", "synced": [[int(one[1:]), to] for one, to in synced.items()]}
    history.observe("raft-high-watermark", 1, value, leader_epoch=1)


def removed_leader(*others):
    history = WrittenHistory()
    history.state(1, "leader", 1)
    voters(history, 1, (1, *others), 2)
    history.observe("controller-request", 1, {"request": 7, "api": "remove-controller", "from": 4})
    voters(history, 1, others, 5)
    return history


@pytest.mark.parametrize(("offset", "restarts", "expected"), [(7, False, True), (8, False, False), (7, True, False)])
def test_a_voter_set_is_missed_below_the_former_log_end_of_the_same_process(offset, restarts, expected):
    history = WrittenHistory()
    voters(history, 2, (1, 2, 3, 4), offset)
    history.state(1, "follower", 2, leader=2)
    history.observe("raft-truncate", 1, {"end_offset": 6, "old_end_offset": 8}, leader_epoch=2)
    if restarts:
        history.observe("node-stopped", 1, {"how": "kill"})
    history.append(1, 2, *((one, 2, "batch") for one in (6, 7, 8)))
    assert triggers(history) == ({"MISSED-VOTERS": False} if expected else {})


@pytest.mark.parametrize(("has_appended", "expected"), [(False, {"RAFT-UNSYNCED-START": True}), (True, {})])
def test_only_the_records_of_an_earlier_process_are_an_unsynced_start(has_appended, expected):
    history = WrittenHistory()
    if has_appended:
        history.append(2, 1, (4, 1, "batch"))
    history.observe("promise", 2, {"what": "fetch offset", "promised": 5, "durable": 4})
    assert triggers(history) == expected


@pytest.mark.parametrize(("synced_of_third", "has_ended"), [(4, False), (5, True)])
def test_an_unsynced_start_lasts_if_a_commit_needed_the_records_and_they_are_lost(synced_of_third, has_ended):
    history = WrittenHistory()
    history.observe("promise", 2, {"what": "fetch offset", "promised": 5, "durable": 4})
    commit(history, 5, n1=5, n2=4, n3=synced_of_third)
    history.lose_power(2, LOG, from_offset=4, end_offset=5)
    assert triggers(history) == {"RAFT-UNSYNCED-START": has_ended}


@pytest.mark.parametrize(
    ("lost_from", "expected"), [(4, {"ONLY-VOTER-UNSYNCED": False}), (5, {"ONLY-VOTER-UNSYNCED": True})]
)
def test_the_only_voter_must_lose_what_it_has_committed(lost_from, expected):
    history = WrittenHistory(voters=1)
    commit(history, 5, n1=4)
    history.lose_power(1, LOG, from_offset=lost_from, end_offset=6)
    assert triggers(history) == expected


@pytest.mark.parametrize("others", [(2,), (2, 3)])
def test_a_removed_leader_ignores_check_quorum_only_with_one_voter_and_while_it_leads(others):
    history = removed_leader(*others)
    assert triggers(history).get("ONLY-VOTER-AWAY") is (False if len(others) == 1 else None)
    history.state(1, "resigned", 1)
    assert triggers(history).get("ONLY-VOTER-AWAY") is (True if len(others) == 1 else None)


@pytest.mark.parametrize("has_expired", [False, True])
def test_a_removed_leader_is_needed_until_the_commit_and_then_stays_only_after_a_timeout(has_expired):
    history = removed_leader(2)
    assert triggers(history)["REMOVED-LEADER-NEEDED"] is False
    history.observe("controller-response", 1, {"request": 7 if has_expired else 8}, error="REQUEST_TIMED_OUT")
    voters(history, 1, (2,), 5, "raft-voters-committed")
    assert triggers(history)["REMOVED-LEADER-NEEDED"] is True
    assert triggers(history).get("REMOVED-LEADER-STAYS") is (False if has_expired else None)


def test_two_other_voters_do_not_need_a_removed_leader():
    assert triggers(removed_leader(2, 3)) == {}


@pytest.mark.parametrize(("sender", "expected"), [(3, {"REMOVED-VOTER-ANSWERS": False}), (2, {})])
def test_an_unexpected_acknowledgement_is_known_only_from_a_voter_that_the_leader_has_removed(sender, expected):
    history = WrittenHistory()
    history.state(1, "leader", 1)
    voters(history, 1, (1, 2, 3), 2)
    voters(history, 1, (1, 2), 5)
    history.observe("raft-fatal", 1, {"reason": f"acknowledgement from non-voter {sender}"}, leader_epoch=1)
    assert triggers(history) == expected


@pytest.mark.parametrize(
    ("state", "reason", "expected"),
    [
        (None, "must be in the set of voters", {"REMOVED-CANDIDATE": True}),
        (None, "NullPointerException", {}),
        ("unattached", "Expected to be Follower", {"STORED-LEADER-UNKNOWN": True}),
        ("unattached", "must be in the set of voters", {}),
        ("prospective", "Expected to be Follower", {}),
    ],
)
def test_an_exit_is_known_only_in_its_state_and_with_its_exception(state, reason, expected):
    history = WrittenHistory()
    voters(history, 1, (2, 3), 5)
    if state is not None:
        history.state(1, state, 1, leader=2)
    history.observe("raft-fatal", 1, {"reason": reason}, leader_epoch=1)
    assert triggers(history) == dict.fromkeys(expected, False)
    history.start(1)
    assert triggers(history) == expected


@pytest.mark.parametrize(
    ("address", "is_voter", "is_first", "expected"),
    [("new", False, True, True), ("old", False, True, False), ("new", True, True, False), ("new", False, False, False)],
)
def test_only_an_observer_that_starts_under_a_moved_leader_keeps_its_address(address, is_voter, is_first, expected):
    history = WrittenHistory()
    for one in ("old", address):
        history.observe("raft-voters", 2, {"voters": [], "offset": 0, "own": [2, "2-1", one]}, leader_epoch=1)
    if not is_first:
        history.state(1, "unattached", 1)
    role = {"state": "follower", "leader": 2, "voted": None, "voter": is_voter}
    history.observe("raft-state", 1, role, leader_epoch=1)
    assert triggers(history) == ({"STALE-LEADER-ADDRESS": False} if expected else {})
    history.state(1, "unattached", 2)
    assert all(triggers(history).values())


@pytest.mark.parametrize(
    ("reason", "is_explained"),
    [("while waiting for the controller to acknowledge that we are caught up", True), ("OutOfMemoryError", False)],
)
def test_a_stale_address_explains_only_the_exit_of_a_broker_that_has_not_caught_up(reason, is_explained):
    history = WrittenHistory()
    for one in ("old", "new"):
        history.observe("raft-voters", 2, {"voters": [], "offset": 0, "own": [2, "2-1", one]}, leader_epoch=1)
    history.observe("raft-state", 1, {"state": "follower", "leader": 2, "voted": None, "voter": False}, leader_epoch=1)
    history.observe("node-stopped", 1, {"how": "shutdown", "exit_code": 1, "log_tail": [reason]})
    acts = raft_triggers(History(history.header, history.recorder.events))
    assert acts
    assert any(act.events is not None for act in acts) == is_explained
