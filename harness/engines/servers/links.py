"""The state of the directed links between hosts: cut, slow, held or lossy.

A lossy link is cut at random for short intervals, so it loses packets in bursts.
"""

import random
import threading
import time
from collections import Counter
from collections.abc import Sequence
from typing import Protocol

#: The node ids of the source and the destination.
type Link = tuple[int, int]


class LinkControl(Protocol):
    """Sets the state of directed links."""

    def set_open(self, link: Link, is_open: bool) -> None:
        """Open or cut the link."""

    def slow_down(self, link: Link, latency_us: int) -> None:
        """Set the link's extra latency."""

    def hold(self, link: Link) -> None:
        """Stall the connections that are open now."""

    def release(self, link: Link) -> None:
        """Deliver the data that was held."""

    def reset(self, link: Link) -> None:
        """Reset every connection between the two nodes."""

    def heal(self) -> None:
        """Remove all latencies and holds."""


_LOSS_INTERVAL_S = 0.01


class Links:
    """All links of a network. The effects of several faults on one link add up."""

    def __init__(self, link_control: LinkControl) -> None:
        self._control = link_control
        self._cuts: Counter[Link] = Counter()
        self._losses: Counter[Link] = Counter()
        self._latencies_us: Counter[Link] = Counter()
        self._holds: Counter[Link] = Counter()
        self._lock = threading.Lock()
        self._loss_thread: threading.Thread | None = None

    def cut(self, source: int, destination: int, by: int = 1) -> None:
        """Add a cut to the link, or remove one with `by=-1`."""
        link = source, destination
        with self._lock:
            self._cuts[link] = max(0, self._cuts[link] + by)
            self._control.set_open(link, not self._cuts[link])

    def lose(self, source: int, destination: int, per_mille: int) -> None:
        """Add to the link's loss rate. A negative number subtracts."""
        link = source, destination
        with self._lock:
            self._losses[link] = max(0, self._losses[link] + per_mille)
            if self._loss_thread is None and self._losses[link]:
                self._loss_thread = threading.Thread(target=self._lose, name="loss", daemon=True)
                self._loss_thread.start()

    def slow_down(self, source: int, destination: int, latency_us: int) -> None:
        """Add to the link's latency. A negative number subtracts."""
        link = source, destination
        with self._lock:
            self._latencies_us[link] = max(0, self._latencies_us[link] + latency_us)
            self._control.slow_down(link, self._latencies_us[link])

    def hold(self, source: int, destination: int, by: int = 1) -> None:
        """Add a hold on the link's open connections, or remove one with `by=-1`. Data arrives when the last ends."""
        link = source, destination
        with self._lock:
            self._holds[link] = max(0, self._holds[link] + by)
            if by > 0 and self._holds[link] == 1:
                self._control.hold(link)
            elif not self._holds[link]:
                self._control.release(link)

    def reset(self, one: int, other: int) -> None:
        """Reset every connection between two nodes."""
        self._control.reset((one, other))

    def heal(self, isolated: Sequence[int]) -> None:
        """Undo all faults, except for the cuts around the `isolated` nodes."""
        with self._lock:
            self._losses = Counter(dict.fromkeys(self._losses, 0))
            self._latencies_us.clear()
            self._holds.clear()
            self._control.heal()
            for link in [link for link, cuts in self._cuts.items() if cuts and not set(link).intersection(isolated)]:
                self._cuts[link] = 0
                self._control.set_open(link, True)

    def _lose(self) -> None:
        """Open and cut the lossy links at random, until none is lossy."""
        while True:
            with self._lock:
                losing = [link for link in self._losses if not self._cuts[link]]
                for link in losing:
                    self._control.set_open(link, random.randrange(1_000) >= self._losses[link])
                for link in [link for link in losing if not self._losses[link]]:
                    del self._losses[link]
                if not self._losses:
                    self._loss_thread = None
                    return
            time.sleep(_LOSS_INTERVAL_S)
