"""Runs steps on a real controller. No broker runs; the test registers them."""

import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from typing import Any

from kio.records.readers import read_batch
from steps.controller import (
    AllocateProducerIds,
    AlterPartition,
    Answer,
    DeleteTopic,
    Heartbeat,
    Register,
    RemoveAcl,
    Step,
)
from steps.metadata_state import MetadataState

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.harness.java.distributions import kafka_artifacts
from real_side.administrator import (
    ENTITY_TYPES,
    MECHANISMS,
    OPERATIONS,
    PERMISSIONS,
    RESOURCE_TYPES,
    Administrator,
    Facts,
    error_name,
)
from real_side.node import CLUSTER_ID, free_ports, node

_CHANGES = {-1: False, 0: None, 1: True}
_RECOVERY = {-1: None, 0: "RECOVERED", 1: "RECOVERING"}
_RESOURCES = {2: "topic", 4: "broker"}
#: The session outlasts every test, so only steps fence brokers.
PROPERTIES = {
    "process.roles": "controller",
    "node.id": "101",
    "controller.listener.names": "CONTROLLER",
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "broker.session.timeout.ms": "3600000",
    "min.insync.replicas": "2",
    "controller.quorum.append.linger.ms": "0",
}
#: ACLs are stored, and the test's user may do everything.
_AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}

#: Uuid.METADATA_TOPIC_ID.
METADATA_TOPIC_ID = uuid.UUID(int=1)


@contextmanager
def real_controller(version: str) -> Iterator[RealController]:
    """Start a controller of that version and connect to it. It ends with the block."""
    (port,) = free_ports(1)
    properties = {
        **PROPERTIES,
        **_AUTHORIZER,
        "controller.quorum.voters": f"101@127.0.0.1:{port}",
        "listeners": f"CONTROLLER://127.0.0.1:{port}",
    }
    with node(version, properties, port), Connection(port) as connection:
        yield RealController(connection, MetadataSchemas(kafka_artifacts(version)))


class RealController(Administrator):
    """Sends requests to one controller, and reads the resulting records from its log.

    real_brokers, kept_topics: these exist apart from the steps, and survive `reset`.
    port_of_brokers: the port in the registrations that the test sends.
    first_records: those written before the first step. last_offset: of the last record that `new_records` returned.
    """

    def __init__(
        self,
        connection: Connection,
        schemas: MetadataSchemas,
        real_brokers: tuple[int, ...] = (),
        kept_topics: tuple[str, ...] = (),
        port_of_brokers: int = 9092,
    ) -> None:
        super().__init__(connection)
        self._schemas = schemas
        self._real_brokers = real_brokers
        self._kept_topics = kept_topics
        self._port_of_brokers = port_of_brokers
        self.metadata_state = MetadataState()
        self._next_offset = 0
        self.last_offset = -1
        self._epoch = self._last_epoch = 0
        self._incarnations: dict[tuple[int, str], uuid.UUID] = {}
        self._on_zookeeper: dict[int, bool] = {}
        self._features = self._supported_features()
        self.first_records = self.new_records()

    def ask(self, step: Step) -> Answer:
        """Run a step, and read the records that it wrote."""
        error, facts = self.do(step)
        return Answer(error, facts, self.new_records())

    def reconnect(self, connection: Connection) -> None:
        """Continue with the node's next process."""
        self._connection.close()
        self._connection = connection

    def reset(self) -> None:
        """Delete the topics and ACLs, and unregister the brokers, so that their ids are free again."""
        before = self.metadata_state
        for topic in before.topic_ids:
            if topic not in self._kept_topics:
                self._deletetopic(DeleteTopic(topic))
        api = schema("unregister_broker", 0)
        for broker in before.broker_epochs:
            if broker not in self._real_brokers:
                self._connection.ask(api.UnregisterBrokerRequest(broker_id=broker))
        for entry in before.acls:
            self._removeacl(RemoveAcl(*entry))
        self.new_records()
        self.metadata_state = MetadataState(before.next_producer_id)
        self.metadata_state.broker_epochs = {broker: before.broker_epochs[broker] for broker in self._real_brokers}
        self.metadata_state.topic_ids = {topic: before.topic_ids[topic] for topic in self._kept_topics}
        self._incarnations.clear()

    # --- the metadata log -------------------------------------------------------------------------------------------

    def new_records(self) -> tuple[tuple[object, ...], ...]:
        """Return the records written since the last call."""
        found: list[tuple[object, ...]] = []
        end_offset = self._next_offset + 1
        while self._next_offset < end_offset:
            batches, end_offset = self._fetch()
            for batch in batches:
                if not batch.attributes & 0x20:
                    for place, record in enumerate(batch.records):
                        converted = self._record(record.value)
                        self.last_offset = batch.base_offset + place if converted else self.last_offset
                        found += converted
                self._next_offset = batch.base_offset + batch.last_offset_delta + 1
                self._last_epoch = batch.partition_leader_epoch
        return tuple(found)

    def _fetch(self) -> tuple[list[Any], int]:
        """Fetch as an observer. Return the batches after the last one read, and the high watermark."""
        data = self._fetched()
        if data.error_code:
            self._epoch = data.current_leader.leader_epoch
            data = self._fetched()
        assert not data.error_code, f"the metadata log cannot be read: {data.error_code.name}"
        content = data.records or b""
        batches, at = [], 0
        while at < len(content):
            batch, size = read_batch(content, at)
            batches.append(batch)
            at += size
        return batches, data.high_watermark

    def _fetched(self) -> Any:
        api = schema("fetch", 13)
        partition = api.FetchPartition(
            partition=0,
            current_leader_epoch=self._epoch,
            fetch_offset=self._next_offset,
            last_fetched_epoch=self._last_epoch,
            log_start_offset=0,
            partition_max_bytes=1 << 20,
        )
        response = self._connection.ask(
            api.FetchRequest(
                cluster_id=CLUSTER_ID,
                replica_id=-1,
                max_wait=timedelta(0),
                min_bytes=0,
                topics=(api.FetchTopic(topic_id=METADATA_TOPIC_ID, partitions=(partition,)),),
                forgotten_topics_data=(),
            )
        )
        assert not response.error_code, f"the metadata log cannot be read: {response.error_code.name}"
        return response.responses[0].partitions[0]

    def _record(self, value: bytes) -> list[tuple[object, ...]]:
        name, fields = self._schemas.decode(value)
        convert = _RECORDS.get(name)
        if name == "ConfigRecord" and fields["ResourceName"] in self._kept_topics:
            return []
        converted = [] if convert is None else [self.metadata_state.learn(*convert(fields))]
        if name == "RegisterBrokerRecord":
            converted += self._mode(fields["BrokerId"], bool(fields.get("IsMigratingZkBroker")))
        return converted

    def _mode(self, broker: int, is_migrating: bool) -> list[tuple[object, ...]]:
        """Return the model's ZkBroker record if the broker's migration flag has changed."""
        if self._on_zookeeper.get(broker, False) == is_migrating:
            return []
        self._on_zookeeper[broker] = is_migrating
        return [self.metadata_state.learn("ZkBroker", {"broker": broker, "is_migrating": is_migrating})]

    # --- brokers ----------------------------------------------------------------------------------------------------

    def _supported_features(self) -> list[Any]:
        api = schema("api_versions", 4)
        response = self._connection.ask(
            api.ApiVersionsRequest(client_software_name="fencepost", client_software_version="1")
        )
        return list(response.supported_features)

    def _register(self, step: Register) -> tuple[str | None, Facts]:
        api = schema("broker_registration", 4)
        incarnation = self._incarnations.setdefault((step.broker, step.incarnation), uuid.uuid4())
        features = tuple(
            api.Feature(name=f.name, min_supported_version=f.min_version, max_supported_version=f.max_version)
            for f in self._features
        )
        listener = api.Listener(name="PLAINTEXT", host="127.0.0.1", port=self._port_of_brokers, security_protocol=0)
        response = self._connection.ask(
            api.BrokerRegistrationRequest(
                broker_id=step.broker,
                cluster_id=CLUSTER_ID,
                incarnation_id=incarnation,
                listeners=(listener,),
                features=features,
                rack=None,
                log_dirs=(uuid.uuid5(incarnation, "disk"),),
            )
        )
        before = self.metadata_state.broker_epochs.get(step.broker)
        error = error_name(response.error_code)
        return error, () if error else (("same epoch", before == response.broker_epoch),)

    def _heartbeat(self, step: Heartbeat) -> tuple[str | None, Facts]:
        api = schema("broker_heartbeat", 1)
        response = self._connection.ask(
            api.BrokerHeartbeatRequest(
                broker_id=step.broker,
                broker_epoch=self.metadata_state.broker_epoch(step.broker, step.epoch),
                current_metadata_offset=self._next_offset - 1 if step.caught_up else 0,
                want_fence=step.want_fence,
                want_shut_down=step.want_shut_down,
            )
        )
        error = error_name(response.error_code)
        if error:
            return error, ()
        return None, (
            ("caught up", response.is_caught_up),
            ("fenced", response.is_fenced),
            ("should shut down", response.should_shut_down),
        )

    def _allocateproducerids(self, step: AllocateProducerIds) -> tuple[str | None, Facts]:
        api = schema("allocate_producer_ids", 0)
        response = self._connection.ask(
            api.AllocateProducerIdsRequest(
                broker_id=step.broker, broker_epoch=self.metadata_state.broker_epoch(step.broker, step.epoch)
            )
        )
        error = error_name(response.error_code)
        if error:
            return error, ()
        first = response.producer_id_start - self.metadata_state.first_producer_id
        return None, (("first", first), ("length", response.producer_id_len))

    # --- partitions -------------------------------------------------------------------------------------------------

    def _alterpartition(self, step: AlterPartition) -> tuple[str | None, Facts]:
        api, known = schema("alter_partition", 3), self.metadata_state
        leader_epoch, partition_epoch = known.partition(step.topic)
        isr = tuple(
            api.BrokerState(broker_id=member, broker_epoch=known.broker_epoch(member, epoch))
            for member, epoch in step.isr
        )
        partition = api.PartitionData(
            partition_index=0,
            leader_epoch=leader_epoch + step.leader_epoch,
            new_isr_with_epochs=isr,
            leader_recovery_state=int(step.recovering),
            partition_epoch=partition_epoch + step.partition_epoch,
        )
        topic = api.TopicData(topic_id=known.topic_ids.get(step.topic, uuid.uuid4()), partitions=(partition,))
        response = self._connection.ask(
            api.AlterPartitionRequest(
                broker_id=step.broker, broker_epoch=known.broker_epoch(step.broker, step.broker_epoch), topics=(topic,)
            )
        )
        if error_name(response.error_code):
            return error_name(response.error_code), ()
        answer = response.topics[0].partitions[0]
        if error_name(answer.error_code):
            return error_name(answer.error_code), ()
        return None, (
            ("leader", answer.leader_id),
            ("leader epoch", answer.leader_epoch),
            ("isr", tuple(answer.isr)),
            ("partition epoch", answer.partition_epoch),
        )


def _name(numbers: dict[str, int], number: int) -> str:
    return next(name for name, each in numbers.items() if each == number)


def _ids(values: list[int] | None) -> tuple[int, ...] | None:
    return None if values is None else tuple(values)


def _partition(f: dict[str, Any]) -> tuple[str, dict[str, Any]]:
    return "Partition", {
        "topic_id": f["TopicId"],
        "partition": f["PartitionId"],
        "replicas": _ids(f["Replicas"]),
        "isr": _ids(f["Isr"]),
        "adding_replicas": _ids(f["AddingReplicas"]),
        "removing_replicas": _ids(f["RemovingReplicas"]),
        "leader": f["Leader"],
        "leader_epoch": f["LeaderEpoch"],
        "partition_epoch": f["PartitionEpoch"],
        "leader_recovery_state": _RECOVERY[f["LeaderRecoveryState"]],
    }


def _partition_change(f: dict[str, Any]) -> tuple[str, dict[str, Any]]:
    return "PartitionChange", {
        "topic_id": f["TopicId"],
        "partition": f["PartitionId"],
        "isr": _ids(f["Isr"]),
        "leader": f["Leader"],
        "replicas": _ids(f["Replicas"]),
        "adding_replicas": _ids(f["AddingReplicas"]),
        "removing_replicas": _ids(f["RemovingReplicas"]),
        "leader_recovery_state": _RECOVERY[f["LeaderRecoveryState"]],
    }


#: Kafka's record type -> its name and fields in comparisons. Other records and fields are not compared.
_RECORDS: dict[str, Any] = {
    "RegisterBrokerRecord": lambda f: (
        "RegisterBroker",
        {
            "broker": f["BrokerId"],
            "epoch": f["BrokerEpoch"],
            "fenced": f["Fenced"],
            "in_controlled_shutdown": f["InControlledShutdown"],
        },
    ),
    "BrokerRegistrationChangeRecord": lambda f: (
        "BrokerChange",
        {
            "broker": f["BrokerId"],
            "fenced": _CHANGES[f["Fenced"]],
            "in_controlled_shutdown": _CHANGES[f["InControlledShutdown"]],
        },
    ),
    "TopicRecord": lambda f: ("Topic", {"name": f["Name"], "topic_id": f["TopicId"]}),
    "RemoveTopicRecord": lambda f: ("RemoveTopic", {"topic_id": f["TopicId"]}),
    "PartitionRecord": _partition,
    "PartitionChangeRecord": _partition_change,
    "ConfigRecord": lambda f: (
        "Config",
        {
            "resource_type": _RESOURCES.get(f["ResourceType"]),
            "resource_name": f["ResourceName"],
            "name": f["Name"],
            "value": f["Value"],
        },
    ),
    "ClientQuotaRecord": lambda f: (
        "Quota",
        {
            "entity_type": _name(ENTITY_TYPES, f["Entity"][0]["EntityType"]),
            "entity_name": f["Entity"][0]["EntityName"] or "",
            "key": f["Key"],
            "value": None if f["Remove"] else f"{f['Value']:.0f}",
        },
    ),
    "UserScramCredentialRecord": lambda f: (
        "Credential",
        {"name": f["Name"], "mechanism": _name(MECHANISMS, f["Mechanism"]), "salt": f["Salt"].decode()},
    ),
    "RemoveUserScramCredentialRecord": lambda f: (
        "RemoveCredential",
        {"name": f["Name"], "mechanism": _name(MECHANISMS, f["Mechanism"])},
    ),
    "ProducerIdsRecord": lambda f: ("ProducerIds", {"broker": f["BrokerId"], "next_producer_id": f["NextProducerId"]}),
    "AccessControlEntryRecord": lambda f: (
        "Acl",
        {
            "id": f["Id"],
            "principal": f["Principal"],
            "operation": _name(OPERATIONS, f["Operation"]),
            "permission": _name(PERMISSIONS, f["PermissionType"]),
            "resource_type": _name(RESOURCE_TYPES, f["ResourceType"]),
            "resource_name": f["ResourceName"],
        },
    ),
    "RemoveAccessControlEntryRecord": lambda f: ("RemoveAcl", {"id": f["Id"]}),
    "ZkMigrationStateRecord": lambda f: ("ZkMigrationState", {"zk_migration_state": f["ZkMigrationState"]}),
}
