"""Explains what cannot recover because of permanent faults.

The nodes that a fault still affects after the heal are the failed nodes; the others are the surviving nodes. Each
`why_*` method returns a reason for an expected loss, or None if the failed nodes do not explain the finding.
"""

import sys
from collections.abc import Iterable, Sequence

from fencepost.checkers.state.metadata_view import MetadataView, PartitionMetadata
from fencepost.histories.event import FAIL, INFO, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC


class RemainingFaults:
    """nodes: the failed nodes. Empty before the heal, and if all faults ended with it."""

    def __init__(self) -> None:
        self.nodes: frozenset[int] = frozenset()
        #: partition of `__consumer_offsets` -> every broker that was elected as its leader
        self._coordinators: dict[str, dict[int, None]] = {}
        #: broker -> index of the last event of a request to unregister it
        self._unregistered: dict[int, int] = {}
        #: topic -> the latest time at which a request to delete it may have taken effect
        self._deleted_us: dict[str, int] = {}

    def note_heal(self, event: Event) -> None:
        self.nodes = frozenset((event.value or {}).get("outside", ()))

    def note_deletion(self, event: Event) -> None:
        """Record a `delete-topic`. An indeterminate one may take effect at any later time."""
        if event.key is not None and event.type in (OK, INFO):
            self._deleted_us[event.key] = event.time_us if event.type == OK else sys.maxsize

    def note_unregistration(self, event: Event) -> None:
        """Record an `unregister-broker`. It may take effect unless it is known to have failed."""
        if event.type == FAIL:
            self._unregistered.pop(int(event.key or -1), None)
        else:
            self._unregistered[int(event.key or -1)] = event.index

    def add_unregistered(self, brokers: Iterable[int]) -> list[int]:
        """Add the brokers that a client asked to unregister to the failed nodes, and return them.

        brokers: those that are unregistered and have not restarted since. A process registers only once.
        """
        requested = [broker for broker in brokers if broker in self._unregistered]
        self.nodes = self.nodes.union(requested)
        return requested

    def note_leader(self, identity: str, leader: int) -> None:
        """Record a partition's new leader. Clients contact an elected coordinator even if it does not work."""
        if identity.startswith(OFFSETS_TOPIC):
            self._coordinators.setdefault(identity.partition("/")[0], {})[leader] = None

    def why_not_joined(self, home: str | None) -> str | None:
        """Explain why no client has joined the group whose offsets are in partition `home`.

        A client waits for a JoinGroup response for max.poll.interval.ms plus 5 s, even from an unreachable coordinator.
        """
        failed = sorted(self.nodes.intersection(self._coordinators.get(home or "", ())))
        return f"clients may still wait for the former coordinator {failed}, which has failed" if failed else None

    def why_not_administered(self, attempts: int, brokers: Sequence[int], controllers: Iterable[int]) -> str | None:
        """Explain why all `attempts` to reach the controller timed out. controllers: all that were ever active.

        Each surviving broker forwards its next request to the last controller that it found. A client's timeout is long
        enough for two such brokers.
        """
        failed = sorted(self.nodes.intersection(controllers))
        if not failed or attempts * 2 > len(brokers):
            return None
        return f"brokers may still wait for the former controller {failed}, which has failed"

    def surviving(self, nodes: Iterable[int]) -> list[int]:
        """Return the surviving nodes among `nodes`."""
        return [node for node in nodes if node not in self.nodes]

    def why_without_leader(self, partition: PartitionMetadata) -> str | None:
        """Explain why no surviving node can lead a partition."""
        if any(map(partition.may_elect, self.surviving(partition.replicas))) or not self.nodes:
            return None
        return f"no surviving replica may be elected (ISR {list(partition.isr)})"

    def why_too_few(self, partition: PartitionMetadata, topic: str, view: MetadataView) -> str | None:
        """Explain why the ISR is too small for the high watermark to move."""
        wanted = int(view.setting(topic, "min.insync.replicas", "1"))
        if len(partition.isr) >= wanted or not self.nodes.intersection(partition.replicas):
            return None
        return (
            f"its ISR {list(partition.isr)} is smaller than min.insync.replicas={wanted}, because some of the "
            f"replicas {list(partition.replicas)} have failed"
        )

    def why_not_created(self, replicas: int, brokers: Sequence[int]) -> str | None:
        """Explain why a topic with this replication factor cannot be created on the surviving brokers."""
        if not self.nodes or replicas <= len(brokers):
            return None
        return f"it needs {replicas} replicas, and only the brokers {list(brokers)} survive"

    def why_not_deleted(self, replicas: Iterable[int], topic: str, created_us: int) -> str | None:
        """Explain why a topic is not deleted yet. A ZooKeeper-mode controller first deletes all its replicas."""
        lost = sorted(self.nodes.intersection(replicas))
        if not lost or self._deleted_us.get(topic, -1) < created_us:
            return None
        return f"the deletion of the topic waits for its replicas on the failed brokers {lost}"
