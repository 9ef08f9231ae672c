"""Process faults that go on striking: restarts, pauses and slowness."""

from typing import Any

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind
from fencepost.nemesis.kinds.partitions import nodes_of
from fencepost.nemesis.kinds.process import DOWN, ProcessKind, freeze, start_again, thaw
from fencepost.nemesis.kinds.traffic import drawn_period, period


class TurnsKind(ProcessKind):
    """Strikes the process once each `period_us` and lets it go again after a drawn part of that, up to a half."""

    needs = ("period_us",)

    def hit(self, injection: Injection) -> None:
        """Strike the process."""
        raise NotImplementedError

    def let_go(self, injection: Injection) -> None:
        """Let it go on."""
        raise NotImplementedError

    def begin(self, injection: Injection) -> None:
        """The first turn."""
        self._hit(injection)

    def undo(self, injection: Injection) -> None:
        """Let it go for good."""
        self._let_go(injection)

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"period_us": drawn_period(draws, rhythm)}

    def _hit(self, injection: Injection) -> None:
        period_us = period(injection)
        if injection.cluster.is_running(injection.target):
            self.hit(injection)
            injection.state = 1
            injection.after(injection.draws.between(period_us // 8, period_us // 2), self._let_go)
        injection.after(period_us, self._hit)

    def _let_go(self, injection: Injection) -> None:
        if injection.state:
            self.let_go(injection)
        injection.state = 0


@kind
class Stutter(TurnsKind):
    """The process pauses briefly, again and again: once each `period_us`, for a drawn part of it up to a half.

    Stands for: a heap that is nearly full, a processor shared with a greedy neighbour.
    """

    name = "stutter"
    heal_rank = 1
    milder = "pause"
    description = "{nodes} was paused briefly, each {period_us}"

    def hit(self, injection: Injection) -> None:
        """Stop it."""
        freeze(injection)

    def let_go(self, injection: Injection) -> None:
        """It goes on."""
        thaw(injection)


@kind
class RestartLoop(TurnsKind):
    """The process dies, is started again and dies again: once each `period_us`, of which it is away for a drawn part up
    to a half.

    Stands for: a crash loop, a liveness probe that is too strict.
    """

    name = "restart-loop"
    milder = "kill"
    description = "{nodes} was killed and started again, each {period_us}"

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`; no process is up again sooner."""
        return {"period_us": draws.between(rhythm.session_timeout_us // 4, rhythm.session_timeout_us * 2)}

    def hit(self, injection: Injection) -> None:
        """Kill it."""
        injection.hold(DOWN, injection.target)
        injection.cluster.kill(injection.target)

    def let_go(self, injection: Injection) -> None:
        """Start it."""
        start_again(injection, injection.target)


@kind
class RollingRestart(Kind):
    """All nodes of a role (`others`), one after the other in a drawn order, are asked to end (a controlled shutdown)
    and started again half a period later, killed if they have not ended by then; the next is asked after `period_us`.

    Stands for: an upgrade, a change of configuration.
    """

    name = "rolling-restart"
    plane = "process"
    needs = ("others", "period_us")
    ignores = ("target",)
    has_target = False
    description = "{nodes} were restarted one after the other"

    def inject(self, injection: Injection) -> None:
        """Begin with the first."""
        injection.left = injection.draws.shuffled(nodes_of(injection.cluster, str(injection.fault.others)))
        if not injection.left:
            injection.skip("there is no such node")
            return
        injection.record(sorted(injection.left))
        self._next(injection)

    def undo(self, injection: Injection) -> None:
        """Whoever is away comes back, and nobody else goes."""
        self._back(injection)

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`; a turn is long enough to come back, or is not."""
        others = draws.choice(("brokers", rhythm.quorum))
        period_us = draws.between(rhythm.fetch_timeout_us, rhythm.session_timeout_us * 3)
        return {"others": others, "period_us": period_us, "duration_us": period_us * draws.between(2, 5)}

    def _next(self, injection: Injection) -> None:
        if not injection.left:
            return
        node = injection.left.pop(0)
        if injection.cluster.is_running(node):
            injection.node = node
            injection.hold(DOWN, node)
            injection.cluster.shut_down(node)
            injection.after(period(injection) // 2, self._back)
        injection.after(period(injection), self._next)

    def _back(self, injection: Injection) -> None:
        if injection.node is not None:
            start_again(injection, injection.node)
        injection.node = None


@kind
class SlowNode(ProcessKind):
    """Each message that the process handles takes `delay_us` longer, and those that come meanwhile wait in order. Its
    timers run on.

    Stands for: a noisy neighbour, a throttled container, a host that swaps.
    """

    name = "slow-node"
    needs = ("delay_us",)
    milder = "pause"
    heal_rank = 1
    description = "each message that {nodes} handled took {delay_us} longer"

    def begin(self, injection: Injection) -> None:
        """Slow it down."""
        injection.cluster.slow_node(injection.target, injection.fault.delay_us or 0)

    def undo(self, injection: Injection) -> None:
        """It is as quick as it was, and has soon handled what waits."""
        injection.cluster.slow_node(injection.target, -(injection.fault.delay_us or 0))

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"delay_us": draws.choice((200, 1_000, 5_000, rhythm.fetch_timeout_us // 4))}
