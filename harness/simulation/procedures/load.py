"""The clients of a procedure. Its length is not known in advance, so their operations are made while it runs.

They write to one topic all the time. After each step they create another, write to it and commit an offset of it, so
that a loss of recent metadata shows. At the end they use each service once more, and read everything back.
"""

from fencepost.harness.simulation.generated_cluster import given_producer_properties
from fencepost.harness.simulation.spec import RunSpec
from fencepost.harness.simulation.workload import (
    GROUPS,
    LATE_TOPIC,
    TOPICS,
    allow_all,
    new_topic,
    one_write,
    sent_as_configured,
)
from fencepost.histories.event import COMPLETIONS, OK, Event
from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.histories.workload import Op
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.metadata.records import CLUSTER_NAME

#: A record that has expired could not show a loss.
_KEPT_FOREVER = {"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}


class ProcedureLoad:
    """Hands operations to idle clients. A *required* operation is repeated until it succeeds."""

    def __init__(self, cluster: SimulatedCluster, spec: RunSpec, config: EffectiveConfig) -> None:
        self._cluster, kafka = cluster, config.kafka
        self._producer = config.producer if given_producer_properties(spec) else None
        self._replicas = min(kafka.default_replication_factor, spec.shape.brokers)
        self._topic_config = spec.topic_config | _KEPT_FOREVER
        self._has_groups = kafka.offsets_topic_replication_factor <= spec.shape.brokers
        #: Each broker leads a partition of the first topic.
        self._width = max(2, spec.shape.brokers)
        self._partitions: list[tuple[str, int]] = []
        self._writes = self._late_topics = 0
        self._are_required = True
        self._waiting = [new_topic(TOPICS[0], self._width, self._replicas, self._topic_config)]
        if kafka.authorizer_class_name and not kafka.allow_everyone_if_no_acl_found:
            self._waiting += [allow_all(0, name) for name in ("topic:*", "group:*", f"cluster:{CLUSTER_NAME}")]
        #: client -> its operation, and whether that is required
        self._running: dict[int, tuple[Op, bool]] = {}
        cluster.recorder.subscribe(self._on_event)

    @property
    def is_done(self) -> bool:
        """Whether no operation waits or runs."""
        return not self._waiting and not self._running

    def dispatch(self) -> None:
        """Give the waiting operations to idle clients."""
        for index, client in enumerate(self._cluster.clients):
            if client.running and client.idle:
                self._fail(index)  # a fault may have killed the client in the middle of one
                if self._waiting:
                    operation = self._waiting.pop(0)
                    self._running[index] = operation, self._are_required
                    client.do(operation | Op(at_us=self._cluster.now_us + 1, client=index))

    def write(self) -> None:
        """Write to the next partition of the first topic, unless a write to it still waits."""
        self._are_required = False
        self._writes += 1
        writes = [one_write(0, 0, TOPICS[0], self._writes % self._width)]
        (write,) = sent_as_configured(writes, self._producer) if self._producer else writes
        if write not in (*self._waiting, *(operation for operation, _ in self._running.values())):
            self._waiting.append(write)

    def create_topic(self, step: int) -> None:
        """Try to create the topic that follows a step."""
        self._waiting = [operation for operation in self._waiting if operation.f != "create-topic"]
        self._waiting.append(new_topic(f"after-step-{step}", 1, self._replicas, self._topic_config))

    def test_services(self) -> None:
        """Require a new topic, a commit, and a write to each partition."""
        self._are_required = True
        self._waiting = [self._late_topic(), *(one_write(0, 0, *partition) for partition in self._partitions)]

    def read_back(self) -> None:
        """Require a read of each partition, and of the committed offsets."""
        self._running.clear()
        self._waiting = [Op("final-read", topic=topic, partition=index) for topic, index in self._partitions]
        if self._has_groups and self._partitions:
            self._waiting.insert(0, Op("final-offsets", group=GROUPS[0], partitions=list(self._partitions)))

    def _late_topic(self) -> Op:
        """Return the creation of a topic that tests the cluster after the steps.

        Each attempt has a new name, because an earlier one may have taken effect without an answer.
        """
        self._late_topics += 1
        return new_topic(f"{LATE_TOPIC}-{self._late_topics}", 1, 1, _KEPT_FOREVER)

    def _fail(self, client: int) -> None:
        operation, is_required = self._running.pop(client, (Op(), False))
        if is_required:
            self._waiting.append(self._late_topic() if operation.key.startswith(LATE_TOPIC) else operation)

    def _on_event(self, event: Event) -> None:
        if event.process is None or event.process >= OPERATORS_PROCESS or event.type not in COMPLETIONS:
            return
        client = event.process % len(self._cluster.clients)
        if client not in self._running or self._running[client][0].f != event.f:
            return
        if event.type != OK and (event.error, event.key) != ("TOPIC_ALREADY_EXISTS", TOPICS[0]):
            self._fail(client)
            return
        operation, _ = self._running.pop(client)
        if operation.f == "create-topic":
            partitions = [(operation.key, index) for index in range(operation.partition_count)]
            self._partitions += partitions
            self._waiting += [one_write(0, 0, *partition) for partition in partitions]
            if self._has_groups:
                self._waiting.append(Op("commit-offsets", group=GROUPS[0], offsets=[(operation.key, 0, 1)]))
