"""The directed links between nodes. They decide whether and when a message arrives.

A cut link passes nothing. Packet loss only delays a message: the packet is retransmitted after a timeout that doubles
each time, and it can be lost again. Cuts, losses and delays on one link add up, and each is undone separately. Each
link has its own random stream, so a fault on one link does not change the random choices of the others. The messages
of plugins have a second one. Otherwise a message without any effect would change the history.

A cut affects the messages that would arrive while it lasts. A cut that ends before a message arrives does not affect
it.
"""

from collections.abc import Callable, Sequence
from itertools import accumulate
from typing import Protocol

from fencepost.model.kernel.long_poll import IdlePoll
from fencepost.model.kernel.probes import Witness
from fencepost.model.kernel.randomness import Stream
from fencepost.model.kernel.simulation import Simulation

#: (source, destination), by node ids.
Link = tuple[int, int]
Pair = tuple[tuple[Link, Link], tuple[Callable[[int], int], Callable[[int], int]]]

#: The sender's host aborts the connection after this many retransmissions (tcp_retries2).
RETRIES = 15
#: The longest retransmission timeout, as a multiple of the first (TCP_RTO_MAX / TCP_RTO_MIN).
_MAX_TIMEOUT_FACTOR = 600


class Sender(Protocol):
    """A connection whose data waits for a cut to end."""

    def resend(self, direction: int) -> None: ...

    def abort(self) -> None: ...


class Links:
    """All links of one network. Every network partition is built from `cut` and `uncut`.

    cuts: link -> the number of active cuts.
    loss: link -> the probability that a packet is lost, per mille.
    extra_latency_us: link -> the latency that faults add.
    witnesses: the type of a message -> who watches its delivery.
    """

    __slots__ = (
        "_pairs",
        "_retransmissions_us",
        "_simulation",
        "_waiting",
        "allows_idle_polls",
        "cuts",
        "extra_latency_us",
        "idle_polls",
        "jitter_bits",
        "latencies",
        "latency_us",
        "loss",
        "scheduler",
        "witnesses",
    )

    def __init__(self, simulation: Simulation) -> None:
        self._simulation = simulation
        self.scheduler = simulation.scheduler
        self.latencies = simulation.latencies
        self.latency_us = simulation.latencies.link_latency_us
        #: The times of a packet's retransmissions, counted from its first transmission.
        self._retransmissions_us = list(
            accumulate(
                self.latencies.retransmission_us * min(1 << retry, _MAX_TIMEOUT_FACTOR) for retry in range(RETRIES + 1)
            )
        )
        self.jitter_bits = max(1, self.latency_us.bit_length() - 1) if simulation.latencies.jitter else 0
        self.witnesses: dict[type, Witness] = {}
        self.cuts: dict[Link, int] = {}
        self.loss: dict[Link, int] = {}
        self.extra_latency_us: dict[Link, int] = {}
        self._pairs: dict[tuple[int, int, bool], Pair] = {}
        #: link -> the connections, each with a direction, that wait for its cut to end. Oldest first.
        self._waiting: dict[Link, dict[Sender, int]] = {}
        self.allows_idle_polls = simulation.takes_shortcuts
        #: The idle long polls, oldest first.
        self.idle_polls: dict[IdlePoll, None] = {}

    def wake(self) -> None:
        """Wake all idle long polls. Call this before a fault changes a link or a process."""
        for poll in list(self.idle_polls):
            if poll in self.idle_polls:
                poll.wake()

    def are_healthy(self, one: int, other: int) -> bool:
        """Return whether both links between two nodes are free of faults."""
        if not (self.cuts or self.loss or self.extra_latency_us):
            return True
        for faults in (self.cuts, self.loss, self.extra_latency_us):
            if faults and ((one, other) in faults or (other, one) in faults):
                return False
        return True

    def cut(self, source: int, destination: int) -> None:
        """Block all traffic from source to destination."""
        self.wake()
        link = (source, destination)
        self.cuts[link] = self.cuts.get(link, 0) + 1

    def uncut(self, source: int, destination: int) -> None:
        """Undo one cut. After the last one, connections retransmit their blocked data in order."""
        link = (source, destination)
        count = self.cuts.get(link, 0)
        if count > 1:
            self.cuts[link] = count - 1
        elif count == 1:
            del self.cuts[link]
            for connection, direction in self._waiting.pop(link, {}).items():
                connection.resend(direction)

    def is_cut(self, source: int, destination: int) -> bool:
        return (source, destination) in self.cuts

    def wait(self, link: Link, connection: Sender, direction: int) -> None:
        """Make the connection retransmit its blocked data in this direction when the link is no longer cut."""
        self._waiting.setdefault(link, {})[connection] = direction

    def waiting(self, *links: Link) -> list[Sender]:
        """Return the connections that wait for a cut of one of these links to end."""
        return [connection for link in links for connection in self._waiting.get(link, ())]

    def slow_down(self, source: int, destination: int, latency_us: int) -> None:
        """Add latency to a directed link. A negative value removes it again."""
        self.wake()
        link = (source, destination)
        extra_us = self.extra_latency_us.pop(link, 0) + latency_us
        if extra_us > 0:
            self.extra_latency_us[link] = extra_us

    def lose(self, source: int, destination: int, per_mille: int) -> None:
        """Raise the packet loss of a directed link by `per_mille`. A negative value lowers it again."""
        self.wake()
        link = (source, destination)
        loss = self.loss.pop(link, 0) + per_mille
        if loss > 0:
            self.loss[link] = loss

    def heal(self, isolated: Sequence[int] = ()) -> None:
        """Undo all packet loss, delays and cuts, except the cuts around the `isolated` nodes."""
        self.loss.clear()
        self.extra_latency_us.clear()
        for link in sorted(self.cuts):
            if link[0] not in isolated and link[1] not in isolated:
                self.cuts[link] = 1
                self.uncut(*link)

    def between(self, one: int, other: int, is_plugins: bool) -> Pair:
        """Return the link from one node to the other and the link back, and the `bits` of their random streams."""
        pair = self._pairs.get((one, other, is_plugins))
        if pair is None:
            there, back = (one, other), (other, one)
            bits = self._stream(there, is_plugins).bits, self._stream(back, is_plugins).bits
            pair = self._pairs[one, other, is_plugins] = (there, back), bits
        return pair

    def loses(self, link: Link, is_plugins: bool) -> bool:
        """Decide randomly whether a packet that arrives now is lost."""
        chance = self.loss.get(link, 0)
        return chance > 0 and self._stream(link, is_plugins).below(1000) < chance

    def next_retransmission_us(self, sent_us: int, retries: int) -> int | None:
        """Return the time of the next retransmission of a packet first sent at `sent_us`, or None if none is left."""
        for after_us in self._retransmissions_us[:retries]:
            if sent_us + after_us >= self.scheduler.now_us:
                return sent_us + after_us
        return None

    def give_up_time_us(self, sent_us: int, retries: int) -> int:
        """Return the time at which the sender's host gives up on a packet that never arrives."""
        return sent_us + self._retransmissions_us[retries]

    def _stream(self, link: Link, is_plugins: bool) -> Stream:
        return self._simulation.streams(f"{'plugin ' if is_plugins else ''}link {link[0]}>{link[1]}")
