"""Clock faults. They move a host's wall clock and never its monotonic time.

These read the wall clock, in Kafka (`Time.milliseconds`) and in the model:
- Raft's fetch, election and check-quorum timers (KafkaRaftClient);
- the leader's check for lagging ISR members;
- the timestamps of records and committed offsets.

These use monotonic time in Kafka, so clock faults do not affect them:
- broker sessions (BrokerHeartbeatTracker) and the controller's queue (KafkaEventQueue), through `nanoseconds`;
- delayed requests and group sessions (SystemTimer), through `hiResClockMs`;
- ZooKeeper sessions (`Time.currentElapsedTime`).

Not modelled: the backoffs and timeouts of clients and replica fetchers use the wall clock in Kafka, but monotonic time
in the model. A jump would make them early or late, as a slow or broken connection already does.
"""

from typing import Any

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind

#: A drifting clock is adjusted in steps of this length.
_STEP_US = 10_000


class ClockKind(Kind):
    """Moves the wall clock of a host, whether or not its process runs."""

    plane = "clock"
    heal_rank = 1

    def inject(self, injection: Injection) -> None:
        injection.record([injection.target])
        self.begin(injection)

    def begin(self, injection: Injection) -> None:
        raise NotImplementedError

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        """Choose an offset, forward or back, of about the length of a timeout."""
        scale_us = rng.choice((timing.fetch_timeout_us // 2, timing.session_timeout_us, timing.replica_lag_us))
        return {"offset_us": rng.choice((1, -1)) * rng.between(max(1, scale_us // 4), scale_us)}


@kind
class ClockJump(ClockKind):
    """Moves the wall clock by `offset_us`, permanently.

    Stands for: an operator sets the clock, NTP returns after a long outage, or a virtual machine is moved.
    """

    name = "clock-jump"
    example = "clock-jump broker 1 by 2s"
    needs = ("offset_us",)
    description = "the wall clock of {nodes} jumped by {offset_us}"

    def begin(self, injection: Injection) -> None:
        injection.cluster.move_clock(injection.target, injection.fault.offset_us or 0)


@kind
class ClockSkew(ClockKind):
    """Moves the wall clock by `offset_us`, and back at the end.

    Stands for: a wrong time server that is later corrected.
    """

    name = "clock-skew"
    example = "clock-skew broker 1 by -2s for 5s"
    needs = ("offset_us",)
    milder = "clock-jump"
    description = "the wall clock of {nodes} was off by {offset_us}"

    def begin(self, injection: Injection) -> None:
        injection.cluster.move_clock(injection.target, injection.fault.offset_us or 0)

    def undo(self, injection: Injection) -> None:
        injection.cluster.move_clock(injection.target, -(injection.fault.offset_us or 0))


@kind
class ClockDrift(ClockKind):
    """The wall clock runs fast or slow by `rate_ppm`, in steps of 10 ms, and jumps to the right time at the end.

    Stands for: a bad oscillator, or a virtual machine that gets too little CPU time.
    """

    name = "clock-drift"
    example = "clock-drift broker 1 by 10% for 5s"
    needs = ("rate_ppm",)
    description = "the wall clock of {nodes} drifted by {rate_ppm}"

    def begin(self, injection: Injection) -> None:
        """Start the drift. `injection.remaining` keeps its start time, and `state` the offset in microseconds."""
        injection.remaining = [injection.cluster.now_us]
        injection.after(_STEP_US, self._step)

    def undo(self, injection: Injection) -> None:
        injection.cluster.move_clock(injection.target, -injection.state)

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        """Choose a rate between that of a bad oscillator and that of a starved virtual machine."""
        return {"rate_ppm": rng.choice((1, -1)) * rng.choice((200, 10_000, 200_000, 800_000))}

    def _step(self, injection: Injection) -> None:
        elapsed_us = injection.cluster.now_us - injection.remaining[0]
        off_us = elapsed_us * (injection.fault.rate_ppm or 0) // 1_000_000
        injection.cluster.move_clock(injection.target, off_us - injection.state)
        injection.state = off_us
        injection.after(_STEP_US, self._step)
