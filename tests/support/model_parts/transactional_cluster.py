"""A live cluster with a topic and both internal topics, and short ways to send it the requests of transactions."""

from typing import Any

from fencepost.model.protocol import errors
from fencepost.model.protocol.data import InitProducerIdRequest, ProduceRequest
from fencepost.model.protocol.group import FindCoordinatorRequest
from fencepost.model.protocol.transaction import AddPartitionsToTxnRequest, EndTxnRequest
from model_parts.live_cluster import MS, SECOND, LiveCluster

ID, GROUP, STATE_PARTITION = "pay", "billing", "__transaction_state-0"
ORDERS = ("orders", 0)
#: (producer id, producer epoch)
Producer = tuple[int, int]


class TransactionalCluster(LiveCluster):
    """Each internal topic has one partition. `version` is the protocol of the requests and of the cluster."""

    def __init__(self, version: int = 2, bugs: tuple[str, ...] = (), **properties: str) -> None:
        super().__init__(
            bugs,
            **{
                "transaction_version": str(version),
                "transaction_state_log_num_partitions": "1",
                "offsets_topic_num_partitions": "1",
                **properties,
            },
        )
        self.version = version
        self.ask(1, FindCoordinatorRequest(ID, for_transactions=True))
        self.ask(1, FindCoordinatorRequest(GROUP))
        self.create_topic(partitions=2)

    def coordinator(self) -> int:
        return self.leader(STATE_PARTITION)

    def state(self) -> dict[str, Any]:
        broker = self.cluster.nodes[self.coordinator()].broker
        assert broker is not None
        return dict(broker.transactions.describe().get(ID, {}))

    def ask_patiently(self, request: Any, partition: str = STATE_PARTITION) -> Any:
        """Send the request to the partition's leader, again while that is loading or busy."""
        for _ in range(100):
            response = self.ask(self.leader(partition), request)
            if response.error not in (
                errors.COORDINATOR_LOAD_IN_PROGRESS,
                errors.CONCURRENT_TRANSACTIONS,
                errors.NOT_COORDINATOR,
            ):
                break
            self.run(20 * MS)
        return response

    def init(self, held: Producer = (-1, -1), timeout_us: int = 60 * SECOND) -> Producer:
        response = self.ask_patiently(InitProducerIdRequest("User:admin", ID, timeout_us, *held))
        assert response.error is None
        return response.producer_id, response.producer_epoch

    def add(self, producer: Producer, *partitions: tuple[str, int]) -> Any:
        return self.ask_patiently(AddPartitionsToTxnRequest(ID, *producer, partitions or (ORDERS,)))

    def write(self, producer: Producer, value: str = "a", sequence: int = 0) -> None:
        """Write one record to orders-0 in the producer's transaction."""
        if self.version < 2:
            assert self.add(producer).error is None
        request = ProduceRequest(
            *ORDERS,
            (value,),
            -1,
            SECOND,
            "User:admin",
            *producer,
            sequence,
            transactional_id=ID,
            transaction_version=self.version,
        )
        assert self.ask_patiently(request, "orders-0").error is None

    def end(self, producer: Producer, commit: bool) -> Any:
        """End the transaction, and wait for its markers."""
        response = self.ask_patiently(EndTxnRequest(ID, *producer, commit, self.version))
        self.run(100 * MS)
        return response

    def markers(self) -> list[tuple[bool, int]]:
        """(committed, producer epoch) of the markers in orders-0."""
        batches = self.replica(self.leader()).log.batches()
        return [(batch.marker.committed, batch.producer_epoch) for batch in batches if batch.marker is not None]

    def written(self) -> list[str]:
        return [event.value["state"] for event in self.events("txn-state-written")]

    def isolate(self, broker: int, *others: int) -> None:
        """Cut the broker off from the others; by default from all servers. The hand still reaches it."""
        for other in others or (*self.cluster.brokers, *self.cluster.controllers):
            if other != broker:
                self.cluster.cut(broker, other)
                self.cluster.cut(other, broker)

    def fail_over(self, partition: str = STATE_PARTITION) -> None:
        """Kill the partition's leader, and start it again when another one leads."""
        node = self.cluster.nodes[self.leader(partition)]
        node.kill()
        self.run(2 * SECOND)
        node.start()
