"""A group of whole Kafka and the responses to its members, against its coordinator's log."""

from typing import Any

import pytest
from written.logged_group import SHARE, Members, member
from written.partition_history import KEY

from fencepost.histories.event import FAULT

FOLLOWS, TRUE = "GroupFollowsRequests", "GroupResponseIsTrue"
STALE = "CommittedOffsetNeverOverwrittenByStaleGeneration"


@pytest.mark.parametrize(("generation", "share", "broken"), [(3, [KEY], []), (3, [], [FOLLOWS]), (2, [KEY], [FOLLOWS])])
def test_a_stored_assignment_was_sent_in_its_generation(generation: int, share: list[str], broken: list[str]) -> None:
    history = Members()
    history.begins(3)
    history.reads("sync", generation, assignment={"m": [KEY]})
    history.assigns(3, share)
    assert history.broken() == broken


@pytest.mark.parametrize(("given", "broken"), [([KEY], []), ([], [TRUE])])
def test_a_sync_returns_the_stored_share(given: list[str], broken: list[str]) -> None:
    history = Members()
    history.begins(3)
    history.reads("sync", 3, assignment={"m": [KEY]})
    history.assigns(3, [KEY])
    history.responds(assignment=given)
    assert history.broken() == broken


@pytest.mark.parametrize(
    ("is_read_first", "error", "broken"), [(True, None, []), (False, "ILLEGAL_GENERATION", []), (False, None, [TRUE])]
)
def test_a_heartbeat_of_an_old_generation_is_refused(is_read_first: bool, error: str | None, broken: list[str]) -> None:
    history = Members()
    history.begins(3)
    steps = [lambda: history.reads("heartbeat", 3), lambda: history.begins(4)]
    for step in steps if is_read_first else reversed(steps):
        step()
    history.responds(error)
    assert history.broken() == broken


@pytest.mark.parametrize(("owned", "broken"), [([], []), ([KEY], [FOLLOWS]), (None, [FOLLOWS])])
def test_a_member_keeps_a_partition_until_it_gives_it_up(owned: list[str] | None, broken: list[str]) -> None:
    history = Members()
    history.stores("creation", m=member(2, [], [SHARE]))
    history.reads("consumer-heartbeat", 2, owned=owned)
    history.stores("write", m=member(3, []))
    assert history.broken() == broken


@pytest.mark.parametrize(("why", "broken", "compared"), [("write", [FOLLOWS], 1), ("load", [], 0)])
def test_only_a_write_is_compared_with_the_state_before_it(why: str, broken: list[str], compared: int) -> None:
    history = Members()
    history.stores("creation", m=member(2))
    history.stores(why, None, m=member(3))
    assert (history.broken(), history.compared(FOLLOWS)) == (broken, compared)


@pytest.mark.parametrize(
    ("asked", "response", "broken"),
    [
        ({}, {}, []),
        ({}, {"assignment": [SHARE]}, []),
        ({"generation": 4, "owned": [SHARE]}, {}, []),
        ({"generation": 3, "owned": [SHARE]}, {}, [TRUE]),
        ({"member": "other"}, {}, [TRUE]),
        ({"topics": ["audit"]}, {}, [TRUE]),
        ({}, {"generation": 6}, [TRUE]),
        ({}, {"assignment": []}, [TRUE]),
    ],
)
def test_a_heartbeat_gets_what_the_log_has(asked: dict[str, Any], response: dict[str, Any], broken: list[str]) -> None:
    history = Members()
    history.stores("creation", m=member(5))
    history.reads("consumer-heartbeat", **{"generation": 5} | asked)
    history.responds(**{"generation": 5} | response)
    assert history.broken() == broken


@pytest.mark.parametrize(("is_stored", "broken"), [(True, []), (False, [TRUE])])
def test_an_accepted_leave_is_in_the_log(is_stored: bool, broken: list[str]) -> None:
    history = Members()
    history.stores("creation", m=member(5))
    history.reads("consumer-heartbeat", -1)
    if is_stored:
        history.stores("write", None)
    history.responds()
    assert history.broken() == broken


@pytest.mark.parametrize(("members", "broken"), [({}, []), ({"m": member(5)}, [STALE])])
def test_only_an_empty_group_takes_a_commit_without_an_epoch(members: dict[str, Any], broken: list[str]) -> None:
    history = Members()
    history.stores("load", None, **members)
    history.accepts(7)
    assert history.broken() == broken


@pytest.mark.parametrize(("is_asked_first", "broken"), [(True, []), (False, [TRUE])])
def test_only_a_request_from_before_a_downgrade_may_get_the_earlier_state(
    is_asked_first: bool, broken: list[str]
) -> None:
    history = Members()
    history.stores("creation", m=member(3))
    if is_asked_first:
        history.reads("consumer-heartbeat", 3)
    history.stores("downgrade", None, "Dead", m=member(3))
    history.stores("creation", m=member(5))
    if not is_asked_first:
        history.reads("consumer-heartbeat", 3)
    history.responds(member="m", generation=3)
    assert history.broken() == broken


@pytest.mark.parametrize(("is_downgraded", "broken"), [(True, []), (False, [TRUE])])
def test_a_downgrade_shows_a_leave(is_downgraded: bool, broken: list[str]) -> None:
    history = Members()
    history.stores("creation", m=member(3))
    history.reads("consumer-heartbeat", -1)
    if is_downgraded:
        history.stores("downgrade", None, "Dead", m=member(3))
    history.responds(member="m", generation=-1)
    assert history.broken() == broken


@pytest.mark.parametrize("api", ["commit", "consumer-heartbeat"])
@pytest.mark.parametrize("cause", [None, "stranger", "removal", "fault"])
def test_a_member_is_unknown_only_if_the_log_lacks_it_soon(api: str, cause: str | None) -> None:
    history = Members()
    history.stores("load", m=member(1))
    history.observe("broker-polled", 1, None, {})
    history.wait(300)
    if cause == "fault":
        history.add(FAULT, "pause", node=1, value={"nodes": [1], "duration_us": 1_000_000})
    history.reads(api, 1, member="other" if cause == "stranger" else "m")
    history.responds("UNKNOWN_MEMBER_ID")
    if cause == "removal":
        history.stores("write", None)
    history.add(FAULT, "quiet-end", value={"nodes": {}})
    history.wait(10)
    assert history.broken() == ([] if cause else ["GroupResponseIsTrue"])
