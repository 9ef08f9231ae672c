"""What a reproduction's script works with: clients, faults, and waits for the cluster's state.

A reproduction is a fixed series of steps that shows one known flaw on real Kafka. Its script is a function that takes a
`Stage`. Its control is the same script without the decisive step, and must pass.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from fencepost.harness.engines.servers.connection.failures import RequestFailed
from fencepost.harness.spec.generators.clients import partitions_of, topic_creations
from fencepost.harness.spec.topics import PARTITIONS, TOPICS
from fencepost.harness.tools.real_time.kafka.clients.consumer import parse_partition
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.reads import offset_range
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.transactions import ProducerTransaction, Transactions
from fencepost.harness.tools.real_time.kafka.clients.transactions_workload import committed_reads
from fencepost.harness.tools.real_time.kafka.managed.directed import PATIENCE_S, DirectedClients, StepFailed
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import KafkaCluster
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors
from fencepost.nemesis.core.faults import Fault

TOPIC = TOPICS[0]
#: The topic's two partitions.
FIRST, SECOND = (f"{TOPIC}-{index}" for index in range(PARTITIONS))
_ID = "transfer"


class Stage(DirectedClients):
    """Runs the script of one reproduction in a thread.

    is_control: the script must leave out the step that causes the flaw.
    """

    def __init__(
        self, script: Callable[[Stage], None], is_control: bool, cluster: KafkaCluster, spec: RealRunSpec
    ) -> None:
        super().__init__(cluster, spec)
        self._script = script
        self.is_control = is_control

    def _perform(self) -> None:
        for creation in topic_creations([TOPIC], 0, min(3, len(self.cluster.brokers)), {}):
            # On a busy machine, the retry of a creation finds the topic of the first attempt.
            if (error := self.do(0, creation)) not in (None, errors.TOPIC_ALREADY_EXISTS):
                raise StepFailed(f"create-topic ended with {error}")
        self.wait("the topic has leaders", lambda: all(map(self.cluster.leaders_of, (FIRST, SECOND))))
        self._script(self)
        for read in committed_reads(partitions_of([TOPIC])):
            self.must(0, read | Op(insist=True))

    # --- clients ----------------------------------------------------------------------------------------------------

    def do(self, client: int, operation: Op) -> str | None:
        """Run an operation on the client's host. Return its error, or None."""
        with self.cluster.host(self.cluster.client_ids[client]).entered():
            return self.clients[client].do(operation)

    def must(self, client: int, operation: Op) -> None:
        """Run an operation that must succeed."""
        if (error := self.do(client, operation)) is not None:
            raise StepFailed(f"{operation.f} ended with {error}")

    def producer(self, client: int) -> Transactions:
        """Initialise a new transactional producer, which fences the earlier ones. Its calls wait for `PATIENCE_S`."""
        transactions = self.clients[client].transactions
        assert transactions is not None
        transactions.timeout_s = PATIENCE_S
        self.must(client, Op("init-transactions", key=_ID, insist=True))
        return transactions

    def begin(self, producer: Transactions, *partitions: str) -> ProducerTransaction:
        """Begin a transaction, write a record to each partition, and wait for the acknowledgements."""
        transaction = ProducerTransaction(producer, Op("txn", key=_ID))
        for partition in partitions:
            transaction.send(partition)
        transaction.flush()
        if transaction.error is not None:
            raise StepFailed(f"a write ended with {transaction.end('abort')}")
        return transaction

    def end_offset(self, partition: str, isolation_level: str) -> int:
        """Return the high watermark or the last stable offset, or -1 if the leader does not answer."""
        topic, index = parse_partition(partition)
        with suppress(RequestFailed):
            return offset_range(self.cluster.connector, topic, index, isolation_level)[1]
        return -1

    def place(self, partition: str, replicas: Sequence[int]) -> None:
        """Move a partition to these brokers, and let the first one lead."""
        self.must(0, Op("reassign", key=partition, replicas=list(replicas), retry=True))
        self.wait(f"{partition} has moved", lambda: self.cluster.replicas_of(partition) == list(replicas))
        if self.cluster.leaders_of(partition) != [replicas[0]]:
            self.do(0, Op("elect-leader", key=partition, election_type="preferred", retry=True))
        self.wait_for_leader(partition, replicas[0])

    # --- faults -----------------------------------------------------------------------------------------------------

    def inject(self, kind: str, node: int, **fields: Any) -> int:
        """Inject a fault of a schedule, until `end` or the heal. Return its index."""
        index = self.begin_fault(Fault(kind, 0, 0, target=f"node {node}", asked=True, **fields))
        if not self._injector.is_active(index):
            raise StepFailed(f"the fault {kind} was not injected")
        return index

    def stall_connections(self, client: int) -> int:
        """Hold what the client sends on its open connections. New connections work. Return the fault's index."""
        return self.inject("hold", self.cluster.client_ids[client], others="brokers", direction="out")

    # --- waits ------------------------------------------------------------------------------------------------------

    def wait_for_leader(self, partition: str, broker: int) -> None:
        """Wait until the brokers report that leader."""
        self.wait(f"broker {broker} leads {partition}", lambda: self.cluster.leaders_of(partition) == [broker])
