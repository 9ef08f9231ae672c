"""Messages between the controller and the brokers in ZooKeeper mode.

AlterPartition and AllocateProducerIds are in `fencepost.model.protocol.controller`.

LeaderAndIsr, StopReplica and UpdateMetadata carry the controller's id, its controller epoch, and the receiver's broker
epoch (the czxid of /brokers/ids/<id>). With these, a broker rejects requests from a zombie controller and requests for
its own previous incarnation (KIP-380).

During a migration, a KRaft controller sends these requests. It sets `is_kraft_controller` and uses the broker epoch
from the KRaft registration. A LeaderAndIsr with `is_full` lists all partitions that the receiver must host.

Not modelled: endpoints and racks of brokers.
"""

from dataclasses import dataclass
from typing import Annotated, NamedTuple

from fencepost.model.protocol.epochs import (
    ControllerEpoch,
    Informs,
    LeaderEpoch,
    ReceiverEpoch,
    ReportedEpoch,
    SenderEpoch,
)

#: Special leader epochs in StopReplica: the topic is being deleted, or the epoch is unknown. Both skip the receiver's
#: epoch check (LeaderAndIsr.EpochDuringDelete, NoEpoch).
EPOCH_DURING_DELETE = -2
NO_EPOCH = -1

#: A topic-partition: (topic, partition).
TopicPartition = tuple[str, int]


class PartitionState(NamedTuple):
    """The state of a partition in a controller's request.

    controller_epoch: the epoch of the controller that wrote the state, which need not be the sender.
    leader: -1 for none. In UpdateMetadata, -2 while the topic is being deleted (LeaderDuringDelete).
    partition_epoch: the version of the partition's state znode ("zkVersion").
    is_new: the replica has never hosted the partition (LeaderAndIsr only).
    offline_replicas: replicas on brokers that are not alive (UpdateMetadata only).
    """

    topic: str
    topic_id: str
    partition: int
    controller_epoch: ReportedEpoch
    leader: int
    leader_epoch: LeaderEpoch
    isr: tuple[int, ...]
    partition_epoch: ReportedEpoch
    replicas: tuple[int, ...]
    adding_replicas: tuple[int, ...] = ()
    removing_replicas: tuple[int, ...] = ()
    leader_recovery_state: str = "RECOVERED"
    is_new: bool = False
    offline_replicas: tuple[int, ...] = ()


class StopReplicaState(NamedTuple):
    """A replica to stop. It has no topic id, so a late deletion can hit a new topic with the same name."""

    topic: str
    partition: int
    leader_epoch: LeaderEpoch
    delete_partition: bool


@dataclass(slots=True)
class LeaderAndIsrRequest:
    """LeaderAndIsr (4), with every partition that changes on this broker."""

    controller_id: int
    controller_epoch: ControllerEpoch
    broker_epoch: ReceiverEpoch
    partitions: tuple[PartitionState, ...]
    live_leaders: tuple[int, ...] = ()
    is_kraft_controller: bool = False
    is_full: bool = False


@dataclass(slots=True)
class LeaderAndIsrResponse:
    """The response to LeaderAndIsr.

    `error` applies to the whole request. `partition_errors` lists only the partitions that failed.
    """

    error: str | None
    partition_errors: tuple[tuple[TopicPartition, str], ...] = ()


@dataclass(slots=True)
class UpdateMetadataRequest:
    """UpdateMetadata (6): all live brokers and the changed partitions. Brokers serve Metadata requests from it.

    all_topics: the id of every topic by its name, in a controller's first request to a registered broker. Kafka has no
        such field: a KRaft controller marks a request as FULL instead, and a ZooKeeper-mode controller does neither.
    """

    controller_id: int
    controller_epoch: ControllerEpoch
    broker_epoch: ReceiverEpoch
    partitions: Annotated[tuple[PartitionState, ...], Informs()]
    live_brokers: tuple[int, ...]
    is_kraft_controller: bool = False
    all_topics: dict[str, str] | None = None


@dataclass(slots=True)
class UpdateMetadataResponse:
    error: str | None


@dataclass(slots=True)
class StopReplicaRequest:
    """StopReplica (5)."""

    controller_id: int
    controller_epoch: ControllerEpoch
    broker_epoch: ReceiverEpoch
    partitions: tuple[StopReplicaState, ...]
    is_kraft_controller: bool = False


@dataclass(slots=True)
class StopReplicaResponse:
    """The response to StopReplica.

    `error` applies to the whole request. `partition_errors` lists only the partitions that failed.
    """

    error: str | None
    partition_errors: tuple[tuple[TopicPartition, str], ...] = ()


@dataclass(slots=True)
class ControlledShutdownRequest:
    """ControlledShutdown (7): a broker asks the controller to elect other leaders for its partitions."""

    broker_id: int
    broker_epoch: SenderEpoch


@dataclass(slots=True)
class ControlledShutdownResponse:
    """The response to ControlledShutdown.

    `remaining` lists the partitions that the broker still leads. It may shut down when there are none.
    """

    error: str | None
    remaining: tuple[TopicPartition, ...] = ()
