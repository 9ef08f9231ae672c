"""Checks that a migration or rollback makes progress, and that the cluster keeps recovering meanwhile.

Examples of violations:

- MigrationEventuallyCompletes: the quorum's first leader is elected before its migration driver is ready. The driver
  never learns of the election, so no broker can leave ZooKeeper (KAFKA-17506).
- RollBackEventuallyCompletes: the operator is still waiting at a step of the rollback when the run ends.
- RolledBackForGood: the last broker joins the migration while others are leaving it. The quorum claims /controller and
  is then removed, so the cluster has no controller.
- DualWriteBoundedTime: a new controller expects the wrong version of /migration, and all its writes fail.

The *operator* is the simulated administrator. Each `MigrationStep` is one of its actions, such as restarting the node
`node_` in the mode "kraft" or "zookeeper". The *driver* is Kafka's migration driver in the active KRaft controller. A
`Deadline` is a time limit whose clock counts only while the nodes of its `Needs` are free of faults.

*MigrationEventuallyCompletes*, *RollBackEventuallyCompletes.* A permanent fault explains only a step that needs the
failed node, or one that has just begun: the operator waits for complete ISRs at each step, until its timeout.

The rules of `recovery.during_faults` hold throughout. Before the handover they are those of ZooKeeper mode. After it,
majorities of both the quorum and the ensemble must be healthy, because the controller updates ZooKeeper-mode brokers
only while it reaches the ensemble. These brokers get no updates, and so have no time limits:

- brokers that restart without the migration after the handover, until a ZooKeeper-mode controller is active again;
- brokers that restart in KRaft mode before the handover;
- brokers that are still in ZooKeeper mode when the migration is finalised.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MIGRATION, Layer, Rule
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.deadlines import Clock, Deadline, DeadlineChecker
from fencepost.checkers.kafka.migration.tables import takes_over
from fencepost.checkers.kafka.migration.views import MigrationChecker
from fencepost.checkers.kafka.recovery.during_faults import DuringFaults
from fencepost.checkers.kafka.recovery.final_state import AWAIT, Operator, read
from fencepost.checkers.policy.causes import NODE_MISSING, Cause
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.fault_windows import FOREVER_US, Needs, ProcessEvent
from fencepost.checkers.state.majorities import can_ensemble_elect, can_quorum_elect
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

_REMOVE_QUORUM, _DELETE_ZNODES = "remove-quorum", "delete-znodes"

_rule = partial(Rule, source="KIP-866", modes=(MIGRATION,))
COMPLETES = _rule(
    "MigrationEventuallyCompletes",
    "After the faults, the operator can complete every step of the migration.",
    layer=Layer.METADATA,
)
ROLLBACK_COMPLETES = _rule(
    "RollBackEventuallyCompletes",
    "After the faults, a rollback that the operator has begun completes.",
    layer=Layer.METADATA,
)
STAYS_ROLLED_BACK = _rule(
    "RolledBackForGood", "Once a rollback has begun, the quorum does not take over the metadata.", layer=Layer.METADATA
)
DUAL_WRITE = _rule(
    "DualWriteBoundedTime",
    "While majorities of the quorum and of ZooKeeper are healthy, a new controller resumes dual writes, and each "
    "change reaches ZooKeeper, within a time limit.",
    source="KAFKA-16171",
    kind=MECHANISM,
    layer=Layer.METADATA,
)


def dual_write_limit_us(header: Header) -> int:
    """Return the time limit of DualWriteBoundedTime; 0 if the header has none."""
    return header.recovery_us.get("connections", 0) + header.recovery_us.get("quorum", 0)


class DuringMigration(DuringFaults):
    """Checks the time limits of recovery during a migration, on the merged metadata log.

    It follows the controllers of the side that decides.
    The base class demands a controller, leaders and full ISRs in time. This class overrides whom it asks that of: which
    nodes can be the controller, which majorities must be healthy, and since when each broker gets updates.
    """

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The brokers that the deciding side cannot manage, because they run in the other mode.
        self._unmanaged: dict[int, None] = {}
        #: broker -> since when the controller can manage it again; FOREVER_US until then
        self._managed_since_us: dict[int, int] = {}
        self._in_kraft_mode: set[int] = set()
        self._is_finalised = False

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.mode == MIGRATION

    @handles()
    def _on_step(self, event: ev.MigrationStep) -> None:
        node = -1 if event.node_ is None else event.node_
        self._unmanaged.pop(node, None)
        if event.step == ("kraft" if self._is_zookeeper_mode else "zookeeper"):
            self._stop_managing([node])
        elif event.step == "kraft":
            self._in_kraft_mode.add(node)
        elif event.step == "finalise-controller":
            self._is_finalised = True
            registered = self.state.metadata.on_zookeeper
            self._stop_managing(
                [broker for broker in registered if registered[broker] and broker not in self._in_kraft_mode]
            )

    def _stop_managing(self, brokers: list[int]) -> None:
        self._unmanaged.update(dict.fromkeys(brokers))
        self._managed_since_us.update(dict.fromkeys(brokers, FOREVER_US))

    def _on_process(self, event: ProcessEvent) -> None:
        if event.f in ("node-started", "node-resumed") and event.node not in self._unmanaged:
            self._managed_since_us.pop(event.node, None)
        super()._on_process(event)

    def _on_metadata(self, event: ev.MetadataApplied) -> None:
        super()._on_metadata(event)
        # The other side decides from now on: this is the handover, or the rollback.
        if self._is_zookeeper_mode == self.state.metadata.is_migrated:
            self._is_zookeeper_mode = not self._is_zookeeper_mode
            self._activation.within_us = self._limits_us["brokers" if self._is_zookeeper_mode else "quorum"]
            self._managed_since_us.update(dict.fromkeys(self._unmanaged, event.time_us))
            self._unmanaged.clear()
            self._update_controller(event)

    def _may_control(self, node: int) -> bool:
        return (node in self.header.controllers) != self._is_zookeeper_mode and self._is_up(node)

    def _majorities(self) -> Sequence[Sequence[int]]:
        if self._is_zookeeper_mode and not self._is_claimed_by_quorum():
            return self._quorums
        return [*self._quorums, self.header.controllers]

    def _has_lost_majority(self) -> bool:
        """Whether no controller can be elected. After a rollback, that does not depend on the quorum."""
        if self._is_zookeeper_mode and not self._is_claimed_by_quorum():
            return not can_ensemble_elect(self.state)
        return super()._has_lost_majority()

    def _is_claimed_by_quorum(self) -> bool:
        """Whether a KRaft controller may hold /controller in ZooKeeper.

        The quorum's /controller is persistent. No broker can be elected then, even if nothing is migrated yet.
        """
        states = self.state.timeline.earlier(NOW, ev.MigrationState)
        claim = next((state for state in states if state.state in ("BECOME_CONTROLLER", "ZK_MIGRATION")), None)
        return claim is not None and all(
            later_claim.node in self.header.controllers
            for later_claim in self.state.timeline.later(claim.index, ev.ControllerClaimed)
        )

    def _managed_us(self, node: int) -> int:
        return self._managed_since_us.get(node, 0)

    def _stays_leader(self, broker: int) -> bool:
        """Return whether the controller has no reason to replace this leader.

        A broker left in ZooKeeper mode keeps sending heartbeats until it restarts, so it stays the leader.
        """
        is_left = self._is_finalised and self.state.metadata.on_zookeeper.get(broker, False)
        return is_left or super()._stays_leader(broker)


class MigrationProgress(MigrationChecker, DeadlineChecker):
    """Checks that a migration or a rollback makes progress.

    Follows the states of the migration driver and the steps of the operator.
    """

    name = "migration-progress"
    claim = ClaimKind.RECOVERY
    rules = (COMPLETES, ROLLBACK_COMPLETES, STAYS_ROLLED_BACK, DUAL_WRITE)
    tapped_rules = (COMPLETES, ROLLBACK_COMPLETES, STAYS_ROLLED_BACK)
    due = MappingProxyType({DUAL_WRITE: ev.MigrationClaimed})
    views = (View.QUORUM,)
    needs = frozenset({"migration-state"})
    #: The quorum's fetches only show that time passes.
    frequent = frozenset({"raft-fetch"})
    consumes = (
        DeadlineChecker.consumes
        | needs
        | frequent
        | {"migration-step", "metadata-applied", "controller-claimed", "controller-renounced"}
    )

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._dual_writes = Deadline(
            DUAL_WRITE,
            dual_write_limit_us(header),
            "Controller {node} should have begun dual writes",
            "They have been due",
            self._dual_writes_needs,
        )
        self._taken_over_us: int | None = None
        #: The operator's first step of a rollback.
        self._rollback: Event | None = None

    def feed(self, event: Event) -> None:
        match event:
            case ev.NodeStopped() | ev.ControllerRenounced() | ev.MigrationState(state="DUAL_WRITE"):
                self.stop(self._dual_writes, event.node)
            case ev.ControllerClaimed() if not self._is_finalising():
                self.clocks.clear()
                self.start(self._dual_writes, event, event.node)
            case ev.MigrationState(state="INACTIVE"):
                if self.state.timeline.node(event.node).now.claim is None or self._is_finalising():
                    self.stop(self._dual_writes, event.node)
            case ev.MigrationState() if not self.clocks or event.state == "WAIT_FOR_CONTROLLER_QUORUM":
                self.clocks.clear()
                self.start(self._dual_writes, event, event.node)
            case ev.MigrationStep(step="zookeeper"):
                self._rollback = self._rollback or event
            case ev.MigrationStep(step="hybrid") if self.header.steps:
                self._rollback = None  # The procedure tries again.
            case ev.MetadataApplied() if self._taken_over_us is None and event.node in self.header.controllers:
                if any(takes_over(kind, fields) for _, kind, fields in event.records):
                    self._on_takeover(event)
            case ev.QuietEnd():
                self._on_end(event)

    def finish(self) -> Result:
        result = super().finish()
        if self.state.faults.end is None:
            self.notes.append(f"{COMPLETES.name} was not checked: the history ends before the recovery period does")
        return result if self.state.faults.end or self.violations else self.not_applicable()

    def _is_finalising(self) -> bool:
        """Whether controllers are being restarted without a driver. Until then, each active one owes dual writes."""
        return any(step.step == "finalise-controller" for step in self.state.timeline.all(ev.MigrationStep))

    def _dual_writes_needs(self, clock: Clock) -> Iterator[Needs]:
        if self._taken_over_us is not None and self._dual_writes.within_us:
            majorities = self.header.controllers, self.header.zookeepers
            yield Needs((clock.node,), majorities, not_before_us=self._taken_over_us)

    def _on_takeover(self, event: Event) -> None:
        self._taken_over_us = event.time_us
        self.compared(STAYS_ROLLED_BACK)
        if self._rollback is not None:
            message = (
                f"The quorum took over the metadata at {seconds(event.time_us)}, although the operator had begun a "
                f"rollback at {seconds(self._rollback.time_us)}"
            )
            self.report(STAYS_ROLLED_BACK, message, event, (self._rollback.index,))

    def _on_end(self, event: ev.QuietEnd) -> None:
        operator = read(Operator, event.operator or {})
        rule, procedure = (ROLLBACK_COMPLETES, "rollback") if operator.rolls_back else (COMPLETES, "migration")
        if event.operator is not None:
            self.compared(rule)
        if operator.next is None:
            return
        what = f"At {seconds(event.time_us)} the {procedure} is still at the step {operator.next}"
        failed = self.state.faults.failed
        can_delay = failed if self._has_just_begun(event) else failed.intersection(self._needed(operator))
        if delaying := sorted(can_delay):
            message = f"{what}: the nodes {delaying} have a permanent fault"
            self.report(rule, message, event, cause=Cause(NODE_MISSING))
        else:
            why = f"that step needs none of the failed nodes {sorted(failed)}" if failed else "all faults had ended"
            self.report(rule, f"{what}, although {why}.", event)

    def _has_just_begun(self, end: Event) -> bool:
        """Whether the last step may still wait for its timeout, or for a failover."""
        step, timing = self.state.timeline.last(end.index, ev.MigrationStep), self.header.timing
        timeout_us = 2 * timing.get("broker_session_timeout_us", 0) + timing.get("replica_lag_time_max_us", 0)
        return step is not None and end.time_us <= step.time_us + timeout_us + self._dual_writes.within_us

    def _needed(self, operator: Operator) -> list[int | None]:
        """Return the nodes whose failure can block the operator's step."""
        header, failed = self.header, self.state.faults.failed
        if operator.next not in (AWAIT, _REMOVE_QUORUM, _DELETE_ZNODES):
            return [operator.node]  # the step restarts this node
        # The ensemble or the quorum blocks the step only if it has lost its majority.
        needed = [] if can_ensemble_elect(self.state) else list(header.zookeepers)
        if operator.next == _REMOVE_QUORUM or (operator.next == AWAIT and not can_quorum_elect(self.state)):
            needed += header.controllers
        if operator.next == AWAIT and self._taken_over_us is None:
            needed += failed.difference(header.zookeepers)
        return [*needed]
