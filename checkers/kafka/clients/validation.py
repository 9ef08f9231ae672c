"""InvalidRequestRefused: what cannot be is refused, and not done.

Judged by the request alone: a topic needs a name that Kafka allows, a partition, and a replica on a broker of its own;
a partition's replicas are different brokers that there are; min.insync.replicas is at least 1. Example: a client sets
min.insync.replicas=0 for orders and is answered ok; from then on acks=all promises nothing.
"""

import re
from typing import Any

from fencepost.checkers.core.rule import (
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, Target, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, OK, Event

RULE = Rule(
    "InvalidRequestRefused",
    "A request with an illegal topic name, partition count, replica list or `min.insync.replicas` is refused.",
    "manual")


_MINIMUM = "min.insync.replicas"
#: What stands for the cluster's default, of partitions and replicas.
_DEFAULT = -1


class InvalidRequestRefused(BaseChecker):
    """Checks the rule in constant time per event."""

    name = "validation"
    rules = (RULE,)
    targets = (Target.SIMULATION, Target.REAL_KAFKA)
    views = (View.WHOLE,)
    consumes = frozenset({"create-topic", "alter-config", "reassign", "node-started"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: Brokers may be added.
        self._brokers: dict[int, None] = dict.fromkeys(header.get("brokers") or ())
        #: process -> its request
        self._open: dict[int, Event] = {}

    def feed(self, event: Event) -> None:
        if event.process is None:
            if event.node is not None:
                self._brokers[event.node] = None
        elif event.type == INVOKE:
            self._open[event.process] = event
        else:
            invocation = self._open.pop(event.process, None)
            if invocation is not None and event.type == OK:
                self._check(invocation, event)

    def _check(self, invocation: Event, event: Event) -> None:
        why = self._fault(invocation.f, invocation.key or "", invocation.value or {})
        if why is not None:
            self.report(
                RULE, f"At {seconds(event.time_us)} {event.f} {event.key} was answered ok, though {why}. It must be "
                "refused.", event, (invocation.index,), key=event.key)

    def _fault(self, f: str, key: str, value: dict[str, Any]) -> str | None:
        """What is wrong with a request, or None."""
        if f == "reassign":
            return self._fault_of_replicas(value.get("replicas"))
        if f == "alter-config":
            return _fault_of_setting(value.get("name"), value.get("value"))
        if key in (".", "..") or re.fullmatch(r"[a-zA-Z0-9._-]{1,249}", key) is None:
            return "no topic can have that name"
        partitions, factor = value.get("partitions", _DEFAULT), value.get("replication_factor", _DEFAULT)
        if partitions != _DEFAULT and partitions < 1:
            return "a topic has at least one partition"
        if factor != _DEFAULT and (factor < 1 or factor > len(self._brokers) > 0):
            return f"there are no {factor} brokers for as many replicas"
        faults = (_fault_of_setting(name, setting) for name, setting in (value.get("configs") or {}).items())
        return next((fault for fault in faults if fault is not None), None)

    def _fault_of_replicas(self, replicas: list[int] | None) -> str | None:
        if replicas is None:
            return None
        if not replicas:
            return "a partition has at least one replica"
        if len(set(replicas)) < len(replicas):
            return f"{replicas} names a broker twice"
        strangers = [replica for replica in replicas if self._brokers and replica not in self._brokers]
        return f"there is no broker {strangers[0]}" if strangers else None


def _fault_of_setting(name: str | None, value: str | None) -> str | None:
    if name != _MINIMUM or value is None or (str(value).isdecimal() and int(value) >= 1):
        return None
    return f"{_MINIMUM} is at least 1, not {value}"
