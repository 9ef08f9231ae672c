"""The steps of a workload's transaction. A file has each as a list, such as `["send", "orders", 0]`."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any


class TransactionStep:
    """The base of all steps."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class Send(TransactionStep):
    """Send new records, without waiting for the response. A record that `is_too_large` fails in the client."""

    topic: str
    partition: int
    count: int = 1
    is_too_large: bool = False
    key: str = ""
    is_tombstone: bool = False


@dataclass(frozen=True, slots=True)
class Flush(TransactionStep):
    """Wait for the responses to all sends."""


@dataclass(frozen=True, slots=True)
class Pause(TransactionStep):
    """Keep the transaction open."""

    time_us: int


@dataclass(frozen=True, slots=True)
class Poll(TransactionStep):
    """Poll the client's consumer."""


@dataclass(frozen=True, slots=True)
class SendPositions(TransactionStep):
    """Send the offsets after the polled records. A simulated client without this step sends them last."""


@dataclass(frozen=True, slots=True)
class SendOffset(TransactionStep):
    """Send this offset for the group without being a member, as after `assign`."""

    topic: str
    partition: int
    offset: int


@dataclass(frozen=True, slots=True)
class LoseGroup(TransactionStep):
    """The consumer drops out of its group, by "leave" or "crash". The application goes on as a zombie."""

    how: str


def step_from_data(data: Sequence[Any]) -> TransactionStep:
    """Return the step that a checked list describes. Raises ValueError for any other list."""
    match data:
        case ["send", *arguments]:
            return Send(*arguments)
        case ["send-too-large", topic, partition]:
            return Send(topic, partition, is_too_large=True)
        case ["send-key" | "send-tombstone" as name, topic, partition, key]:
            return Send(topic, partition, key=key, is_tombstone=name == "send-tombstone")
        case ["flush"]:
            return Flush()
        case ["pause", time_us]:
            return Pause(time_us)
        case ["poll"]:
            return Poll()
        case ["offsets"]:
            return SendPositions()
        case ["offsets", topic, partition, offset]:
            return SendOffset(topic, partition, offset)
        case ["lose-group", how]:
            return LoseGroup(how)
    raise ValueError(f"{data!r:.60} is not a step of a transaction")


def step_to_data(step: TransactionStep) -> list[Any]:
    """Return the step as a file has it."""
    match step:
        case Send(topic, partition, is_too_large=True):
            return ["send-too-large", topic, partition]
        case Send(topic, partition, key=key) if key:
            return ["send-tombstone" if step.is_tombstone else "send-key", topic, partition, key]
        case Send(topic, partition, count):
            return ["send", topic, partition] if count == 1 else ["send", topic, partition, count]
        case Flush():
            return ["flush"]
        case Pause(time_us):
            return ["pause", time_us]
        case Poll():
            return ["poll"]
        case SendPositions():
            return ["offsets"]
        case SendOffset(topic, partition, offset):
            return ["offsets", topic, partition, offset]
        case LoseGroup(how):
            return ["lose-group", how]
    raise TypeError(f"{step!r:.60} is not a step of a transaction")
