"""The periodic tasks of the active controller (PeriodicTaskControlManager of 4.0).

With `fencepost.metadata.skip.busy.no.ops`, a no-op record is left out if the log has grown since the last one was due.
That saves a third of the batches in a campaign. It is not for measuring times: the last commit before a pause reaches
the brokers up to two fetch waits later than in Kafka.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.controller.decisions import Task
from fencepost.model.controller.result import Result
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import NoOpRecord

#: The pause before a task that has more to do runs again.
IMMEDIATELY_US = 10_000
#: The pause after a task has thrown an exception.
AFTER_FAULT_US = 300_000_000
#: How many times per session timeout the controller looks for expired sessions.
CHECKS_PER_SESSION = 8


@dataclass(frozen=True, slots=True)
class PeriodicTask:
    """A periodic operation. Its response is True if it has more work to do at once."""

    name: str
    operation: Callable[[], Result]
    period_us: int


class PeriodicTasks:
    """The tasks and their timers; `run(task)` is called when one is due."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        decide: Callable[[Task], Result],
        image: MetadataImage,
        run: Callable[[PeriodicTask], None],
    ) -> None:
        self._node = node
        self._image = image
        self._run = run
        #: The image's next offset if nothing was appended since the last no-op was due.
        self._idle_offset = -1
        self._skips_busy_no_ops = config.skips_busy_no_ops and config.takes_shortcuts
        self._timers: dict[str, Timer] = {}
        periods_us = {
            Task.FENCE_STALE_BROKER: max(1_000, config.broker_session_timeout_us // CHECKS_PER_SESSION),
            Task.ELECT_UNCLEAN_LEADERS: config.unclean_leader_election_interval_us,
            Task.BALANCE_LEADERS: config.leader_imbalance_check_interval_us
            if config.auto_leader_rebalance_enable
            else 0,
        }
        fencing, *elections = (PeriodicTask(task, partial(decide, task), us) for task, us in periods_us.items())
        no_op = PeriodicTask("write-no-op", self._write_no_op, config.metadata_max_idle_interval_us)
        self._tasks = [fencing, no_op, *elections]

    def activate(self) -> None:
        """Schedule every task for the end of its first period. A task with period 0 never runs."""
        for task in self._tasks:
            self.schedule(task, more_to_do=False)

    def deactivate(self) -> None:
        """Cancel every task."""
        for timer in self._timers.values():
            cancel(timer)
        self._timers.clear()

    def schedule(self, task: PeriodicTask, more_to_do: bool) -> None:
        """Run the task again after its period, or soon if it has more to do."""
        if task.period_us > 0:
            delay_us = IMMEDIATELY_US if more_to_do else task.period_us
            self._timers[task.name] = self._node.schedule(delay_us, self._run, task)

    def pause(self, task: PeriodicTask) -> None:
        """Run a task that has failed again much later."""
        self._timers[task.name] = self._node.schedule(AFTER_FAULT_US, self._run, task)

    def _write_no_op(self) -> Result:
        records = [] if self._skips_busy_no_ops and self._image.next_offset != self._idle_offset else [NoOpRecord()]
        self._idle_offset = self._image.next_offset + len(records)
        return Result(records, response=False)
