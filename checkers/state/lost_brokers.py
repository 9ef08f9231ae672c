"""Says whether a controller may take a broker for lost, although the committed metadata has it as usable."""

from collections.abc import Iterable
from itertools import takewhile

from fencepost.checkers.state.event_index import NOW, EventIndex
from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.histories import vocabulary as ev
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import Header


def is_full_batch(header: Header, batch: ev.MetadataApplied) -> bool:
    """Whether a KRaft controller may have written the rest of its decision in a further batch."""
    return len(batch.records) >= int(header.properties.get("fencepost.controller.max.records.per.batch", 10_000))


class LostBrokers:
    """Looks up the losses of brokers for the change of a partition that `commit` has."""

    def __init__(
        self, header: Header, events: EventIndex, view: MetadataView, commit: ev.MetadataApplied, partition: str
    ) -> None:
        self._header, self._events, self._view = header, events, view
        self._commit, self._partition = commit, partition

    def is_lost_in_later_batch(self, broker: int) -> bool:
        """Whether the broker's own record did not fit into a KRaft batch. The next one may never be committed."""
        if not is_full_batch(self._header, self._commit):
            return False
        place = self._commit.end_offset, self._commit.leader_epoch
        writes = self._events.all(ev.MetadataWrite)
        moments = [
            (write.node, write.time_us) for write in writes if (write.end_offset, write.controller_epoch) == place
        ]
        records = (record for write in writes if (write.node, write.time_us) in moments for record in write.records)
        return any(fields.get("broker_id") == broker for _, fields in records)

    def was_lost(self, broker: int, shutdowns: Iterable[ev.ControllerRequest], as_leader: bool = False) -> bool:
        """Whether a ZooKeeper-mode controller can have learned of a loss of the broker since it joined this ISR.

        shutdowns: the requests for a controlled shutdown that count.
        as_leader: since it was elected instead.
        """
        now, view, events = self._commit.index, self._view, self._events
        faults = (fault for fault in events.all(ev.Injected) if fault.error is None and broker in fault.nodes)
        starts = [
            *view.unregistrations.get(broker, ()),
            *(fault.index for fault in faults if has_trait(fault.f, Trait.FAILS_LOG_DIRECTORY)),
            *(request.index for request in shutdowns if request.from_ == broker),
        ]
        start = max((index for index in starts if index <= now), default=None)
        if start is None:
            return False
        back = next((index for index, brokers in view.registered.items() if index > start and broker in brokers), NOW)
        known = next(iter(events.later(back, ev.UpdateAccepted, node=broker)), None)
        earlier = (state for state in reversed(view.states[self._partition]) if state[0] < now)
        held = takewhile(lambda change: broker == change[1].leader if as_leader else broker in change[1].isr, earlier)
        return known is None or known.index > min((index for index, _ in held), default=-1)
