"""Disk faults: what a host's disk takes long for, refuses, tears, spoils or loses.

What may lose data that was durable strikes only where others hold all of it that is committed, or where somebody asked
for it; else it is skipped.
"""

from typing import Any

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, kind
from fencepost.nemesis.kinds.process import DOWN, ProcessKind, StopKind, start_again
from fencepost.nemesis.kinds.voters import replace_lost_voter

#: What keeps a disk from taking anything, for `Injection.hold`.
FAILING = "disk fails"


class DiskKind(ProcessKind):
    """Strikes the disk of a process that runs."""

    plane = "disk"
    heal_rank = 1

    def prevented(self, injection: Injection) -> str | None:
        """Clients keep nothing on a disk."""
        return f"node {injection.target} is a client" if injection.target in injection.cluster.client_ids else None


@kind
class SlowFsync(DiskKind):
    """Every fsync takes `delay_us` longer.

    Stands for: a disk shared with a noisy neighbour, a volume out of its burst credit, a RAID that rebuilds.
    """

    name = "slow-fsync"
    description = "every fsync of {nodes} took {delay_us} longer"
    needs = ("delay_us",)

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """From what nobody notices to what takes longer than the quorum waits."""
        longest_us = draws.choice((10_000, rhythm.fetch_timeout_us, rhythm.session_timeout_us))
        return {"delay_us": draws.between(1_000, longest_us)}

    def begin(self, injection: Injection) -> None:
        """Slow it down."""
        injection.cluster.slow_disk(injection.target, injection.fault.delay_us or 0)

    def undo(self, injection: Injection) -> None:
        """As quick as before."""
        injection.cluster.slow_disk(injection.target, -(injection.fault.delay_us or 0))


@kind
class StalledDisk(DiskKind):
    """No fsync returns; what was asked for returns at the end.

    Stands for: a controller that resets, network storage that cannot be reached, a journal that is flushed.
    """

    name = "stalled-disk"
    description = "no fsync of {nodes} returned"

    def begin(self, injection: Injection) -> None:
        """Hold it up."""
        injection.cluster.stall_disk(injection.target)

    def undo(self, injection: Injection) -> None:
        """Let go, unless another fault holds it up."""
        injection.cluster.release_disk(injection.target)


class FailingDisk(DiskKind):
    """The process ends at its first write, and is started again when the disk has been mended."""

    failure: str

    def begin(self, injection: Injection) -> None:
        """From now on no write succeeds."""
        injection.hold(FAILING, injection.target)
        injection.cluster.fail_disk(injection.target, self.failure)

    def undo(self, injection: Injection) -> None:
        """Mend the disk and start what has ended, unless another fault keeps it so."""
        if not mend(injection):
            return
        injection.hold(DOWN, injection.target)
        if injection.release(DOWN, injection.target):
            injection.cluster.start_node(injection.target)


def mend(injection: Injection) -> bool:
    """Whether writes succeed again: not if another fault still keeps them from it."""
    is_mended = injection.release(FAILING, injection.target)
    if is_mended:
        injection.cluster.repair_disk(injection.target)
    return is_mended


@kind
class FullDisk(FailingDisk):
    """No write finds room (ENOSPC): the process ends at its next one, and what it could not write is lost.

    Stands for: retention that does not keep up, somebody else's core dumps.
    """

    name = "full-disk"
    milder = "stalled-disk"
    description = "the disk of {nodes} was full"
    failure = "full"


@kind
class IoError(FailingDisk):
    """Writes fail (EIO): the process ends at its next one, and what had not been written back yet is lost.

    Stands for: bad sectors, a file system that was remounted read-only.
    """

    name = "io-error"
    milder = "full-disk"
    description = "every write to the disk of {nodes} failed"
    failure = "broken"


@kind
class LogDirectoryGone(DiskKind):
    """The log directory is gone, with what had not been written back yet: the process ends at once; at the end the
    directory is there again, and the process is started.

    Stands for: a volume that was detached, a mount that was lost.
    """

    name = "log-directory-gone"
    milder = "io-error"
    description = "the log directory of {nodes} was gone"

    def begin(self, injection: Injection) -> None:
        """Take it away."""
        injection.hold(FAILING, injection.target)
        injection.hold(DOWN, injection.target)
        injection.cluster.lose_log_directory(injection.target)

    def undo(self, injection: Injection) -> None:
        """Bring it back."""
        mend(injection)
        start_again(injection, injection.target)


@kind
class TornTail(StopKind):
    """The host loses power in the middle of a write to each log and comes back: that write is found torn by its
    checksum and cut off, and what had been written before it survives, synced or not.

    Stands for: a power cut, seen by a disk that wrote back in order.
    """

    name = "torn-tail"
    milder = "power-loss"
    description = "{nodes} lost power in the middle of a write and was away"
    plane = "disk"

    def begin(self, injection: Injection) -> None:
        """Take the power away."""
        injection.hold(DOWN, injection.target)
        injection.cluster.power_off_in_write(injection.target)


@kind
class CorruptedRecord(DiskKind):
    """A bit flips in one record of a log (`file`; one of the node's, drawn, where that is left out). Who fetches the
    record from there finds that its checksum does not fit; at the end the process is killed and started, and recovery
    cuts the log from that record on. Unless it is asked, it is skipped where nobody else holds what would be cut off.

    Stands for: bit rot, a faulty cable or memory; an operator restarts the process that serves damaged batches.
    """

    name = "corrupted-record"
    milder = "kill"
    description = "a bit was flipped in a record of {log} on the disk of {nodes}"
    may = ("file",)

    def inject(self, injection: Injection) -> None:
        """Choose a log that may be damaged, and a record of it."""
        cluster, node, wanted = injection.cluster, injection.target, injection.fault.file
        if not cluster.is_running(node):
            injection.skip(f"node {node} is down already")
            return
        logs = [log for log in cluster.logs_on(node) if wanted in (None, log.partition("/")[0])]
        if not logs:
            injection.skip(f"node {node} has no record there")
            return
        log = injection.draws.choice(logs)
        danger = injection.may_destroy(log)
        if danger is not None:
            injection.skip(danger)
            return
        injection.record([node], log=log)
        cluster.corrupt_record(node, log, injection.draws.below(1 << 30))

    def undo(self, injection: Injection) -> None:
        """Have it found, if others still hold what would be cut off."""
        if injection.cluster.is_running(injection.target):
            if not injection.fault.destroys:
                injection.cluster.repair_last_copies(injection.target)
            injection.cluster.kill(injection.target)
            injection.cluster.start_node(injection.target)


@kind
class WipedDisk(StopKind):
    """The host is replaced by one with an empty disk; the process comes back with nothing: a broker without its logs,
    a voter without its vote. Unless it is asked, it is skipped where nobody else holds what would be lost.

    Stands for: a disk that died, an instance with local storage that was replaced.
    """

    name = "wiped-disk"
    milder = "power-loss"
    description = "{nodes} was replaced, by a host with an empty disk, and was away"
    plane = "disk"

    def prevented(self, injection: Injection) -> str | None:
        """Whether others hold everything that is committed."""
        if injection.target in injection.cluster.client_ids:
            return f"node {injection.target} is a client"
        return injection.may_destroy(None)

    def begin(self, injection: Injection) -> None:
        """Take it."""
        injection.hold(DOWN, injection.target)
        injection.cluster.wipe_disk(injection.target)

    def undo(self, injection: Injection) -> None:
        """Start it; with another disk it is another voter."""
        super().undo(injection)
        replace_lost_voter(injection, injection.target)
