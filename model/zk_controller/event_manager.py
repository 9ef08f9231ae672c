"""The controller's event queue and its single thread (ControllerEventManager).

Each event runs to its end before the next begins, even if the session expires. Kafka's thread blocks while it waits for
ZooKeeper. The model represents an event as a stack of steps instead. A step *plans* further steps with `do`. They run
after it, in order, and before the steps that its callers planned earlier, like nested function calls. A step that calls
`block` holds back all later steps until `unblock`. A docstring that starts with "Plan:" marks a method that plans its
work.

An event that finds its controller epoch outdated ends at once, and the controller checks which broker is active
(ControllerMovedException). An event that finds its session expired just ends, unless it has called `if_expired`.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors

Step = tuple[Callable[..., None], tuple[Any, ...]]


class ControllerMovedError(Exception):
    """Another controller may be active: /controller_epoch has changed since this controller's election."""


class SessionExpiredError(Exception):
    """The session ended while an event waited for ZooKeeper."""


@dataclass(slots=True)
class ControllerEvent:
    """A queued event.

    started: called when its processing begins.
    failed: called with NOT_CONTROLLER if it is dropped from the queue, or UNKNOWN_SERVER_ERROR if it is aborted.
    expired: its last step after a SessionExpiredError.
    """

    process: Callable[..., None]
    args: tuple[Any, ...]
    started: Callable[[], None] | None
    failed: Callable[[str], None] | None
    expired: Callable[[], None] | None = None


class ControllerEventManager:
    """The event queue.

    on_moved: the step that runs after a ControllerMovedError.
    after_step: lets the witness look at the controller.
    delay_us: the extra delay before each event, which the nemesis sets to simulate a slow thread.
    """

    def __init__(self, node: Node) -> None:
        self._node = node
        self._incarnation = node.incarnation
        self._stream = node.simulation.streams(f"zk controller queue {node.node_id}")
        self._queue: deque[ControllerEvent] = deque()
        self._stack: list[Step] = []
        self._plan: list[Step] = []
        self._event: ControllerEvent | None = None
        self._scheduled = self._blocked = self._running = False
        self.on_moved: Callable[[], None] | None = None
        self.after_step: Callable[[], None] | None = None
        self.delay_us = 0

    @property
    def size(self) -> int:
        """The number of queued events, including the running one."""
        return len(self._queue) + (self._event is not None)

    # --- the queue ------------------------------------------------------------------------------------------------

    def put(self, process: Callable[..., None], *args: Any, failed: Callable[[str], None] | None = None) -> None:
        """Add an event at the end."""
        self._queue.append(ControllerEvent(process, args, None, failed))
        self._schedule()

    def clear_and_put(self, process: Callable[..., None], started: Callable[[], None]) -> None:
        """Drop the queued events, but not the running one, and add this event. Calls `started` when it begins."""
        dropped, self._queue = self._queue, deque()
        for event in dropped:
            if event.failed is not None:
                event.failed(errors.NOT_CONTROLLER)
        self._queue.append(ControllerEvent(process, (), started, None))
        self._schedule()

    def _schedule(self) -> None:
        if self._event is None and not self._scheduled:
            self._scheduled = True
            latencies = self._node.simulation.latencies
            latency_us = latencies.sample_us(latencies.queue_latency_us, self._stream)
            self._node.schedule(latency_us + self.delay_us, self._begin_event)

    def _begin_event(self) -> None:
        self._scheduled = False
        event = self._event = self._queue.popleft()
        if event.started is not None:
            event.started()
        self._stack.append((event.process, event.args))
        self._run()

    # --- the thread -------------------------------------------------------------------------------------------------

    def do(self, step: Callable[..., None], *args: Any) -> None:
        """Plan a step. It runs after the current step and the steps that this has already planned."""
        self._plan.append((step, args))

    def if_expired(self, step: Callable[[], None]) -> None:
        """Run this step instead of the rest of the current event, if that finds its session expired."""
        assert self._event is not None
        self._event.expired = step

    def block(self) -> None:
        """Suspend the event until `unblock`."""
        self._blocked = True

    def unblock(self, step: Callable[..., None], *args: Any) -> None:
        """Resume with this step, followed by the planned ones."""
        self._blocked = False
        self._plan.append((step, args))
        if not self._running:
            while self._plan:
                self._stack.append(self._plan.pop())
            self._run()

    def _run(self) -> None:
        self._running = True
        while self._stack and not self._blocked:
            step, args = self._stack.pop()
            try:
                step(*args)
            except ControllerMovedError:
                self._abandon(self.on_moved)
            except SessionExpiredError:
                assert self._event is not None
                last, self._event.expired = self._event.expired, None
                self._abandon(last)
            if self._node.incarnation != self._incarnation:
                return
            if self.after_step is not None:
                self.after_step()
            while self._plan:
                self._stack.append(self._plan.pop())
        self._running = False
        if not self._stack and not self._blocked:
            self._event = None
            if self._queue:
                self._schedule()

    def _abandon(self, instead: Callable[[], None] | None) -> None:
        """Abort the running event. `instead` runs as its last step."""
        self._stack.clear()
        self._plan.clear()
        event = self._event
        if event is not None and event.failed is not None:
            failed, event.failed = event.failed, None
            failed(errors.UNKNOWN_SERVER_ERROR)
        if instead is not None:
            self.do(instead)
