"""Drive a simulated cluster step by step, and record the steps as a spec that `fencepost replay` can repeat."""

from dataclasses import replace

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.stepping import OPEN_END_US, Stepper
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import COMPLETIONS, FAULT, Event
from fencepost.histories.workload import Op
from fencepost.model.metadata.placement import Placement


class Driver(Stepper):
    """Adds clients to the steps: it sends their operations, and collects the answers.

    step_us: how often `wait_until` checks its condition between answers to clients.
    answers: the completions of each client.
    skipped: why faults were not injected.
    """

    def __init__(self, spec: RunSpec, step_us: int) -> None:
        self._spec = replace(spec, faults=[], workload=[], duration_us=OPEN_END_US)
        execution = Execution(self._spec)
        super().__init__(execution.cluster, step_us)
        self.header = execution.header
        self.answers: list[list[Event]] = [[] for _ in self.cluster.clients]
        self.skipped: list[str] = []
        self._operations: list[Op] = []
        self.cluster.recorder.subscribe(self._on_event)

    def _on_event(self, event: Event) -> None:
        if event.type in COMPLETIONS and event.process is not None:
            # As in Jepsen, a client's process number grows by the number of clients after an indeterminate result.
            self.answers[event.process % len(self.answers)].append(event)
            self.wake()
        elif event.type == FAULT and event.error is not None:
            self.skipped.append(f"{event.f} was not injected: {event.error}")

    def pin(self, assignments: dict[str, list[list[int]]]) -> None:
        """Place the replicas of topics that do not exist yet."""
        self._spec = replace(self._spec, assignments=assignments)
        self.cluster.simulation.shared(Placement).pinned = assignments

    def is_idle(self, client: int) -> bool:
        """Whether the client has completed all its operations."""
        return self.cluster.clients[client].idle

    def send(self, client: int, *operations: Op) -> None:
        """Let the client begin these operations, one after the other."""
        for operation in operations:
            self._operations.append(Op(at_us=self.now_us + 1, client=client) | operation)
            self.cluster.clients[client].do(self._operations[-1])

    def call(self, client: int, limit_us: int, *operations: Op) -> Event | None:
        """Send operations and wait. Returns the completion of the last one, or None if there is none in time."""
        before = len(self.answers[client])
        self.send(client, *operations)
        self.wait_until(lambda: self.is_idle(client), limit_us)
        answers = self.answers[client][before:]
        return answers[-1] if answers and self.is_idle(client) and answers[-1].f == operations[-1].f else None

    def spec(self) -> RunSpec:
        """The run so far as a complete spec. All faults must have ended."""
        end_us = max(fault.begin_us + fault.duration_us for fault in self.faults)
        return replace(self._spec, duration_us=end_us + 1).with_schedule(self.faults).with_operations(self._operations)
