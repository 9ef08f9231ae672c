"""Clock faults: a host's wall clock is wrong, and jumps when it is put right. Monotonic time is never touched.

What reads the wall clock in Kafka (`Time.milliseconds`) and in the model: Raft's fetch, election and check-quorum
timers (KafkaRaftClient), the leader's check of who lags behind the ISR, and the timestamps of records and of committed
offsets. What runs on monotonic time in Kafka, and so is out of reach here: brokers' sessions at the controller
(BrokerHeartbeatTracker) and the events of its queue (KafkaEventQueue), by `nanoseconds`; delayed requests and the group
coordinator's sessions (SystemTimer), by `hiResClockMs`; ZooKeeper's sessions (`Time.currentElapsedTime`).

Left out: the clients' and the replica fetchers' back-offs and time-outs, which are the wall clock's in Kafka and
monotonic in the model. A jump makes them come early or late, as a slow or broken connection does.
"""

from typing import Any

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind

#: A clock that drifts is put on in steps of this length.
_STEP_US = 10_000


class ClockKind(Kind):
    """Strikes the wall clock of a host, whether its process runs or not."""

    plane = "clock"
    heal_rank = 1

    def inject(self, injection: Injection) -> None:
        """Begin."""
        injection.record([injection.target])
        self.begin(injection)

    def begin(self, injection: Injection) -> None:
        """Do it."""
        raise NotImplementedError

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`: forward or back, on the scale of a time-out."""
        scale_us = draws.choice((rhythm.fetch_timeout_us // 2, rhythm.session_timeout_us, rhythm.replica_lag_us))
        return {"offset_us": draws.choice((1, -1)) * draws.between(max(1, scale_us // 4), scale_us)}


@kind
class ClockJump(ClockKind):
    """The wall clock is put forward or back by `offset_us`, once, and stays so.

    Stands for: an operator, the end of a long time without NTP, a virtual machine that was moved.
    """

    name = "clock-jump"
    needs = ("offset_us",)
    description = "the wall clock of {nodes} jumped by {offset_us}"

    def begin(self, injection: Injection) -> None:
        """Move it."""
        injection.cluster.move_clock(injection.target, injection.fault.offset_us or 0)


@kind
class ClockSkew(ClockKind):
    """The wall clock is put forward or back by `offset_us`, and put right at the end: two jumps.

    Stands for: a wrong time server, and the right one.
    """

    name = "clock-skew"
    needs = ("offset_us",)
    milder = "clock-jump"
    description = "the wall clock of {nodes} was off by {offset_us}"

    def begin(self, injection: Injection) -> None:
        """Move it."""
        injection.cluster.move_clock(injection.target, injection.fault.offset_us or 0)

    def undo(self, injection: Injection) -> None:
        """Move it back."""
        injection.cluster.move_clock(injection.target, -(injection.fault.offset_us or 0))


@kind
class ClockDrift(ClockKind):
    """The wall clock runs too fast or too slow by `rate_ppm`, in steps of 10 ms, and is put right at the end by a jump.

    Stands for: a bad oscillator, a virtual machine that gets too little time.
    """

    name = "clock-drift"
    needs = ("rate_ppm",)
    description = "the wall clock of {nodes} ran wrong by {rate_ppm}"

    def begin(self, injection: Injection) -> None:
        """Let it run."""
        injection.left = [injection.cluster.now_us]
        injection.after(_STEP_US, self._step)

    def undo(self, injection: Injection) -> None:
        """Put it right."""
        injection.cluster.move_clock(injection.target, -injection.state)

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`: from what oscillators do to what only a virtual machine does."""
        return {"rate_ppm": draws.choice((1, -1)) * draws.choice((200, 10_000, 200_000, 800_000))}

    def _step(self, injection: Injection) -> None:
        elapsed_us = injection.cluster.now_us - injection.left[0]
        off_us = elapsed_us * (injection.fault.rate_ppm or 0) // 1_000_000
        injection.cluster.move_clock(injection.target, off_us - injection.state)
        injection.state = off_us
        injection.after(_STEP_US, self._step)
