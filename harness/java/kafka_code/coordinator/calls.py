"""A request that Kafka's coordinator has got and not answered."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from fencepost.harness.java.kafka_code.coordinator.requests import GroupRequest
from fencepost.harness.java.kafka_code.coordinator.responses import Place
from fencepost.model.broker.groups.partition import AnyGroup
from fencepost.model.broker.partition_core import VerificationGuard
from fencepost.model.kernel.connection import Reply


class MarkerRequest(NamedTuple):
    """The writing of one transaction marker."""

    transaction_version: int


@dataclass(slots=True, eq=False)
class CoordinatorCall:
    """One request. It is None for ListGroups.

    partition: that of __consumer_offsets.
    answer: takes the response.
    group: its group just before the coordinator handled it.
    end_offset: the end of the records on which its response rests, with those that wait in a batch.
    guard: from the verification of its transaction.
    """

    request: GroupRequest | MarkerRequest | None
    partition: int
    answer: Callable[[Any], None]
    reply: Reply | None = None
    group: AnyGroup | None = None
    place: Place = field(default_factory=Place)
    end_offset: int = 0
    guard: VerificationGuard | None = None
