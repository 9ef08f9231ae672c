"""Records each successful response to a write with acks=all as it leaves its broker.

This happens in the transport, so it covers every way to a response, such as that for a retry.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from fencepost.model.broker.replica_witness import LatestReplicas
from fencepost.model.kernel.boundary import WatchedReply
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.protocol.data import ProduceRequest, ProduceResponse


class ProduceWitness:
    """Implements `kernel.probes.Witness` for `ProduceRequest`."""

    def __init__(self, simulation: Simulation) -> None:
        self._replicas = simulation.shared(LatestReplicas)

    def request(self, node: int, handler: Callable[..., None], request: ProduceRequest, reply: Reply) -> None:
        if request.acks == -1:
            reply = WatchedReply(reply, partial(self._on_response, node, request))
        handler(request, reply)

    def response(
        self, link: tuple[int, int], callback: Callable[..., None], response: Any, context: tuple[Any, ...]
    ) -> None:
        callback(response, *context)

    def _on_response(self, node: int, request: ProduceRequest, response: ProduceResponse) -> None:
        # If the broker never had the log, the client's own record of the response shows the loss.
        if (replica := self._replicas.get((node, request.topic, request.partition))) is not None:
            replica.record_response(request, response)
