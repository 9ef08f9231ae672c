"""The base class of real Kafka clusters, whose roles are observed from outside.

A fault names its victim by a role, such as the leader of a partition. Real brokers report nothing by themselves, so
an observer polls their metadata, and `ObservedCluster` answers from what it saw last. An admin fault is an
operator's request, such as a reassignment.
"""

import threading
from collections.abc import Container, Iterable, Sequence
from typing import Any

from fencepost.checkers.kafka.black_box.returns import absences
from fencepost.checkers.state.event_index import EventIndex
from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.harness.engines.servers.observation.metadata import ObservedMetadata
from fencepost.harness.engines.servers.observation.metadata_znodes import metadata_records
from fencepost.harness.engines.servers.transaction_log import committed_changes
from fencepost.histories.event import OK, Event
from fencepost.histories.vocabulary import Heal
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors


def goal_holds(operation: Op, error: str, events: Iterable[Event]) -> bool:
    """Return whether the cluster refused an admin request only because it is in the requested state already.

    A missing topic counts as deleted only if the run has created it, because its name may be misspelt.
    """
    match operation.f, error:
        case ("elect-leader", errors.ELECTION_NOT_NEEDED) | ("create-topic", errors.TOPIC_ALREADY_EXISTS):
            return True
        case ("add-controller", errors.DUPLICATE_VOTER) | ("remove-controller", errors.VOTER_NOT_FOUND):
            return True
        case "delete-topic", errors.UNKNOWN_TOPIC_OR_PARTITION:
            return any((event.type, event.f, event.key) == (OK, "create-topic", operation.key) for event in events)
    return False


class ObservedCluster(RealCluster):
    """A Kafka cluster whose roles come from polls. The subclass sets `observer`.

    prefix: of the run's topics. Schedules name topics without it.
    """

    observer: ObservedMetadata
    prefix = ""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)  # in real time, those of `SandboxCluster`
        #: The first so many events, for `has_recovered`. In real time, the threads of several clients call that.
        self._index, self._indexed, self._indexing = EventIndex(), 0, threading.Lock()

    @property
    def retired(self) -> list[int]:
        """The servers that an operator has stopped, or has not started."""
        return []

    def has_recovered(self) -> bool:
        """Whether the history shows every broker to be back since the heal, which is the end of all faults."""
        with self._indexing:
            new = self.recorder.events[self._indexed :]
            self._index.take_all(new)
            self._indexed += len(new)
            return self._shows_recovery(self._index)

    def _shows_recovery(self, events: EventIndex, removed: Container[str] = ()) -> bool:
        return all(
            absence.node in self.retired for absence in absences(events, events.all(Heal)[-1], self.brokers, removed)
        )

    def roles(self) -> dict[str, list[int]]:
        """Return the active controller that the brokers report. Deposed controllers are not known."""
        active = [] if self.observer.controller is None else [self.observer.controller]
        return {"active-controller": active, "raft-leader": active}

    def serving_broker(self) -> int | None:
        """Return a broker that can take admin requests because it runs and answers, or None.

        In ZooKeeper mode only the controller qualifies, because other brokers do not forward such requests.
        """
        brokers = [broker for broker in self.brokers if not self.zookeepers or broker == self.observer.controller]
        return next((broker for broker in brokers if self.is_working(broker) and self.observer.answers(broker)), None)

    def leaders_of(self, partition: str) -> list[int]:
        leader = self.observer.leaders.get(self._name(partition))
        return [] if leader is None else [leader]

    def replicas_of(self, partition: str) -> list[int]:
        return self.observer.replicas.get(self._name(partition), [])

    def _name(self, partition: str) -> str:
        return partition if partition.startswith("__") else self.prefix + partition

    def record_committed(self, node: int, end_offset: int, records: Sequence[Any]) -> None:
        """Record committed metadata, as [offset, type, fields] of each record."""
        value = {"end_offset": end_offset, "digest": "", "role": "controller", "records": records}
        self.observe("metadata-applied", node, value)

    def record_znodes(self) -> None:
        """Record the committed metadata of ZooKeeper mode, from the ensemble's transaction logs."""
        records = metadata_records(committed_changes([self.host(node).disk.folder for node in self.zookeepers]))
        self.record_committed(self.zookeepers[0], len(records), records)

    def describe(self) -> dict[str, Any]:
        """Return no state, because only the clients' view is known."""
        return {"nodes": {}}
