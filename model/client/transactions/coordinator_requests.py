"""The queue of a transactional producer's requests to coordinators (TransactionManager.pendingRequests).

One request is in flight at a time. After a disconnect or a timeout the producer finds the coordinator again and resends
the request over a new connection, without a limit. The first copy may still arrive.

Unlike the Java client, the backoff between two attempts grows up to retry.backoff.max.ms.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.transactions.failures import MOVED, RETRIABLE
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import FindCoordinatorRequest, FindCoordinatorResponse
from fencepost.model.protocol.transaction import EndTxnRequest, TxnOffsetCommitRequest

#: (whether it is the transaction coordinator, the transactional id or the group)
_Key = tuple[bool, str]


class CoordinatorRequests:
    """Sends requests in order. `on_end(request, error, response)` gets each success or error that is not retriable.

    channel: the producer's connections. on_idle: called when the last request has ended.
    commit_sent: an EndTxn that commits has been sent. The producer clears it.
    """

    def __init__(
        self,
        client: ClientProcess,
        channel: str,
        on_end: Callable[[Any, str | None, Any], None],
        on_idle: Callable[[], None],
    ) -> None:
        self._client = client
        self._channel = channel
        self._on_end = on_end
        self._on_idle = on_idle
        self._queue: list[Any] = []
        self._coordinators: dict[_Key, int] = {}
        self._failures = 0
        #: A request, a lookup or a backoff is in progress.
        self._is_busy = False
        self.commit_sent = False

    @property
    def is_idle(self) -> bool:
        """Whether nothing is queued or in flight."""
        return not self._queue and not self._is_busy

    def add(self, request: Any) -> None:
        """Queue a request."""
        self._queue.append(request)
        self._send_next()

    def clear(self) -> None:
        """Drop the queued requests. One that is in flight still ends, but is not retried."""
        self._queue.clear()

    def _send_next(self) -> None:
        if self._is_busy or not self._queue:
            return
        client, request = self._client, self._queue[0]
        timeout_us = client.producer_config.request_timeout_us
        self._is_busy = True
        is_for_group = isinstance(request, TxnOffsetCommitRequest)
        key = (False, request.group) if is_for_group else (True, request.transactional_id)
        if key in self._coordinators:
            self.commit_sent |= isinstance(request, EndTxnRequest) and request.commit
            client.request(self._coordinators[key], self._channel, request, timeout_us, self._on_response, request, key)
        else:
            lookup = FindCoordinatorRequest(key[1], client.principal, key[0])
            client.request(client.any_broker(), "coordinator", lookup, timeout_us // 3, self._on_found, request, key)

    def _on_found(self, response: FindCoordinatorResponse | None, request: Any, key: _Key) -> None:
        if response is not None and response.error is None:
            self._coordinators[key] = response.coordinator_id
            self._resume()
        else:
            self._on_response(response, request, key)

    def _on_response(self, response: Any, request: Any, key: _Key) -> None:
        error = errors.DISCONNECTED if response is None else response.error
        if error is None and isinstance(request, TxnOffsetCommitRequest):
            error = next(iter(response.refused.values()), None)
        if error in MOVED:
            self._coordinators.pop(key, None)
        if error in RETRIABLE:
            self._client.schedule(self._client.producer_config.backoff_us(self._failures), self._resume)
            self._failures += 1
            return
        self._failures = 0
        if self._queue and self._queue[0] is request:
            del self._queue[0]
        self._on_end(request, error, response)
        self._resume()

    def _resume(self) -> None:
        self._is_busy = False
        if self._queue:
            self._send_next()
        else:
            self._on_idle()
