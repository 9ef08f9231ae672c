"""Disk faults: slow, failed, torn, corrupted and lost writes.

A fault that can destroy durable data is skipped unless other nodes hold all committed data, or the fault is `asked` or
`beyond`.
"""

from typing import Any

from fencepost.histories.recorder import SkipReason
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, kind
from fencepost.nemesis.kinds.process import DOWN, ProcessKind, StopKind, start_again
from fencepost.nemesis.kinds.voters import replace_lost_voter

#: The condition of a disk that accepts no writes, for `Injection.hold`.
FAILING = "disk fails"


class DiskKind(ProcessKind):
    """Acts on the disk of a server."""

    plane = "disk"
    heal_rank = 1

    def skip_reason(self, injection: Injection) -> str | None:
        return (
            SkipReason.of("{node} is a client", injection.target)
            if injection.target in injection.cluster.client_ids
            else None
        )


@kind
class SlowFsync(DiskKind):
    """Every fsync takes `delay_us` longer.

    Stands for: a shared disk under load, a volume out of burst credit, or a RAID rebuild.
    """

    name = "slow-fsync"
    example = "slow-fsync controllers by 50ms for 5s"
    description = "every fsync of {nodes} took {delay_us} longer"
    needs = ("delay_us",)

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        """Choose a delay between unnoticeable and longer than the quorum's timeouts."""
        longest_us = rng.choice((10_000, timing.fetch_timeout_us, timing.session_timeout_us))
        return {"delay_us": rng.between(1_000, longest_us)}

    def begin(self, injection: Injection) -> None:
        injection.cluster.slow_disk(injection.target, injection.fault.delay_us or 0)

    def undo(self, injection: Injection) -> None:
        injection.cluster.slow_disk(injection.target, -(injection.fault.delay_us or 0))


@kind
class StalledDisk(DiskKind):
    """No fsync returns until the end.

    Stands for: a disk controller reset, unreachable network storage, or a journal flush.
    """

    name = "stalled-disk"
    example = "stalled-disk active-controller for 5s"
    description = "no fsync of {nodes} returned"

    def begin(self, injection: Injection) -> None:
        injection.cluster.stall_disk(injection.target)

    def undo(self, injection: Injection) -> None:
        injection.cluster.release_disk(injection.target)


class FailingDisk(DiskKind):
    """The process stops at its next write. It is started again when the disk is repaired."""

    failure: str

    def begin(self, injection: Injection) -> None:
        injection.hold(FAILING, injection.target)
        injection.cluster.fail_disk(injection.target, self.failure)

    def undo(self, injection: Injection) -> None:
        """Repair the disk and start the process, unless another fault prevents either."""
        if not repair(injection):
            return
        injection.hold(DOWN, injection.target)
        if injection.release(DOWN, injection.target):
            injection.cluster.start_node(injection.target)


def repair(injection: Injection) -> bool:
    """Repair the disk unless another fault keeps it failing. Return whether it was repaired."""
    is_repaired = injection.release(FAILING, injection.target)
    if is_repaired:
        injection.cluster.repair_disk(injection.target)
    return is_repaired


@kind
class FullDisk(FailingDisk):
    """Writes fail with ENOSPC. The process stops at its next write, which is lost.

    Stands for: retention that does not keep up, or another program that fills the disk.
    """

    name = "full-disk"
    example = "full-disk broker 1 for 5s"
    milder = "stalled-disk"
    description = "the disk of {nodes} was full"
    failure = "full"


@kind
class IoError(FailingDisk):
    """Writes fail with EIO. The process stops at its next write and loses its page cache.

    Stands for: bad sectors, or a file system that was remounted read-only.
    """

    name = "io-error"
    example = "io-error broker 1 for 5s"
    milder = "full-disk"
    description = "every write to the disk of {nodes} failed"
    failure = "broken"


@kind
class LogDirectoryGone(DiskKind):
    """The log directory disappears until the end. The process stops at once and loses its page cache.

    Stands for: a detached volume, or a lost mount.
    """

    name = "log-directory-gone"
    example = "log-directory-gone broker 1 for 5s"
    milder = "io-error"
    description = "the log directory of {nodes} was gone"

    def begin(self, injection: Injection) -> None:
        injection.hold(FAILING, injection.target)
        injection.hold(DOWN, injection.target)
        injection.cluster.lose_log_directory(injection.target)

    def undo(self, injection: Injection) -> None:
        repair(injection)
        start_again(injection, injection.target)


@kind
class TornTail(StopKind):
    """Power fails during a write to each log. Recovery truncates the torn write; earlier writes survive, synced or not.

    Stands for: a power failure on a disk that writes back in order.
    """

    name = "torn-tail"
    example = "torn-tail broker 1 for 5s"
    milder = "power-loss"
    description = "{nodes} lost power in the middle of a write and was down"
    plane = "disk"

    def begin(self, injection: Injection) -> None:
        injection.hold(DOWN, injection.target)
        injection.cluster.power_off_in_write(injection.target)


@kind
class CorruptedRecord(DiskKind):
    """Flips a bit in one record of `file`, or of a random log. Fetching it fails the checksum. At the end the process
    is killed and restarts. Its recovery truncates the log there, unless a partition's segment is below the recovery
    point. A generated fault avoids such segments, except with `--faults beyond`.

    Stands for: bit rot, or a faulty cable or memory; an operator then restarts the process.
    """

    name = "corrupted-record"
    example = "corrupted-record broker 1 for 5s"
    milder = "kill"
    description = "a bit was flipped in a record of {log} on the disk of {nodes}"
    may = ("file",)

    def inject(self, injection: Injection) -> None:
        cluster, node, wanted = injection.cluster, injection.target, injection.fault.file
        if not cluster.is_running(node):
            injection.skip(SkipReason.of("{node} is down already", node))
            return
        logs = [log for log in cluster.logs_on(node) if wanted in (None, log.partition("/")[0])]
        if not logs:
            injection.skip(SkipReason.of("{node} has no record there", node))
            return
        log = injection.rng.choice(logs)
        danger = injection.why_not_destroy(log)
        if danger is not None:
            injection.skip(danger)
            return
        injection.record([node], log=log)
        cluster.corrupt_record(node, log, injection.rng.below(1 << 30), injection.fault.may_destroy_data)

    def undo(self, injection: Injection) -> None:
        """Restart the process. First undo the damage that Kafka cannot repair, unless the fault may destroy data."""
        if not injection.fault.may_destroy_data:
            injection.cluster.undo_lasting_damage(injection.target)
        if injection.cluster.is_running(injection.target):
            injection.cluster.kill(injection.target)
            injection.cluster.start_node(injection.target)


@kind
class WipedDisk(StopKind):
    """The process restarts with an empty disk: a broker without its logs, a voter without its vote.

    Stands for: a dead disk, or a replaced instance with local storage.
    """

    name = "wiped-disk"
    example = "wiped-disk broker 1 for 5s"
    milder = "power-loss"
    description = "{nodes} got an empty disk and was down"
    plane = "disk"

    def skip_reason(self, injection: Injection) -> str | None:
        if injection.target in injection.cluster.client_ids:
            return SkipReason.of("{node} is a client", injection.target)
        return injection.why_not_destroy(None)

    def begin(self, injection: Injection) -> None:
        injection.hold(DOWN, injection.target)
        injection.cluster.wipe_disk(injection.target)

    def undo(self, injection: Injection) -> None:
        """Start the process. In a dynamic quorum the new disk makes it a different voter."""
        super().undo(injection)
        replace_lost_voter(injection, injection.target)
