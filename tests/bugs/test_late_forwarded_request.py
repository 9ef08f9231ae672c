"""LATE-FORWARDED-REQUEST: a request on a stalled connection arrives after its sender has closed that."""

import pytest
from model_parts.live_cluster import HAND_ID, MS, SECOND, LiveCluster

from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest, EnvelopeRequest


def deletion(topic: str) -> EnvelopeRequest:
    return EnvelopeRequest(1, AdminRequest("delete-topic", {"name": topic}))


@pytest.mark.parametrize(
    ("bugs", "is_overtaken", "topics"),
    [((), True, ["orders"]), (("LATE-FORWARDED-REQUEST",), True, []), ((), False, [])],
)
def test_a_late_request_is_refused_only_if_the_controller_has_seen_a_newer_connection(
    bugs: tuple[str, ...], is_overtaken: bool, topics: list[str]
) -> None:
    live = LiveCluster(bugs)
    live.create_topic()
    (controller,) = live.cluster.roles()["active-controller"]
    assert live.ask(controller, deletion("nothing")).error is not None
    live.cluster.network.hold(HAND_ID, controller)
    assert live.ask(controller, deletion("orders"), 100 * MS) is None
    if is_overtaken:
        assert live.ask(controller, deletion("nothing")).error is not None
    live.cluster.network.release(HAND_ID, controller)
    live.run(SECOND)
    assert sorted(live.cluster.running_brokers()[1].image.topic_names.values()) == topics


def test_a_controller_that_is_elected_again_closes_older_connections() -> None:
    live = LiveCluster()
    (controller,) = live.cluster.roles()["active-controller"]
    assert live.ask(controller, deletion("nothing")).error == errors.UNKNOWN_TOPIC_OR_PARTITION
    for _ in range(20):
        (active,) = live.cluster.roles()["active-controller"]
        for act in (live.cluster.pause, live.cluster.resume):
            act(active)
            live.run(SECOND)
        if live.cluster.roles()["active-controller"] == [controller]:
            break
    assert live.ask(controller, deletion("nothing")) is None
    assert live.ask(controller, deletion("nothing")).error == errors.UNKNOWN_TOPIC_OR_PARTITION
