"""Idle long polls cost no events, and have the same effect as if every round had been simulated."""

from collections.abc import Callable
from typing import Any

import pytest

from fencepost.histories.recorder import Recorder
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.long_poll import IdlePoll
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.simulation import Latencies, Simulation

WAIT_US, TIMEOUT_US, LATENCY_US = 50_000, 300_000, 100
ROUND_US = WAIT_US + 2 * LATENCY_US
#: The arrival time of the first request, after the handshake.
FIRST_US = 3 * LATENCY_US


class Poll:
    """The request that the client sends in every round."""


class Poller(Node):
    """Polls node 2 in a loop."""

    def on_start(self) -> None:
        self.answers: list[tuple[Any, int]] = []
        self.answered_us: list[int] = []
        self.poll()

    def poll(self) -> None:
        self.request(2, "poll", Poll(), TIMEOUT_US, self._on_answer, on_idle_end=self.answered_us.append)

    def _on_answer(self, response: Any) -> None:
        self.answers.append((response, self.now_us))
        if response is not None:
            self.poll()


class Polled(Node):
    """Responds when it has data, or with an empty response after a wait."""

    def on_start(self) -> None:
        self.handlers[Poll] = self._handle
        self.idle_poll: IdlePoll | None = None
        self.woken: list[tuple[int, int]] = []

    def _handle(self, request: Poll, reply: Reply) -> None:
        self.reply = reply
        self.idle_poll = reply.go_idle(WAIT_US, self._on_wake)
        if self.idle_poll is None:
            self.schedule(WAIT_US, reply.send, "nothing")

    def _on_wake(self, arrived_us: int, left_us: int) -> None:
        self.idle_poll = None
        self.woken.append((arrived_us, left_us))
        self.schedule(left_us, self.reply.send, "nothing")

    def publish(self) -> int:
        """Respond with data. Return the arrival time of the last request."""
        assert self.idle_poll is not None
        arrived_us = self.idle_poll.end()
        self.idle_poll = None
        self.reply.send("news")
        return arrived_us


def pair() -> tuple[Simulation, Network, Poller, Polled]:
    simulation = Simulation(1, Latencies(link_latency_us=LATENCY_US, jitter=False), Recorder())
    network = Network(simulation)
    polled, poller = Polled(2, "polled", simulation, network), Poller(1, "poller", simulation, network)
    polled.start()
    poller.start()
    return simulation, network, poller, polled


def test_an_idle_poll_costs_no_event_and_new_data_is_sent_at_once() -> None:
    simulation, _, poller, polled = pair()
    simulation.scheduler.run_until(10_000)
    before = simulation.scheduler.events
    simulation.scheduler.run_until(60_000_000)
    assert simulation.scheduler.events == before
    arrived_us = polled.publish()
    assert 60_000_000 - ROUND_US < arrived_us <= 60_000_000
    assert (arrived_us - FIRST_US) % ROUND_US == 0
    simulation.scheduler.run_until(60_001_000)
    assert poller.answers == [("news", 60_000_000 + LATENCY_US)]
    assert poller.answered_us == [arrived_us - LATENCY_US]


def test_a_client_that_would_not_repeat_its_request_is_answered_in_time() -> None:
    simulation, _, poller, _ = pair()
    poller.kill()
    poller.start()
    poller.request(2, "once", Poll(), TIMEOUT_US, lambda response: poller.answers.append((response, poller.now_us)))
    simulation.scheduler.run_until(60_000)
    assert poller.answers == [("nothing", FIRST_US + WAIT_US + LATENCY_US)]


def test_a_request_that_is_outdated_on_its_way_does_not_become_idle() -> None:
    simulation, network, poller, _ = pair()
    network.wake(poller, 2, "poll")
    simulation.scheduler.run_until(60_000)
    assert poller.answers == [("nothing", FIRST_US + WAIT_US + LATENCY_US)]


FAULTS: dict[str, Callable[[Network, Poller, Polled], None]] = {
    "a cut": lambda network, poller, polled: network.links.cut(1, 2),
    "a slow link": lambda network, poller, polled: network.links.slow_down(2, 1, 5_000),
    "a lossy link": lambda network, poller, polled: network.links.lose(1, 2, 100),
    "a stuck reader": lambda network, poller, polled: network.hold(1, 2),
    "a paused client": lambda network, poller, polled: poller.pause(),
    "a paused server": lambda network, poller, polled: polled.pause(),
    "a slow server": lambda network, poller, polled: polled.slow_down(5_000),
    "a dead client": lambda network, poller, polled: poller.kill(),
    "a client without power": lambda network, poller, polled: poller.power_off(),
    "a clock that jumps": lambda network, poller, polled: polled.move_clock(1_000_000),
    "another request to come": lambda network, poller, polled: network.wake(poller, 2, "poll"),
}


@pytest.mark.parametrize("fault", FAULTS.values(), ids=FAULTS)
def test_any_change_first_wakes_the_idle_poll(fault: Callable[[Network, Poller, Polled], None]) -> None:
    simulation, network, poller, polled = pair()
    now_us = FIRST_US + 3 * ROUND_US + 20_000
    simulation.scheduler.run_until(now_us)
    fault(network, poller, polled)
    assert polled.woken == [(now_us - 20_000, WAIT_US - 20_000)]
    assert not network.links.idle_polls


def test_a_cut_is_noticed_by_the_client_when_its_request_has_had_no_answer_in_time() -> None:
    simulation, network, poller, _ = pair()
    arrived_us = FIRST_US + 3 * ROUND_US
    simulation.scheduler.run_until(arrived_us + 20_000)
    network.links.cut(2, 1)
    simulation.scheduler.run_until(1_000_000)
    assert poller.answers == [(None, arrived_us - FIRST_US + TIMEOUT_US)], "as long after it as the first time"


def test_no_poll_becomes_idle_during_a_link_or_process_fault() -> None:
    simulation, network, poller, polled = pair()
    network.links.slow_down(1, 2, 5_000)
    simulation.scheduler.run_until(1_000_000)
    assert polled.idle_poll is None
    assert {answer for answer, _ in poller.answers} == {"nothing"}
    network.links.heal()
    simulation.scheduler.run_until(2_000_000)
    assert polled.idle_poll is not None
