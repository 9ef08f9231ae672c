"""Drive a simulated cluster step by step, and record the steps as a spec that `fencepost replay` can repeat.

A fixed schedule cannot say "just after this acknowledgement" or "until the service is back". The driver waits for such
moments, which also keeps runs short.
"""

from collections.abc import Callable
from dataclasses import replace

from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.event import COMPLETIONS, FAULT, Event
from fencepost.histories.workload import Op
from fencepost.model.metadata.placement import Placement
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.injector import Injector

#: The duration of the run and of its faults until the driver ends them.
_OPEN_END_US = 1 << 50


class Driver:
    """Controls one simulated run step by step: sends operations, injects and repairs faults, and waits.

    step_us: how often `wait` checks its condition between answers to clients.
    answers: the completions of each client.
    skipped: why faults were not injected.
    """

    def __init__(self, spec: RunSpec, step_us: int) -> None:
        self._spec = replace(spec, faults=[], workload=[], duration_us=_OPEN_END_US)
        execution = Execution(self._spec)
        self.cluster, self.header = execution.cluster, execution.header
        self.step_us = step_us
        self.answers: list[list[Event]] = [[] for _ in self.cluster.clients]
        self.skipped: list[str] = []
        self._operations: list[Op] = []
        self._faults: list[Fault] = []
        self._injectors: list[Injector] = []
        self.cluster.recorder.subscribe(self._on_event)

    def _on_event(self, event: Event) -> None:
        if event.type in COMPLETIONS and event.process is not None:
            # As in Jepsen, a client's process number grows by the number of clients after an indeterminate result.
            self.answers[event.process % len(self.answers)].append(event)
            self.cluster.simulation.scheduler.stopped = True  # so that `wait` checks its condition at once
        elif event.type == FAULT and event.error is not None:
            self.skipped.append(f"{event.f} was not injected: {event.error}")

    @property
    def now_us(self) -> int:
        """Virtual microseconds since the start."""
        return self.cluster.now_us

    def wait(self, is_done: Callable[[], bool], limit_us: int) -> bool:
        """Run until the condition holds, at most for `limit_us`. Returns whether it holds."""
        end_us, scheduler = self.now_us + limit_us, self.cluster.simulation.scheduler
        while not is_done():
            if self.now_us >= end_us:
                return False
            scheduler.stopped = False
            scheduler.run_until(min(end_us, self.now_us + self.step_us))
        return True

    def sleep(self, time_us: int) -> None:
        """Advance the simulation by this time."""
        self.wait(lambda: False, time_us)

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
        self.wait(lambda: self.is_idle(client), limit_us)
        answers = self.answers[client][before:]
        return answers[-1] if answers and self.is_idle(client) and answers[-1].f == operations[-1].f else None

    def inject(self, faults: list[Fault]) -> list[int]:
        """Begin faults at once. Returns their numbers. They last until `repair`, whatever their duration."""
        numbers = list(range(len(self._faults), len(self._faults) + len(faults)))
        for fault in faults:
            # "asked" forces the fault, even if it destroys the last copy of committed data.
            self._faults.append(replace(fault, at_us=self.now_us + 1, duration_us=_OPEN_END_US, asked=True))
            injector = Injector(
                self.cluster,
                self._faults[-1:],
                lambda _: self.cluster.simulation.streams("faults of advise"),
            )
            injector.start()
            self._injectors.append(injector)
        self.sleep(2)  # the faults begin after 1 microsecond
        return numbers

    def repair(self, number: int) -> None:
        """End a fault."""
        fault = self._faults[number]
        self._faults[number] = replace(fault, duration_us=self.now_us - fault.begin_us)
        self._injectors[number].leave_out(0)  # ends the only fault of this injector

    def spec(self) -> RunSpec:
        """The run so far as a complete spec. All faults must be repaired."""
        end_us = max(fault.begin_us + fault.duration_us for fault in self._faults)
        return replace(self._spec, duration_us=end_us + 1).with_schedule(self._faults).with_operations(self._operations)
