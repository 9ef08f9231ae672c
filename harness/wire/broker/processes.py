"""The process ids of real clients in the history.

A process has one open operation at a time, so an application instance has many: all those whose id is its number modulo
the number of instances. As in Jepsen, an id is not used again after an `info`.
"""

from typing import Any, NamedTuple

from fencepost.histories.event import INFO, INVOKE
from fencepost.model.kernel.simulation import Simulation


class OpenOperation(NamedTuple):
    f: str
    key: str | None
    value: dict[str, Any]
    process: int


class Processes:
    """Records each operation under an idle process of its instance."""

    def __init__(self, simulation: Simulation, instances: int) -> None:
        self._simulation = simulation
        self._idle: list[list[int]] = [[] for _ in range(instances)]
        self._last = list(range(instances))

    def invoke(self, instance: int, f: str, key: str | None, value: dict[str, Any]) -> OpenOperation:
        if not self._idle[instance]:
            self._last[instance] += len(self._last)
            self._idle[instance].append(self._last[instance])
        process = self._idle[instance].pop()
        self._simulation.recorder.client(self._simulation.scheduler.now_us, INVOKE, f, process, key, value)
        return OpenOperation(f, key, value, process)

    def complete(self, operation: OpenOperation, type_: str, error: str | None = None, /, **results: Any) -> None:
        """Record the completion, whose value is that of the invocation with `results`."""
        f, key, value, process = operation
        value = {**value, **results} if results else value
        self._simulation.recorder.client(self._simulation.scheduler.now_us, type_, f, process, key, value, error)
        if type_ != INFO:
            self._idle[process % len(self._last)].append(process)
