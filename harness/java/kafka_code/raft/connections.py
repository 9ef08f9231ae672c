"""Carries the requests of Kafka's Raft client over the simulated network."""

from collections import deque
from collections.abc import Callable

from fencepost.model.protocol.raft import RaftFetchRequest, RaftFetchResponse, RaftMessage
from fencepost.model.raft.base import CHANNEL, Replica

_BOOTSTRAP = "bootstrap"
#: Kafka repeats a refused fetch at once. Longer rows of refusals without news are slowed down, to save CPU time.
_PROMPT_REFUSALS = 3


def bootstrap_hosts(replica: Replica) -> list[str]:
    """Return controller.quorum.bootstrap.servers. As in the model, each name resolves to all current controllers."""
    servers = () if replica.membership is None else replica.membership.bootstrap_servers
    return [f"{_BOOTSTRAP}/{number}" for number in range(len(servers))]


class Connections:
    """One process's connections to other replicas. Like Kafka's, each has one request in flight.

    deliver: gets a request's number, and its response or None.
    on_slowed: called whenever a response is held back.
    """

    def __init__(
        self, replica: Replica, deliver: Callable[[int, RaftMessage | None], None], on_slowed: Callable[[], None]
    ) -> None:
        self._replica, self._node = replica, replica.node
        self._deliver, self._on_slowed = deliver, on_slowed
        self._random = replica.node.simulation.streams(f"raft bootstrap {replica.node_id}")
        self._waiting: dict[str, deque[tuple[int, RaftMessage]]] = {}
        self._refusals = 0

    def send(self, number: int, host: str, request: RaftMessage) -> None:
        """Send a request after the earlier ones to that host. host: a voter's "id/address", or a bootstrap server."""
        waiting = self._waiting.setdefault(host, deque())
        waiting.append((number, request))
        if len(waiting) == 1:
            self._send_first(host)

    def note_transition(self) -> None:
        """Let the fetches of a new state go at full speed."""
        self._refusals = 0

    def _send_first(self, host: str) -> None:
        name, _, address = host.partition("/")
        membership, timeout_us = self._replica.membership, self._replica.config.controller_quorum_request_timeout_us
        call = self._waiting[host][0][1], timeout_us, self._on_response, host
        if membership is None:
            self._node.request(int(name), CHANNEL, *call)
        elif name == _BOOTSTRAP:
            self._node.request(self._random.choice(membership.bootstrap_servers), f"{CHANNEL} {_BOOTSTRAP}", *call)
        else:
            self._node.request_at(int(name), address, CHANNEL, *call)

    def _on_response(self, response: RaftMessage | None, host: str) -> None:
        waiting = self._waiting[host]
        # A broken connection also fails the requests that wait for it.
        done = [waiting.popleft() for _ in range(len(waiting) if response is None else 1)]
        if waiting:
            self._send_first(host)
        for number, request in done:
            if type(request) is RaftFetchRequest and (delay_us := self._delay_us(response)):
                self._on_slowed()
                self._node.schedule(delay_us, self._deliver, number, response)
            else:
                self._deliver(number, response)

    def _delay_us(self, response: RaftMessage | None) -> int:
        """Return how long to hold back a fetch's response. The delay doubles, like the model's backoff."""
        replica = self._replica
        has_news = isinstance(response, RaftFetchResponse) and (
            response.error is None
            or response.leader_epoch > replica.epoch
            or (response.leader_epoch == replica.epoch and response.leader_id not in (None, replica.leader_id))
        )
        self._refusals = 0 if has_news else self._refusals + 1
        if self._refusals <= _PROMPT_REFUSALS:
            return 0
        longest_us = replica.config.raft_max_fetch_wait_us // 2
        return longest_us >> max(0, 2 * _PROMPT_REFUSALS + 2 - self._refusals)
