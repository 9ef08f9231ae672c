"""Follows which instance of a service owns each partition.

A service is a user's program, and its instances are the processes in its consumer groups. A test of rebalancing uses
this to wait until a partition has moved, and to prove afterwards that one did. An `AppAssignment` in the history says
which partitions a member has got; its `key` is the group.
"""

from collections.abc import Collection
from typing import NamedTuple

from fencepost.histories.event import OK, Event
from fencepost.histories.vocabulary import AppAssignment


class Move(NamedTuple):
    """The assignment of a partition to another instance of a service.

    earlier: the instances that have owned it before, in their order.
    """

    partition: str
    assignment: AppAssignment
    earlier: tuple[int, ...]

    @property
    def is_return(self) -> bool:
        """Whether the partition returns to an instance that has owned it before."""
        return self.assignment.instance in self.earlier


class Moves:
    """Finds in a history the partitions that rebalances move between the instances of a service.

    found: the moves to these instances so far, with the first assignment of each partition.
    """

    def __init__(self, instances: Collection[int]) -> None:
        self._instances = instances
        #: (group, partition) -> the instances that have owned it, in their order
        self._owners: dict[tuple[str, str], list[int]] = {}
        self.found: list[Move] = []

    def feed(self, event: Event) -> None:
        """Note the changes of owner, if this event is an assignment."""
        if isinstance(event, AppAssignment) and event.type == OK and event.instance in self._instances:
            for partition in event.partitions:
                owners = self._owners.setdefault((event.key, partition), [])
                if owners[-1:] != [event.instance]:
                    self.found.append(Move(partition, event, tuple(owners)))
                    owners.append(event.instance)
