"""The partitions in the brokers' Metadata responses. Each state is recorded once for each broker."""

from collections.abc import Iterator

from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import Exchange, Moment, Subscription, parts_of
from fencepost.harness.engines.kafka.evidence.quorum import Quorum
from fencepost.histories import vocabulary as ev

METADATA = "Metadata"


class MetadataResponses:
    """Follows the responses to all clients, and to Fencepost's polls."""

    def __init__(self, journal: Journal, quorum: Quorum, has_zookeeper: bool) -> None:
        self._journal, self._quorum, self._has_zookeeper = journal, quorum, has_zookeeper
        self._recorded: set[tuple[object, ...]] = set()

    def subscriptions(self) -> Iterator[Subscription]:
        yield (METADATA,), Moment.RESPONSE_WRITTEN, self._take_response

    def _take_response(self, exchange: Exchange) -> None:
        node = exchange.server
        for place, part in parts_of(exchange.response):
            if not (place.topic_id or self._has_zookeeper):
                continue  # before version 10, a response does not say which topic of that name it means
            leader, epoch, isr, replicas = part["leaderId"], part["leaderEpoch"], part["isrNodes"], part["replicaNodes"]
            if (state := (node, place, leader, epoch, tuple(isr), tuple(replicas))) not in self._recorded:
                self._recorded.add(state)
                if node in self._quorum.replicas:  # The broker of the only voter needs no fetch to learn of a commit.
                    self._quorum.commit_alone(node)
                value = {"topic_id": place.topic_id, "leader": leader, "isr": isr, "replicas": replicas}
                self._journal.add(ev.PartitionServed, node, f"{place.topic}-{place.index}", value, leader_epoch=epoch)
