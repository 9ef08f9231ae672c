"""Rules about how a migration gets on, and how the cluster does meanwhile.

*MigrationEventuallyCompletes.* Once the faults have ended, the operator can do every step, up to the last controller
that is restarted without the migration. Example: the quorum's first leader is elected before its migration driver is
ready, the driver never hears of it, and no broker can leave ZooKeeper (KAFKA-17506).

*RollBackEventuallyCompletes.* So does the way back to ZooKeeper, once the operator has begun with it.

*RolledBackForGood.* On the way back, the quorum does not take the metadata over any more. Example: the last broker
joins while others are leaving; the quorum claims /controller, is removed, and nobody controls the cluster.

*DualWriteBoundedTime.* As long as a majority of the quorum and one of the ensemble are up, connected and not slowed
down, the quorum's controller writes to ZooKeeper what it commits, soon after it has taken office. Example: it has
another version of /migration in mind than there is, and each of its writes fails for good (KAFKA-16171).

The rules about recovery in bounded time hold throughout (see `recovery.during_faults`): no partition is away for longer
than a broker's restart takes it away. Before the quorum has taken over they are those of ZooKeeper mode. After that,
brokers that are still on ZooKeeper hear of nothing unless the controller reaches the ensemble, so that both majorities
have to be let alone. Brokers that the operator restarts without the migration then are told nothing, until a controller
on ZooKeeper decides again; nor are those that are restarted in KRaft mode before the quorum decides, or that are
still on ZooKeeper when the migration is ended.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    MIGRATION,
    Rule,
)
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.migration.tables import takes_over
from fencepost.checkers.kafka.migration.views import MigrationChecker
from fencepost.checkers.kafka.recovery.during_faults import DuringFaults
from fencepost.checkers.kafka.recovery.liveness import NODE_MISSING
from fencepost.checkers.state.fault_windows import FOREVER_US, FaultWindows
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, Event

COMPLETES = Rule(
    "MigrationEventuallyCompletes", "After the faults, the operator can complete every step of the migration.",
    "KIP-866", modes=(MIGRATION,))
BACK_COMPLETES = Rule(
    "RollBackEventuallyCompletes", "After the faults, a rollback that the operator has begun completes.",
    "KIP-866", modes=(MIGRATION,))
FOR_GOOD = Rule(
    "RolledBackForGood", "Once a rollback has begun, the quorum does not take over the metadata.",
    "KIP-866", modes=(MIGRATION,))
DUAL_WRITE = Rule(
    "DualWriteBoundedTime",
    "While majorities of the quorum and of ZooKeeper are healthy, a new controller resumes dual writes within a time "
    "limit.",
    "KAFKA-16171", modes=(MIGRATION,))



class DuringMigration(DuringFaults):
    """The rules about recovery, on one line of metadata; controllers of both kinds say when they claim and renounce."""

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._zookeeper = True
        self._voters = frozenset(header["controllers"])
        self._quorum = tuple(header["zookeepers"])
        self._controllers: tuple[int, ...] = tuple(header["controllers"])
        #: who has claimed, of the side that does not decide
        self._others: dict[int, int] = {}
        #: The brokers that the deciding side cannot manage, because they run in the other mode.
        self._unmanaged: dict[int, None] = {}
        #: broker -> since when it can be managed again; FOREVER_US until then
        self._managed_us: dict[int, int] = {}
        self._in_kraft_mode: dict[int, None] = {}
        self._is_finalised = False
        self._handlers["migration-step"] = self._step
        self.consumes = frozenset(self._handlers)

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return header.get("mode") == MIGRATION

    def _step(self, event: Event) -> None:
        step, node = event.value["step"], event.value["node"]
        self._unmanaged.pop(node, None)
        if step == ("kraft" if self._zookeeper else "zookeeper"):
            self._stop_managing([node])
        elif step == "finalise-controller":
            self._is_finalised = True
            self._stop_managing([broker for broker, is_there in self.state.metadata.on_zookeeper.items()
                                if is_there and broker not in self._in_kraft_mode])
        if step == "kraft" and not self._zookeeper:
            self._in_kraft_mode[node] = None

    def _stop_managing(self, brokers: list[int]) -> None:
        self._unmanaged.update(dict.fromkeys(brokers))
        self._managed_us.update(dict.fromkeys(brokers, FOREVER_US))

    def _managed_since_us(self, node: int) -> int:
        return self._managed_us.get(node, 0)

    def _stays_leader(self, broker: int) -> bool:
        """One that is left on ZooKeeper goes on with its heartbeats, up to its next restart."""
        is_left = self._is_finalised and self.state.metadata.on_zookeeper.get(broker, False)
        return is_left or super()._stays_leader(broker)

    def _claimed(self, event: Event) -> None:
        if (event.node in self._voters) == self._zookeeper:
            assert event.node is not None
            self._others[event.node] = (event.epochs or {})["controller_epoch"]
        else:
            super()._claimed(event)

    def _renounced(self, event: Event) -> None:
        self._others.pop(event.node or 0, None)
        super()._renounced(event)

    def _disturb(self, event: Event) -> None:
        if event.f == "node-stopped":
            self._others.pop(event.node or 0, None)
        elif event.f in ("node-started", "node-resumed") and event.node not in self._unmanaged:
            self._managed_us.pop(event.node or 0, None)
        super()._disturb(event)

    def _metadata(self, event: Event) -> None:
        super()._metadata(event)
        if self._zookeeper == self.state.metadata.is_migrated:
            self._zookeeper = not self._zookeeper
            self._managed_us.update(dict.fromkeys(self._unmanaged, event.time_us))
            self._unmanaged.clear()
            self._claims, self._others = self._others, self._claims
            self._look_for_controller(event)

    def _earliest(self, *others: int) -> int:
        since_us = max([super()._earliest(*others), *map(self._managed_since_us, others)])
        if self._zookeeper:
            return since_us
        return max(since_us, self.state.faults.earliest_majority(self._controllers, *others)[0])


class MigrationProgress(MigrationChecker):
    """Checks the rules above."""

    name = "migration-progress"
    rules = (COMPLETES, BACK_COMPLETES, FOR_GOOD, DUAL_WRITE)
    views = (View.QUORUM,)
    needs = frozenset({"migration-state"})
    consumes = None

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        bounds: dict[str, int] = header.get("recovery_us") or {}
        self._within_us = bounds.get("connections", 0) + bounds.get("quorum", 0)
        self._controllers, self._ensemble = tuple(header["controllers"]), tuple(header["zookeepers"])
        #: the driver that has left INACTIVE last and does not write yet, and its event
        self._waiting: Event | None = None
        self._taken_over_us: int | None = None
        #: the operator's first step on the way back
        self._turned_back: Event | None = None
        self._ended = False
        #: whom faults hold that remain after the heal
        self._outside: tuple[int, ...] = ()

    def feed(self, event: Event) -> None:
        if event.type == FAULT or event.f in FaultWindows.PROCESS_EVENTS:
            if event.f == "node-stopped" and self._waiting is not None and self._waiting.node == event.node:
                self._waiting = None
            if event.f == "heal":
                self._outside = tuple((event.value or {}).get("outside", ()))
            elif event.f == "quiet-end":
                self._on_end(event)
        elif event.f == "migration-state":
            self._on_state(event)
        elif event.f == "migration-step" and event.value["step"] == "zookeeper" and self._turned_back is None:
            self._turned_back = event
        elif event.f == "metadata-applied" and self._taken_over_us is None and event.node in self._controllers and any(
            takes_over(kind, fields) for _, kind, fields in event.value["records"]
        ):
            self._taken_over_us = event.time_us
            if self._turned_back is not None:
                self.report(
                    FOR_GOOD, f"the quorum took the metadata over at {seconds(event.time_us)}, although the operator "
                    f"has been on the way back to ZooKeeper since {seconds(self._turned_back.time_us)}", event,
                    (self._turned_back.index,))

    def finish(self) -> Result:
        """What was found; nothing of the end is demanded of a history that stops before it."""
        if not self._ended:
            self.notes.append(f"{COMPLETES.name} was not checked: the history ends before the quiet phase does")
        return super().finish() if self._ended or self.counts else self.not_applicable()

    def _on_state(self, event: Event) -> None:
        state = event.value["state"]
        if state in ("INACTIVE", "DUAL_WRITE"):
            if self._waiting is not None and self._waiting.node == event.node:
                self._waiting = None
        elif self._waiting is None or state == "WAIT_FOR_CONTROLLER_QUORUM":
            self._waiting = event

    def before(self, event: Event) -> None:
        waiting = self._waiting
        if waiting is None or waiting.node is None or self._taken_over_us is None or not self._within_us:
            return
        calm_us = max(self.state.faults.earliest_majority(members, waiting.node)[0]
                      for members in (self._controllers, self._ensemble))
        if event.time_us > max(waiting.time_us, self._taken_over_us, calm_us) + self._within_us:
            self._waiting = None
            self.report(
                DUAL_WRITE, f"controller {waiting.node} has been in {waiting.value['state']} since "
                f"{seconds(waiting.time_us)}, and at {seconds(event.time_us)} it has yet to write to ZooKeeper what "
                f"the quorum has committed, although nothing has hindered it since {seconds(calm_us)}", event,
                (waiting.index,), waiting.node)

    def _on_end(self, event: Event) -> None:
        self._ended = True
        operator = event.value.get("operator") or {}
        if operator.get("next") is None:
            return
        rolls_back = operator.get("rolls_back")
        rule, way = (BACK_COMPLETES, "way back") if rolls_back else (COMPLETES, "migration")
        what = f"At {seconds(event.time_us)} the {way} is still at the step {operator['next']}"
        needed = (*(() if rolls_back else self._controllers), *self._ensemble, *self.header["brokers"])
        held = sorted(node for node in needed if node in self._outside or not self.state.faults.is_up(node))
        if held:
            self.report(rule, f"{what}: {held} did not run, or a fault still held them", event, cause=NODE_MISSING)
        else:
            self.report(rule, f"{what}, although all faults had ended.", event)
