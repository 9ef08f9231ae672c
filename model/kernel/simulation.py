"""The state that all nodes of one run share: scheduler, random streams, recorder, latencies and disks."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from fencepost.histories.recorder import Recorder
from fencepost.model.kernel.disk import Disk
from fencepost.model.kernel.randomness import Stream, Streams
from fencepost.model.kernel.scheduler import Scheduler


@dataclass(frozen=True, slots=True)
class Latencies:
    """The latencies of the simulated world, in microseconds.

    link_latency_us: the minimum one-way latency of a message.
    retransmission_us: the first retransmission timeout (TCP_RTO_MIN). The other TCP timeouts are derived from it.
    fsync_latency_us: the minimum time of an fsync.
    dirty_expire_us: the page cache is written back after this time. Linux looks every 5 s for what is 30 s old.
    queue_latency_us: the minimum time to pass work from one thread of a process to another.
    jitter: whether a random time, at most the minimum itself, is added to each minimum.
    """

    link_latency_us: int = 250
    retransmission_us: int = 200_000
    fsync_latency_us: int = 1_000
    dirty_expire_us: int = 35_000_000
    queue_latency_us: int = 20
    jitter: bool = True

    def sample_us(self, latency_us: int, stream: Stream) -> int:
        """Return `latency_us` plus its random jitter."""
        return latency_us + stream.below(latency_us + 1) if self.jitter else latency_us


class Simulation:
    """One run. The nemesis sets `failpoint_hook(name, node id)` if a fault waits for a failpoint.

    takes_shortcuts: the model may skip work for speed. docs/reference/simulated-cluster.md lists each such place.
    reports_copies: nodes record their whole metadata at snapshots and when they begin to serve. Only checkers need it.
    """

    __slots__ = (
        "_disks",
        "_shared",
        "failpoint_hook",
        "latencies",
        "recorder",
        "reports_copies",
        "scheduler",
        "streams",
        "takes_shortcuts",
    )

    def __init__(self, seed: int, latencies: Latencies, recorder: Recorder, takes_shortcuts: bool = True) -> None:
        self.takes_shortcuts = takes_shortcuts
        self.reports_copies = False
        self.latencies = latencies
        self.recorder = recorder
        self.scheduler = Scheduler()
        self.streams = Streams(seed)
        self.failpoint_hook: Callable[[str, int], None] | None = None
        self._disks: dict[int, Disk] = {}
        self._shared: dict[type, Any] = {}

    def shared[T](self, cls: type[T]) -> T:
        """Return this run's only instance of `cls`, which is created without arguments on first use.

        Higher layers keep state here that belongs to the whole run and not to one node, such as the brokers' racks.
        """
        if cls not in self._shared:
            self._shared[cls] = cls()
        instance: T = self._shared[cls]
        return instance

    def disk(self, node_id: int) -> Disk:
        """Return the disk of a node. It outlives the node's processes."""
        disk = self._disks.get(node_id)
        if disk is None:
            stream = self.streams(f"disk {node_id}")
            latencies = self.latencies
            disk = Disk(
                self.scheduler, stream, latencies.fsync_latency_us, latencies.dirty_expire_us, latencies.jitter, node_id
            )
            self._disks[node_id] = disk
        return disk
