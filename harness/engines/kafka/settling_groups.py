"""Tells whether the consumer groups of a run have converged, so that the run does not end before their deadlines.

Example: after a failover, orders-0 has no owner, and the clients have read everything back. The run goes on until the
partition gets an owner, or is overdue. Only then can GroupEventuallyConverges give a verdict.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from fencepost.checkers.kafka.groups.differences import differences
from fencepost.checkers.kafka.groups.memberships import Memberships
from fencepost.checkers.state.roles import Consumers, consumers_after
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.partition_names import topic_of


class SettlingGroups:
    """Follows a history while it grows."""

    def __init__(self, events: Sequence[Event]) -> None:
        self._events, self._taken = events, 0
        self._consumers: Consumers = {}
        self._memberships = Memberships()

    def have_converged(self, partitions: Iterable[str]) -> bool:
        """Return whether no group differs from a converged one. partitions: those that exist, such as `orders-0`."""
        for event in self._events[self._taken :]:
            self._taken += 1
            self._memberships.feed(event)
            if isinstance(event, ev.ConsumerState | ev.ConsumerRebalanced | ev.NodeStopped):
                self._consumers = consumers_after(self._consumers, event)
        by_topic: dict[str, list[str]] = defaultdict(list)
        for partition in partitions:
            by_topic[topic_of(partition)].append(partition)
        for name in {consumer.group for consumer in self._consumers.values()}:
            consumers = (consumer for consumer in self._consumers.values() if consumer.group == name)
            if any(differences(consumers, self._memberships.groups[name], by_topic)):
                return False
        return True
