"""The consumer protocol assigns partitions by topic id."""

import pytest
from written.partition_history import KEY, TOPIC, TOPIC_ID
from written.tolerated_history import SECOND, Cluster, checked


@pytest.mark.parametrize(("later_id", "broken"), [("new", []), (TOPIC_ID, ["NoDoubleClientAssignment"])])
def test_two_members_own_one_name_only_in_two_topics(later_id: str, broken: list[str]) -> None:
    history = Cluster(reports_rebalances=True, recovery_us={"clients": SECOND})
    history.recreates()
    for member, topic_id in (("a", TOPIC_ID), ("b", later_id)):
        history.observe(
            "member-epoch-sent",
            1,
            "billing",
            {"member": member, "partition": "", "end_offset": 0},
            coordinator_epoch=0,
            member_epoch=1,
        )
        gain = {"consumer": member, "member": member, "how": "assigned", "partitions": [KEY]}
        history.observe("consumer-rebalanced", 1001, "billing", {**gain, "topic_ids": {TOPIC: topic_id}}, generation=1)
    results = checked(history.header, history.events, "ownership")
    assert [violation.rule for result in results for violation in result.violations] == broken
