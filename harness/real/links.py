"""The directed links between hosts, as faults have left them: cut, slow, or losing a part of what is sent.

A link that loses is cut for moments, each of them with the odds of the loss, so that packets are lost in bursts.
"""

import random
import threading
import time
from collections import Counter
from collections.abc import Sequence

from fencepost.harness.real.late_packets import Link
from fencepost.harness.real.wires import Wires

_MOMENT_S = 0.01


class Links:
    """All links of a network. What several faults do to one link adds up."""

    def __init__(self, wires: Wires) -> None:
        self._wires = wires
        self._cuts: Counter[Link] = Counter()
        self._losses: Counter[Link] = Counter()
        self._latencies_us: Counter[Link] = Counter()
        self._holds: Counter[Link] = Counter()
        self._lock = threading.Lock()
        self._loser: threading.Thread | None = None

    def cut(self, source: int, destination: int, by: int = 1) -> None:
        """One more cut of the link, or with -1 one less."""
        link = source, destination
        with self._lock:
            self._cuts[link] = max(0, self._cuts[link] + by)
            self._wires.set_open(link, not self._cuts[link])

    def lose(self, source: int, destination: int, per_mille: int) -> None:
        """Lose so many more in 1,000 packets, or with a negative number less."""
        link = source, destination
        with self._lock:
            self._losses[link] = max(0, self._losses[link] + per_mille)
            if self._loser is None and self._losses[link]:
                self._loser = threading.Thread(target=self._lose, name="loss", daemon=True)
                self._loser.start()

    def slow_down(self, source: int, destination: int, latency_us: int) -> None:
        """Let everything take so much longer, or with a negative number less."""
        link = source, destination
        with self._lock:
            self._latencies_us[link] = max(0, self._latencies_us[link] + latency_us)
            self._wires.slow_down(link, self._latencies_us[link])

    def hold(self, source: int, destination: int, by: int = 1) -> None:
        """Let what is sent over the connections that are open arrive later: when the last hold has ended (-1)."""
        link = source, destination
        with self._lock:
            self._holds[link] = max(0, self._holds[link] + by)
            if by > 0 and self._holds[link] == 1:
                self._wires.hold(link)
            elif not self._holds[link]:
                self._wires.release(link)

    def heal(self, isolated: Sequence[int]) -> None:
        """Take everything back, but for the cuts around isolated nodes."""
        with self._lock:
            self._losses = Counter(dict.fromkeys(self._losses, 0))
            self._latencies_us.clear()
            self._holds.clear()
            self._wires.heal()
            for link in [link for link, cuts in self._cuts.items() if cuts and not set(link).intersection(isolated)]:
                self._cuts[link] = 0
                self._wires.set_open(link, True)

    def _lose(self) -> None:
        """Until no link loses any more."""
        while True:
            with self._lock:
                losing = [link for link in self._losses if not self._cuts[link]]
                for link in losing:
                    self._wires.set_open(link, random.randrange(1_000) >= self._losses[link])
                for link in [link for link in losing if not self._losses[link]]:
                    del self._losses[link]
                if not self._losses:
                    self._loser = None
                    return
            time.sleep(_MOMENT_S)
