"""What a plugin's change may use of the node that its component runs on: clocks, timers, messages and the disk."""

from collections.abc import Callable
from copy import deepcopy
from typing import Any

from fencepost.histories.text.durations import as_us
from fencepost.model.kernel.change_messages import PluginRequest, deliver_answer, listen, memory_of
from fencepost.model.kernel.changes import is_users
from fencepost.model.kernel.disk import Cell
from fencepost.model.kernel.network import PLUGIN_CHANNEL
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.randomness import Stream
from fencepost.model.kernel.scheduler import Timer, cancel

_PROTOCOL = "fencepost.model.protocol."


class Host:
    """The node on which a component runs. A change has it as `self.host`."""

    def __init__(self, node: Node) -> None:
        self._node = node

    @property
    def node_id(self) -> int:
        """The id of the broker, the controller or the ZooKeeper server."""
        return self._node.node_id

    @property
    def now_us(self) -> int:
        """The monotonic clock, in virtual microseconds since the start of the run."""
        return self._node.now_us

    @property
    def wall_us(self) -> int:
        """The node's wall clock, which faults can move."""
        return self._node.wall_us

    @property
    def random(self) -> Stream:
        """The node's random numbers, which follow from the run's seed."""
        return self._node.simulation.streams(f"plugin {self.node_id}")

    def set_timer(self, delay: int | str, method: Callable[..., None], *arguments: Any) -> Timer:
        """Call `method(*arguments)` after a delay: microseconds, or a text such as "50ms".

        The timer waits while the process is paused, and is lost when it stops. Raises ValueError unless the delay is
        positive.
        """
        return self._node.schedule(_positive_us(delay, "delay"), method, *arguments)

    def cancel_timer(self, timer: Timer | None) -> None:
        """Cancel a result of `set_timer`. Nothing happens for None, or for a timer that has fired."""
        cancel(timer)

    def setting_us(self, name: str) -> int:
        """Return a time from the node's configuration, such as "broker.session.timeout.ms", in microseconds.

        Raises ValueError if the model has no such setting.
        """
        value = getattr(getattr(self._node, "config", None), f"{name.removesuffix('.ms').replace('.', '_')}_us", None)
        if not isinstance(value, int):
            raise ValueError(f"this node has no time {name!r}; name one such as replica.lag.time.max.ms")
        return value

    @property
    def state(self) -> dict[str, Any]:
        """A dict that all components on this node share. It is empty whenever the process starts."""
        return memory_of(self._node).state

    def on(self, kind: type, method: Callable[[Any, int], None]) -> None:
        """Call `method(message, sender)` whenever this process reads a request or a response of this class.

        The model handles the message afterwards. Do not change it. Raises ValueError if the class is no message.
        """
        if not isinstance(kind, type) or not (is_users(kind) or kind.__module__.startswith(_PROTOCOL)):
            raise ValueError(f"{kind!r:.60} is no class of messages; name one such as BrokerHeartbeatResponse")
        listen(self._node, kind, method)

    def answer(self, kind: type, method: Callable[[Any, int], Any]) -> None:
        """Answer each message of your own class with the result of `method(message, sender)`.

        If several components answer one class, the sender gets the first result that is not None, the newest
        component's first. Raises ValueError for a class of the model.
        """
        _check_own(kind)
        memory = memory_of(self._node)
        memory.responders.setdefault(kind, []).append(method)
        self._node.handlers[PluginRequest] = memory.handle

    def send(
        self,
        node_id: int,
        message: object,
        method: Callable[..., None] | None = None,
        *arguments: Any,
        timeout: int | str = "1s",
    ) -> None:
        """Send a copy of a message of your own class to a node. Faults delay and drop it like any other.

        `method(answer, *arguments)` is called once, unless this process stops. The answer is None after the timeout,
        if the connection fails, or if no component there answers. Raises ValueError for an unknown node.
        """
        _check_own(type(message))
        if node_id not in self._node.network.nodes:
            raise ValueError(f"there is no node {node_id!r:.60} to send a message to")
        request = PluginRequest(deepcopy(message))
        if method is None:
            self._node.send(node_id, PLUGIN_CHANNEL, request)
        else:
            timeout_us = _positive_us(timeout, "timeout")
            self._node.request(node_id, PLUGIN_CHANNEL, request, timeout_us, deliver_answer, method, *arguments)

    def read_file(self, name: str, default: Any = None) -> Any:
        """Return a copy of what `write_file` has put on this node's disk, or the default."""
        file = self._node.disk.files.get(_file_name(name))
        return deepcopy(file.value[0]) if isinstance(file, Cell) and file.value else default

    def write_file(self, name: str, value: object, method: Callable[..., None] | None = None, *arguments: Any) -> None:
        """Replace a file on this node's disk by a copy of the value, sync it, and then call `method(*arguments)`.

        If the process stops before the sync has ended, the file keeps its earlier value. A lost disk loses the file.
        """
        file = self._node.disk.cell(_file_name(name), ())
        file.write((deepcopy(value),))
        jitter = self._node.simulation.streams(f"plugin disk {self.node_id}")  # the model's syncs keep their times
        self._node.disk.fsync(file, self._node.schedule, method, *arguments, stream=jitter)


def _positive_us(time: int | str, what: str) -> int:
    time_us = as_us(time)
    if type(time_us) is not int or time_us <= 0:
        raise ValueError(f'the {what} is {time!r}; it must be whole microseconds from 1, or a text such as "50ms"')
    return time_us


def _check_own(kind: object) -> None:
    if not isinstance(kind, type) or not is_users(kind) or kind.__module__ == "builtins":
        raise ValueError(f"{kind!r:.60} is not your own class of messages; define one, such as a NamedTuple")


def _file_name(name: str) -> str:
    return f"{name}.plugin"


class Component:
    """The base class of the components that `fencepost.plugin` exports."""

    __slots__ = ()
    _node: Node

    @property
    def host(self) -> Host:
        """The node on which the component runs."""
        return Host(self._node)

    def subject_of(self, arguments: tuple[Any, ...]) -> str | None:
        """Return the partition or the group that a decision with these arguments is about, if that is known."""
        named = (getattr(argument, name, None) for argument in arguments for name in ("partition", "group", "group_id"))
        return next((name for name in named if isinstance(name, str)), None)
