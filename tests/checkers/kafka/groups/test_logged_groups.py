"""A group of whole Kafka and the responses to its members, against its coordinator's log."""

from collections.abc import Sequence
from typing import Any

import pytest
from tolerances.tolerance_pairs.offsets import HOME, TappedGroup
from written.partition_history import KEY, TOPIC, TOPIC_ID
from written.tolerated_history import OFFSETS

from fencepost.histories.event import FAULT, OBSERVE

FOLLOWS, TRUE = "GroupFollowsRequests", "GroupResponseIsTrue"
STALE = "CommittedOffsetNeverOverwrittenByStaleGeneration"
SHARE = f"{TOPIC_ID}-0"


def member(epoch: int, assigned: Sequence[str] = (SHARE,), revoking: Sequence[str] = ()) -> dict[str, Any]:
    usual = {"state": "stable", "protocol": "consumer", "instance": None, "topics": [TOPIC], "target": assigned}
    return {**usual, "epoch": epoch, "previous_epoch": epoch - 1, "assigned": assigned, "revoking": revoking}


class Members(TappedGroup):
    """The member m has at most one open request."""

    def reads(self, api: str, generation: int, **fields: Any) -> None:
        value = {"request": 1, "api": api, "member": "m", "instance": None, "generation": generation}
        self.observe("group-request", 1, "g", value | fields)

    def responds(self, error: str | None = None, **fields: Any) -> None:
        self.add(OBSERVE, "group-response", node=1, key="g", value={"request": 1, **fields}, error=error)

    def begins(self, generation: int) -> None:
        value = {"members": {"m": None}, "leader": "m"}
        self.observe("group-generation", 1, "g", value, generation=generation, coordinator_epoch=0)

    def assigns(self, generation: int, share: list[str]) -> None:
        value = {"assignment": {"m": share}}
        self.observe("group-assignment", 1, "g", value, generation=generation, coordinator_epoch=0)

    def stores(self, why: str, sender: str | None = "m", state: str = "Stable", **members: dict[str, Any]) -> None:
        value = {"why": why, "member": sender, "state": state, "partition": HOME, "members": members, "held": None}
        epochs = {"group_epoch": 9, "assignment_epoch": 9, "coordinator_epoch": 0}
        self.observe("consumer-group-changed", 1, "g", value | {"topics": {TOPIC: [TOPIC_ID, 1]}}, **epochs)

    def broken(self) -> list[str]:
        (result,) = self.checked("logged-groups")
        assert result.is_applicable
        return [one.rule for one in result.violations]

    def compared(self, rule: str) -> int:
        return sum(claim.checks(rule).compared for claim in self.checked("logged-groups")[0].claims)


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


@pytest.mark.parametrize(
    ("silent_s", "last", "broken"),
    [
        (51, None, ["SilentMemberRemoved"]),
        (49, None, []),
        (51, "heartbeat", []),
        (51, "removal", []),
        (51, "change of the ISR", []),
        (51, "fault", []),
    ],
)
def test_a_silent_member_is_gone_at_the_end(silent_s: int, last: str | None, broken: list[str]) -> None:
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
    assert history.broken() == broken
