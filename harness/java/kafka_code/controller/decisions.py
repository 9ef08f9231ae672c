"""The implementation of a controller's `Decisions` that asks Kafka's own classes.

The model still decides on ACLs, quotas, credentials and feature levels, and on whether a setting's value is valid.
Changes of the log wait here until the next question or until `catch_up`, so a standby costs few calls.
"""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from fencepost.harness.java.kafka_code.activity import Frame
from fencepost.harness.java.kafka_code.bridged import BridgedObject
from fencepost.harness.java.kafka_code.controller.records import (
    RECOVERY_STATES,
    RESOURCE_TYPES,
    KafkaRecord,
    Translation,
    records_of,
)
from fencepost.harness.java.kafka_code.measurement import MeasuredJvm
from fencepost.model.configuration.releases import Release
from fencepost.model.controller.configuration_control import (
    MIN_INSYNC_REPLICAS,
    UNCLEAN_LEADER_ELECTION_ENABLE,
    is_valid_config,
    is_valid_tiering,
)
from fencepost.model.controller.decisions import ExpiredHeartbeat, ModelDecisions, Question, Task
from fencepost.model.controller.result import ApiError, ControllerFault, Result
from fencepost.model.metadata.placement import Placement
from fencepost.model.metadata.records import BrokerRegistrationChangeRecord
from fencepost.model.protocol.controller import (
    AdminRequest,
    AdminResponse,
    AllocateProducerIdsRequest,
    AllocateProducerIdsResponse,
    AlterPartitionRequest,
    AlterPartitionResponse,
    BrokerHeartbeatRequest,
    BrokerHeartbeatResponse,
    BrokerRegistrationRequest,
    BrokerRegistrationResponse,
)

JAVA_CLASS = "org.apache.kafka.controller.BridgedProcess"
#: (name, simulated time in microseconds, arguments)
type Command = tuple[str, int, Any]
_BROKER_QUESTIONS: dict[type, str] = {
    BrokerRegistrationRequest: "register",
    BrokerHeartbeatRequest: "heartbeat",
    ExpiredHeartbeat: "expired-heartbeat",
    AlterPartitionRequest: "alter-partition",
    AllocateProducerIdsRequest: "allocate-producer-ids",
}
_OPERATIONS = (
    "create-topic",
    "create-partitions",
    "delete-topic",
    "alter-config",
    "elect-leader",
    "reassign",
    "unregister-broker",
)
#: The kinds of question that Kafka's classes answer.
KINDS = (*_BROKER_QUESTIONS.values(), *map(str, Task), *_OPERATIONS)
#: Released Kafka does not write these atomically, but the rules expect a broker's state and its partitions to change
#: in one batch. So they are never split.
_OF_BROKER_STATE = ("register", "heartbeat", "unregister-broker", Task.FENCE_STALE_BROKER)


def kind_of(question: Question) -> str | None:
    """Return the question's name in `KINDS`, or None if only the model can answer it."""
    if isinstance(question, AdminRequest):
        is_known = (
            question.operation in _OPERATIONS and question.arguments.get("resource_type", "topic") in RESOURCE_TYPES
        )
        return question.operation if is_known else None
    return str(question) if isinstance(question, Task) else _BROKER_QUESTIONS[type(question)]


class KafkaFault(ControllerFault):
    """An exception of Kafka's classes, with its frames from the innermost.

    command: if it is fatal, what the controller was doing at `time_us`, such as "apply".
    """

    def __init__(self, answer: Mapping[str, Any]) -> None:
        self.message, self.frames = answer["fault"], [Frame(*frame) for frame in answer["frames"]]
        self.time_us, self.command, self.is_fatal = answer["timeUs"], answer["command"], bool(answer["command"])
        super().__init__(f"{self.message} at {', '.join(map(str, self.frames))}" if self.frames else self.message)


class DivisibleResult(Result):
    """A result of several records that Kafka need not write atomically."""


class Choices(NamedTuple):
    """What Kafka takes where its choice is arbitrary, provided that it could have chosen so.

    session: the (broker id, broker epoch) to take first among the expired ones.
    seed: for its own placement and topic id, if two builds must choose the same.
    """

    topic_id: str | None = None
    placement: Sequence[Sequence[int]] = ()
    session: tuple[int, int] | None = None
    seed: int | None = None


class KafkaDecisions:
    """Kafka's state machines for the controller process of `model`, at the feature levels of `release`."""

    def __init__(self, model: ModelDecisions, jvm: MeasuredJvm, release: Release) -> None:
        self._model, self._controller = model, BridgedObject(JAVA_CLASS, *jvm)
        self._stream = model.node.simulation.streams(f"Kafka's controller {model.node.node_id}")
        self.translation = Translation(model, release)
        self._commands = [self._creation()]

    def _creation(self) -> Command:
        config = self._model.config
        return (
            "new",
            0,
            {
                "node": self._model.node.node_id,
                "sessionUs": config.broker_session_timeout_us,
                "partitions": config.num_partitions,
                "replicas": config.default_replication_factor,
                "properties": {
                    MIN_INSYNC_REPLICAS: config.min_insync_replicas,
                    UNCLEAN_LEADER_ELECTION_ENABLE: config.unclean_leader_election_enable,
                },
            },
        )

    def _queue(self, name: str, arguments: Any = None) -> None:
        self._commands.append((name, self._model.node.now_us, arguments))

    def apply(self, records: tuple[Any, ...], base_offset: int, committed_end: int) -> None:
        if translated := self.translation.to_kafka(records, base_offset):
            self._queue("apply", {"records": translated, "offset": base_offset, "committedEnd": committed_end})

    def revert(self, committed_end: int) -> None:
        self._queue("revert", committed_end)

    def load(self) -> None:
        self.load_snapshot_of(self.translation.to_kafka(records_of(self._model.image), 0))

    def load_snapshot_of(self, log: list[KafkaRecord]) -> None:
        """Replace all state by the snapshot that Kafka writes for this log, which ends where the image does."""
        self._commands = [self._creation()]
        self._queue("load", {"records": log, "offset": self._model.image.next_offset - 1})

    def activate(self) -> None:
        self._queue("activate")

    def note_heartbeat(self, request: BrokerHeartbeatRequest) -> None:
        self._queue("note-heartbeat", (request.broker_id, request.broker_epoch))

    def decide(self, question: Question, next_offset: int, choices: Choices | None = None) -> Result:
        """Return Kafka's decision. Raises ApiError, KafkaFault or BridgeError."""
        if (kind := kind_of(question)) is None:
            return self._model.decide(question, next_offset)
        choices = choices or Choices()
        answer = self._ask(kind, self._arguments(question, next_offset, choices))
        if "fault" in answer:
            raise KafkaFault(answer)
        if "refusal" in answer:
            raise ApiError(answer["refusal"])
        if isinstance(question, AdminRequest):
            result = self._admin_result(question, answer, choices)
        else:
            records = self._records(answer)
            response = self._response(question, records, answer["error"], answer["response"])
            result = Result(records, response, self._failpoints(question, records, answer["error"]))
        if answer["isAtomic"] or kind in _OF_BROKER_STATE or len(result.records) < 2:
            return result
        return DivisibleResult(result.records, result.response, result.points)

    def catch_up(self) -> KafkaFault | None:
        """Run the queued calls. Return the exception with which they would end the process. Raises BridgeError."""
        answer = self._ask("nothing", None) if self._commands else {}
        return KafkaFault(answer) if "fault" in answer else None

    def _ask(self, kind: str, arguments: Any) -> dict[str, Any]:
        commands, self._commands = self._commands, []
        return self._controller.call({"commands": commands, "question": (kind, self._model.node.now_us, arguments)})

    # --- questions ----------------------------------------------------------------------------------------------------

    def _arguments(self, question: Question, next_offset: int, choices: Choices) -> Any:
        match question:
            case BrokerHeartbeatRequest():
                return {"nextOffset": next_offset, "request": self._heartbeat(question)}
            case ExpiredHeartbeat(request):
                return self._heartbeat(request)
            case BrokerRegistrationRequest(broker_id, incarnation_id, previous_epoch):
                fields = {
                    "brokerId": broker_id,
                    "incarnationId": self.translation.uuid(incarnation_id),
                    "previousBrokerEpoch": previous_epoch,
                }
                return {"nextOffset": next_offset, "request": fields | self.translation.location(broker_id)}
            case AlterPartitionRequest():
                return self._alter_partition(question)
            case AllocateProducerIdsRequest():
                return question.broker_id, question.broker_epoch
            case AdminRequest(operation, arguments):
                return self._admin_arguments(operation, arguments, choices)
        return choices.session

    def _heartbeat(self, request: BrokerHeartbeatRequest) -> dict[str, Any]:
        return {
            "brokerId": request.broker_id,
            "brokerEpoch": request.broker_epoch,
            "currentMetadataOffset": request.current_metadata_offset,
            "wantFence": request.want_fence,
            "wantShutDown": request.want_shut_down,
            "offlineLogDirs": [self.translation.directory(request.broker_id, key) for key in request.offline_replicas],
        }

    def _alter_partition(self, request: AlterPartitionRequest) -> dict[str, Any]:
        partition = {
            "partitionIndex": request.partition,
            "leaderEpoch": request.leader_epoch,
            "partitionEpoch": request.partition_epoch,
            "leaderRecoveryState": RECOVERY_STATES[request.leader_recovery_state],
            "newIsrWithEpochs": [{"brokerId": broker_id, "brokerEpoch": epoch} for broker_id, epoch in request.new_isr],
        }
        topic = {"topicId": self.translation.uuid(request.topic_id), "partitions": [partition]}
        return {"brokerId": request.broker_id, "brokerEpoch": request.broker_epoch, "topics": [topic]}

    def _admin_arguments(self, operation: str, arguments: dict[str, Any], choices: Choices) -> dict[str, Any]:
        match operation:
            case "reassign":
                partition = {"partitionIndex": arguments["partition"], "replicas": arguments["replicas"]}
                return {"topics": [{"name": arguments["topic"], "partitions": [partition]}]}
            case "alter-config":
                kind, name, key, value = (
                    arguments[field] for field in ("resource_type", "resource_name", "key", "value")
                )
                is_valid = value is None or is_valid_config(kind, key, value)
                if is_valid and kind == "topic" and name in self._model.image.topics:
                    is_valid = self._model.configuration.keeps_tiering_valid(name, key, value)
                return arguments | {"hasValidValues": is_valid}
            case "create-partitions":
                manual = [{"brokerIds": replicas} for replicas in arguments.get("assignments") or ()]
                topic = {"name": arguments["name"], "count": arguments["count"], "assignments": manual or None}
                return {"topic": topic, "placement": self._placement(choices)}
            case "create-topic":
                return self._create_topic(arguments, choices)
        return arguments

    def _create_topic(self, arguments: dict[str, Any], choices: Choices) -> dict[str, Any]:
        configs = {name: str(value) for name, value in (arguments.get("configs") or {}).items()}
        manual, partitions, config = (
            arguments.get("assignments") or (),
            arguments.get("partitions", -1),
            self._model.config,
        )
        topic = {
            "name": arguments["name"],
            "numPartitions": -1 if manual else partitions,
            "replicationFactor": -1 if manual else arguments.get("replication_factor", -1),
            "assignments": [{"partitionIndex": index, "brokerIds": replicas} for index, replicas in enumerate(manual)],
            "configs": [{"name": name, "value": value} for name, value in configs.items()],
        }
        is_valid = all(is_valid_config("topic", *config) for config in configs.items()) and is_valid_tiering(
            configs, config
        )
        placement = self._model.node.simulation.shared(Placement)
        pinned = placement.pinned_replicas(arguments["name"], config.num_partitions if partitions == -1 else partitions)
        return {"topic": topic, "hasValidValues": is_valid, "placement": self._placement(choices, pinned)}

    def _placement(self, choices: Choices, pinned: Sequence[Sequence[int]] | None = None) -> dict[str, Any]:
        return {
            "seed": choices.seed or self._stream.bits(48),
            "proposed": pinned or choices.placement,
            "isPinned": bool(pinned),
        }

    # --- answers ------------------------------------------------------------------------------------------------------

    def _records(self, answer: dict[str, Any]) -> list[Any]:
        return [record for kind, fields in answer["records"] for record in self.translation.to_model(kind, fields)]

    def _failpoints(self, question: Question, records: list[Any], error: str | None) -> tuple[str, ...]:
        """Return the failpoints that the model hits after such a decision."""
        if isinstance(question, BrokerRegistrationRequest):
            return ("controller.registered-broker",)
        if isinstance(question, AlterPartitionRequest):
            return ("controller.alter-partition",) if records or error is None else ()
        fenced = [
            record.broker_id
            for record in records
            if isinstance(record, BrokerRegistrationChangeRecord) and record.fenced
        ]
        if isinstance(question, Task):  # it also fences a fenced broker again
            fenced = [broker_id for broker_id in fenced if not self._model.image.brokers[broker_id].fenced]
        return ("controller.fenced-broker",) if fenced else ()

    def _admin_result(self, request: AdminRequest, answer: dict[str, Any], choices: Choices) -> Result:
        if answer["error"]:
            return Result(self._records(answer), AdminResponse(answer["error"]))
        name = request.arguments.get("name") or request.arguments.get("topic")
        result: dict[str, Any] = {"topic_id": self._model.image.topics.get(name)} if name else {}
        if request.operation == "create-topic":  # Kafka's random id goes no further
            result["topic_id"] = choices.topic_id or f"{name}@{choices.seed or self._stream.bits(64):016x}"
            self.translation.names[answer["response"]] = result["topic_id"]
        records = [] if request.arguments.get("validate_only") else self._records(answer)
        if request.operation == "elect-leader" and records:
            result["leader"] = records[0].leader
        return Result(records, AdminResponse(None, result))

    def _response(self, question: Question, records: list[Any], error: str | None, fields: Any) -> Any:
        match question:
            case BrokerHeartbeatRequest():
                return BrokerHeartbeatResponse(None, fields["isCaughtUp"], fields["isFenced"], fields["shouldShutDown"])
            case BrokerRegistrationRequest():
                return BrokerRegistrationResponse(None, fields["epoch"])
            case AllocateProducerIdsRequest():
                return AllocateProducerIdsResponse(None, fields["firstProducerId"], fields["blockSize"])
            case AlterPartitionRequest() if error:
                return AlterPartitionResponse(error)
            case AlterPartitionRequest():
                partition = self._model.image.partitions[question.topic_id, question.partition]
                eligible = (partition.merge(records[0]) if records else partition).eligible_leader_replicas
                return AlterPartitionResponse(
                    None,
                    fields["leaderId"],
                    fields["leaderEpoch"],
                    tuple(fields["isr"]),
                    fields["partitionEpoch"],
                    bool(eligible),
                )
        return bool(fields)
