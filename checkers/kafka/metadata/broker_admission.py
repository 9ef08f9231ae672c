"""Checks when the KRaft controller unfences a broker, fences it, and lets it shut down.

Examples of violations:

- BrokersCaughtUpFirst: broker 3 shuts down while broker 1 still names it as the leader of orders-0, so clients are sent
  to a stopped broker. A broker that is unfenced too early may lead partitions that it does not know.
- ShutdownAwaitsOneChange: broker 3 leaves the ISRs at offset 90, but must wait until all brokers have applied offset
  97. With a busy log it would wait forever. This is checked only if one controller began and ended the shutdown.
- ShutdownLeadsNothing: broker 3 may shut down while it leads orders-0. The partition is then unavailable, although
  broker 1 could have taken over.
- NoSpuriousFencing: heartbeats of broker 3 wait 2 s in the queue of a busy controller and time out there. The
  controller fences the broker, which leaves every ISR.

The simulator derives a `BrokerChanged` from each such decision. It has the lowest metadata offset that explains the
wait (`awaited_offset`), the offsets that the brokers concerned had `reported` as applied, the partitions that a broker
still `leads` at its shutdown, and, for a fencing after missed heartbeats, the time since the last one (`silent_us`).
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, WITH_QUORUM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.metadata_view import max_batch_records
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

CAUGHT_UP = Rule(
    "BrokersCaughtUpFirst",
    "A broker is unfenced only after it has applied its own registration, and may shut down only after all active "
    "brokers know that it leads nothing.",
    "KIP-631",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.METADATA,
)
ONE_CHANGE = Rule(
    "ShutdownAwaitsOneChange",
    "A controlled shutdown waits for the change that moved the broker's leaderships, and not for later ones.",
    "KAFKA-14292",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.METADATA,
)
LEADS_NOTHING = Rule(
    "ShutdownLeadsNothing",
    "A controlled shutdown ends only when the broker leads no partition.",
    "KIP-631",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.METADATA,
)
NOT_SPURIOUS = Rule(
    "NoSpuriousFencing",
    "The controller fences a broker for silence only if no heartbeat has arrived for a whole session.",
    "KAFKA-15019",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.METADATA,
)


class BrokerAdmission(BaseChecker):
    """Compares each change of a broker's state with the heartbeats that the controller had received."""

    name = "broker-admission"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (CAUGHT_UP, ONE_CHANGE, LEADS_NOTHING, NOT_SPURIOUS)
    other_claims = MappingProxyType({NOT_SPURIOUS: ClaimKind.RECOVERY})
    due = MappingProxyType({CAUGHT_UP: ev.BrokerChanged})
    views = (View.QUORUM,)
    needs = frozenset({"broker-changed"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._max_batch_records = max_batch_records(header)
        self._session_us = int(header.timing.get("broker_session_timeout_us", 0))
        #: (controller, broker in controlled shutdown) -> (last offset of its removal from the ISRs, event index)
        self._shutdowns: dict[tuple[int | None, int], tuple[int, int]] = {}

    @handles()
    def _on_claimed(self, event: ev.ControllerClaimed) -> None:
        """Forget the controlled shutdowns that a new controller had in progress in an earlier epoch."""
        self._shutdowns = {key: noted for key, noted in self._shutdowns.items() if key[0] != event.node}

    @handles()
    def _note_shutdown(self, event: ev.MetadataWrite) -> None:
        for kind, fields in event.records:
            if kind == "BrokerRegistrationChangeRecord" and fields["in_controlled_shutdown"]:
                if event.end_offset - event.base_offset < self._max_batch_records:
                    self._shutdowns[event.node, fields["broker_id"]] = (event.end_offset - 1, event.index)
            elif kind == "RegisterBrokerRecord":
                self._shutdowns.pop((event.node, fields["broker_id"]), None)

    @handles()
    def _check_caught_up(self, event: ev.BrokerChanged) -> None:
        if event.state != "FENCED":  # A broker is fenced only after it was unfenced, which is a check.
            self.compared(CAUGHT_UP)
        # In KRaft mode, a broker's epoch is the offset of its registration.
        awaited = max(event.awaited_offset, event.broker_epoch if event.state == "UNFENCED" else -1)
        behind = [
            broker for broker, offset in event.reported if offset < awaited or not self._has_applied(broker, awaited)
        ]
        if behind:
            action = "unfenced" if event.state == "UNFENCED" else "ended the controlled shutdown of"
            self.report(
                CAUGHT_UP,
                f"At {seconds(event.time_us)} controller {event.node} {action} broker {event.broker}, "
                f"although broker {behind[0]} had not yet applied offset {awaited}",
                event,
                node=behind[0],
            )

    def _has_applied(self, broker: int, offset: int) -> bool:
        """Whether the broker's own events show that it has applied the metadata up to this offset.

        Always true in a migration, because a broker that is still in ZooKeeper mode applies no records.
        """
        timeline = self.state.timeline
        if self.header.is_migration or not timeline.all(ev.NodeStarted, node=broker):
            return True
        # Batches without a real record are not in the history.
        needed = max(
            (batch.end_offset for batch in timeline.all(ev.MetadataApplied) if batch.end_offset <= offset + 1),
            default=0,
        )
        applied = [batch.end_offset for batch in timeline.all(ev.MetadataApplied, node=broker)]
        loaded = [snapshot.end_offset for snapshot in timeline.all(ev.RaftSnapshotLoaded, node=broker)]
        return max([0, *applied, *loaded]) >= needed

    @handles()
    def _check_awaited(self, event: ev.BrokerChanged) -> None:
        noted = self._shutdowns.pop((event.node, event.broker), None)
        if noted is None or event.state == "UNFENCED":
            return
        moved_offset, moved_event = noted
        self.compared(ONE_CHANGE)
        if event.awaited_offset > moved_offset:
            self.report(
                ONE_CHANGE,
                f"At {seconds(event.time_us)} controller {event.node} ended the controlled shutdown of "
                f"broker {event.broker} only after all others had applied offset {event.awaited_offset}. Offset "
                f"{moved_offset} had already moved its leaderships (event {moved_event}).",
                event,
                (moved_event,),
                details=Details(metadata_offsets=(moved_offset,)),
            )
        elif event.state == "SHUTDOWN_NOW" and event.awaited_offset < moved_offset:
            self.report(
                ONE_CHANGE,
                f"At {seconds(event.time_us)} controller {event.node} ended the controlled shutdown of "
                f"broker {event.broker} without waiting for the others to apply offset {moved_offset}, which moved "
                f"its leaderships (event {moved_event}).",
                event,
                (moved_event,),
                details=Details(metadata_offsets=(moved_offset,)),
            )

    @handles()
    def _check_leads_nothing(self, event: ev.BrokerChanged) -> None:
        if event.state == "SHUTDOWN_NOW":
            self.compared(LEADS_NOTHING)
        if event.leads:
            self.report(
                LEADS_NOTHING,
                f"At {seconds(event.time_us)} controller {event.node} let broker {event.broker} shut down, "
                f"although it still led {', '.join(event.leads)}.",
                event,
                node=event.broker,
                key=event.leads[0],
            )

    @handles()
    def _check_silence(self, event: ev.BrokerChanged) -> None:
        broker, silent_us = event.broker, event.silent_us
        if silent_us is None:
            return
        # The history has only the heartbeats that changed the broker's state.
        changes = self.state.timeline.earlier(event.index, ev.BrokerChanged, node=event.node)
        last = next((change for change in changes if change.broker_epoch == event.broker_epoch), None)
        if (
            last is not None
            and last.state == "UNFENCED"
            and self.state.faults.healthy_since((event.node,)) < last.time_us - self._session_us
        ):
            silent_us = min(silent_us, event.time_us - last.time_us)
        self.compared(NOT_SPURIOUS)
        if silent_us < self._session_us:
            self.report(
                NOT_SPURIOUS,
                f"At {seconds(event.time_us)} controller {event.node} fenced broker {broker} for missing "
                f"heartbeats, although one had arrived {seconds(silent_us)} earlier. The session timeout is "
                f"{seconds(self._session_us)}.",
                event,
                node=broker,
            )
