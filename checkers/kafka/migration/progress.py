"""Checks that a migration or rollback makes progress, and that the cluster keeps recovering meanwhile.

Examples of violations:

- MigrationEventuallyCompletes: the quorum's first leader is elected before its migration driver is ready. The driver
  never learns of the election, so no broker can leave ZooKeeper (KAFKA-17506).
- RollBackEventuallyCompletes: the operator is still waiting at a step of the rollback when the run ends.
- RolledBackForGood: the last broker joins the migration while others are leaving it. The quorum claims /controller and
  is then removed, so the cluster has no controller.
- DualWriteBoundedTime: a new controller expects the wrong version of /migration, and all its writes fail.

The rules of `recovery.during_faults` hold throughout. Before the handover they are those of ZooKeeper mode. After it,
majorities of both the quorum and the ensemble must be healthy, because the controller updates ZooKeeper-mode brokers
only while it reaches the ensemble. These brokers get no updates, and so have no time limits:

- brokers that restart without the migration after the handover, until a ZooKeeper-mode controller is active again;
- brokers that restart in KRaft mode before the handover;
- brokers that are still in ZooKeeper mode when the migration is finalised.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import Epochs
from fencepost.checkers.core.rule import MIGRATION, Rule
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
    "MigrationEventuallyCompletes",
    "After the faults, the operator can complete every step of the migration.",
    "KIP-866",
    modes=(MIGRATION,),
)
ROLLBACK_COMPLETES = Rule(
    "RollBackEventuallyCompletes",
    "After the faults, a rollback that the operator has begun completes.",
    "KIP-866",
    modes=(MIGRATION,),
)
STAYS_ROLLED_BACK = Rule(
    "RolledBackForGood",
    "Once a rollback has begun, the quorum does not take over the metadata.",
    "KIP-866",
    modes=(MIGRATION,),
)
DUAL_WRITE = Rule(
    "DualWriteBoundedTime",
    "While majorities of the quorum and of ZooKeeper are healthy, a new controller resumes dual writes within a time "
    "limit.",
    "KAFKA-16171",
    modes=(MIGRATION,),
)


class DuringMigration(DuringFaults):
    """Checks the time limits on the merged metadata log. It follows the controllers of the side that decides."""

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._is_zookeeper_mode = True
        self._voters = frozenset(header["controllers"])
        self._quorum = tuple(header["zookeepers"])
        self._controllers: tuple[int, ...] = tuple(header["controllers"])
        #: node -> controller epoch, for the claims on the side that does not decide
        self._other_claims: dict[int, int] = {}
        #: The brokers that the deciding side cannot manage, because they run in the other mode.
        self._unmanaged: dict[int, None] = {}
        #: broker -> since when the controller can manage it again; FOREVER_US until then
        self._managed_us: dict[int, int] = {}
        self._in_kraft_mode: dict[int, None] = {}
        self._is_finalised = False
        self._handlers["migration-step"] = self._on_step
        self.consumes = frozenset(self._handlers)

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return header.get("mode") == MIGRATION

    def _on_step(self, event: Event) -> None:
        step, node = event.value["step"], event.value["node"]
        self._unmanaged.pop(node, None)
        if step == ("kraft" if self._is_zookeeper_mode else "zookeeper"):
            self._stop_managing([node])
        elif step == "finalise-controller":
            self._is_finalised = True
            self._stop_managing(
                [
                    broker
                    for broker, is_there in self.state.metadata.on_zookeeper.items()
                    if is_there and broker not in self._in_kraft_mode
                ]
            )
        if step == "kraft" and not self._is_zookeeper_mode:
            self._in_kraft_mode[node] = None

    def _stop_managing(self, brokers: list[int]) -> None:
        self._unmanaged.update(dict.fromkeys(brokers))
        self._managed_us.update(dict.fromkeys(brokers, FOREVER_US))

    def _managed_since_us(self, node: int) -> int:
        return self._managed_us.get(node, 0)

    def _stays_leader(self, broker: int) -> bool:
        """A broker left in ZooKeeper mode keeps sending heartbeats until it restarts, so it stays the leader."""
        is_left = self._is_finalised and self.state.metadata.on_zookeeper.get(broker, False)
        return is_left or super()._stays_leader(broker)

    def _on_claimed(self, event: Event) -> None:
        if (event.node in self._voters) == self._is_zookeeper_mode:
            assert event.node is not None
            self._other_claims[event.node] = Epochs(event).controller_epoch
        else:
            super()._on_claimed(event)

    def _on_renounced(self, event: Event) -> None:
        self._other_claims.pop(event.node or 0, None)
        super()._on_renounced(event)

    def _on_disruption(self, event: Event) -> None:
        if event.f == "node-stopped":
            self._other_claims.pop(event.node or 0, None)
        elif event.f in ("node-started", "node-resumed") and event.node not in self._unmanaged:
            self._managed_us.pop(event.node or 0, None)
        super()._on_disruption(event)

    def _on_metadata(self, event: Event) -> None:
        super()._on_metadata(event)
        if self._is_zookeeper_mode == self.state.metadata.is_migrated:
            self._is_zookeeper_mode = not self._is_zookeeper_mode
            self._managed_us.update(dict.fromkeys(self._unmanaged, event.time_us))
            self._unmanaged.clear()
            self._claims, self._other_claims = self._other_claims, self._claims
            self._update_controller(event)

    def _healthy_since_us(self, *others: int) -> int:
        since_us = max([super()._healthy_since_us(*others), *map(self._managed_since_us, others)])
        if self._is_zookeeper_mode:
            return since_us
        return max(since_us, self.state.faults.earliest_majority(self._controllers, *others)[0])


class MigrationProgress(MigrationChecker):
    """Follows the states of the migration driver and the steps of the operator."""

    name = "migration-progress"
    rules = (COMPLETES, ROLLBACK_COMPLETES, STAYS_ROLLED_BACK, DUAL_WRITE)
    views = (View.QUORUM,)
    needs = frozenset({"migration-state"})
    consumes = None

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        limits_us: dict[str, int] = header.get("recovery_us") or {}
        self._within_us = limits_us.get("connections", 0) + limits_us.get("quorum", 0)
        self._controllers, self._ensemble = tuple(header["controllers"]), tuple(header["zookeepers"])
        #: The event with which a driver last became active, until that driver begins dual writes.
        self._waiting: Event | None = None
        self._taken_over_us: int | None = None
        #: The operator's first step of a rollback.
        self._rollback: Event | None = None
        self._ended = False
        #: The nodes with permanent faults.
        self._failed_nodes: tuple[int, ...] = ()

    def feed(self, event: Event) -> None:
        if event.type == FAULT or event.f in FaultWindows.PROCESS_EVENTS:
            if event.f == "node-stopped" and self._waiting is not None and self._waiting.node == event.node:
                self._waiting = None
            if event.f == "heal":
                self._failed_nodes = tuple((event.value or {}).get("outside", ()))
            elif event.f == "quiet-end":
                self._on_end(event)
        elif event.f == "migration-state":
            self._on_state(event)
        elif event.f == "migration-step" and event.value["step"] == "zookeeper" and self._rollback is None:
            self._rollback = event
        elif (
            event.f == "metadata-applied"
            and self._taken_over_us is None
            and event.node in self._controllers
            and any(takes_over(kind, fields) for _, kind, fields in event.value["records"])
        ):
            self._taken_over_us = event.time_us
            if self._rollback is not None:
                self.report(
                    STAYS_ROLLED_BACK,
                    f"The quorum took over the metadata at {seconds(event.time_us)}, "
                    f"although the operator had begun a rollback at {seconds(self._rollback.time_us)}.",
                    event,
                    (self._rollback.index,),
                )

    def finish(self) -> Result:
        if not self._ended:
            self.notes.append(f"{COMPLETES.name} was not checked: the history ends before the recovery period does")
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
        healthy_us = max(
            self.state.faults.earliest_majority(members, waiting.node)[0]
            for members in (self._controllers, self._ensemble)
        )
        if event.time_us > max(waiting.time_us, self._taken_over_us, healthy_us) + self._within_us:
            self._waiting = None
            self.report(
                DUAL_WRITE,
                f"Controller {waiting.node} entered {waiting.value['state']} at "
                f"{seconds(waiting.time_us)}, and had not begun dual writes by {seconds(event.time_us)}. No fault has "
                f"affected it since {seconds(healthy_us)}.",
                event,
                (waiting.index,),
                waiting.node,
            )

    def _on_end(self, event: Event) -> None:
        self._ended = True
        operator = event.value.get("operator") or {}
        if operator.get("next") is None:
            return
        rolls_back = operator.get("rolls_back")
        rule, procedure = (ROLLBACK_COMPLETES, "rollback") if rolls_back else (COMPLETES, "migration")
        what = f"At {seconds(event.time_us)} the {procedure} is still at the step {operator['next']}"
        needed = (*(() if rolls_back else self._controllers), *self._ensemble, *self.header["brokers"])
        unavailable = sorted(node for node in needed if node in self._failed_nodes or not self.state.faults.is_up(node))
        if unavailable:
            self.report(
                rule, f"{what}: the nodes {unavailable} were down or had a permanent fault", event, cause=NODE_MISSING
            )
        else:
            self.report(rule, f"{what}, although all faults had ended.", event)
