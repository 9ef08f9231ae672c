"""A lost JoinGroup excuses only the timeouts of its own member, and only until the join times out."""

import pytest
from checked_history import broken_rules
from written_history import WrittenHistory
from written_metadata import partition, topic

from fencepost.checkers.kafka.refusals.checker import FalseRefusals
from fencepost.histories.event import INFO, INVOKE
from fencepost.histories.vocabulary import OBSERVATIONS

SECOND = 1_000_000
POLLER, OTHER = 1001, 1002


@pytest.mark.parametrize(
    ("silent", "polls", "rules"), [(POLLER, 3, []), (OTHER, 3, ["NoLastingFailure"]), (POLLER, 8, ["NoLastingFailure"])]
)
@pytest.mark.parametrize("sign", ["first operation", "no heartbeats", "request"])
def test_polls_may_time_out_while_their_own_join_is_lost(sign: str, silent: int, polls: int, rules: list[str]) -> None:
    history = WrittenHistory(
        clients=[POLLER, OTHER],
        observations=list(OBSERVATIONS),
        scheduled_operations=1,
        recovery_us={"clients": SECOND},
        properties={"max.poll.interval.ms": "4000", "offsets.topic.num.partitions": "1"},
    )
    history.observe("controller-claimed", 1, {}, controller_epoch=1)
    history.applied(1, 2, "image", (0, *topic("__consumer_offsets", "id")), (1, *partition("id")))
    history.observe("coordinator-loaded", 11, {}, "__consumer_offsets-0", coordinator_epoch=0)
    history.now_us += SECOND
    if sign == "request":
        history.observe("group-heartbeats", silent, {"member": "m", "sending": True}, "g")
        history.observe("group-request", 12, {"request": 1, "api": "join", "member": "m", "instance": None}, "g")
    elif sign == "first operation":
        history.client(INVOKE, "subscribe", "g", {"topics": []}, process=100 + silent - POLLER)
    else:
        history.observe("group-heartbeats", silent, {"member": "m", "sending": False}, "g")
    history.fault("heal", {"quiet_us": 0, "outside": []})
    history.fault("recovered", None)
    history.now_us += SECOND // 2
    for number in range(polls):
        history.client(INVOKE, "poll", None, {"group": "g"}, process=2 * number)
        history.client(INFO, "poll", None, {"group": "g"}, 2 * number, "TIMED_OUT", history.now_us + SECOND)
    history.fault("quiet-end", {"nodes": {}})
    assert broken_rules(history.header, history.recorder.events, FalseRefusals) == rules
