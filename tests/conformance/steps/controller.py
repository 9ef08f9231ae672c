"""Requests to a controller, in a form that means the same to the model and to a real controller.

Brokers are named by numbers, incarnations by letters, and topics by names. Epochs are relative to each side's own
state: 0 is the current one, -1 one behind, 1 one ahead, and `NONE` is Kafka's -1 for "unknown".
"""

from typing import NamedTuple

NONE = 99


class Register(NamedTuple):
    """BrokerRegistration of an incarnation."""

    broker: int
    incarnation: str


class Heartbeat(NamedTuple):
    """BrokerHeartbeat; `caught_up` says whether it reports the log's end as its metadata offset, or 0."""

    broker: int
    epoch: int = 0
    caught_up: bool = True
    want_fence: bool = False
    want_shut_down: bool = False


class CreateTopic(NamedTuple):
    """CreateTopics with a manual assignment: one tuple of brokers for each partition."""

    topic: str
    assignments: tuple[tuple[int, ...], ...]
    configs: tuple[tuple[str, str], ...] = ()


class DeleteTopic(NamedTuple):
    """DeleteTopics by name."""

    topic: str


class AddPartition(NamedTuple):
    """CreatePartitions to `count` partitions; the one that is added has these replicas."""

    topic: str
    count: int
    replicas: tuple[int, ...]


class AlterPartition(NamedTuple):
    """AlterPartition of partition 0 by `broker`. isr: (broker, epoch) of each member."""

    broker: int
    topic: str
    isr: tuple[tuple[int, int], ...]
    broker_epoch: int = 0
    leader_epoch: int = 0
    partition_epoch: int = 0
    recovering: bool = False


class Reassign(NamedTuple):
    """AlterPartitionReassignments of partition 0; None cancels."""

    topic: str
    replicas: tuple[int, ...] | None


class Elect(NamedTuple):
    """ElectLeaders of partition 0, preferred or unclean."""

    topic: str
    unclean: bool


class SetConfig(NamedTuple):
    """IncrementalAlterConfigs of a topic; None deletes."""

    topic: str
    name: str
    value: str | None


class SetQuota(NamedTuple):
    """AlterClientQuotas of a "user" or "client"; "" is the default, None removes."""

    entity_type: str
    entity_name: str
    key: str
    value: str | None


class SetCredential(NamedTuple):
    """AlterUserScramCredentials for SCRAM-SHA-256; None removes."""

    user: str
    salt: str | None


class AllocateProducerIds(NamedTuple):
    """AllocateProducerIds."""

    broker: int
    epoch: int = 0


class AddAcl(NamedTuple):
    """CreateAcls of one entry, with the model's field names."""

    principal: str
    operation: str
    permission: str
    resource_type: str
    resource_name: str


class RemoveAcl(NamedTuple):
    """DeleteAcls of exactly this entry."""

    principal: str
    operation: str
    permission: str
    resource_type: str
    resource_name: str


Step = (
    Register
    | Heartbeat
    | CreateTopic
    | DeleteTopic
    | AddPartition
    | AlterPartition
    | Reassign
    | Elect
    | SetConfig
    | AllocateProducerIds
    | AddAcl
    | RemoveAcl
    | SetQuota
    | SetCredential
)


class Answer(NamedTuple):
    """The result of a step. error: Kafka's name, or None. facts: the response's other fields.

    records: the metadata records written, as (name, fields), without the fields that differ between clusters.
    """

    error: str | None
    facts: tuple[tuple[str, object], ...] = ()
    records: tuple[tuple[object, ...], ...] = ()


def without_producer_ids(records: tuple[tuple[object, ...], ...]) -> tuple[tuple[object, ...], ...]:
    """Drop the ProducerIds records, because a broker asks for a new block at unpredictable times."""
    return tuple(record for record in records if record[0] != "ProducerIds")
