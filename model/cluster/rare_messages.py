"""Finds the messages of the point `sent:rare`. `RareMessages.java` does the same for whole Kafka."""

from collections.abc import Sequence
from functools import partial

from fencepost.model.cluster.purposes import Purposes
from fencepost.model.kernel.probes import ProbeHook, Probes, Socket
from fencepost.model.kernel.scheduler import Scheduler

SENT_RARE, _SENT_ANY = "sent:rare", "sent:new"
#: A message is rare if its sender has sent fewer than so many with its purpose in this time.
OFTEN, WINDOW_US = 3, 10_000_000


class RareMessages:
    """Remembers what each node has sent lately. An error gives a response another purpose."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._purposes = Purposes()
        self._last_us: dict[tuple[int, str, object], list[int]] = {}

    def probes(self, points: Sequence[str], hook: ProbeHook) -> Probes:
        """Return the probes for these points, among which is `sent:rare`."""
        # The debugger pickles the cluster, which a local function would prevent.
        return Probes((*points, _SENT_ANY), partial(self._sift, hook, _SENT_ANY in points))

    def _sift(
        self, hook: ProbeHook, reports_all: bool, point: str, node: int, peer: int | None, socket: Socket | None
    ) -> None:
        if point != _SENT_ANY or reports_all:
            hook(point, node, peer, socket)
        if point == _SENT_ANY and socket is not None and self._is_rare(node, socket):
            hook(SENT_RARE, node, peer, socket)

    def _is_rare(self, sender: int, socket: Socket) -> bool:
        assert socket.item is not None
        number, message = socket.item
        purpose = self._purposes.words(socket.connection, number, message)
        times_us = self._last_us.setdefault((sender, purpose, getattr(message, "error", None)), [])
        times_us.append(now_us := self._scheduler.now_us)
        return len(times_us) <= OFTEN or times_us.pop(0) <= now_us - WINDOW_US
