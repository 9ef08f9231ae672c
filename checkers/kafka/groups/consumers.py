"""The base class of the checkers that follow what each consumer owns, from the events of clients."""

from typing import Any

from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.roles import Consumer
from fencepost.histories import vocabulary as ev


class ConsumerChecker(BaseChecker):
    """Runs only if consumers report their partitions. The timeline has what they own."""

    needs = frozenset({ev.ConsumerRebalanced.F})

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return bool(header.get("reports_rebalances")) or header.get("target") == "kafka"

    def consumers_of(self, group: str) -> list[Consumer]:
        """Return the consumers of a group that exist after the current event."""
        return [consumer for consumer in self.state.timeline.consumers.now.values() if consumer.group == group]
