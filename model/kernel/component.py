"""What a plugin's change may use of the node that its component runs on: the clocks, timers and random numbers."""

from collections.abc import Callable
from typing import Any

from fencepost.histories.text.durations import as_us
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.randomness import Stream
from fencepost.model.kernel.scheduler import Timer, cancel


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
        delay_us = as_us(delay)
        if type(delay_us) is not int or delay_us <= 0:
            raise ValueError(f'the delay is {delay!r}; it must be whole microseconds from 1, or a text such as "50ms"')
        return self._node.schedule(delay_us, method, *arguments)

    def cancel_timer(self, timer: Timer | None) -> None:
        """Cancel a result of `set_timer`. Nothing happens for None, or for a timer that has fired."""
        cancel(timer)


class Component:
    """The base class of the components that `fencepost.plugin` exports."""

    __slots__ = ()
    _node: Node

    @property
    def host(self) -> Host:
        """The node on which the component runs."""
        return Host(self._node)
