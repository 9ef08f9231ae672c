"""What the faults that remain after the heal explain: the nodes that they hold are outside of the core, and what only
these nodes could do is not demanded of the others. Whatever is excused so is told.
"""

import sys
from collections.abc import Iterable, Sequence

from fencepost.checkers.state.metadata_view import MetadataView, PartitionMetadata
from fencepost.histories.event import FAIL, INFO, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC


class RemainingFaults:
    """The nodes outside, and what is out of reach with them. nodes: none before the heal, or when all ended there."""

    def __init__(self) -> None:
        self.nodes: frozenset[int] = frozenset()
        #: partition of `__consumer_offsets` -> who was elected to coordinate its groups
        self._coordinators: dict[str, dict[int, None]] = {}
        #: broker -> the last event of somebody's wish to have it unregistered
        self._unregistered: dict[int, int] = {}
        #: topic -> when it was asked for last to be deleted
        self._deleted_us: dict[str, int] = {}

    def note_heal(self, event: Event) -> None:
        """Take the `heal`."""
        self.nodes = frozenset((event.value or {}).get("outside", ()))

    def note_deletion(self, event: Event) -> None:
        """Take the end of a client's `delete-topic`: who got no answer may have been obeyed at any time."""
        if event.key is not None and event.type in (OK, INFO):
            self._deleted_us[event.key] = event.time_us if event.type == OK else sys.maxsize

    def note_unregistration(self, event: Event) -> None:
        """Take a client's `unregister-broker`: what is asked for may be done until it is known to have failed."""
        if event.type == FAIL:
            self._unregistered.pop(int(event.key or -1), None)
        else:
            self._unregistered[int(event.key or -1)] = event.index

    def leave_out(self, brokers: Iterable[int]) -> list[int]:
        """Of brokers that are not registered any more, and were not started since, those that operators wanted so: they
        are outside from now on, for nothing makes a process register twice."""
        asked = [broker for broker in brokers if broker in self._unregistered]
        self.nodes = self.nodes.union(asked)
        return asked

    def note_leader(self, identity: str, leader: int) -> None:
        """Take who leads a partition from now on: clients ask the coordinator that was elected, at work or not."""
        if identity.startswith(OFFSETS_TOPIC):
            self._coordinators.setdefault(identity.partition("/")[0], {})[leader] = None

    def why_not_joined(self, home: str | None) -> str | None:
        """Why a client may still not have joined the group whose offsets are there, or None: an answer to JoinGroup is
        waited for as long as a rebalance may take (max.poll.interval.ms and 5 s), also from a coordinator that is cut
        off."""
        gone = sorted(self.nodes.intersection(self._coordinators.get(home or "", ())))
        return f"clients may wait for the former coordinator {gone}, outside of the core" if gone else None

    def why_not_administered(self, attempts: int, brokers: Sequence[int], controllers: Iterable[int]) -> str | None:
        """Why so many requests to the controller may all have timed out, or None: each broker of the core forwards its
        next one to the controller that it found last, and a client has the time to wait for two brokers.

        controllers: who has been the active one."""
        gone = sorted(self.nodes.intersection(controllers))
        if not gone or attempts * 2 > len(brokers):
            return None
        return f"brokers may wait for the former controller {gone}, outside of the core"

    def within(self, nodes: Iterable[int]) -> list[int]:
        """Those of the core."""
        return [node for node in nodes if node not in self.nodes]

    def why_without_leader(self, partition: PartitionMetadata) -> str | None:
        """Why nobody of the core can lead a partition, or None."""
        if any(map(partition.may_elect, self.within(partition.replicas))) or not self.nodes:
            return None
        return f"whoever may lead it (ISR {list(partition.isr)}) is outside of the core"

    def why_too_few(self, partition: PartitionMetadata, topic: str, view: MetadataView) -> str | None:
        """Why the ISR is too small for the high watermark to move, or None."""
        wanted = int(view.setting(topic, "min.insync.replicas", "1"))
        if len(partition.isr) >= wanted or not self.nodes.intersection(partition.replicas):
            return None
        return (f"its ISR {list(partition.isr)} has no min.insync.replicas={wanted} members, for of the replicas "
                f"{list(partition.replicas)} some are outside of the core")

    def why_not_created(self, replicas: int, core: Sequence[int]) -> str | None:
        """Why a topic of so many replicas could not be created, or None. core: the brokers that no fault holds."""
        if not self.nodes or replicas <= len(core):
            return None
        return f"it wants {replicas} replicas, and only the brokers {list(core)} are in the core"

    def why_not_deleted(self, replicas: Iterable[int], topic: str, created_us: int) -> str | None:
        """Why a topic that was to be deleted is still there, for ZooKeeper's controller deletes the replicas of all its
        partitions first; or None."""
        lost = sorted(self.nodes.intersection(replicas))
        if not lost or self._deleted_us.get(topic, -1) < created_us:
            return None
        return f"the topic is being deleted, which waits for its replicas on {lost}, outside of the core"
