"""What a reproduction's script works with: clients, faults, and waits for the cluster's state.

A reproduction is a fixed series of steps that shows one known flaw on real Kafka. Its script is a function that takes a
`Stage`. Its control is the same script without the decisive step, and must pass. The nemesis is the thread that
injects faults: the script hands each fault to it and waits.
"""

import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import replace
from typing import Any, TypeVar

from fencepost.harness.real.kafka.clients.application import Application
from fencepost.harness.real.kafka.clients.consumer import parse_partition
from fencepost.harness.real.kafka.clients.librdkafka.reads import offset_range
from fencepost.harness.real.kafka.clients.librdkafka.transactions import Transaction, Transactions
from fencepost.harness.real.kafka.clients.transactions_workload import committed_reads
from fencepost.harness.real.kafka.connection.failures import RequestFailed
from fencepost.harness.real.kafka.managed.kraft_cluster import KafkaCluster
from fencepost.harness.real.run.spec import RealRunSpec
from fencepost.harness.real.system.deadlines import stop_clients
from fencepost.harness.simulation.spec.topics import PARTITIONS, TOPICS
from fencepost.harness.simulation.workload.clients import partitions_of, topic_creations
from fencepost.histories.tiered_storage import TIERED_BROKERS
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.injector import Injector

T = TypeVar("T")
TOPIC = TOPICS[0]
#: The topic's two partitions.
FIRST, SECOND = (f"{TOPIC}-{index}" for index in range(PARTITIONS))
#: How long a script waits for a step that must happen. Long enough for a busy machine.
PATIENCE_S = 120.0
_ID = "transfer"
_POLL_S = 0.1


class StepFailed(Exception):
    """A reproduction did not reach a state that it needs. The verdict is then UNKNOWN."""


class Stage:
    """Runs the script of one reproduction in a thread. Implements `run.execution.Clients` and `Script`.

    is_control: the script must leave out the step that causes the flaw.
    clients: one for each client node. The faults are added to the spec as they happen.
    """

    def __init__(
        self, script: Callable[["Stage"], None], is_control: bool, cluster: KafkaCluster, spec: RealRunSpec
    ) -> None:
        self._script = script
        self.is_control = is_control
        self.cluster = cluster
        self._spec = spec
        self._stopping = threading.Event()
        self.clients = [
            Application(
                index,
                len(cluster.client_ids),
                cluster.connector,
                cluster.clock,
                cluster.recorder,
                self._stopping,
                node=node,
                is_tiered=TIERED_BROKERS in cluster.settings,
            )
            for index, node in enumerate(cluster.client_ids)
        ]
        self._thread = threading.Thread(target=self._run, name="script", daemon=True)
        self._failure: Exception | None = None

    # --- the run ----------------------------------------------------------------------------------------------------

    def direct(self, injector: Injector, heal: Callable[[], None]) -> None:
        self._injector, self._heal = injector, heal

    def prepare(self) -> None:
        """Do nothing: the script creates its topic."""

    def start(self) -> None:
        self._thread.start()

    def begin_recovery(self) -> None:
        """Do nothing: the script has ended the faults itself."""

    @property
    def have_ended(self) -> bool:
        return not self._thread.is_alive()

    def stop(self, limit_s: float) -> list[str]:
        self._stopping.set()
        return stop_clients([self._thread], lambda _: self._failure, limit_s)

    def afterwards(self) -> None:
        """Do nothing: the script has read everything back."""

    def _run(self) -> None:
        try:
            for creation in topic_creations([TOPIC], 0, min(3, len(self.cluster.brokers)), {}):
                # On a busy machine, the retry of a creation finds the topic of the first attempt.
                if (error := self.do(0, creation)) not in (None, errors.TOPIC_ALREADY_EXISTS):
                    raise StepFailed(f"create-topic ended with {error}")
            self.wait("the topic has leaders", lambda: all(map(self.cluster.leaders_of, (FIRST, SECOND))))
            self._script(self)
            for read in committed_reads(partitions_of([TOPIC])):
                self.must(0, read | Op(insist=True))
        except Exception as failure:
            self._failure = failure
        finally:
            for client in self.clients:
                client.close()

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

    def begin(self, producer: Transactions, *partitions: str) -> Transaction:
        """Begin a transaction, write a record to each partition, and wait for the acknowledgements."""
        transaction = Transaction(producer, Op("txn", key=_ID))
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

        def now() -> bool:
            at_us = self.cluster.now_us
            fault = Fault(kind, self._spec.duration_us - at_us, at_us, target=f"node {node}", asked=True, **fields)
            self._spec.schedule.append(fault)
            return self._injector.inject_now(fault)

        if not self._as_nemesis(now):
            raise StepFailed(f"the fault {kind} was not injected")
        return len(self._spec.schedule) - 1

    def stall_connections(self, client: int) -> int:
        """Hold what the client sends on its open connections. New connections work. Return the fault's index."""
        return self.inject("hold", self.cluster.client_ids[client], others="brokers", direction="out")

    def end(self, index: int) -> None:
        """End one fault."""
        self._as_nemesis(lambda: self._injector.end_now(index))
        fault = self._spec.schedule[index]
        self._spec.schedule[index] = replace(fault, duration_us=self.cluster.now_us - fault.begin_us)

    def heal(self) -> None:
        """End all faults. Every script must call this."""
        self._as_nemesis(self._heal)
        for index, fault in enumerate(self._spec.schedule):
            duration_us = min(fault.duration_us, self.cluster.now_us - fault.begin_us)
            self._spec.schedule[index] = replace(fault, duration_us=duration_us)

    def _as_nemesis(self, work: Callable[[], T]) -> T:
        done: Future[T] = Future()
        self.cluster.schedule(0, lambda: done.set_result(work()))
        self.wait("the nemesis has acted", done.done)
        return done.result()

    # --- waits ------------------------------------------------------------------------------------------------------

    def happens(self, condition: Callable[[], Any], limit_s: float) -> bool:
        """Wait until the condition holds, at most `limit_s`. Return whether it does."""
        until_s = time.monotonic() + limit_s
        while not condition():
            if self._stopping.wait(_POLL_S):
                raise StepFailed("the run has ended")
            if time.monotonic() > until_s:
                return False
        return True

    def wait(self, words: str, condition: Callable[[], Any]) -> None:
        """Wait until the condition holds.

        words: the condition, for the message of `StepFailed`.
        """
        if not self.happens(condition, PATIENCE_S):
            raise StepFailed(f"waited {PATIENCE_S:g} s in vain until {words}")

    def wait_for_leader(self, partition: str, broker: int) -> None:
        """Wait until the brokers report that leader."""
        self.wait(f"broker {broker} leads {partition}", lambda: self.cluster.leaders_of(partition) == [broker])
