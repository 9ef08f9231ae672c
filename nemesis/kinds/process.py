"""Process faults: pause, kill, power loss and controlled shutdown of a server or a client."""

from fencepost.histories.fault_traits import Trait
from fencepost.histories.recorder import SkipReason
from fencepost.nemesis.kinds.kind import Injection, Kind, kind

#: Conditions of a node, for `Injection.hold`.
PAUSED, DOWN = "paused", "down"
#: No machine is back sooner after a power loss.
REBOOT_US = 1_000_000


class ProcessKind(Kind):
    """Acts on a running process. The fault is skipped if the process is down, unless it `HITS_MACHINE`."""

    plane = "process"
    ignores = ("others",)

    def inject(self, injection: Injection) -> None:
        node = injection.target
        if not (injection.cluster.is_running(node) or self._hits_stopped_machine(injection)):
            injection.skip(SkipReason.of("{node} is down already", node))
            return
        why = self.skip_reason(injection) or self.attempt(injection)
        if why is not None:
            injection.skip(why)
            return
        injection.record([node])
        self.begin(injection)

    def _hits_stopped_machine(self, injection: Injection) -> bool:
        """A generated fault is planned for a running process, so it is skipped."""
        cluster = injection.cluster
        has_machine = cluster.has_stopped_machines and injection.target not in cluster.client_ids
        return Trait.HITS_MACHINE in self.traits and has_machine and not injection.fault.is_generated

    def skip_reason(self, injection: Injection) -> str | None:
        """Return the reason why the fault must be skipped for this process, or None. It must change nothing."""

    def attempt(self, injection: Injection) -> str | None:
        """Apply a fault of which only the attempt shows whether it is possible. Return why it was not, or None."""

    def begin(self, injection: Injection) -> None:
        """Apply the fault. It has already been recorded."""


@kind
class Pause(ProcessKind):
    """The process handles nothing, then resumes with its old state.

    Stands for: a long garbage collection, or a suspended virtual machine.
    """

    name = "pause"
    example = "pause active-controller for 2s"
    description = "{nodes} was paused (a GC pause)"
    may = ("remains",)
    heal_rank = 1

    def begin(self, injection: Injection) -> None:
        freeze(injection)

    def undo(self, injection: Injection) -> None:
        thaw(injection)

    def reapply(self, injection: Injection) -> None:
        """Pause the process again, because another fault may have stopped or restarted it."""
        injection.cluster.start_node(injection.target)
        injection.cluster.pause(injection.target)


def freeze(injection: Injection) -> None:
    """Pause the target."""
    injection.hold(PAUSED, injection.target)
    injection.cluster.pause(injection.target)


def thaw(injection: Injection) -> None:
    """Resume the target, unless another fault keeps it paused."""
    if injection.release(PAUSED, injection.target):
        injection.cluster.resume(injection.target)


class StopKind(ProcessKind):
    """Stops the process, and starts it again at the end."""

    def attempt(self, injection: Injection) -> str | None:
        if injection.fault.new_address and not injection.cluster.change_address(injection.target):
            return "only whole Kafka in virtual time has names and addresses"
        return None

    def undo(self, injection: Injection) -> None:
        start_again(injection, injection.target)


def start_again(injection: Injection, node: int) -> None:
    """Start a process that this fault stopped, unless another fault keeps it down."""
    if injection.release(DOWN, node):
        if injection.cluster.is_running(node):
            # The controlled shutdown has not finished, so the supervisor kills the process.
            injection.cluster.kill(node)
        injection.cluster.start_node(node)


@kind
class Kill(StopKind):
    """Kills the process and starts it at the end. The page cache survives.

    Stands for: a crash, or the OOM killer.
    """

    name = "kill"
    example = "kill broker 1 at 3s for 4s"
    description = "{nodes} was killed"
    may = ("remains", "new_address")
    milder = "pause"

    def begin(self, injection: Injection) -> None:
        injection.hold(DOWN, injection.target)
        injection.cluster.kill(injection.target)


@kind
class PowerLoss(StopKind):
    """Like `kill`, but unsynced writes are lost.

    Stands for: a power failure.
    """

    name = "power-loss"
    example = "power-loss leader orders-0 for 5s"
    description = "{nodes} was without power"
    may = ("remains", "new_address")
    milder = "kill"

    def begin(self, injection: Injection) -> None:
        injection.hold(DOWN, injection.target)
        injection.cluster.power_off(injection.target)


@kind
class Shutdown(StopKind):
    """Begins a controlled shutdown. At the end, kills the process if it is still running, and restarts it.

    Stands for: maintenance.
    """

    name = "shutdown"
    example = "shutdown broker 1 for 5s"
    description = "{nodes} was shut down"
    milder = "pause"

    def begin(self, injection: Injection) -> None:
        injection.hold(DOWN, injection.target)
        injection.cluster.shut_down(injection.target)
