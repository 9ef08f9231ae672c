"""The records that brokers lock for the members of share groups, from their ShareFetch responses."""

from collections.abc import Iterator

from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import Exchange, Moment, Subscription, parts_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import SHARE_TOPIC, share_partition_key


class ShareFetches:
    """Follows the responses, also those that no application sees because its consumer closes first."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal

    def subscriptions(self) -> Iterator[Subscription]:
        yield ("ShareFetch",), Moment.RESPONSE_WRITTEN, self._take_response

    def _take_response(self, exchange: Exchange) -> None:
        for place, part in parts_of(exchange.response):
            if acquired := part.get("acquiredRecords"):
                group = exchange.request["groupId"]
                owner = share_partition_key(group, place.topic_id, place.index)
                value = {
                    "group": group,
                    "state_log": self._journal.metadata.home(SHARE_TOPIC, owner),
                    "client": exchange.client,
                    "asked": exchange.read_index,
                    "ranges": [
                        [acquired_range["firstOffset"], acquired_range["lastOffset"], acquired_range["deliveryCount"]]
                        for acquired_range in acquired
                    ],
                }
                key = f"{self._journal.topic_name(place.topic_id)}-{place.index}"
                self._journal.add(ev.ShareFetched, exchange.server, key, value)
