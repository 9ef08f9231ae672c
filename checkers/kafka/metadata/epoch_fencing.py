"""Checks that a node refuses a request from a sender that has been replaced.

*EpochFencing.* Example: broker 11 leads orders-0 in epoch 3, and counts a fetch that was sent in epoch 1 (KAFKA-7395).

*EpochFencing.* A request's leader epoch and group generation must equal those of the receiver: an older sender is a
zombie, and a newer one knows a later leader (KIP-320). Its producer, broker and controller epochs must not be older.
An epoch that is null or negative was not sent. If a ZooKeeper-mode controller sends no broker epoch, the checker uses
the receiver's last registration that this controller has read (KIP-380).

*EpochFencing.* After a new static member has taken over an instance id, every request of the old member must fail with
FENCED_INSTANCE_ID. Otherwise the old member rejoins and evicts the new one (KIP-345).

This module checks the requests to brokers. `controller_fencing` checks those to the controller, and `epoch_order` that
no node goes back to an older epoch. In an event, `local_*` are the receiver's epochs, and the others the request's.
"""

from collections.abc import Iterator
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.text.durations import seconds

EPOCH_FENCING = Rule(
    "EpochFencing",
    "A node refuses a request with a stale epoch, generation or static member id, and never returns to an older epoch.",
    "KIP-320, KIP-345, KIP-380, KIP-903",
    assumes=(),
    layer=Layer.METADATA,
)
#: A message lists at most this many of the changes that a request made.
MAX_CHANGES_SHOWN = 3


class EpochFencing(BaseChecker):
    """Checks that a broker accepts no request from a sender that has been replaced.

    A broker records a request only if its epochs or its member differ from those that the broker has.
    """

    name = "epoch-fencing"
    claim = ClaimKind.EPOCH_FENCING
    rules = (EPOCH_FENCING,)
    due = MappingProxyType({EPOCH_FENCING: ev.RequestAccepted})
    views = (View.WHOLE,)

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.RequestAccepted) and any(_epochs(event))

    @handles()
    def _check_epochs(self, event: ev.RequestAccepted) -> None:
        for name, sent, own, must_be_equal in _epochs(event):
            self.compared(EPOCH_FENCING)
            if sent < own or (sent > own and must_be_equal):
                age = "older" if sent < own else "newer"
                self._report(
                    event,
                    f"with {name} {sent}, which is {age} than its own ({own}). It must refuse this "
                    f"request.{_changes(event)}",
                )

    @handles()
    def _check_missing_broker_epoch(self, event: ev.RequestAccepted) -> None:
        own = event.local_broker_epoch
        if own is None or own < 0 or event.broker_epoch is None or event.broker_epoch >= 0:
            return
        listing = self._last_of_sender(event, ev.BrokerList)
        if listing is None or (listed := dict(listing.brokers).get(event.node)) is None:
            return
        self.compared(EPOCH_FENCING)
        if listed < own:
            self._report(
                event,
                f"without a broker epoch. Its epoch is {own}, but the sender last read {listed} (event "
                f"{listing.index}), so the request was for an earlier incarnation. A controller must send the broker "
                "epoch, so that the broker can refuse such a request.",
                listing,
            )

    @handles()
    def _check_instance(self, event: ev.CheckedRequest) -> None:
        member = event.member
        holder = event.current_member_of_instance
        if holder is None:
            return
        self.compared(EPOCH_FENCING)
        if holder != member:
            answer = "accepted it" if event.error is None else f"answered {event.error}"
            self.report(
                EPOCH_FENCING,
                f"At {seconds(event.time_us)} member {member} of group {event.key} sent {_a_or_an(event.request)}, "
                f"and node {event.node} {answer}. But member {holder} has taken over instance {event.instance}. The "
                f"old member must get FENCED_INSTANCE_ID, or it rejoins and evicts the new one.",
                event,
            )

    def _last_of_sender[OfController: ev.ControllerEvent](
        self, request: ev.RequestAccepted, kind: type[OfController]
    ) -> OfController | None:
        """Return the last event of this kind from the controller that has sent the request."""
        events = self.state.timeline.earlier(request.index, kind)
        return next((event for event in events if event.controller_epoch == request.controller_epoch), None)

    def _report(self, event: ev.RequestAccepted, problem: str, *evidence: Event) -> None:
        about = f" about {event.key}" if event.key else ""
        claim = self._last_of_sender(event, ev.ControllerClaimed)
        self.report(
            EPOCH_FENCING,
            f"At {seconds(event.time_us)} node {event.node} accepted {_a_or_an(event.request)}{about} from "
            f"{'a client' if event.from_ == -1 else f'node {event.from_}'} {problem}",
            event,
            [shown.index for shown in (claim, *evidence) if shown is not None],
            details=Details(nodes=() if event.from_ in (None, -1) else (event.from_,)),
        )


def _epochs(event: ev.RequestAccepted) -> Iterator[tuple[str, int, int, bool]]:
    """Yield the name of each epoch that both sides have, the request's, the receiver's, and whether they must match."""
    for name, sent, own, must_be_equal in (
        ("controller epoch", event.controller_epoch, event.local_controller_epoch, False),
        ("broker epoch", event.broker_epoch, event.local_broker_epoch, False),
        ("producer epoch", event.producer_epoch, event.local_producer_epoch, False),
        ("leader epoch", event.leader_epoch, event.local_leader_epoch, True),
        ("generation", event.generation, event.local_generation, True),
    ):
        if sent is not None and own is not None and min(sent, own) >= 0:
            yield name, sent, own, must_be_equal


def _a_or_an(request: str) -> str:
    return f"{'an' if request[0] in 'AEIOU' else 'a'} {request}"


def _changes(request: ev.RequestAccepted) -> str:
    """Describe what a wrongly accepted request changed, if the receiver reported that."""
    changes = request.changed
    if changes is None:
        return ""
    shown = [_change(what, before, after) for what, before, after in changes[:MAX_CHANGES_SHOWN]]
    more = [f"{len(changes) - MAX_CHANGES_SHOWN} more changes"] if len(changes) > MAX_CHANGES_SHOWN else []
    return f" The request changed {'; '.join((*shown, *more)) or 'nothing'}."


def _change(what: str, before: list[int] | None, after: list[int] | None) -> str:
    if what == "controller":
        return f"the active controller from {(before or [-1])[0]} to {(after or [-1])[0]}"
    if after is None:
        return f"{what}, which is gone from its metadata"
    was = "" if before is None else f"from {_leader(before)} "
    return f"the leader of {what} {was}to {_leader(after)}"


def _leader(known: list[int]) -> str:
    return f"{'none' if known[0] < 0 else known[0]} (leader epoch {known[1]})"
