"""The four measurements. Each acts on one benchmark cluster and returns figures in virtual microseconds."""

from collections.abc import Callable
from typing import Any

from fencepost.harness.tools.advice.compare import assumptions
from fencepost.harness.tools.advice.compare.benchmark import Benchmark
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event

#: A measurement's figures by name, in microseconds.
Figures = dict[str, int]

#: How many topics are created and deleted.
_TOPICS = 5


class _NewLeaders:
    """Waits for new leaders of a broker's partitions.

    last_us: the time of the latest takeover, or None.
    """

    def __init__(self, benchmark: Benchmark, broker_id: int) -> None:
        self._orphans = dict.fromkeys(benchmark.led_by(broker_id))
        self._broker_id = broker_id
        self.last_us: int | None = None
        benchmark.recorder.listeners[ev.LeaderStart] = self._on_leader

    def _on_leader(self, event: ev.LeaderStart) -> None:
        if event.node != self._broker_id and event.key in self._orphans:
            del self._orphans[event.key]
            self.last_us = event.time_us

    @property
    def complete(self) -> bool:
        """Whether every partition has a new leader."""
        return not self._orphans


class _First:
    """Records the time of the first observation of a kind that `matches` accepts.

    at_us: None until then.
    """

    def __init__[E: Event](self, benchmark: Benchmark, kind: type[E], matches: Callable[[E], bool]) -> None:
        self._matches = matches
        self.at_us: int | None = None
        benchmark.recorder.listeners[kind] = self._on_observation

    def _on_observation(self, event: Any) -> None:
        if self.at_us is None and self._matches(event):
            self.at_us = event.time_us


def failover(benchmark: Benchmark) -> Figures:
    """Kill the active controller, which is also a broker.

    elected: another controller is active.
    first_change: a topic creation, which an admin client keeps retrying, is acknowledged.
    last_writable: the last partition that the dead broker led has a new leader.
    reload: the time that the first controller needed from its election until it was ready, with all brokers up. It is 0
    with KRaft, which reloads nothing.
    """
    (controller,) = benchmark.controllers()
    reload_us = benchmark.reload_us
    elected = _First(benchmark, ev.ControllerClaimed, lambda event: event.node != controller)
    new_leaders = _NewLeaders(benchmark, controller)
    asked, crashed_us = benchmark.bystander(), benchmark.now_us
    benchmark.cluster.kill(controller)
    benchmark.probe.administer(asked, "create-topic", lambda attempt: _topic(f"probe-{attempt}", partitions=1))
    benchmark.wait_for(lambda: new_leaders.complete and benchmark.probe.answered_us is not None)
    figures = _since(
        crashed_us, elected=elected.at_us, first_change=benchmark.probe.answered_us, last_writable=new_leaders.last_us
    )
    return {**figures, "reload": reload_us}


def topic_create(benchmark: Benchmark) -> Figures:
    """Create and delete topics of ten partitions.

    create, delete: the mean time from request to response.
    """
    asked = benchmark.bystander()
    total_us = {"create": 0, "delete": 0}
    for number in range(_TOPICS):
        topic = _topic(f"probe-{number}", assumptions.PARTITIONS_PER_TOPIC)
        for what, operation, arguments in (
            ("create", "create-topic", topic),
            ("delete", "delete-topic", {"name": topic["name"]}),
        ):
            total_us[what] += _administer(benchmark, asked, operation, arguments)
    return {what: spent_us // _TOPICS for what, spent_us in total_us.items()}


def broker_crash(benchmark: Benchmark) -> Figures:
    """Kill a broker that is not a controller.

    detected: the controller has noticed; with KRaft, it has also computed the resulting changes.
    recovered: the last partition that the broker led has a new leader.
    """
    victim = benchmark.bystander()
    detected = _detection(benchmark, victim)
    new_leaders = _NewLeaders(benchmark, victim)
    crashed_us = benchmark.now_us
    benchmark.cluster.kill(victim)
    benchmark.wait_for(lambda: new_leaders.complete and detected.at_us is not None)
    return _since(crashed_us, detected=detected.at_us, recovered=new_leaders.last_us)


def controlled_shutdown(benchmark: Benchmark) -> Figures:
    """Shut down a broker that is not a controller.

    moved: the last partition that it led has a new leader.
    ended: its process has stopped.
    """
    leaver = benchmark.bystander()
    ended = _First(benchmark, ev.NodeStopped, lambda event: event.node == leaver)
    new_leaders = _NewLeaders(benchmark, leaver)
    asked_us = benchmark.now_us
    benchmark.cluster.shut_down(leaver)
    benchmark.wait_for(lambda: new_leaders.complete and ended.at_us is not None)
    return _since(asked_us, moved=new_leaders.last_us, ended=ended.at_us)


def _detection(benchmark: Benchmark, victim: int) -> _First:
    """Watch for the controller to notice the dead broker: it reads a broker list without it, or decides to fence it."""
    if benchmark.mode == "zk":
        return _First(benchmark, ev.BrokerList, lambda event: victim in event.dead)
    changes = ("PartitionChangeRecord", "BrokerRegistrationChangeRecord")
    return _First(benchmark, ev.MetadataWrite, lambda event: any(kind in changes for kind, _ in event.records))


def _administer(benchmark: Benchmark, broker_id: int, operation: str, arguments: dict[str, Any]) -> int:
    """Perform one admin operation, and return its duration in microseconds."""
    asked_us = benchmark.now_us
    benchmark.probe.administer(broker_id, operation, lambda attempt: arguments)
    benchmark.wait_for(lambda: benchmark.probe.answered_us is not None)
    assert benchmark.probe.answered_us is not None
    return benchmark.probe.answered_us - asked_us


def _topic(name: str, partitions: int) -> dict[str, Any]:
    return {"name": name, "partitions": partitions, "replication_factor": assumptions.REPLICATION_FACTOR, "configs": {}}


def _since(start_us: int, **moments: int | None) -> Figures:
    """Return the durations since `start_us`. An event that never came, because the broker led nothing, counts as 0."""
    return {name: 0 if moment is None else moment - start_us for name, moment in moments.items()}


MEASUREMENTS: dict[str, Callable[[Benchmark], Figures]] = {
    "failover": failover,
    "topic-create": topic_create,
    "broker-crash": broker_crash,
    "controlled-shutdown": controlled_shutdown,
}
