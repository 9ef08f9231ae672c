"""A repetition of a run that stops at some moment, and then only waits: no fault or operation begins, and none ends."""

from collections.abc import Iterable
from typing import Any

from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.workload import Op
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.kernel.scheduler import cancel


class ProlongedExecution(Execution):
    """A run that does not record its end before `end` is called."""

    def __init__(self, spec: RunSpec) -> None:
        super().__init__(spec, is_one_of_many=True)
        #: The operation behind each process' last invocation, and behind each event of a client.
        self._invoked: dict[int, Op] = {}
        self._operations: dict[int, Op] = {}
        self.recorder.subscribe(self._note_operation)

    def _new_cluster(self, *arguments: Any, **named: Any) -> SimulatedCluster:
        cluster = super()._new_cluster(*arguments, **named)
        cluster.kept_timers = []
        return cluster

    def _note_operation(self, event: Event) -> None:
        if event.process is None:
            return
        client = self.cluster.clients[event.process % len(self.cluster.clients)]
        if event.type == INVOKE and event.process == client.process and client.started:
            self._invoked[event.process] = client.started[-1] | Op(client=client.index)
        # An automatic commit is no operation of the workload.
        if (operation := self._invoked.get(event.process)) is not None and operation.f == event.f:
            self._operations[event.index] = operation

    def freeze(self) -> None:
        """Keep the faults and the operator as they are, and drop the operations that have not begun."""
        self.injector.is_frozen = True
        if not self.finished:  # At the end, only the operator has timers, and a migration needs them to finish.
            for timer in self.cluster.kept_timers or ():
                cancel(timer)
        for client in self.cluster.clients:
            client.reload([])

    def wait(self, duration_us: int) -> None:
        """Let time pass. Raises PluginError."""
        with self._running_plugins():
            self.cluster.run_until(self.cluster.now_us + duration_us)

    def repeat(self, events: Iterable[int]) -> None:
        """Have the operations of these events done again, each by its own client."""
        for index in events:
            if (operation := self._operations.get(index)) is not None:
                self.cluster.clients[operation.client].do(operation | Op(at_us=self.cluster.now_us))

    def is_repetition(self, event: int, original: int) -> bool:
        """Return whether two events are of the same operation of the same client, apart from its time."""
        again, first = (self._operations.get(index) for index in (event, original))
        return again is not None and first is not None and again | Op(at_us=first.at_us) == first

    def end(self) -> None:
        """Record the final state."""
        with self._running_plugins():
            super()._finish()

    def _finish(self) -> None:
        self.finished = True

    def _heal(self) -> None:
        if not self.injector.is_frozen:
            super()._heal()
