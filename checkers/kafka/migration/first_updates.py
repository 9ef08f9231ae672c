"""BrokersUpdatedAtTakeover: a KRaft controller takes control of the brokers that are still in ZooKeeper mode.

*BrokersUpdatedAtTakeover.* Example: a controller dies after it has elected a leader, and before it tells that broker.
Its successor sends nothing until the metadata next changes, so the partition stays unavailable in a quiet cluster.

*BrokersUpdatedAtTakeover.* It covers the unfenced brokers whose registration has not changed since the election.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MIGRATION, Layer, Rule
from fencepost.checkers.kafka.migration.views import MigrationChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

UPDATED = Rule(
    "BrokersUpdatedAtTakeover",
    "Before a KRaft controller begins dual writes, it sends the metadata to each ZooKeeper-mode broker.",
    "KIP-866",
    modes=(MIGRATION,),
    kind=MECHANISM,
    layer=Layer.METADATA,
)


class FirstUpdates(MigrationChecker):
    """Compares the recipients of a controller's requests with the registered brokers."""

    name = "migration-first-updates"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (UPDATED,)
    due = MappingProxyType({UPDATED: ev.MigrationState})
    needs = frozenset({ev.MigrationState.F, ev.ControlRequest.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: controller -> the event at which its driver became active, and the brokers that it owes a request
        self._owed: dict[int, tuple[Event, set[int]]] = {}

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.MigrationState) and event.state == "DUAL_WRITE"

    @handles()
    def _on_request(self, event: ev.ControlRequest) -> None:
        if event.node in self._owed:
            self._owed[event.node][1].discard(event.to)

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if (changes := self.state.metadata.changes) is not None:
            for _, brokers in self._owed.values():
                brokers.difference_update(change.broker for change in changes.brokers)

    @handles()
    def _on_state(self, event: ev.MigrationState) -> None:
        metadata = self.state.metadata
        if event.state == "WAIT_FOR_CONTROLLER_QUORUM":
            live = {broker for broker, registration in metadata.brokers.items() if registration.eligible}
            self._owed[event.node] = event, {broker for broker in live if metadata.on_zookeeper.get(broker)}
        elif event.state == "DUAL_WRITE" and event.node in self._owed:
            since, brokers = self._owed.pop(event.node)
            self.compared(UPDATED)
            if brokers:
                message = (
                    f"Controller {event.node} began dual writes at {seconds(event.time_us)}, and had sent nothing to "
                    f"the ZooKeeper-mode brokers {sorted(brokers)}"
                )
                self.report(UPDATED, message, event, (since.index,), details=Details(nodes=tuple(sorted(brokers))))
