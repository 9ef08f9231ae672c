"""The base class of the checkers that follow what each consumer owns, from the events of clients."""

from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.roles import ConsumerInstance
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header


class ConsumerChecker(BaseChecker):
    """A checker that needs consumers to report their partitions. It does not run without such reports."""

    needs = frozenset({ev.ConsumerRebalanced.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.reports_rebalances) or header.is_real_kafka

    def consumers_of(self, group: str) -> list[ConsumerInstance]:
        """Return the consumers of a group that exist after the current event."""
        return consumers_of(self.state, group)


def consumers_of(state: SharedState, group: str) -> list[ConsumerInstance]:
    """Return the consumers of a group that exist after the current event."""
    return [consumer for consumer in state.timeline.consumers.now.values() if consumer.group == group]
