"""Failures inside a process that have no outside cause. These kinds are opt-in."""

from typing import Any

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind
from fencepost.nemesis.kinds.process import ProcessKind


@kind
class ControllerException(Kind):
    """The active controller's next request ends in an exception, so another controller must take over.

    Stands for: a bug in the controller, or a request that exhausts its memory.
    """

    name = "controller-exception"
    example = "controller-exception at 3s"
    plane = "process"
    modes = ("kraft",)
    has_target = False
    ignores = ("target",)
    only_if_named = True
    description = "the controller of {nodes} threw an exception"

    def inject(self, injection: Injection) -> None:
        """Fail every controller that believes it is active."""
        cluster = injection.cluster
        failed = [node for node in cluster.roles()["active-controller"] if cluster.fail_controller(node)]
        if failed:
            injection.record(failed)
        else:
            injection.skip("there is no active controller")


@kind
class LateTimers(ProcessKind):
    """Timers set during the fault fire `delay_us` late. Messages are handled as usual.

    Stands for: a scheduler thread that is busy with another task.
    """

    name = "late-timers"
    example = "late-timers broker 1 by 500ms for 5s"
    needs = ("delay_us",)
    only_if_named = True
    description = "the timers of {nodes} fired {delay_us} late"

    def begin(self, injection: Injection) -> None:
        injection.cluster.stall_threads(injection.target, timer_lag_us=injection.fault.delay_us or 0)

    def undo(self, injection: Injection) -> None:
        injection.cluster.stall_threads(injection.target, timer_lag_us=-(injection.fault.delay_us or 0))

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"delay_us": rng.between(timing.fetch_timeout_us // 10, timing.session_timeout_us)}


@kind
class FullQueue(ProcessKind):
    """Incoming requests wait until the end. Timers and outgoing requests continue, so the process looks healthy.

    Stands for: all request handlers are blocked and `queued.max.requests` is reached.
    """

    name = "full-queue"
    example = "full-queue broker 1 for 5s"
    only_if_named = True
    description = "the request queue of {nodes} was full"

    def begin(self, injection: Injection) -> None:
        injection.cluster.stall_threads(injection.target, full_queues=1)

    def undo(self, injection: Injection) -> None:
        injection.cluster.stall_threads(injection.target, full_queues=-1)
