"""Chooses the broker for a request that any broker can answer (NetworkClient.leastLoadedNode).

The client prefers the least loaded connected broker, then one that it is connecting to, then the one that it has not
tried for the longest time. After a failure it avoids the broker for a backoff that doubles each time
(reconnect.backoff.ms and reconnect.backoff.max.ms; here half of retry.backoff.ms and retry.backoff.max.ms).

In Kafka, producer, consumer and admin client have separate connections. Here they share this state.
"""

from collections import defaultdict
from collections.abc import Sequence

from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.randomness import Stream


class _Peer:
    """The connection to one broker.

    in_flight: the number of unanswered requests.
    is_ready: the last request was answered.
    is_connecting: the newest connection has neither answered nor failed yet.
    tried_us: when that connection was opened.
    """

    __slots__ = ("failures", "in_flight", "is_connecting", "is_ready", "retry_us", "tried_us")

    def __init__(self) -> None:
        self.in_flight = 0
        self.is_ready = self.is_connecting = False
        self.tried_us = -1
        self.retry_us = 0
        self.failures = 0


class Connections:
    """The state of one client's connections to the brokers."""

    def __init__(self, client: Node, config: ClientConfig, stream: Stream) -> None:
        self._config = config
        self._stream = stream
        self._client = client
        self._peers: defaultdict[int, _Peer] = defaultdict(_Peer)

    def note_request(self, broker: int) -> None:
        """Record that a request was sent."""
        peer = self._peers[broker]
        peer.in_flight += 1
        if not peer.is_ready:
            peer.tried_us = self._client.now_us
            peer.is_connecting = True

    def note_answer(self, broker: int, answered: bool) -> None:
        """Record a response, or a broken connection."""
        peer = self._peers[broker]
        peer.in_flight -= 1
        peer.is_ready, peer.is_connecting = answered, False
        if answered:
            peer.failures = 0
        else:
            peer.retry_us = self._client.now_us + self._config.backoff_us(peer.failures) // 2
            peer.failures += 1

    def least_loaded(self, brokers: Sequence[int]) -> int:
        """Return the best of the brokers. Ties are broken by order, from a random start."""
        first = self._stream.below(len(brokers))
        order = [*brokers[first:], *brokers[:first]]
        peers = self._peers
        best = None
        for broker in order:
            peer = peers[broker]
            if peer.is_ready:
                if not peer.in_flight:
                    return broker
                if best is None or peer.in_flight < peers[best].in_flight:
                    best = broker
        return self._best_unconnected(order) if best is None else best

    def _best_unconnected(self, order: list[int]) -> int:
        peers = self._peers
        connecting = [broker for broker in order if peers[broker].is_connecting]
        if connecting:
            return connecting[0]
        now_us = self._client.now_us
        return min(order, key=lambda broker: (max(now_us, peers[broker].retry_us), peers[broker].tried_us))
