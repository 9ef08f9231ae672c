"""Process faults: a server's or a client's process is stopped, killed or asked to end."""

from fencepost.nemesis.kinds.kind import Injection, Kind, kind

#: What keeps a node stopped, for `Injection.hold`.
PAUSED, DOWN = "paused", "down"


class ProcessKind(Kind):
    """Strikes a process that runs."""

    plane = "process"
    ignores = ("others",)

    def inject(self, injection: Injection) -> None:
        """Begin, unless the process is down."""
        node = injection.target
        if not injection.cluster.is_running(node):
            injection.skip(f"node {node} is down already")
            return
        why = self.prevented(injection)
        if why is not None:
            injection.skip(why)
            return
        injection.record([node])
        self.begin(injection)

    def prevented(self, injection: Injection) -> str | None:
        """Why it cannot be done to this process, or None."""

    def begin(self, injection: Injection) -> None:
        """Do it."""


@kind
class Pause(ProcessKind):
    """The process handles nothing, then goes on with its old beliefs.

    Stands for: a long garbage collection, a suspended virtual machine.
    """

    name = "pause"
    description = "{nodes} was paused (a GC pause)"
    may = ("remains",)
    heal_rank = 1

    def begin(self, injection: Injection) -> None:
        """Stop it."""
        freeze(injection)

    def undo(self, injection: Injection) -> None:
        """It goes on, unless another fault still stops it."""
        thaw(injection)

    def reapply(self, injection: Injection) -> None:
        """A process that was started anew since is stopped, too, and one that is down before its supervisor acts."""
        injection.cluster.start_node(injection.target)
        injection.cluster.pause(injection.target)


def freeze(injection: Injection) -> None:
    """The process handles nothing from now on."""
    injection.hold(PAUSED, injection.target)
    injection.cluster.pause(injection.target)


def thaw(injection: Injection) -> None:
    """It goes on, unless another fault still stops it."""
    if injection.release(PAUSED, injection.target):
        injection.cluster.resume(injection.target)


class StopKind(ProcessKind):
    """Ends the process, which is started again at the end."""

    def undo(self, injection: Injection) -> None:
        """Start it again."""
        start_again(injection, injection.target)


def start_again(injection: Injection, node: int) -> None:
    """Start a process that this fault ended, unless another fault still keeps it down."""
    if injection.release(DOWN, node):
        if injection.cluster.is_running(node):
            # A shutdown that was never granted: the supervisor loses patience.
            injection.cluster.kill(node)
        injection.cluster.start_node(node)


@kind
class Kill(StopKind):
    """The process dies and is started again; the page cache survives.

    Stands for: a crash, the OOM killer.
    """

    name = "kill"
    description = "{nodes} was killed"
    may = ("remains",)
    milder = "pause"

    def begin(self, injection: Injection) -> None:
        """Kill it."""
        injection.hold(DOWN, injection.target)
        injection.cluster.kill(injection.target)


@kind
class PowerLoss(StopKind):
    """The host loses power and comes back; what was not synced is lost.

    Stands for: a power cut.
    """

    name = "power-loss"
    description = "{nodes} was without power"
    may = ("remains",)
    milder = "kill"

    def begin(self, injection: Injection) -> None:
        """Take the power away."""
        injection.hold(DOWN, injection.target)
        injection.cluster.power_off(injection.target)


@kind
class Shutdown(StopKind):
    """The process is asked to end (a controlled shutdown), killed if it has not by then, and started again.

    Stands for: maintenance.
    """

    name = "shutdown"
    description = "{nodes} was shut down"
    milder = "pause"

    def begin(self, injection: Injection) -> None:
        """Ask."""
        injection.hold(DOWN, injection.target)
        injection.cluster.shut_down(injection.target)
