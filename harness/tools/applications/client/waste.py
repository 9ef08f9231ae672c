"""Finds where a library repeats a request without a pause, or keeps a CPU busy.

Both rates depend on the machine, and load only lowers them. So they are reported, and never change a verdict.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby, pairwise
from typing import NamedTuple

from fencepost.harness.tools.applications.client.transcript import Exchange
from fencepost.harness.tools.applications.processes.instances import CpuUse
from fencepost.histories.storms import STORM_PER_S
from fencepost.histories.text.durations import SECOND_US

#: A driver's work needs a few percent of a CPU, except while its program is loaded and compiled.
_BUSY_SHARE, _LEAST_BUSY_US, _WARM_UP_S = 0.5, 2_000_000, 4
#: The driver's own pauses interrupt a loop that runs inside its calls.
_LONGEST_REST_US = 2_000_000


class Waste(NamedTuple):
    """A storm of requests, or a busy loop.

    request: None for a busy loop.
    rate: requests to one broker in the worst second; for a busy loop, the share of one CPU.
    """

    role: str
    request: str | None
    rate: float
    duration_us: int

    @property
    def words(self) -> str:
        duration = f"for {max(1, round(self.duration_us / SECOND_US))} s"
        if self.request is None:
            return f"the {self.role} used {self.rate:.0%} of a CPU {duration}"
        return f"the {self.role} sent up to {self.rate:,.0f} {self.request} requests a second {duration}"


def storms_in(exchanges: Iterable[Exchange], roles: Sequence[str]) -> Iterator[Waste]:
    """Yield each kind of request that a client has repeated to one broker without a pause, and without progress."""
    sent_us: dict[tuple[int, int, str], list[int]] = {}
    for exchange in exchanges:
        if not exchange.is_progress:
            sent_us.setdefault((exchange.session.instance, exchange.session.broker_id, exchange.api), []).append(
                exchange.sent_us
            )
    for (instance, _, request), times_us in sent_us.items():
        rates = [len(list(same)) for _, same in groupby(times_us, lambda time_us: time_us // SECOND_US)]
        if stormy := [rate for rate in rates if rate >= STORM_PER_S]:
            yield Waste(roles[instance], request, max(stormy), len(stormy) * SECOND_US)


class CpuWatch:
    """Follows the CPU time of the drivers' processes."""

    def __init__(self) -> None:
        #: (instance, process id) -> (the cluster's time, the CPU seconds so far)
        self._samples: dict[tuple[int, int], list[tuple[int, float]]] = {}

    def add(self, now_us: int, uses: Mapping[int, CpuUse]) -> None:
        """Note the CPU time that each running instance has used so far."""
        for instance, use in uses.items():
            if use.age_s >= _WARM_UP_S:
                self._samples.setdefault((instance, use.pid), []).append((now_us, use.cpu_s))

    def busy_loops(self, roles: Sequence[str]) -> Iterator[Waste]:
        """Yield each long stretch in which a process was busy."""
        for (instance, _), samples in self._samples.items():
            for busy_us, cpu_us in _busy_stretches(samples):
                if busy_us >= _LEAST_BUSY_US:
                    yield Waste(roles[instance], None, round(cpu_us / busy_us, 2), busy_us)


def _busy_stretches(samples: Sequence[tuple[int, float]]) -> Iterator[tuple[int, int]]:
    """Yield the length and the CPU time of the busy intervals between two long rests."""
    busy_us = cpu_us = last_us = 0
    for (start_us, before_s), (end_us, after_s) in pairwise(samples):
        used_us = round((after_s - before_s) * SECOND_US)
        if used_us >= _BUSY_SHARE * (end_us - start_us):
            busy_us, cpu_us, last_us = busy_us + end_us - start_us, cpu_us + used_us, end_us
        elif busy_us and end_us - last_us > _LONGEST_REST_US:
            yield busy_us, cpu_us
            busy_us = cpu_us = 0
    yield busy_us, cpu_us
