"""Describes a controller's requests and decisions, with the names of Kafka's records."""

from dataclasses import fields
from typing import Any

from fencepost.harness.java.kafka_code.controller.comparison import Decision
from fencepost.harness.java.kafka_code.controller.decisions import DivisibleResult
from fencepost.model.controller.decisions import ExpiredHeartbeat, Question, Task
from fencepost.model.controller.result import ApiError, ControllerFault
from fencepost.model.protocol.controller import AdminRequest, AdminResponse

#: What a controller does at each queued call.
COMMAND_WORDS = {
    "apply": "a batch of records",
    "revert": "its resignation",
    "load": "a snapshot",
    "activate": "its activation",
    "note-heartbeat": "the arrival of a heartbeat",
}


def partition_name(topic_id: str, index: int) -> str:
    """Return a name such as orders-0. The model's id of a topic begins with its name."""
    return f"{topic_id.rpartition('@')[0]}-{index}"


def _call_words(name: str, values: dict[str, Any]) -> str:
    parts = []
    if {"topic_id", "partition"} <= values.keys():
        parts.append(partition_name(values.pop("topic_id"), values.pop("partition")))
    parts += [f"{key}={list(value) if isinstance(value, tuple) else value}" for key, value in values.items()]
    return f"{name}({', '.join(parts)})"


def _message_words(message: Any) -> str:
    if isinstance(message, AdminResponse):
        return f"response {message.error or 'NONE'}"
    values = {field.name: getattr(message, field.name) for field in fields(message)}
    if values.get("error"):
        return f"response {message.error}"
    return _call_words(
        type(message).__name__, {name: value for name, value in values.items() if value not in (None, ())}
    )


def _record_words(record: Any) -> str:
    unset = record._field_defaults.items()
    return _call_words(type(record).__name__, dict(item for item in record._asdict().items() if item not in unset))


def question_words(question: Question) -> str:
    """Describe a request or a periodic task."""
    match question:
        case Task():
            return f"the periodic task {question}"
        case ExpiredHeartbeat(request):
            return f"the expired {_message_words(request)}"
        case AdminRequest(operation, arguments):
            return _call_words(operation, dict(arguments))
    return _message_words(question)


def decision_lines(decision: Decision) -> list[str]:
    """Return a line for each record, and one for the response."""
    if isinstance(decision, ControllerFault):
        return [f"throws {decision}"]
    if isinstance(decision, ApiError):
        return [f"refused with {decision.error}"]
    lines = list(map(_record_words, decision.records))
    lines += ["the records are not atomic"] if isinstance(decision, DivisibleResult) else []
    if isinstance(decision.response, bool):
        return [*lines, "the task runs again at once"] if decision.response else lines
    return [*lines, _message_words(decision.response)]
