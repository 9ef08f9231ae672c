"""Checks that the quorum's controller makes ZooKeeper-mode brokers delete their old replicas (NoStrayReplica).

Example: orders-0 is reassigned from broker 3 to broker 4. The controller asks broker 3 to stop its replica, but not to
delete it. The old log then blocks a new topic of the same name on broker 3.

The time limit restarts when the broker's registration changes, and when its log directory is repaired. It runs only
while a controller does dual writes and reaches the broker and majorities of the quorum and the ensemble.
"""

from typing import Any

from fencepost.checkers.core.observations import DiskLost, ReplicaEvent
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.migration.views import MigrationChecker
from fencepost.checkers.kafka.recovery.liveness import STRAY
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

#: The broker, and the replica: "orders-0/<topic id>".
Replica = tuple[int, str]


class StrayReplicas(MigrationChecker):
    """Keeps the replicas of ZooKeeper-mode brokers, and since when each one is no longer assigned to its broker."""

    name = "migration-strays"
    rules = (STRAY,)
    views = (View.QUORUM,)
    needs = frozenset({"log-opened", "replica-stopped", "metadata-applied", "migration-state"})
    #: All events, because any fault can move a deadline.
    consumes = None

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._within_us = (header.get("recovery_us") or {}).get("connections", 0)
        self._controllers, self._ensemble = tuple(header["controllers"]), tuple(header["zookeepers"])
        self._held: dict[Replica, None] = {}
        self._strays: dict[Replica, int] = {}
        #: broker -> time of the last change of its registration
        self._changed_us: dict[int, int] = {}
        #: broker -> the last step for which the operator restarted it
        self._steps: dict[int, str] = {}
        #: The controller that does dual writes, and since when.
        self._driver: tuple[int, int] | None = None

    def before(self, event: Event) -> None:
        if self._strays and self._driver is not None and self._within_us:
            self._check_deadlines(event, *self._driver)

    def feed(self, event: Event) -> None:
        if event.f in ("migration-state", "node-stopped"):
            self._take_state(event)
        elif event.f in ("log-opened", "replica-stopped", "disk-lost", "migration-step", "metadata-applied"):
            self._take(event)
            self._find_strays(event.time_us)

    def _take_state(self, event: Event) -> None:
        assert event.node is not None
        if event.value.get("state") == "DUAL_WRITE":
            self._driver = (event.node, event.time_us)
        elif self._driver is not None and self._driver[0] == event.node:
            self._driver = None

    def _take(self, event: Event) -> None:
        node, value = event.node or 0, event.value
        if event.f == "metadata-applied":
            changes = self.state.metadata.changes
            for change in () if changes is None else changes.brokers:
                self._changed_us[change.broker] = event.time_us
        elif event.f == "log-opened" and self._is_on_zookeeper(node):
            self._held[node, identity(event.key or "", ReplicaEvent(event).topic_id)] = None
        elif event.f == "replica-stopped":
            self._held.pop((node, identity(event.key or "", ReplicaEvent(event).topic_id)), None)
        elif event.f == "disk-lost" and DiskLost(event).wiped:
            self._held.pop((node, event.key or ""), None)
        elif event.f == "migration-step":
            self._steps[value["node"]] = value["step"]
            self._held = {replica: None for replica in self._held if self._is_on_zookeeper(replica[0])}

    def _is_on_zookeeper(self, broker: int) -> bool:
        """A KRaft broker deletes stray replicas itself. A broker that has left the migration gets no requests."""
        return self._steps.get(broker, "hybrid") == "hybrid" and (
            not self.state.metadata.is_migrated or self.state.metadata.on_zookeeper.get(broker, False)
        )

    def _find_strays(self, time_us: int) -> None:
        """Find the replicas that the quorum no longer assigns to their brokers. Fenced brokers get no requests."""
        partitions = self.state.metadata.partitions if self.state.metadata.is_migrated else None
        self._strays = (
            {}
            if partitions is None
            else {
                (node, name): self._strays.get((node, name), time_us)
                for node, name in self._held
                if self._is_unfenced(node) and (name not in partitions or node not in partitions[name].replicas)
            }
        )

    def _is_unfenced(self, broker: int) -> bool:
        return broker in self.state.metadata.brokers and not self.state.metadata.brokers[broker].fenced

    def _check_deadlines(self, event: Event, driver: int, since_us: int) -> None:
        for (node, name), stray_us in list(self._strays.items()):
            healthy_us = max(
                since_us,
                stray_us,
                self._changed_us.get(node, 0),
                self.state.faults.directory_repaired_us.get(node, 0),
                *(
                    self.state.faults.earliest_majority(members, driver, node)[0]
                    for members in (self._controllers, self._ensemble)
                ),
            )
            if event.time_us > healthy_us + self._within_us:
                del self._held[node, name], self._strays[node, name]
                self.report(
                    STRAY,
                    f"Broker {node} still has its replica of {name.partition('/')[0]} at "
                    f"{seconds(event.time_us)}, although that has been a stray since {seconds(stray_us)}. Controller "
                    f"{driver} has been able to request the deletion since {seconds(healthy_us)}.",
                    event,
                    (),
                    node,
                    name.partition("/")[0],
                )
