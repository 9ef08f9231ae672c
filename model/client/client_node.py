"""A client with its producers, consumers and admin client, and the table of the operations that they run.

A client has two consumers, so it can be in two groups. Operations with `second_consumer` use the second one. Each
queue has its own transactional producers. A write uses the first producer that has no open write, so a client has more
than one only while writes overlap.
"""

from collections import defaultdict
from functools import partial

from fencepost.model.client.administrator import Administrator
from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.consumer import Consumer
from fencepost.model.client.groups.administrator import GroupAdministrator
from fencepost.model.client.groups.listening_member import ListeningMember
from fencepost.model.client.log_reader import LogReader
from fencepost.model.client.operation import Operation
from fencepost.model.client.producer import Producer
from fencepost.model.client.queues import MAIN
from fencepost.model.client.share_consumer import ShareConsumer
from fencepost.model.client.transactions.application import TransactionalApplication
from fencepost.model.client.transactions.producer import TransactionalProducer


class ClientNode(ClientProcess):
    """One client."""

    def on_start(self) -> None:
        """Start with new producers and consumers, at the first operation that has not been invoked."""
        super().on_start()
        self.producer = self.composer(Producer)(self)
        self._producers = [self.producer]
        self.consumer = self.make_consumer()
        self._second_consumer = self.make_consumer()
        self._group_administrator = groups = GroupAdministrator(self)
        self._transactions = defaultdict[str, TransactionalApplication](
            partial(TransactionalApplication, self, self.consumer, self.transactional_producer, self.make_consumer)
        )
        administrator, reader = Administrator(self), LogReader(self)
        share = ShareConsumer(self)
        self._runners = {
            "produce": self._produce,
            "poll": self._poll,
            "subscribe": self._subscribe,
            "unsubscribe": self._unsubscribe,
            "commit-offsets": self._commit,
            "fetch-offsets": self.consumer.fetch_offsets,
            "final-offsets": self.consumer.fetch_offsets,
            "delete-offsets": groups.delete_offsets,
            "delete-group": groups.delete_group,
            "describe-group": groups.describe,
            "list-groups": groups.list_groups,
            "delete-records": reader.delete_records,
            "list-offsets": reader.list_offsets,
            "final-read": reader.read_all,
            "share-poll": share.poll,
            "share-acknowledge": share.acknowledge,
            "share-close": share.close,
            "alter-share-offsets": share.alter_offsets,
            "txn": self._run_transaction,
            "init-transactions": self._init_transactions,
            **dict.fromkeys(administrator.OPERATIONS, administrator.run),
        }
        self._start_queues()

    def make_consumer(self) -> Consumer:
        return self.composer(Consumer)(self)

    def transactional_producer(self, transactional_id: str, timeout_us: int | None = None) -> TransactionalProducer:
        """Return a new producer with connections of its own. The default timeout is transaction.timeout.ms."""
        self.transactional_producers += 1
        return self.composer(TransactionalProducer)(
            self,
            f"transactions {self.transactional_producers}",
            transactional_id,
            timeout_us or self.producer_config.transaction_timeout_us,
        )

    def abandon(self, operation: Operation, error: str) -> None:
        if operation.f in ("txn", "init-transactions"):
            self._transactions[operation.data.queue].abandon(operation, error)
        else:
            super().abandon(operation, error)

    def _retire(self, operation: Operation) -> None:
        super()._retire(operation)
        if operation.f == "produce" and operation.data.idempotent:
            next(producer for producer in self._producers if producer.last is operation).bump_epoch()
        elif operation.f in ("commit-offsets", "subscribe") and not operation.data.offsets:
            self._consumer_of(operation).forget()

    # --- the producers --------------------------------------------------------------------------------------------

    def _produce(self, operation: Operation) -> None:
        producer = next(
            (producer for producer in self._producers if producer.last is None or not producer.last.is_open), None
        )
        if producer is None:
            producer = self.composer(Producer)(self, len(self._producers))
            self._producers.append(producer)
        producer.produce(operation)

    def _run_transaction(self, operation: Operation) -> None:
        self._transactions[operation.data.queue].run(operation)

    def _init_transactions(self, operation: Operation) -> None:
        self._transactions[operation.data.queue].init_transactions(operation)

    # --- the consumers --------------------------------------------------------------------------------------------

    def listening_members(self) -> list[ListeningMember]:
        """Return the subscribed consumers that record their partitions."""
        consumers = (self.consumer, self._second_consumer, self._transactions[MAIN].worker) if self.running else ()
        return [
            consumer.member
            for consumer in consumers
            if consumer is not None
            and isinstance(consumer.member, ListeningMember)
            and consumer.member.topics
            and not consumer.member.is_closed
        ]

    def _consumer_of(self, operation: Operation) -> Consumer:
        return self._second_consumer if operation.data.second_consumer else self.consumer

    def _poll(self, operation: Operation) -> None:
        self._consumer_of(operation).poll(operation)

    def _subscribe(self, operation: Operation) -> None:
        self._consumer_of(operation).subscribe(operation)

    def _unsubscribe(self, operation: Operation) -> None:
        self._consumer_of(operation).unsubscribe(operation)

    def _commit(self, operation: Operation) -> None:
        (self._group_administrator if operation.data.offsets else self._consumer_of(operation)).commit(operation)
