"""Finds the requests that a server reads only after one that their sender made later, on a newer connection."""

from collections.abc import Iterator

from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import Exchange, Moment, Subscription, parts_of
from fencepost.histories import vocabulary as ev

#: Each sender has one connection at a time for these, so it has given up the older one.
_APIS = ("AlterPartition", "BrokerRegistration", "EndTxn", "Envelope", "WriteTxnMarkers")


class LateRequests:
    """Records a `late-request` for each partition of such a request, or one if it has none."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        #: (sender, API, transactional id) -> the number of its last request that any server has read
        self._newest: dict[tuple[int, str, str | None], int] = {}

    def subscriptions(self) -> Iterator[Subscription]:
        yield _APIS, Moment.REQUEST_READ, self._take_request

    def _take_request(self, exchange: Exchange) -> None:
        transactional_id = exchange.request.get("transactionalId")
        if exchange.number >= self._newest.get(sender := (exchange.client, exchange.api, transactional_id), 0):
            self._newest[sender] = exchange.number
            return
        metadata = self._journal.metadata
        places = (place for place, _ in parts_of(exchange.request) if place.topic_id in metadata.created)
        keys: list[str | None] = [f"{metadata.name_of(place.topic_id)}-{place.index}" for place in places]
        for key in keys or [transactional_id]:
            self._journal.add(ev.LateRequest, exchange.server, key, {"api": exchange.api, "from": exchange.client})
