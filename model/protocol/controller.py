"""Messages between brokers and the active controller, including forwarded admin requests."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from fencepost.model.protocol.epochs import MemberBrokerEpoch, ProposalEpoch, ReportedEpoch, SenderEpoch


@dataclass(slots=True)
class BrokerRegistrationRequest:
    """BrokerRegistration (62).

    incarnation_id: a random id that each broker process generates.
    is_migrating_zk_broker: the broker still runs in ZooKeeper mode.
    supported: the highest level of each feature, if a procedure changes releases or levels.
    """

    broker_id: int
    incarnation_id: str
    previous_broker_epoch: ReportedEpoch = -1
    is_migrating_zk_broker: bool = False
    supported: Mapping[str, int] = field(default_factory=dict, repr=False)


@dataclass(slots=True)
class ControllerRegistrationRequest:
    """ControllerRegistration (70), with the highest level of each feature. The response is an `AdminResponse`."""

    controller_id: int
    supported: Mapping[str, int]


@dataclass(slots=True)
class BrokerRegistrationResponse:
    """The response to BrokerRegistration. `broker_epoch` is the offset of the registration's batch."""

    error: str | None
    broker_epoch: ReportedEpoch = -1


@dataclass(slots=True)
class BrokerHeartbeatRequest:
    """BrokerHeartbeat (63).

    offline_replicas: (topic id, partition) of the replicas in failed log directories. Kafka's request lists the
    directories instead, and the controller knows their replicas from AssignReplicasToDirs (KIP-858).
    """

    broker_id: int
    broker_epoch: SenderEpoch
    current_metadata_offset: int
    want_fence: bool
    want_shut_down: bool
    offline_replicas: tuple[tuple[str, int], ...] = ()


@dataclass(slots=True)
class BrokerHeartbeatResponse:
    error: str | None
    is_caught_up: bool = False
    is_fenced: bool = True
    should_shut_down: bool = False


@dataclass(slots=True)
class AlterPartitionRequest:
    """AlterPartition (56), for one partition. `new_isr` is ((broker id, broker epoch or -1), ...)."""

    broker_id: int
    broker_epoch: SenderEpoch
    topic_id: str
    partition: int
    leader_epoch: ProposalEpoch
    partition_epoch: ProposalEpoch
    new_isr: tuple[tuple[int, MemberBrokerEpoch], ...]
    leader_recovery_state: str = "RECOVERED"


@dataclass(slots=True)
class AlterPartitionResponse:
    """The partition's state after the change, or the reason why the controller rejected it.

    has_eligible_leaders: the partition has eligible leader replicas. Kafka lacks this field (ELR-RAISED-MINIMUM).
    """

    error: str | None
    leader_id: int = -1
    leader_epoch: ReportedEpoch = -1
    isr: tuple[int, ...] = ()
    partition_epoch: ReportedEpoch = -1
    has_eligible_leaders: bool = False


@dataclass(slots=True)
class AllocateProducerIdsRequest:
    """AllocateProducerIds (67): a block of producer ids for a broker."""

    broker_id: int
    broker_epoch: SenderEpoch


@dataclass(slots=True)
class AllocateProducerIdsResponse:
    """A block of `producer_id_length` ids that starts at `producer_id_start`."""

    error: str | None
    producer_id_start: int = -1
    producer_id_length: int = 0


@dataclass(slots=True)
class AdminRequest:
    """An admin request. A client sends it to a controller, or to any broker. The broker authorizes it and forwards it
    in an envelope to the active controller (KIP-590).

    The operations and their arguments:
        create-topic       {name, partitions, replication_factor, configs: {name: value},
                            optional assignments: [[id, ...], ...], optional validate_only}
        delete-topic       {name}
        create-partitions  {name, count, and on KRaft optional assignments and validate_only}
        alter-config       {resource_type: "topic"|"broker", resource_name, key, value}   value None deletes
        alter-client       like alter-config, for "user"|"client": AlterClientQuotas (49),
                           AlterUserScramCredentials (51)
        create-acl         {principal, operation, permission: "ALLOW"|"DENY",
                            resource_type: "topic"|"group"|"cluster", resource_name}
        delete-acl         {principal, operation, permission, resource_type, resource_name}
        elect-leader       {topic, partition, election_type: "preferred"|"unclean"}
        reassign           {topic, partition, replicas: [id, ...] or None to cancel}
        update-feature     {feature, level, is_upgrade}
        describe-quorum    {}
        add-controller     {node_id, directory_id}   AddRaftVoter (80), which the quorum's leader answers
        remove-controller  {node_id, directory_id}   RemoveRaftVoter (81), likewise
    """

    operation: str
    arguments: dict[str, Any]
    principal: str = "User:admin"


@dataclass(slots=True)
class AdminResponse:
    """The response to an `AdminRequest`.

    `result` depends on the operation, e.g. {"topic_id": ...}. `offset` is the metadata offset after it, or -1.
    """

    error: str | None
    result: dict[str, Any] = field(default_factory=dict)
    offset: int = -1


@dataclass(slots=True)
class EnvelopeRequest:
    """Envelope (58): a broker forwards an `AdminRequest` that it has authorized."""

    broker_id: int
    request: AdminRequest
