"""Records the operations that a client's library runs beside the application, such as automatic commits.

A process has one open operation at a time. So each of these takes a process id from a second range of the client's ids.
"""

from typing import TYPE_CHECKING, Any

from fencepost.histories.event import INFO, INVOKE
from fencepost.histories.recorder import Recorder

if TYPE_CHECKING:
    from fencepost.model.client.client_node import ClientNode

#: The application would need this many indeterminate operations to reach the second range.
_FIRST_ROUND = 900


class BackgroundOperations:
    """The open background operations of one client. clients: the step between its process ids."""

    def __init__(self, client: "ClientNode", recorder: Recorder, clients: int) -> None:
        self._client = client
        self._recorder = recorder
        self._clients = clients
        self._next_process = client.index + _FIRST_ROUND * clients
        self._free: list[int] = []
        #: process -> (f, key, value) of its invocation
        self._open: dict[int, tuple[str, str, dict[str, Any]]] = {}

    def invoke(self, f: str, key: str, value: dict[str, Any]) -> int:
        """Record an invocation, and return its process id."""
        if not self._free:
            self._free.append(self._next_process)
            self._next_process += self._clients
        process = self._free.pop()
        self._open[process] = f, key, value
        self._recorder.client(self._client.now_us, INVOKE, f, process, key, value)
        return process

    def complete(self, process: int, type_: str, result: dict[str, Any], error: str | None, **epochs: int) -> None:
        """Record the completion. After an `info` the process id is not used again."""
        f, key, value = self._open.pop(process)
        self._recorder.client(self._client.now_us, type_, f, process, key, {**value, **result}, error, epochs or None)
        if type_ != INFO:
            self._free.append(process)

    def abandon(self, error: str) -> None:
        """Complete all as indeterminate, because the client has stopped."""
        for process in list(self._open):
            self.complete(process, INFO, {}, error)
