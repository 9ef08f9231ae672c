"""Faults of single reads and writes. Only whole Kafka has them, because the model's servers have no real files."""

from collections.abc import Mapping
from typing import Any, ClassVar, Literal

from fencepost.histories.fault_traits import NEEDS_WHOLE_KAFKA
from fencepost.nemesis.core.cluster import AccessFault, AccessFaults
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.disk import DiskKind
from fencepost.nemesis.kinds.kind import Injection, kind
from fencepost.nemesis.kinds.process import DOWN, start_again

#: A broker's recovery makes about this many reads, and as many writes, for a small log.
_MOST_CALLS = 30


class AccessKind(DiskKind):
    """Hits the reads or the writes of a server's files, or of those of the log `file`."""

    access: ClassVar[Literal["read", "write"]]
    may = ("file", "call", "times")
    only_if_named = True
    example_options = "--real-kafka"

    def skip_reason(self, injection: Injection) -> str | None:
        return NEEDS_WHOLE_KAFKA if injection.cluster.access_faults is None else super().skip_reason(injection)

    def begin(self, injection: Injection) -> None:
        fault = injection.fault
        active = AccessFault(
            injection.target, self.access, fault.file, fault.call or 1, fault.times, fault.delay_us or 0
        )
        _disks(injection).begin(injection.index, active)


def _disks(injection: Injection) -> AccessFaults:
    assert injection.cluster.access_faults is not None
    return injection.cluster.access_faults


@kind
class SlowReads(AccessKind):
    """Each read of a log takes from half of `delay_us` to all of it. This prolongs recoveries and coordinators' loads.

    Stands for: a cold page cache on a busy disk.
    """

    name = "slow-reads"
    example = "slow-reads broker 1 by 50ms for 5s"
    description = "the reads of {nodes} took up to {delay_us} longer"
    needs = ("delay_us",)
    access = "read"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"delay_us": rng.between(1_000, timing.fetch_timeout_us // 4)}

    def refusal(self, fields: Mapping[str, Any]) -> str | None:
        return None if fields.get("delay_us") else "the delay must be above 0"

    def undo(self, injection: Injection) -> None:
        _disks(injection).end(injection.index, injection.target)


class FailingAccess(AccessKind):
    """A server that has met the error is restarted at the end, because only that brings its log directory back."""

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"call": rng.between(1, _MOST_CALLS), **({"times": 1} if rng.chance(1, 2) else {})}

    def undo(self, injection: Injection) -> None:
        if _disks(injection).end(injection.index, injection.target):
            injection.hold(DOWN, injection.target)
            start_again(injection, injection.target)


@kind
class ReadError(FailingAccess):
    """Reads of logs fail with EIO, while writes work.

    Stands for: unreadable sectors.
    """

    name = "read-error"
    example = "read-error broker 1 for 5s"
    description = "reads from the disk of {nodes} failed"
    access = "read"


@kind
class WriteError(FailingAccess):
    """Writes fail with EIO, while fsyncs, truncations and renames work.

    Stands for: a passing error of network storage.
    """

    name = "write-error"
    example = "write-error broker 1 for 5s"
    description = "writes to the disk of {nodes} failed"
    access = "write"
