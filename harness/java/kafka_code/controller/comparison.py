"""Asks both the model and Kafka's classes at each decision of a controller. The run goes on with the model's answer."""

from collections import Counter
from collections.abc import Callable
from copy import copy
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import groupby
from operator import itemgetter
from typing import Any, NamedTuple

from fencepost.harness.java.kafka_code.controller.decisions import Choices, KafkaDecisions, KafkaFault, kind_of
from fencepost.harness.java.kafka_code.jvm import Jvm
from fencepost.harness.java.kafka_code.measurement import MeasuredJvm
from fencepost.model.configuration.releases import Release
from fencepost.model.controller.decisions import DecisionSource, ModelDecisions, Question, Task
from fencepost.model.controller.result import ApiError, ControllerFault, Result
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import (
    BrokerRegistrationChangeRecord,
    ConfigRecord,
    OfflineReplicasRecord,
    PartitionChangeRecord,
    PartitionRecord,
)
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest, BrokerHeartbeatRequest

Decision = Result | ApiError | ControllerFault


class Listed(StrEnum):
    """The differences on which no verdict depends. docs/development/conformance.md gives the reasons."""

    FENCED_AGAIN = "Fenced again"
    ADDED_SIZE = "Size of added partitions"
    RANDOM_PLACEMENT = "Placement on a stopping broker"


def has_arbitrary_size(question: Question, image: MetadataImage) -> bool:
    """Return whether a hash table's order decides whose size new partitions get. Of up to two, partition 0 is first."""
    if not isinstance(question, AdminRequest) or question.operation != "create-partitions":
        return False
    sizes = [
        len(topic_partition.replicas)
        for topic_partition in image.topic_partitions(image.topics.get(question.arguments["name"], ""))
    ]
    return 2 < len(sizes) < question.arguments["count"] and len(set(sizes)) > 1


class Outcome(NamedTuple):
    """A decision in the form that is compared. A refusal has only its error, and a fault has nothing."""

    records: tuple[Any, ...] = ()
    response: Any = None
    is_fault: bool = False


def outcome_of(decision: Decision) -> Outcome:
    """Return a decision without the orders that come from Kafka's hash tables."""
    if isinstance(decision, ControllerFault):
        return Outcome(is_fault=True)
    if isinstance(decision, ApiError):
        return Outcome(response=decision.error)
    records: list[Any] = []
    for kind, run in groupby(map(_with_sorted_sets, decision.records), type):
        width = {ConfigRecord: 3, PartitionRecord: 2, PartitionChangeRecord: 2}.get(kind, 0)  # of the record's key
        records += sorted(run, key=itemgetter(slice(width)))
    return Outcome(tuple(records), getattr(decision.response, "error", None) or copy(decision.response))


def _with_sorted_sets(record: Any) -> Any:
    if isinstance(record, OfflineReplicasRecord):
        return record._replace(replicas=tuple(sorted(record.replicas)))
    if isinstance(record, PartitionChangeRecord) and record.eligible_leader_replicas:
        return record._replace(eligible_leader_replicas=tuple(sorted(record.eligible_leader_replicas)))
    return record


class Difference(NamedTuple):
    """A question that the model and Kafka have answered differently. fault: Kafka's, if it has thrown one."""

    time_us: int
    node_id: int
    question: Question
    model: Outcome
    kafka: Outcome
    fault: KafkaFault | None

    def __str__(self) -> str:
        where = f"at {self.time_us} us on controller {self.node_id}"
        return f"{self.question!r} {where}\n  the model {self.model}\n  Kafka     {self.fault or self.kafka}"


@dataclass
class DecisionComparison:
    """The comparison of one run. It ends at the first difference that is not listed, because others follow from that.

    decisions, writing: by kind, how many were compared, and how many of those had records.
    """

    jvm: Jvm
    release: Release
    decisions: Counter[str] = field(default_factory=Counter)
    writing: Counter[str] = field(default_factory=Counter)
    listed: Counter[Listed] = field(default_factory=Counter)
    difference: Difference | None = None

    def variants(self) -> dict[type, type]:
        """Return the variants with which a run's `Composer` makes each controller take part."""
        comparison = self

        class ComparingSource(DecisionSource):
            def decisions(self, model: ModelDecisions) -> ComparedDecisions:
                return ComparedDecisions(model, comparison)

        return {DecisionSource: ComparingSource}


def attempt(decide: Callable[..., Result], *arguments: Any) -> Decision:
    """Return a decision, also if it is a refusal or a fault."""
    try:
        return decide(*arguments)
    except (ApiError, ControllerFault) as error:
        return error


def choices_of(decision: Decision) -> Choices:
    """Return the topic id and the placement in the model's answer to an admin request."""
    if not isinstance(decision, Result):
        return Choices()
    placement = [record.replicas for record in decision.records if isinstance(record, PartitionRecord)]
    return Choices(decision.response.result.get("topic_id"), placement)


class ComparedDecisions:
    """The `Decisions` of one controller process in a comparison. last_of_kafka: Kafka's latest decision."""

    def __init__(self, model: ModelDecisions, comparison: DecisionComparison) -> None:
        self.model, self._comparison = model, comparison
        self.kafka = KafkaDecisions(model, MeasuredJvm(comparison.jvm), comparison.release)
        self.last_of_kafka: Decision = Result()

    def apply(self, records: tuple[Any, ...], base_offset: int, committed_end: int) -> None:
        self.model.apply(records, base_offset, committed_end)
        self.kafka.apply(records, base_offset, committed_end)

    def revert(self, committed_end: int) -> None:
        self.model.revert(committed_end)
        self.kafka.revert(committed_end)

    def load(self) -> None:
        self.model.load()
        self.kafka.load()

    def activate(self) -> None:
        self.model.activate()
        self.kafka.activate()

    def note_heartbeat(self, request: BrokerHeartbeatRequest) -> None:
        self.model.note_heartbeat(request)
        self.kafka.note_heartbeat(request)

    def decide(self, question: Question, next_offset: int) -> Result:
        if (kind := kind_of(question)) is None or self._comparison.difference is not None:
            return self.model.decide(question, next_offset)
        choices = Choices(session=self.model.cluster.heartbeats.first_expired(self.model.node.now_us))
        own = attempt(self.model.decide, question, next_offset)
        choices = choices_of(own) if isinstance(question, AdminRequest) else choices
        self.last_of_kafka = attempt(self.kafka.decide, question, next_offset, choices)
        self._compare(kind, question, outcome_of(own), outcome_of(self.last_of_kafka))
        if isinstance(own, Exception):
            raise own
        return own

    def _compare(self, kind: str, question: Question, model: Outcome, kafka: Outcome) -> None:
        comparison, node = self._comparison, self.model.node
        comparison.decisions[kind] += 1
        if kafka.records:
            comparison.writing[kind] += 1
        fault = self.last_of_kafka if isinstance(self.last_of_kafka, KafkaFault) else None
        if model == kafka and not (fault and fault.is_fatal):
            return
        if listed := self._listed(question, model, kafka):
            comparison.listed[listed] += 1
        else:
            comparison.difference = Difference(node.now_us, node.node_id, question, model, kafka, fault)

    def _listed(self, question: Question, model: Outcome, kafka: Outcome) -> Listed | None:
        brokers = self.model.image.brokers.values()
        if question is Task.FENCE_STALE_BROKER:
            again = [
                BrokerRegistrationChangeRecord(broker.broker_id, broker.broker_epoch, True)
                for broker in brokers
                if broker.fenced
            ]
            if any(kafka == model._replace(records=(*model.records, record)) for record in again):
                return Listed.FENCED_AGAIN
        if has_arbitrary_size(question, self.model.image) and not (model.is_fault or kafka.is_fault):
            return Listed.ADDED_SIZE
        if isinstance(question, AdminRequest) and model.response == errors.INVALID_REPLICATION_FACTOR:
            heartbeats = self.model.cluster.heartbeats
            unnoticed = [
                broker
                for broker in brokers
                if broker.in_controlled_shutdown
                and not broker.fenced
                and not heartbeats.state(broker.broker_id).shutting_down
            ]
            if any(
                isinstance(record, PartitionRecord) and len(record.replicas) <= len(unnoticed)
                for record in kafka.records
            ):
                return Listed.RANDOM_PLACEMENT
        return None
