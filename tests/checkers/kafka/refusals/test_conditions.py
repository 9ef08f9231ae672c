"""A condition explains the refusal of the request that meets it, and not the later refusals of its group."""

from typing import Any

import pytest
from written.late_history import LIST, POLL, Recovered
from written.partition_history import FAIL, INFO, INVOKE, TOPIC
from written.tolerated_history import SECOND

LIMITS = {"group.min.session.timeout.ms": "1000", "group.max.session.timeout.ms": "9000"}
OLD, OWN = {"member": "a", "instance": "i"}, {"member": "b", "instance": "i"}


def is_explained(error: str, requests: list[dict[str, Any]]) -> bool:
    """Whether a poll may fail after these requests, of which the last one got the error."""
    history = Recovered(properties={"offsets.topic.num.partitions": "1", **LIMITS})
    for number, request in enumerate(requests):
        history.observe("group-request", 1, "g", {"request": number, "api": "join", **OWN, **request})
    history.observe("group-response", 1, "g", {"request": len(requests) - 1})
    history.events[-1] = history.events[-1]._replace(error=error)
    history.fails(POLL, error)
    return not history.broken()


@pytest.mark.parametrize(
    ("error", "wrong", "right"),
    [
        ("INVALID_SESSION_TIMEOUT", {"session_timeout_us": 10 * SECOND}, {"session_timeout_us": 9 * SECOND}),
        ("UNSUPPORTED_ASSIGNOR", {"assignor": "mine"}, {"assignor": "range"}),
    ],
)
def test_only_the_refused_request_explains_its_error(error: str, wrong: dict[str, Any], right: dict[str, Any]) -> None:
    assert is_explained(error, [right, wrong])
    assert not is_explained(error, [wrong, right])


def test_only_a_successor_fences_a_static_member() -> None:
    assert is_explained("FENCED_INSTANCE_ID", [OLD, OWN, OLD])
    assert not is_explained("FENCED_INSTANCE_ID", [OLD, OWN, OWN])


def idle(history: Recovered, seconds: int) -> None:
    history.succeeds(LIST)
    history.wait(seconds)


@pytest.mark.parametrize("waited_s", [0, 1])
@pytest.mark.parametrize(
    ("f", "key", "value", "error"),
    [
        ("create-topic", "new", {}, "TOPIC_ALREADY_EXISTS"),
        ("create-partitions", TOPIC, {"count": 4}, "INVALID_PARTITIONS"),
    ],
)
def test_an_unanswered_request_explains_a_refusal_only_until_its_effect_would_show(
    f: str, key: str, value: dict[str, Any], error: str, waited_s: int
) -> None:
    history = Recovered()
    history.asks(f, key, value, INFO, value)
    idle(history, waited_s)
    history.add(INVOKE, f, process=0, key=key, value=value)
    history.add(FAIL, f, process=0, key=key, value=value, error=error)
    assert history.broken() == ["NoFalseRefusal"] * waited_s


@pytest.mark.parametrize("waited_s", [0, 1])
def test_a_change_of_role_explains_a_misdirected_voter_change_only_until_it_has_spread(waited_s: int) -> None:
    history = Recovered()
    history.observe("raft-state", 101, None, {"state": "resigned"}, leader_epoch=1)
    idle(history, waited_s)
    history.fails(("remove-controller", "103", {}), "NOT_LEADER_OR_FOLLOWER")
    assert history.broken() == ["NoFalseRefusal"] * waited_s


@pytest.mark.parametrize(("assignor", "is_wrong"), [("range", True), ("sticky", False), (None, False)])
def test_only_an_assignor_that_is_not_configured_is_unsupported(assignor, is_wrong):
    history = Recovered()
    request = {"request": 1, "api": "consumer-heartbeat", "member": "m", "instance": None, "assignor": assignor}
    history.observe("group-request", 1, "g", request)
    history.fails(POLL, "UNSUPPORTED_ASSIGNOR")
    assert history.broken() == ["NoFalseRefusal"] * is_wrong


@pytest.mark.parametrize(("earlier", "is_wrong"), [(2, True), (4, False)])
def test_only_a_request_for_as_many_partitions_explains_that_a_topic_has_them(earlier, is_wrong):
    history = Recovered()
    history.succeeds(("create-partitions", "orders", {"count": earlier}))
    history.fails(("create-partitions", "orders", {"count": 4}), "INVALID_PARTITIONS")
    assert history.broken() == ["NoFalseRefusal"] * is_wrong


def test_an_excused_error_is_not_counted_as_checked():
    history = Recovered()
    history.fails(POLL, "REBALANCE_IN_PROGRESS")
    (result,) = history.checked()
    assert "NoFalseRefusal" not in result.compared
    assert result.unchecked == {("NoFalseRefusal", "left-to-other-rule"): 1}
