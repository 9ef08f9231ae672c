"""A real cluster that reports the facts of `cluster_state`, and starts without any topic."""

from collections.abc import Sequence
from functools import cached_property
from typing import Any

from fencepost.harness.engines.servers.kafka_servers import BROKER_PORT, CONTROLLER_PORT
from fencepost.harness.engines.servers.observation.metadata_records import OF_PARTITIONS_AND_BROKERS
from fencepost.harness.tools.real_time.hosts.host import await_all
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import KafkaCluster
from fencepost.harness.tools.real_time.kafka.observation.metadata_log import MetadataLog
from fencepost.harness.tools.real_time.kafka.written.cluster_state import Aspect, Fact, MetadataFacts
from fencepost.histories.workload import Op


class FollowingCluster(KafkaCluster):
    """A cluster that follows a simulation. Only one thread at a time may use `facts` and the roles of partitions.

    placement: the replicas of the topic that an operator creates next.
    """

    placement: Sequence[Sequence[int]] = ()
    _epochs_at_start = 0

    @cached_property
    def metadata(self) -> MetadataFacts:
        """The committed metadata, as of the last call of `facts`."""
        return MetadataFacts()

    @cached_property
    def _log(self) -> MetadataLog:
        return self.metadata_log(OF_PARTITIONS_AND_BROKERS)

    def await_brokers(self) -> None:
        """Wait until all brokers have joined. A search for a coordinator would create a topic, so there is none."""

        def has_joined(_: object) -> bool:
            self.observer.poll_quorum()
            self._read_metadata()
            return self.metadata.have_joined(tuple(self.brokers))

        hosts = [self.host(node) for node in self.brokers]
        await_all(hosts, lambda host: host.listens(BROKER_PORT))
        await_all(hosts, has_joined)
        self.metadata.forget_start()
        self._epochs_at_start = len(self.observer.epochs)

    def facts(self) -> dict[Fact, Any]:
        """Return the current facts about the servers."""
        self._read_metadata()
        return {
            **self.metadata.facts,
            **{Fact(Aspect.RUNNING, node): self.is_running(node) for node in self.servers},
            Fact(Aspect.ELECTIONS): len(self.observer.epochs) - self._epochs_at_start,
            Fact(Aspect.REQUESTS): self.operators.is_idle,
        }

    def is_starting(self, node: int) -> bool:
        """Whether a controller's process runs, and does not listen yet. A broker's registration shows its start."""
        return node in self.controllers and self.is_working(node) and not self.host(node).listens(CONTROLLER_PORT)

    def _read_metadata(self) -> None:
        controller = self.observer.controller
        if controller is not None and self.is_running(controller) and not self.host(controller).is_paused:
            for _, kind, record in self._log.read_new(self.host(controller).address):
                self.metadata.take(kind, record)

    def leaders_of(self, partition: str) -> list[int]:
        leader = self.metadata.leader_of(partition)
        return [] if leader is None else [leader]

    def replicas_of(self, partition: str) -> list[int]:
        return list(self.metadata.facts.get(Fact(Aspect.REPLICAS, partition), ()))

    def administer(self, operation: Op) -> None:
        super().administer(placed(operation, self.placement))


def placed(operation: Op, placement: Sequence[Sequence[int]]) -> Op:
    """Return the operation. If it creates a topic, that gets the replicas which the simulation has chosen."""
    if operation.f != "create-topic" or not placement:
        return operation
    return operation | Op(assignments=placement, partition_count=-1, replication_factor=-1)
