"""Runs steps on the model's controller."""

from collections.abc import Iterator
from typing import Any, Protocol

from steps.controller import (
    AddAcl,
    AddPartition,
    AllocateProducerIds,
    AlterPartition,
    Answer,
    CreateTopic,
    DeleteTopic,
    Elect,
    Heartbeat,
    Reassign,
    Register,
    RemoveAcl,
    SetConfig,
    SetCredential,
    SetQuota,
    Step,
)
from steps.metadata_state import MetadataState

from fencepost.model.metadata import records
from fencepost.model.protocol import controller as protocol
from fencepost.model.protocol.raft import RaftBatch

#: Record type -> its name in comparisons.
_NAMES = {
    records.RegisterBrokerRecord: "RegisterBroker",
    records.BrokerRegistrationChangeRecord: "BrokerChange",
    records.TopicRecord: "Topic",
    records.RemoveTopicRecord: "RemoveTopic",
    records.PartitionRecord: "Partition",
    records.PartitionChangeRecord: "PartitionChange",
    records.ConfigRecord: "Config",
    records.ProducerIdsRecord: "ProducerIds",
    records.AccessControlEntryRecord: "Acl",
    records.RemoveAccessControlEntryRecord: "RemoveAcl",
    records.ZkBrokerRecord: "ZkBroker",
    records.ZkMigrationStateRecord: "ZkMigrationState",
    records.ClientQuotaRecord: "Quota",
    records.UserScramCredentialRecord: "Credential",
    records.RemoveUserScramCredentialRecord: "RemoveCredential",
}
_TERMS = {"broker_id": "broker", "broker_epoch": "epoch"}
_UNCOMPARED = ("incarnation_id", "eligible_leader_replicas", "last_known_elr")


class MetadataLog(Protocol):
    """The log that a controller has written."""

    @property
    def batches(self) -> list[RaftBatch]:
        """All batches so far."""

    @property
    def next_offset(self) -> int:
        """The log's end."""


class World(Protocol):
    """The environment of a model's controller."""

    @property
    def raft(self) -> MetadataLog:
        """Its log."""

    def ask(self, request: Any) -> Any:
        """Return the controller's response, once everything is committed."""


class ModelController:
    """The active controller of a world. last_offset: of the last record that `new_records` returned."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.metadata_state = MetadataState()
        self._read = 0
        self.last_offset = -1
        self.new_records()

    def ask(self, step: Step) -> Answer:
        """Run a step, and read the records that it wrote."""
        error, facts = self.do(step)
        return Answer(error, facts, self.new_records())

    def do(self, step: Step) -> tuple[str | None, tuple[tuple[str, object], ...]]:
        """Run a step. Return its error and facts."""
        answer: tuple[str | None, tuple[tuple[str, object], ...]] = getattr(self, f"_{type(step).__name__.lower()}")(
            step
        )
        return answer

    def new_records(self) -> tuple[tuple[object, ...], ...]:
        """Return the records written since the last call."""
        batches = self._world.raft.batches[self._read :]
        self._read += len(batches)
        found = []
        for offset, record in _numbered(batches):
            name = _NAMES.get(type(record))
            if name is not None:
                self.last_offset = offset
                fields = {
                    _TERMS.get(key, key): value for key, value in record._asdict().items() if key not in _UNCOMPARED
                }
                found.append(self.metadata_state.learn(name, fields))
        return tuple(found)

    def _register(self, step: Register) -> tuple[str | None, tuple[tuple[str, object], ...]]:
        response = self._world.ask(protocol.BrokerRegistrationRequest(step.broker, f"{step.broker}-{step.incarnation}"))
        before = self.metadata_state.broker_epochs.get(step.broker)
        return response.error, () if response.error else (("same epoch", before == response.broker_epoch),)

    def _heartbeat(self, step: Heartbeat) -> tuple[str | None, tuple[tuple[str, object], ...]]:
        offset = self._world.raft.next_offset - 1 if step.caught_up else 0
        response = self._world.ask(
            protocol.BrokerHeartbeatRequest(
                step.broker,
                self.metadata_state.broker_epoch(step.broker, step.epoch),
                offset,
                step.want_fence,
                step.want_shut_down,
            )
        )
        if response.error:
            return response.error, ()
        return None, (
            ("caught up", response.is_caught_up),
            ("fenced", response.is_fenced),
            ("should shut down", response.should_shut_down),
        )

    def _alterpartition(self, step: AlterPartition) -> tuple[str | None, tuple[tuple[str, object], ...]]:
        known = self.metadata_state
        leader_epoch, partition_epoch = known.partition(step.topic)
        isr = tuple((member, known.broker_epoch(member, epoch)) for member, epoch in step.isr)
        response = self._world.ask(
            protocol.AlterPartitionRequest(
                step.broker,
                known.broker_epoch(step.broker, step.broker_epoch),
                known.topic_ids.get(step.topic, "nowhere"),
                0,
                leader_epoch + step.leader_epoch,
                partition_epoch + step.partition_epoch,
                isr,
                "RECOVERING" if step.recovering else "RECOVERED",
            )
        )
        if response.error:
            return response.error, ()
        return None, (
            ("leader", response.leader_id),
            ("leader epoch", response.leader_epoch),
            ("isr", tuple(response.isr)),
            ("partition epoch", response.partition_epoch),
        )

    def _allocateproducerids(self, step: AllocateProducerIds) -> tuple[str | None, tuple[tuple[str, object], ...]]:
        response = self._world.ask(
            protocol.AllocateProducerIdsRequest(step.broker, self.metadata_state.broker_epoch(step.broker, step.epoch))
        )
        if response.error:
            return response.error, ()
        return None, (("first", response.producer_id_start), ("length", response.producer_id_length))

    def _createtopic(self, step: CreateTopic) -> tuple[str | None, tuple[()]]:
        return self._admin(
            "create-topic", name=step.topic, assignments=[list(r) for r in step.assignments], configs=dict(step.configs)
        )

    def _deletetopic(self, step: DeleteTopic) -> tuple[str | None, tuple[()]]:
        return self._admin("delete-topic", name=step.topic)

    def _addpartition(self, step: AddPartition) -> tuple[str | None, tuple[()]]:
        return self._admin("create-partitions", name=step.topic, count=step.count, assignments=[list(step.replicas)])

    def _reassign(self, step: Reassign) -> tuple[str | None, tuple[()]]:
        replicas = None if step.replicas is None else list(step.replicas)
        return self._admin("reassign", topic=step.topic, partition=0, replicas=replicas)

    def _elect(self, step: Elect) -> tuple[str | None, tuple[()]]:
        kind = "unclean" if step.unclean else "preferred"
        return self._admin("elect-leader", topic=step.topic, partition=0, election_type=kind)

    def _setconfig(self, step: SetConfig) -> tuple[str | None, tuple[()]]:
        return self._admin(
            "alter-config", resource_type="topic", resource_name=step.topic, key=step.name, value=step.value
        )

    def _setquota(self, step: SetQuota) -> tuple[str | None, tuple[()]]:
        return self._admin(
            "alter-client",
            resource_type=step.entity_type,
            resource_name=step.entity_name,
            key=step.key,
            value=step.value,
        )

    def _setcredential(self, step: SetCredential) -> tuple[str | None, tuple[()]]:
        return self._setquota(SetQuota("user", step.user, "SCRAM-SHA-256", step.salt))

    def _addacl(self, step: AddAcl) -> tuple[str | None, tuple[()]]:
        return self._admin("create-acl", **step._asdict())

    def _removeacl(self, step: RemoveAcl) -> tuple[str | None, tuple[()]]:
        return self._admin("delete-acl", **step._asdict())

    def _admin(self, name_of_operation: str, /, **arguments: Any) -> tuple[str | None, tuple[()]]:
        response = self._world.ask(protocol.EnvelopeRequest(1, protocol.AdminRequest(name_of_operation, arguments)))
        return response.error, ()


def _numbered(batches: list[RaftBatch]) -> Iterator[tuple[int, Any]]:
    """Yield (offset, record)."""
    for batch in batches:
        yield from enumerate(batch.records, batch.end_offset - len(batch.records))
