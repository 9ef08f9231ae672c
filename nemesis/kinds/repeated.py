"""Repeated pauses and restarts, and slow processes."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from fencepost.histories.recorder import SkipReason
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind
from fencepost.nemesis.kinds.partitions import others_of
from fencepost.nemesis.kinds.process import DOWN, ProcessKind, freeze, start_again, thaw
from fencepost.nemesis.kinds.traffic import period, random_period


class PeriodicKind(ProcessKind):
    """Hits the process once per `period_us`, for a random time of up to half the period.

    `Injection.state` is 1 while the process is hit.
    """

    needs = ("period_us",)

    def hit(self, injection: Injection) -> None:
        """Begin one turn."""
        raise NotImplementedError

    def release(self, injection: Injection) -> None:
        """End one turn."""
        raise NotImplementedError

    def begin(self, injection: Injection) -> None:
        self._hit(injection)

    def undo(self, injection: Injection) -> None:
        self._release(injection)

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"period_us": random_period(rng, timing)}

    def _hit(self, injection: Injection) -> None:
        period_us = period(injection)
        if injection.cluster.is_running(injection.target):
            self.hit(injection)
            injection.state = 1
            injection.after(injection.rng.between(period_us // 8, period_us // 2), self._release)
        injection.after(period_us, self._hit)

    def _release(self, injection: Injection) -> None:
        if injection.state:
            self.release(injection)
        injection.state = 0


@kind
class Stutter(PeriodicKind):
    """Pauses the process once per `period_us`, for up to half the period.

    Stands for: a nearly full heap, or a CPU shared with a busy neighbour.
    """

    name = "stutter"
    example = "stutter broker 1 every 1s for 5s"
    heal_rank = 1
    milder = "pause"
    description = "{nodes} was paused briefly every {period_us}"

    def hit(self, injection: Injection) -> None:
        freeze(injection)

    def release(self, injection: Injection) -> None:
        thaw(injection)


@kind
class RestartLoop(PeriodicKind):
    """Kills the process once per `period_us`, and starts it within half the period.

    Stands for: a crash loop, or a liveness probe that is too strict.
    """

    name = "restart-loop"
    example = "restart-loop broker 1 every 2s for 6s"
    milder = "kill"
    description = "{nodes} was killed and started again every {period_us}"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        """Choose a period that is long enough for a process to start."""
        return {"period_us": rng.between(timing.session_timeout_us // 4, timing.session_timeout_us * 2)}

    def hit(self, injection: Injection) -> None:
        injection.hold(DOWN, injection.target)
        injection.cluster.kill(injection.target)

    def release(self, injection: Injection) -> None:
        start_again(injection, injection.target)


@kind
class RollingRestart(Kind):
    """Shuts down the nodes of type `others` in random order, one per `period_us`. Half a period after its shutdown
    begins, each node is killed if it is still running, and restarted.

    Stands for: an upgrade, or a configuration change.
    """

    name = "rolling-restart"
    example = "rolling-restart brokers"
    plane = "process"
    needs = ("others", "period_us")
    may = ("other", "whole")
    ignores = ("target",)
    has_target = False
    description = "a rolling restart of {nodes} was under way"

    def lacking(self, fields: Mapping[str, Any]) -> list[str]:
        return [name for name in super().lacking(fields) if name != "period_us" or not fields.get("whole")]

    def inject(self, injection: Injection) -> None:
        injection.remaining = injection.rng.shuffled(others_of(injection))
        if not injection.remaining:
            injection.skip("there is no such node")
            return
        if (fault := injection.fault).period_us is None:
            injection.fault = replace(fault, period_us=max(1_000, fault.duration_us // len(injection.remaining)))
        injection.record(sorted(injection.remaining))
        self._next(injection)

    def undo(self, injection: Injection) -> None:
        """Start the node that is down. The nodes that have not had their turn are left running."""
        self._back(injection)
        for node in sorted(injection.remaining) if injection.fault.whole else ():
            injection.skip(SkipReason.of("it ended before the turn of {node}", node))

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        """Choose a period that may or may not be long enough for a node to recover."""
        others = rng.choice(("brokers", timing.quorum))
        period_us = rng.between(timing.fetch_timeout_us, timing.session_timeout_us * 3)
        return {"others": others, "period_us": period_us, "duration_us": period_us * rng.between(2, 5)}

    def _next(self, injection: Injection) -> None:
        if not injection.remaining:
            if injection.fault.whole:
                injection.end_early()
            return
        node = injection.remaining.pop(0)
        if injection.cluster.is_running(node):
            injection.node = node
            injection.hold(DOWN, node)
            injection.cluster.shut_down(node)
            injection.after(period(injection) // 2, self._back)
        elif injection.fault.whole:
            injection.skip(SkipReason.of("{node} is down already", node))
        injection.after(period(injection), self._next)

    def _back(self, injection: Injection) -> None:
        if injection.node is not None:
            start_again(injection, injection.node)
        injection.node = None


@kind
class SlowNode(ProcessKind):
    """Handling each message takes `delay_us` longer, so messages queue up. Timers are not affected.

    Stands for: a busy neighbour, a throttled container, or a host that swaps.
    """

    name = "slow-node"
    example = "slow-node broker 1 by 5ms for 5s"
    needs = ("delay_us",)
    milder = "pause"
    heal_rank = 1
    description = "each message that {nodes} handled took {delay_us} longer"

    def begin(self, injection: Injection) -> None:
        injection.cluster.slow_node(injection.target, injection.fault.delay_us or 0)

    def undo(self, injection: Injection) -> None:
        injection.cluster.slow_node(injection.target, -(injection.fault.delay_us or 0))

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"delay_us": rng.choice((200, 1_000, 5_000, timing.fetch_timeout_us // 4))}
