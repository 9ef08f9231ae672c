"""Which part of Kafka serves each operation, and so which disturbances can make it fail.

Example: a produce to orders-0 needs that partition. An offset commit of the group billing needs the partition of
__consumer_offsets that stores the group. A fault that leaves only orders-0 without a leader explains no failed commit.
"""

from collections.abc import Iterator, Mapping
from enum import Enum, auto
from types import MappingProxyType

from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC


class Service(Enum):
    """What serves an operation."""

    #: The leader of the operation's partition.
    PARTITION = auto()
    #: The coordinator of its group.
    GROUP = auto()
    #: The coordinator of its group, and the operation may also wait for a rebalance.
    MEMBER = auto()
    #: The coordinator of its transactional id, and the partitions and the group that it uses.
    TRANSACTION = auto()
    #: The coordinator of its transactional id, or all of them.
    TRANSACTION_STATE = auto()
    #: The coordinators of its share group, and the partitions that it reads.
    SHARE_GROUP = auto()
    CONTROLLER = auto()
    #: Any broker, from its copy of the metadata.
    BROKER = auto()


_OPERATIONS = {
    Service.PARTITION: (ev.Produce, ev.ListOffsets, ev.DeleteRecords, ev.FinalRead),
    Service.GROUP: (
        *(ev.CommitOffsets, ev.FetchOffsets, ev.FinalOffsets, ev.DeleteOffsets),
        *(ev.DeleteGroup, ev.DescribeGroup, ev.ListGroups),
    ),
    Service.MEMBER: (ev.Poll, ev.Subscribe, ev.Unsubscribe),
    Service.TRANSACTION: (ev.InitTransactions, ev.Txn),
    Service.TRANSACTION_STATE: (ev.DescribeTransactions,),
    Service.SHARE_GROUP: (ev.SharePoll, ev.ShareAcknowledge, ev.ShareClose, ev.AlterShareOffsets),
    Service.CONTROLLER: (
        *(ev.CreateTopic, ev.CreatePartitions, ev.DeleteTopic, ev.ElectLeader, ev.Reassign, ev.CreateAcl, ev.DeleteAcl),
        *(ev.AlterConfig, ev.AlterBrokerConfig, ev.AlterGroupConfig, ev.AlterClient, ev.UpdateFeature),
        *(ev.UnregisterBroker, ev.AddController, ev.RemoveController),
    ),
    Service.BROKER: (ev.DescribeTopics, ev.DescribeConfig, ev.DescribeClient, ev.DescribeAcls),
}
#: The service of every kind of operation.
SERVICE_OF: Mapping[type[ev.KafkaOperation], Service] = MappingProxyType(
    {kind: service for service, kinds in _OPERATIONS.items() for kind in kinds}
)


def key_of(operation: ev.KafkaOperation) -> str | None:
    """Return the partition, the group or the other object of an operation."""
    return operation.group if isinstance(operation, ev.Poll) else operation.key


def group_of(call: ClientCall[ev.KafkaOperation]) -> str | None:
    """Return the group in which an operation takes part as a member, if any."""
    if isinstance(call.answer, ev.Txn):
        return call.answer.group
    return key_of(call.asked) if SERVICE_OF[type(call.asked)] is Service.MEMBER else None


def needed_by(state: SharedState, call: ClientCall[ev.KafkaOperation]) -> Iterator[str]:
    """Yield the partitions whose leaders serve an operation. A topic stands for all its partitions."""
    asked, answer, key, home = call.asked, call.answer, key_of(call.asked) or "", state.metadata.home
    match SERVICE_OF[type(asked)]:
        case Service.PARTITION:
            yield key
        case Service.GROUP | Service.MEMBER:
            yield OFFSETS_TOPIC if isinstance(asked, ev.ListGroups) else home(OFFSETS_TOPIC, key)
        case Service.TRANSACTION if isinstance(answer, ev.TransactionalOperation):
            # A producer waits for the markers of the id's last transaction, even if another producer began it.
            first_uses = state.transaction_logs.first_uses.get(key, {})
            yield from (home(TRANSACTIONS_TOPIC, key), *state.needed_by(answer))
            yield from (partition for partition, index in first_uses.items() if index < answer.index)
        case Service.TRANSACTION_STATE:
            yield home(TRANSACTIONS_TOPIC, key) if key else TRANSACTIONS_TOPIC
        case Service.SHARE_GROUP:
            yield from (home(OFFSETS_TOPIC, key), SHARE_TOPIC)
            yield from asked.offsets if isinstance(asked, ev.ShareAcknowledge) else ()
            yield from asked.topics if isinstance(asked, ev.SharePoll) else ()
        case Service.CONTROLLER if isinstance(asked, ev.ElectLeader | ev.Reassign):
            yield key


def is_prompt(call: ClientCall[ev.KafkaOperation]) -> bool:
    """Whether a healthy cluster answers a call at once. Other calls wait for their application, or take many steps."""
    if isinstance(call.answer, ev.Produce):
        return call.answer.offsets is None  # Several batches wait for each other.
    return not isinstance(call.answer, ev.Poll | ev.SharePoll | ev.Txn | ev.FinalRead | ev.AddController)
