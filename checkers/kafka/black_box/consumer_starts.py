"""Finds where the consumers of a real cluster have begun to read a partition. That shows the offset they fetched."""

from collections import Counter
from collections.abc import Iterator

from fencepost.checkers.core.observations import is_read_committed, polls_of
from fencepost.checkers.kafka.black_box.written_values import OffsetPlace, Read
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.header import Header


class ConsumerStarts:
    """A consumer that reports its rebalances starts after each assignment. Any other starts where it goes back."""

    def __init__(self, header: Header) -> None:
        self._clients = header.clients
        self._reports_rebalances = header.offers(ev.ConsumerRebalanced.F)
        #: By client: the assignments since which it has returned nothing, and its first operation as a consumer.
        self._assigned: dict[tuple[int, OffsetPlace], Event] = {}
        self._first: dict[int, Event] = {}
        #: By client: the last offset that it has returned, and the invocation of that poll.
        self._returned: dict[tuple[int, OffsetPlace], tuple[int, Event]] = {}
        #: By partition, the highest position of any consumer.
        self._ends = Counter[str]()

    def rebalanced(self, event: ev.ConsumerRebalanced) -> None:
        """Take note of a callback."""
        for place in (OffsetPlace(event.key, partition) for partition in event.partitions):
            self._assigned.pop((event.node, place), None)
            if event.how == "assigned":
                self._assigned[event.node, place] = event

    def starts_in(self, invocation: Event, event: ev.Poll | ev.Txn | ev.Subscribe) -> Iterator[Read]:
        """Yield each first record after an offset fetch. It must get each event of these operations."""
        if not self._clients:
            return
        client = self._clients[event.process % len(self._clients)]
        self._first.setdefault(client, invocation)
        if isinstance(event, ev.Subscribe) or event.type == INVOKE:
            return
        # Only a worker's transaction has one poll, so that no rebalance can have come after it.
        is_one_poll = isinstance(event, ev.Poll) or event.transform
        self._ends |= Counter(event.advanced if isinstance(event, ev.Poll) else ())
        for poll in polls_of(event):
            self._ends |= Counter({partition: records[-1][0] + 1 for partition, records in poll.items() if records})
            for partition, records in poll.items():
                place = OffsetPlace(event.group or "", partition)
                if records and (since := self._since(client, place, records[0][0])) is not None and is_one_poll:
                    start = Read(place, records[0][0], since, event, is_read_committed(event), is_start=True)
                    yield start._replace(polled_end=self._ends[partition])
                if records:
                    self._returned[client, place] = records[-1][0], invocation

    def _since(self, client: int, place: OffsetPlace, first: int) -> Event | None:
        """Return an event before the consumer fetched the group's offset, or None if it has only gone on."""
        if self._reports_rebalances:
            return self._assigned.pop((client, place), None)
        last, poll = self._returned.get((client, place), (first, self._first[client]))
        return poll if first <= last else None
