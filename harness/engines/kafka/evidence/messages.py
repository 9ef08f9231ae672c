"""The messages that `java/evidence/EvidenceTap.java` reports, with the fields that Kafka's own classes have.

A report is a JSON array: [moment, number of the exchange, body]. A frame to or from ZooKeeper has the moment 4. Each
`errorCode` is the error's name, or None. Bytes are in base64.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import IntEnum
from typing import Any, NamedTuple, TypedDict

from fencepost.histories.seen_epochs import EpochKind, SeenEpoch

METADATA_TOPIC = "__cluster_metadata"
METADATA_TOPIC_ID = "00000000-0000-0000-0000-000000000001"
NO_TOPIC_ID = "00000000-0000-0000-0000-000000000000"
ZOOKEEPER_FRAME = 4


class Moment(IntEnum):
    """The moments of an exchange. A message counts as written or read with its last byte."""

    REQUEST_WRITTEN = 0
    REQUEST_READ = 1
    RESPONSE_WRITTEN = 2
    RESPONSE_READ = 3


class Member(TypedDict):
    """A proposed member of an ISR."""

    brokerId: int
    brokerEpoch: int


class Acquired(TypedDict):
    """Offsets that a broker has locked for a member of a share group."""

    firstOffset: int
    lastOffset: int
    deliveryCount: int


class Part(TypedDict, total=False):
    """What a message says of one partition."""

    partition: int
    partitionIndex: int
    index: int
    errorCode: str | None
    currentLeaderEpoch: int
    leaderEpoch: int
    partitionEpoch: int
    candidateEpoch: int
    replicaEpoch: int
    candidateId: int
    replicaId: int
    preVote: bool
    voteGranted: bool
    fetchOffset: int
    highWatermark: int
    logStartOffset: int
    timestamp: int
    offset: int
    baseOffset: int
    leader: int
    deletePartition: bool
    isr: list[int]
    newIsr: list[int]
    newIsrWithEpochs: list[Member]
    leaderId: int
    isrNodes: list[int]
    replicaNodes: list[int]
    committedOffset: int
    committedLeaderEpoch: int
    committedMetadata: str | None
    acquiredRecords: list[Acquired]


class Topic(TypedDict, total=False):
    """What a message says of one topic."""

    name: str
    topic: str
    topicName: str
    topicId: str
    partitions: list[Part]
    partitionResponses: list[Part]
    partitionStates: list[Part]


class TopicPartitions(TypedDict, total=False):
    """Some partitions of a topic, or the errors of their addition to a transaction."""

    name: str
    topic: str
    topicId: str
    partitions: list[int]
    resultsByPartition: list[MessageEntry]


class MessageEntry(TypedDict, total=False):
    """What a message to or from a coordinator says of one member, protocol, group or transaction."""

    errorCode: str | None
    partitionErrorCode: str | None
    groupId: str
    memberId: str
    groupInstanceId: str | None
    name: str
    metadata: str
    assignment: str
    transactionalId: str
    producerId: int
    producerEpoch: int
    verifyOnly: bool
    transactionState: str
    topics: list[TopicPartitions]
    topicResults: list[TopicPartitions]
    topicPartitions: list[TopicPartitions]


class Body(TypedDict, total=False):
    """A request or a response."""

    errorCode: str | None
    topics: list[Topic]
    responses: list[Topic]
    topicStates: list[Topic]
    acks: int
    replicaId: int
    replicaState: Part
    brokerId: int
    brokerEpoch: int
    incarnationId: str
    currentMetadataOffset: int
    wantFence: bool
    wantShutDown: bool
    controllerEpoch: int
    isKRaftController: bool
    groupId: str
    generationId: int
    generationIdOrMemberEpoch: int
    groupsNames: list[str]
    groups: list[Body]
    results: list[MessageEntry]
    memberId: str
    memberEpoch: int
    sessionTimeoutMs: int
    rebalanceTimeoutMs: int
    groupInstanceId: str | None
    instanceId: str | None
    leader: str
    members: list[MessageEntry]
    protocols: list[MessageEntry]
    assignments: list[MessageEntry]
    assignment: str | MessageEntry | None
    subscribedTopicNames: list[str] | None
    subscribedTopicRegex: str | None
    serverAssignor: str | None
    topicPartitions: list[TopicPartitions] | None
    retentionTimeMs: int
    requireStable: bool
    transactionalId: str | None
    transactionTimeoutMs: int
    producerId: int
    producerEpoch: int
    committed: bool
    transactions: list[MessageEntry]
    transactionStates: list[MessageEntry]
    resultsByTransaction: list[MessageEntry]
    v3AndBelowTransactionalId: str
    v3AndBelowProducerId: int
    v3AndBelowProducerEpoch: int
    v3AndBelowTopics: list[TopicPartitions]
    resultsByTopicV3AndBelow: list[TopicPartitions]


_KINDS = (Body, Topic, Part, Member, MessageEntry, TopicPartitions, Acquired)
#: The fields that the tap reports.
FIELDS = tuple(dict.fromkeys(name for kind in _KINDS for name in kind.__annotations__))


class Place(NamedTuple):
    """A partition as a message names it: by its topic's name, by that topic's id, or both. The other is empty."""

    topic: str
    topic_id: str
    index: int  # type: ignore[assignment]  # shadows tuple.index

    @property
    def is_metadata(self) -> bool:
        return self.topic == METADATA_TOPIC or self.topic_id == METADATA_TOPIC_ID


def parts_of(body: Body) -> Iterator[tuple[Place, Part]]:
    """Yield what a request or a response says of each partition."""
    for topic in body.get("topics") or body.get("responses") or body.get("topicStates") or ():
        name = topic.get("topic") or topic.get("name") or topic.get("topicName") or ""
        topic_id = topic.get("topicId", "").replace(NO_TOPIC_ID, "")
        for part in topic.get("partitions") or topic.get("partitionResponses") or topic.get("partitionStates") or ():
            yield Place(name, topic_id, part.get("partitionIndex", part.get("partition", part.get("index", -1)))), part


class StaleEpoch(NamedTuple):
    """An epoch of a request that was older than one which its receiver had shown before it read the request.

    key: the partition or the group, if the epoch is of one.
    """

    kind: EpochKind
    key: str | None
    sent: int
    seen: SeenEpoch


@dataclass(slots=True)
class Exchange:
    """A request from `client` to `server`, and its response.

    read_index: the number of events that the history had when the server read the request.
    stale: the request's stale epochs, where they had to be found at that moment.
    """

    number: int
    api: str
    connection: int
    client: int
    server: int
    request: Body
    version: int = 0
    response: Body = field(default_factory=Body)
    read_index: int = -1
    stale: Sequence[StaleEpoch] = ()


#: What a part of the evidence wants to be called for: (the names of APIs, the moment, the handler).
type Subscription = tuple[Sequence[str], Moment, Callable[[Exchange], Any]]
