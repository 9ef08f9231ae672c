"""Failures inside of a step that nothing outside of the process causes; drawn only where somebody names them."""

from typing import Any

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind
from fencepost.nemesis.kinds.process import ProcessKind


@kind
class ControllerException(Kind):
    """The next request that the active controller handles ends in an exception: another controller has to take over.
    Drawn only where `--faults` names it.

    Stands for: a bug in the controller, a request that it runs out of memory over.
    """

    name = "controller-exception"
    plane = "process"
    modes = ("kraft",)
    has_target = False
    ignores = ("target",)
    only_if_named = True
    description = "{nodes} met an exception in its controller"

    def inject(self, injection: Injection) -> None:
        """Let it fail; where two believe to be the active one, both."""
        cluster = injection.cluster
        failed = [node for node in cluster.roles()["active-controller"] if cluster.fail_controller(node)]
        if failed:
            injection.record(failed)
        else:
            injection.skip("there is no active controller")


@kind
class LateTimers(ProcessKind):
    """Each timer that the process sets meanwhile fires `delay_us` late. It handles messages as quickly as ever. Drawn
    only where `--faults` names it.

    Stands for: a scheduler whose thread is busy with another task.
    """

    name = "late-timers"
    needs = ("delay_us",)
    only_if_named = True
    description = "the timers of {nodes} fired {delay_us} late"

    def begin(self, injection: Injection) -> None:
        """Let them lag."""
        injection.cluster.stall_threads(injection.target, timer_lag_us=injection.fault.delay_us or 0)

    def undo(self, injection: Injection) -> None:
        """Those that are set from now on are in time."""
        injection.cluster.stall_threads(injection.target, timer_lag_us=-(injection.fault.delay_us or 0))

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"delay_us": draws.between(rhythm.fetch_timeout_us // 10, rhythm.session_timeout_us)}


@kind
class FullQueue(ProcessKind):
    """The process takes no request: they wait, and are handled in their order afterwards. Its timers and its own
    requests go on, so that it seems to be well. Drawn only where `--faults` names it.

    Stands for: request handlers that are all blocked, with `queued.max.requests` reached.
    """

    name = "full-queue"
    only_if_named = True
    description = "the request queue of {nodes} was full"

    def begin(self, injection: Injection) -> None:
        """Fill it."""
        injection.cluster.stall_threads(injection.target, full_queues=1)

    def undo(self, injection: Injection) -> None:
        """What has waited is handled."""
        injection.cluster.stall_threads(injection.target, full_queues=-1)
