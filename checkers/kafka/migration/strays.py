"""Checks that the quorum's controller makes ZooKeeper-mode brokers delete their old replicas (NoStrayReplica).

A *stray* is a replica that a broker still has although the metadata no longer assigns it there. After each relevant
event, `run_only` keeps a clock running for exactly the strays. The base class reports a clock that passes its
`Deadline` while the nodes of its `Needs` are free of faults. The step "hybrid" restarts a broker in ZooKeeper mode with
the migration enabled.

*NoStrayReplica.* Example: orders-0 is reassigned from broker 3 to broker 4. The controller asks broker 3 to stop its
replica, but not to delete it. The old log then blocks a new topic of the same name on broker 3.

*NoStrayReplica.* For a ZooKeeper-mode broker in a migration, the time limit restarts when its registration changes, and
when its log directory is repaired. It runs only while a controller does dual writes and reaches the broker and
majorities of the quorum and the ensemble.
"""

from collections.abc import Iterator
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.deadlines import Clock, Deadline, DeadlineChecker
from fencepost.checkers.kafka.migration.views import MigrationChecker
from fencepost.checkers.kafka.recovery.liveness import STRAY
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header


class StrayReplicas(MigrationChecker, DeadlineChecker):
    """Checks that ZooKeeper-mode brokers delete their stray replicas in time.

    A clock runs for each replica of a ZooKeeper-mode broker that is no longer assigned to that broker.
    """

    name = "migration-strays"
    claim = ClaimKind.RECOVERY
    rules = (STRAY,)
    due = MappingProxyType({STRAY: ev.QuietEnd})
    views = (View.QUORUM,)
    needs = frozenset({"log-opened", "replica-stopped", "metadata-applied", "migration-state"})
    #: The quorum's fetches only show that time passes.
    frequent = frozenset({"raft-fetch"})
    consumes = DeadlineChecker.consumes | needs | frequent | {"disk-lost", "migration-step"}

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._deletion = Deadline(
            STRAY,
            header.recovery_us.get("connections", 0),
            "Broker {node} should have deleted its replica of {key}",
            "That replica has been a stray",
            self._deletion_needs,
        )
        #: (broker, "orders-0/<topic id>") for each replica of a ZooKeeper-mode broker
        self._held: dict[tuple[int, str], None] = {}
        #: broker -> time of the last change of its registration; -> the last step for which the operator restarted it
        self._changed_us: dict[int, int] = {}
        self._steps: dict[int | None, str] = {}
        #: The event with which a controller began the dual writes that it still does.
        self._driver: ev.MigrationState | None = None

    def is_due(self, event: Event) -> bool:
        return self.state.metadata.is_migrated

    def feed(self, event: Event) -> None:
        metadata = self.state.metadata
        match event:
            case ev.MigrationState(state="DUAL_WRITE"):
                self._driver = event
            case ev.MigrationState() | ev.NodeStopped() if self._driver and self._driver.node == event.node:
                self._driver = None
            case ev.MetadataApplied() if metadata.changes is not None:
                self._changed_us.update((change.broker, event.time_us) for change in metadata.changes.brokers)
            case ev.LogOpened() if self._is_on_zookeeper(event.node):
                self._held[event.node, identity(event.key, event.topic_id)] = None
            case ev.ReplicaStopped():
                self._held.pop((event.node, identity(event.key, event.topic_id)), None)
            case ev.DiskLost(wiped=True):
                self._held.pop((event.node, event.key), None)
            case ev.MigrationStep():
                self._steps[event.node_] = event.step
                self._held = {replica: None for replica in self._held if self._is_on_zookeeper(replica[0])}
            case _:
                return
        if metadata.is_migrated and isinstance(event, ev.MetadataApplied):
            self.compared(STRAY)  # the new assignments with the replicas that are held
        self.run_only(self._deletion, event, filter(self._is_stray, self._held) if metadata.is_migrated else ())

    def _is_on_zookeeper(self, broker: int) -> bool:
        """Whether the broker is in ZooKeeper mode and takes part in the migration.

        A KRaft broker deletes stray replicas itself. A broker that has left the migration gets no requests.
        """
        return self._steps.get(broker, "hybrid") == "hybrid" and (
            not self.state.metadata.is_migrated or self.state.metadata.on_zookeeper.get(broker, False)
        )

    def _is_stray(self, replica: tuple[int, str]) -> bool:
        """Whether the quorum no longer assigns the replica to its broker. A fenced broker gets no requests."""
        broker, name = replica
        state = self.state.metadata.partitions.get(name)
        return self.state.metadata.is_unfenced(broker) and (state is None or broker not in state.replicas)

    def _deletion_needs(self, clock: Clock) -> Iterator[Needs]:
        if self._driver is not None and self._deletion.within_us:
            changed_us = max(self._changed_us.get(clock.node, 0), self.state.faults.directories[clock.node])
            yield Needs(
                (self._driver.node, clock.node),
                (self.header.controllers, self.header.zookeepers),
                not_before_us=max(self._driver.time_us, changed_us),
            )
