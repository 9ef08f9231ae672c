"""A broker resends its requests to the active controller when the responses are lost."""

from model_parts.live_cluster import MS, SECOND, LiveCluster

from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest

CREATE = AdminRequest("create-topic", {"name": "orders", "partitions": 1, "replication_factor": 3, "configs": {}})


def active_controller(live: LiveCluster) -> int:
    (controller,) = live.cluster.roles()["active-controller"]
    return controller


def test_a_creation_whose_answer_is_lost_succeeds_and_is_answered_topic_already_exists() -> None:
    live = LiveCluster()
    controller = active_controller(live)
    live.create_topic("payments")  # the channel is open
    live.cluster.cut(controller, 1)
    live.cluster.schedule(100 * MS, live.cluster.reset_connections, 1, controller)
    live.cluster.schedule(100 * MS, live.cluster.uncut, controller, 1)
    assert live.ask(1, CREATE).error == errors.TOPIC_ALREADY_EXISTS
    assert live.cluster.partitions() == ["orders-0", "payments-0"]


def test_a_request_is_resent_after_a_controller_failover() -> None:
    live = LiveCluster()
    old = active_controller(live)
    live.cluster.kill(old)
    assert live.ask(1, CREATE).error is None
    assert active_controller(live) != old


def test_a_channel_stays_with_a_silent_controller_until_its_request_times_out() -> None:
    """This holds even if the broker's observer has long known another active controller."""
    live = LiveCluster(broker_session_timeout_ms="3000")
    old = active_controller(live)
    live.cluster.pause(old)
    begun_us = live.cluster.now_us
    assert live.ask(1, CREATE, 8 * SECOND).error is None
    waited_us = live.cluster.now_us - begun_us
    assert 3 * SECOND <= waited_us < 3.5 * SECOND, "controller.socket.timeout.ms"


def test_without_a_controller_the_request_times_out_in_the_end() -> None:
    live = LiveCluster()
    for controller in live.cluster.controllers:
        live.cluster.kill(controller)
    begun_us = live.cluster.now_us
    assert live.ask(1, CREATE, 10 * SECOND).error == errors.REQUEST_TIMED_OUT
    assert 6 * SECOND <= live.cluster.now_us - begun_us < 7 * SECOND
