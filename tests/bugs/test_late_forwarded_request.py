"""LATE-FORWARDED-REQUEST: a request that its sender has abandoned arrives after a network partition heals."""

import pytest
from live_cluster import HAND_ID, MS, SECOND, LiveCluster

from fencepost.model.protocol.controller import AdminRequest, EnvelopeRequest


def deletion(topic: str) -> EnvelopeRequest:
    return EnvelopeRequest(1, AdminRequest("delete-topic", {"name": topic}))


@pytest.mark.parametrize(("bugs", "topics"), [((), ["orders"]), (("LATE-FORWARDED-REQUEST",), [])])
def test_an_abandoned_request_is_executed_only_with_the_bug(bugs: tuple[str, ...], topics: list[str]) -> None:
    live = LiveCluster(bugs)
    live.create_topic()
    (controller,) = live.cluster.roles()["active-controller"]
    assert live.ask(controller, deletion("nothing")).error is not None
    live.cluster.cut(HAND_ID, controller)
    assert live.ask(controller, deletion("orders"), 100 * MS) is None
    live.cluster.uncut(HAND_ID, controller)
    live.run(SECOND)
    assert sorted(live.cluster.running_brokers()[1].image.topic_names.values()) == topics
