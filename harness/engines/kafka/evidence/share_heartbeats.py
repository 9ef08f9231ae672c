"""Finds the heartbeats for which a share consumer has waited long. No other event shows that consumer's requests."""

from collections.abc import Callable, Iterator
from typing import NamedTuple

from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import Exchange, Moment, Subscription
from fencepost.histories import vocabulary as ev

_API = "ShareGroupHeartbeat"
_LONG_US = 1_000_000


class _Sent(NamedTuple):
    heartbeat: Exchange
    time_us: int


class ShareHeartbeats:
    """A wait ends with the response, or with the member's next heartbeat. now_us: returns the run's time."""

    def __init__(self, journal: Journal, now_us: Callable[[], int]) -> None:
        self._journal, self._now_us = journal, now_us
        #: By member id.
        self._unanswered: dict[str, _Sent] = {}

    def subscriptions(self) -> Iterator[Subscription]:
        yield (_API,), Moment.REQUEST_WRITTEN, self._take_request
        yield (_API,), Moment.RESPONSE_READ, self._end_wait

    def _take_request(self, exchange: Exchange) -> None:
        self._end_wait(exchange)
        self._unanswered[exchange.request["memberId"]] = _Sent(exchange, self._now_us())

    def _end_wait(self, exchange: Exchange) -> None:
        sent = self._unanswered.pop(exchange.request["memberId"], None)
        if sent is not None and self._now_us() - sent.time_us >= _LONG_US:
            request = sent.heartbeat.request
            value = {"sent_us": sent.time_us, "is_joining": request["memberEpoch"] == ev.JOIN_EPOCH}
            self._journal.add(ev.ShareHeartbeatDelayed, exchange.client, request["groupId"], value)
