"""Checks that a real cluster serves clients again after the faults. The rules are in `recovery.services`.

Clients retry each operation for the recovery period (`quiet_us` of the heal). Example of a violation: all faults ended
at 120 s, and no write to orders-0 was acknowledged until 242 s.

A service is checked only if requests to it kept failing for the whole recovery period, and not because of rights or
settings. If an administrator's test of recovery gives up sooner, and no such request has succeeded, the run is UNKNOWN.

`SERVICES` maps the name of an operation (`f`), such as `produce`, to its rule and its words for a message. An operation
must succeed once for each key, or only once if it is `about` the cluster.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.deadlines import is_recovery_checked
from fencepost.checkers.kafka.recovery.services import READABLE, SERVICE_RULES, SERVICES, Service
from fencepost.checkers.kafka.transaction_causes import cause_for
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors
from fencepost.checkers.state.transaction_losses import FindingBasis
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds


class Services(BaseChecker):
    """Checks that a real cluster serves clients again after the faults.

    Keeps the last failure of each operation after the heal, and reports at the end of the history.
    """

    name = "services"
    claim = ClaimKind.RECOVERY
    rules = SERVICE_RULES
    due = MappingProxyType({READABLE: ev.FinalRead})
    targets = (HistorySource.REAL_KAFKA,)
    consumes = frozenset({"heal", *SERVICES}) - {"delete-topic"}  # only simulated workloads test that

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._heal: ev.Heal | None = None
        #: topic -> whether every attempt to create it was refused. Requests for such a topic cannot succeed.
        self._lacking: dict[str | None, bool] = {}
        #: (operation, key, acks of a produce) -> its last failure after the heal, or None once it has succeeded
        self._refused: dict[tuple[str, str, int], Event | None] = {}

    def is_due(self, event: Event) -> bool:
        heal = self.state.faults.heal
        return heal is not None and event.type == OK and event.index > heal.index

    def feed(self, event: Event) -> None:
        if event.f == "create-topic" and (event.type == OK or is_refusal(event.error)):
            self._lacking[event.key] = event.type != OK and self._lacking.get(event.key, True)
        if isinstance(event, ev.Heal):
            self._heal = event
        elif self._heal is not None and event.type != INVOKE:
            # A partition below its minimum ISR still accepts acks=1, which says nothing about acks=all.
            acks = event.acks if isinstance(event, ev.Produce) else ev.ACKS_ALL
            key = None if SERVICES[event.f].about == "cluster" else event.key
            about = (event.f, key or "", acks)
            if event.type == OK:
                self._refused[about] = None
            elif self._refused.setdefault(about, event) is not None:
                self._refused[about] = event

    def finish(self) -> Result:
        for (f, key, acks), last in sorted(self._refused.items()):
            self.compared(SERVICES[f].rule)
            assert self._heal is not None
            if last is None or is_refusal(last.error):
                continue
            is_early = last.time_us < self._heal.time_us + self._heal.quiet_us
            if is_early and not (isinstance(last, ev.Administration) and last.quiet == "service"):
                continue
            service = SERVICES[f]
            operation = service.words if acks == ev.ACKS_ALL else f"acks={acks} produce to"
            words = (
                f"No {operation} {key or last.key} succeeded from {seconds(self._heal.time_us)}, when all "
                f"faults had ended, to {seconds(last.time_us)}. The last attempt ended with {last.error}"
            )
            if is_early:
                if self._missing_node(service, key).reason is None:
                    self.gap(f"{words}, before the recovery period was over", about=[key or WHOLE_CLUSTER])
            elif any(self._lacking.values()) or not is_recovery_checked(self.header):
                # A topic is missing, or the run does not demand recovery. So this is a reason for UNKNOWN only.
                self.gap(words, about=[key or WHOLE_CLUSTER])
            else:
                is_pending = last.error == "UNSTABLE_OFFSET_COMMIT"
                cause = self._lost_decision(key) if is_pending else self._missing_node(service, key)
                self.report(service.rule, words, last, (self._heal.index,), key=last.key, cause=cause)
        return super().finish()

    def _lost_decision(self, group: str) -> Cause:
        """Explain offsets that stay pending by a loss in the logs that must end their transaction."""
        home, ends = self.state.metadata.home, (transaction.completion for transaction in self.state.transactions.all)
        coordinators = [home(TRANSACTIONS_TOPIC, end.key) for end in ends if end.group == group and end.offsets]
        subject = FindingBasis([home(OFFSETS_TOPIC, group), *coordinators], {}, since=0)
        cause = cause_for(self.header, self.state, subject) if coordinators else NO_CAUSE
        return cause if cause.reason else self._missing_node(SERVICES[ev.FinalOffsets.F], group)

    def _missing_node(self, service: Service, key: str) -> Cause:
        """Explain a failure by a server that stays down, if the history has all committed metadata."""
        if not self.header.is_tapped:
            return NO_CAUSE
        place = self.state.metadata.home(OFFSETS_TOPIC, key) if service.about == "group" else key
        return Survivors(self.header, self.state).unavailable(place)
