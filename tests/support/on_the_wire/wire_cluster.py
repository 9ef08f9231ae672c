"""A cluster for real clients without sockets: a test sends bytes and advances virtual time."""

import itertools
from dataclasses import replace
from typing import Any

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.settlement import conclude
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.harness.wire.spec import Topic, WireSpec, wire_spec
from fencepost.histories.header import Header
from fencepost.model.configuration.known import KAFKA_VERSION
from on_the_wire.wire_messages import request_frame, response_data

NOW_MS = 1_700_000_000_000
_STEP_US = 2_000


def without_release(spec: WireSpec) -> WireSpec:
    """Return the spec as in a recording that names no release. Its brokers take all versions of requests."""
    properties = {name: value for name, value in spec.run.properties.items() if name != KAFKA_VERSION}
    return replace(spec, run=replace(spec.run, properties=properties))


class WireCluster:
    """By default it has three brokers and the topic `orders` with one partition."""

    def __init__(self, spec: WireSpec | None = None) -> None:
        self.execution = execution = WireExecution(spec or wire_spec(1, topics=[Topic("orders", 1)]))
        self.output: list[tuple[int, bytes | None]] = []
        execution.gateway.output = self.output
        self._numbers = itertools.count(1)
        execution.take(Kind.CLOCK, data=NOW_MS)
        for instance, broker_id in itertools.product(range(len(execution.hosts)), execution.cluster.brokers):
            execution.take(Kind.ADDRESS, data=[instance, broker_id, "test", 100 * instance + broker_id])

    def leader(self, partition: str = "orders-0") -> int:
        (leader,) = self.execution.cluster.leaders_of(partition)
        return leader

    def connect(self, broker_id: int | None = None, instance: int = 0) -> WireConnection:
        """Connect to a broker; by default to the leader of orders-0."""
        number = next(self._numbers)
        self.execution.take(Kind.OPEN, number, [instance, self.leader() if broker_id is None else broker_id])
        return WireConnection(self, number)

    def run_for(self, time_us: int) -> None:
        self.execution.run_until(self.execution.cluster.now_us + time_us)

    def events(self, f: str) -> list[Any]:
        return [event for event in self.execution.recorder.events if event.f == f]


class WireConnection:
    def __init__(self, cluster: WireCluster, number: int) -> None:
        self._cluster = cluster
        self._number = number

    def send(self, data: bytes) -> None:
        self._cluster.execution.take(Kind.DATA, self._number, data)

    def close(self) -> None:
        self._cluster.execution.take(Kind.CLOSE, self._number)

    def receive(self, timeout_us: int = 10_000_000) -> bytes | None:
        """Return the next response without its length, or None if the broker has closed. Raises TimeoutError."""
        output = self._cluster.output
        for _ in range(0, timeout_us, _STEP_US):
            for position, (number, data) in enumerate(output):
                if number == self._number:
                    del output[position]
                    return data and data[4:]
            self._cluster.run_for(_STEP_US)
        raise TimeoutError

    def ask(self, api: str, version: int, /, **values: Any) -> Any:
        """Return the response to a request, or None if the broker closes the connection."""
        self.send(request_frame(api, version, **values))
        frame = self.receive()
        return None if frame is None else response_data(api, version, frame)


def without_claims(header: Header) -> dict[str, object]:
    """Return a header that is judged by its events. Only an application's run makes claims on a wire cluster."""
    return {name: value for name, value in header.items() if name != "fired_faults"}


def assert_valid(execution: WireExecution) -> None:
    """Finish the run, and assert that the cluster broke no rule and our code did not fail."""
    execution.finish()
    events = execution.recorder.events
    results = run_checkers(execution.header, events)
    conclusion = conclude(without_claims(execution.header), events, results)
    verdict, evidence = conclusion.verdict, conclusion.evidence
    assert not execution.context.gaps
    assert verdict == "valid", ([one.message for result in results for one in result.violations], evidence.reasons)
