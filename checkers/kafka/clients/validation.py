"""Checks that invalid administrative requests are refused. Only the request itself is examined.

*InvalidRequestRefused.* A topic needs a legal name, at least one partition, and a separate broker for each replica. The
replicas of a reassignment must be distinct, existing brokers. min.insync.replicas must be at least 1. Example: a client
sets min.insync.replicas=0 for orders, and the request succeeds. From then on acks=all guarantees nothing.
"""

import re
from collections.abc import Collection, Sequence
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

REFUSED = Rule(
    "InvalidRequestRefused",
    "A request with an illegal topic name, partition count, replica list or `min.insync.replicas` is refused.",
    "manual",
    layer=Layer.CLIENTS,
)


_MINIMUM = "min.insync.replicas"
#: As a partition count or a replication factor, it selects the cluster's default.
_DEFAULT = -1


class InvalidRequestRefused(BaseChecker):
    """Checks that invalid administrative requests are refused.

    Takes constant time per event.
    """

    name = "validation"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (REFUSED,)
    due = MappingProxyType({REFUSED: ev.CreateTopic | ev.AlterConfig | ev.Reassign})
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    views = (View.WHOLE,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The header's brokers and all nodes that start later, because brokers may be added.
        self._brokers: set[int] = set(header.brokers)
        #: process -> its request
        self._open: dict[int, ev.CreateTopic | ev.AlterConfig | ev.Reassign] = {}

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        self._brokers.add(event.node)

    @handles()
    def _check(self, event: ev.CreateTopic | ev.AlterConfig | ev.Reassign) -> None:
        if event.type == INVOKE:
            self._open[event.process] = event
            return
        invocation = self._open.pop(event.process, None)
        if invocation is None or event.type != OK:
            return
        self.compared(REFUSED)
        why = request_error(invocation, self._brokers)
        if why is not None:
            self.report(
                REFUSED,
                f"The request {event.f} {event.key} succeeded at {seconds(event.time_us)}, but it should have "
                f"been refused: {why}",
                event,
                (invocation.index,),
            )


def is_legal_name(topic: str) -> bool:
    """Whether Kafka allows a topic of this name."""
    return topic not in (".", "..") and re.fullmatch(r"[a-zA-Z0-9._-]{1,249}", topic) is not None


def request_error(request: ev.CreateTopic | ev.AlterConfig | ev.Reassign, brokers: Collection[int]) -> str | None:
    """Return why a request is invalid, or None if it is valid."""
    if isinstance(request, ev.Reassign):
        return _replicas_error(request.replicas, brokers)
    if isinstance(request, ev.AlterConfig):
        return _setting_error(request.name, request.value_)
    if not is_legal_name(request.key):
        return "the topic name is illegal"
    partitions, factor = request.partitions, request.replication_factor
    if partitions != _DEFAULT and partitions < 1:
        return "a topic needs at least one partition"
    if factor != _DEFAULT and (factor < 1 or factor > len(brokers) > 0):
        return f"the cluster cannot have a replication factor of {factor}"
    errors = [_setting_error(name, setting) for name, setting in (request.configs or {}).items()]
    errors += [_replicas_error(replicas, brokers) for replicas in request.assignments or ()]
    return next((error for error in errors if error is not None), None)


def _replicas_error(replicas: Sequence[int] | None, brokers: Collection[int]) -> str | None:
    if replicas is None:
        return None
    if not replicas:
        return "a partition needs at least one replica"
    if len(set(replicas)) < len(replicas):
        return f"{replicas} names a broker twice"
    unknown = [replica for replica in replicas if brokers and replica not in brokers]
    return f"there is no broker {unknown[0]}" if unknown else None


def _setting_error(name: str | None, value: str | None) -> str | None:
    if name != _MINIMUM or value is None or (str(value).isdecimal() and int(value) >= 1):
        return None
    return f"{_MINIMUM} must be at least 1, not {value}"
