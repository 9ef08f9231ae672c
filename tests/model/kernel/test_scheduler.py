"""The scheduler keeps its order although distant timeouts wait outside the heap."""

import pytest

from fencepost.histories.recorder import Recorder
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.simulation import Latencies, Simulation


class _Silent(Node):
    """A node that accepts requests and never responds."""

    def on_start(self) -> None:
        self.handlers[str] = lambda request, reply: None


@pytest.mark.parametrize("step_us", [1_000, 70_000, 10_000_000])
@pytest.mark.parametrize("timeout_us", [5_000, 100_000, 100_001, 3_000_000])
def test_a_timeout_runs_between_the_timers_of_its_time(timeout_us: int, step_us: int) -> None:
    simulation = Simulation(1, Latencies(), Recorder())
    network, scheduler = Network(simulation), simulation.scheduler
    client, server = _Silent(1, "client", simulation, network), _Silent(2, "server", simulation, network)
    client.start()
    server.start()
    ran: list[tuple[int, object]] = []

    def note(what: object) -> None:
        ran.append((scheduler.now_us, what))

    client.schedule(timeout_us, note, "before")
    client.request(2, "channel", "request", timeout_us, note)
    client.schedule(timeout_us, note, "after")
    for end_us in range(step_us, timeout_us + step_us, step_us):
        scheduler.run_until(end_us)
        assert scheduler.now_us == end_us
    assert ran == [(timeout_us, "before"), (timeout_us, None), (timeout_us, "after")]
