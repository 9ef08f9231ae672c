"""The start and stop of a KRaft process: registration, heartbeats and SIGTERM."""

from itertools import pairwise

import pytest
from model_parts.live_cluster import MS, SECOND, LiveCluster

from fencepost.harness.spec.timing import latencies
from fencepost.histories.event import Event
from fencepost.histories.recorder import Recorder
from fencepost.model.broker.lifecycle import STARTING
from fencepost.model.cluster.kraft_cluster import KRaftCluster
from fencepost.model.cluster.simulated_cluster import ClusterSetup
from fencepost.model.configuration.effective import effective_config
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.composition import Composer
from fencepost.model.protocol.controller import BrokerHeartbeatRequest

#: The values of the campaign profile: a tenth of Kafka's defaults.
HEARTBEAT_US, SESSION_US = 200 * MS, 900 * MS


def stopped(events: list[Event], node: int) -> list[int]:
    return [event.time_us for event in events if event.f == "node-stopped" and event.node == node]


def heartbeats(live: LiveCluster, broker: int, shutting_down: bool) -> list[int]:
    """Return a list that collects the times of a broker's heartbeats."""
    times: list[int] = []
    for controller in live.cluster.controllers:
        node = live.cluster.nodes[controller]
        handle = node.handlers[BrokerHeartbeatRequest]

        def note(request, reply, handle=handle):  # type: ignore[no-untyped-def]
            if request.broker_id == broker and request.want_shut_down == shutting_down:
                times.append(live.cluster.now_us)
            handle(request, reply)

        node.handlers[BrokerHeartbeatRequest] = note
    return times


@pytest.mark.parametrize("combined", [False, True])
def test_the_active_controller_resigns_when_it_is_shut_down(combined: bool) -> None:
    config = effective_config("campaign", {}, 3)
    recorder = Recorder()
    cluster = KRaftCluster(
        ClusterSetup(
            1,
            Shape(clients=0, combined=combined),
            config.kafka,
            config.client,
            latencies("campaign"),
            Composer(),
            recorder,
        )
    )
    cluster.start()
    cluster.run_until(2 * SECOND)
    (old,) = cluster.roles()["active-controller"]
    cluster.shut_down(old)
    cluster.run_until(5 * SECOND)
    (stopped_us,) = stopped(recorder.events, old)
    next_us = next(
        event.time_us for event in recorder.events if event.f == "controller-claimed" and event.time_us > 2 * SECOND
    )
    assert next_us - stopped_us < 50 * MS, "the failover does not wait for a timeout"


def test_a_controlled_shutdown_asks_once_after_50_ms_and_then_with_every_heartbeat() -> None:
    live = LiveCluster()
    live.create_topic(partitions=3)
    times = heartbeats(live, 1, shutting_down=True)
    live.cluster.pause(2)  # the controller waits for it to learn who leads now, until it is fenced
    live.cluster.shut_down(1)
    live.run(SECOND)
    first, *others = [later - earlier for earlier, later in pairwise(times)]
    assert first < 20 * MS
    assert len(others) >= 3
    assert all(HEARTBEAT_US <= pause < HEARTBEAT_US + 20 * MS for pause in others)


def test_a_shutdown_that_is_never_granted_ends_after_five_minutes() -> None:
    live = LiveCluster(broker_session_timeout_ms="60000")
    live.create_topic(partitions=3)
    live.cluster.pause(2)
    begun_us = live.cluster.now_us
    live.cluster.shut_down(1)
    live.run(31 * SECOND)
    (stopped_us,) = stopped(live.recorder.events, 1)
    assert 30 * SECOND <= stopped_us - begun_us < 30.1 * SECOND, "a tenth of five minutes"


def test_without_controlled_shutdown_a_broker_does_not_ask_the_controller() -> None:
    live = LiveCluster(controlled_shutdown_enable="false")
    times = heartbeats(live, 1, shutting_down=True)
    live.cluster.shut_down(1)
    live.run(10 * MS)
    assert not live.cluster.is_running(1)
    assert times == []


def test_a_broker_that_has_not_started_ends_at_once() -> None:
    live = LiveCluster()
    live.cluster.kill(1)
    live.cluster.start_node(1)
    live.cluster.shut_down(1)
    assert live.events("node-stopped")[-1].value == {"how": "kill"}
    live.run(5 * SECOND)
    assert not live.cluster.is_running(1), "the stop was requested"


def test_a_broker_that_cannot_register_in_time_ends_and_is_started_again() -> None:
    live = LiveCluster()
    for controller in live.cluster.controllers:
        live.cluster.kill(controller)
    live.cluster.kill(1)
    begun_us = live.cluster.now_us
    live.cluster.start_node(1)
    live.run(10 * SECOND)
    assert stopped(live.recorder.events, 1)[1:] == [begun_us + 6 * SECOND], "initial.broker.registration.timeout.ms"
    server = live.cluster.nodes[1].broker
    assert server is not None
    assert server.lifecycle.state == STARTING


def test_heartbeats_are_tried_again_after_half_a_session_at_the_latest() -> None:
    live = LiveCluster()
    for controller in live.cluster.controllers:
        live.cluster.kill(controller)
    live.run(20 * SECOND)
    lifecycle = live.cluster.nodes[1].broker.lifecycle
    assert lifecycle._next_backoff_us() == SESSION_US // 2
