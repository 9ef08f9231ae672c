"""The clients of a real cluster, each an application of its own: see `harness.real.trial.Clients`."""

import threading
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from fencepost.harness.real.deadlines import stop_clients
from fencepost.harness.real.kafka.application import Application
from fencepost.harness.real.kafka.connector import Connector
from fencepost.harness.real.kafka.workload import left_to_operators, load, prepared, renamed, with_load
from fencepost.harness.real.spec import TrialSpec
from fencepost.harness.real.wall_clock import WallClock, WallRecorder
from fencepost.harness.simulation.timing import Phases
from fencepost.harness.simulation.workload import Operations, generate_workload, sent_as_configured
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream

#: A machine may be slow: topics are there, and brokers know them, before faults strike and the load begins.
WARM_UP_US = 5_000_000
#: After the faults clients go on for so long before everything is read back.
_QUIET_US = 12_000_000

StartThread = Callable[..., threading.Thread]


@dataclass(frozen=True, slots=True)
class Work:
    """What there is to do.

    trial: the seed, and the faults meanwhile. per_second: operations of the load, of all clients together.
    prefix: what the names of topics and groups begin with. as_configured: producers send as the user's own do.
    """

    trial: TrialSpec
    shape: Shape
    config: EffectiveConfig
    topic_config: dict[str, str]
    per_second: int
    prefix: str = ""
    as_configured: bool = False

    @property
    def times(self) -> Phases:
        """The phases in real time."""
        heal_us = self.trial.duration_us
        final_us = heal_us + _QUIET_US
        return Phases(min(WARM_UP_US, heal_us // 2), heal_us, final_us, final_us)

    @property
    def load_header(self) -> dict[str, Any]:
        """What a history's header says of the load: operations a second, and from when until when."""
        times = self.times
        return {"load": {"rate": self.per_second, "begin_us": times.faults_us, "end_us": times.heal_us}}

    def operations(self) -> list[Operations]:
        """Of each client, drawn from the seed."""
        times, config, clients = self.times, self.config, self.shape.clients
        drawn = generate_workload(
            Stream(self.trial.seed, "workload"), self.shape, config.kafka, config.client, times, self.topic_config)
        if self.as_configured:
            drawn = sent_as_configured(drawn, config.producer)
        drawn = prepared(left_to_operators(drawn, self.trial.faults, times), clients, times)
        return [self._of(index, [one for one in drawn if one["client"] == index]) for index in range(clients)]

    def _of(self, index: int, drawn: Operations) -> Operations:
        if self.per_second:
            pause_us = 1_000_000 * self.shape.clients // self.per_second
            drawn = with_load(drawn, load(
                self.trial.seed, index, pause_us, self.config.producer, self.times.faults_us, self.trial.duration_us))
        return renamed(drawn, self.prefix) if self.prefix else drawn


class KafkaClients:
    """All clients of a trial.

    start_threads: for each client what starts a thread where it lives. afterwards: called once they have ended.
    """

    def __init__(
        self, work: Work, connector: Connector, clock: WallClock, recorder: WallRecorder,
        start_threads: Sequence[StartThread], afterwards: Callable[[], None] | None = None,
    ) -> None:
        clients = len(start_threads)
        self._operations = work.operations()
        self._afterwards = afterwards
        self._start_threads = start_threads
        self._stopping = threading.Event()
        self._applications = [
            Application(index, clients, connector, clock, recorder, self._stopping, work.prefix)
            for index in range(clients)]
        self._threads: list[threading.Thread] = []
        self._failures: dict[int, Exception] = {}

    def prepare(self) -> None:
        """Nothing: the first operations create the topics."""

    def start(self) -> None:
        """See `trial.Clients`."""
        for number, start in enumerate(self._start_threads):
            self._threads.append(start(self._live, number))

    def begin_recovery(self) -> None:
        """Nothing: their operations have times."""

    @property
    def have_ended(self) -> bool:
        """See `trial.Clients`."""
        return not any(thread.is_alive() for thread in self._threads)

    def stop(self, limit_s: float) -> list[str]:
        """See `trial.Clients`."""
        self._stopping.set()
        return stop_clients(self._threads, self._failures.get, limit_s)

    def afterwards(self) -> None:
        """See `trial.Clients`."""
        if self._afterwards is not None:
            self._afterwards()

    def _live(self, number: int) -> None:
        try:
            with closing(self._applications[number]) as application:
                application.work_through(self._operations[number])
        except Exception as failure:
            self._failures[number] = failure
