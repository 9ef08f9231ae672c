"""Counts the requests that a correct sender repeats only after a backoff or an interval."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator

from fencepost.harness.engines.kafka.evidence.messages import Exchange, Moment, Subscription
from fencepost.harness.engines.kafka.evidence.served_metadata import METADATA
from fencepost.histories.storms import STORM_PER_S, Storm
from fencepost.histories.text.durations import SECOND_US

#: With these, a client only looks for a server.
LOOKUPS = (METADATA, "FindCoordinator")
_APIS = (*LOOKUPS, "InitProducerId", "JoinGroup", "Heartbeat", "ConsumerGroupHeartbeat")


class RequestRates:
    """Finds the storms of one run. now_us: returns the run's time."""

    def __init__(self, now_us: Callable[[], int]) -> None:
        self._now_us = now_us
        #: (sender, API) -> (second, server) -> the number of requests
        self._counts: dict[tuple[int, str], Counter[tuple[int, int]]] = defaultdict(Counter)

    def subscriptions(self) -> Iterator[Subscription]:
        yield _APIS, Moment.REQUEST_WRITTEN, self._take_request

    def _take_request(self, exchange: Exchange) -> None:
        self._counts[exchange.client, exchange.api][self._now_us() // SECOND_US, exchange.server] += 1

    def storms(self) -> Iterator[Storm]:
        """Yield one storm for each sender and API that has had any."""
        for (sender, api), counts in self._counts.items():
            if stormy := {place: number for place, number in counts.items() if number >= STORM_PER_S}:
                yield Storm(sender, api, min(stormy)[0], max(stormy.values()), sum(stormy.values()))
