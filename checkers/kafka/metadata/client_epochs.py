"""Checks fencing in general for the epochs that clients bring: producer epochs and generations.

The checker keeps the newest epoch that each node has seen in each `Scope`, which is a kind of epoch and its
subject, such as (producer epoch, "producer 7"). A seen epoch `fences` the older ones, and a write with such an epoch is
reported.

*NoStaleAuthority.* Whatever request caused it, a leader must not append a batch or a marker with an older producer
epoch than its own log has, or a marker with an older coordinator epoch. A transaction coordinator must not add to a
transaction, end it or raise the epoch for an older producer epoch than it has given out. Nor may a group's coordinator
store offsets or an assignment of an older generation than it has given out. These comparisons begin again when the node
rebuilds that state from its log; other rules check the rebuilt state. In the consumer protocol an old member epoch
stays valid for the partitions that the member has kept (KIP-1251), so the rules of that protocol check its commits.

*NoStaleAuthority.* Real servers do not show when they forget a producer. So the first append after
`producer.id.expiration.ms` is not compared, unless its transaction was open.
"""

from collections import defaultdict
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.metadata.stale_authority import STALE_AUTHORITY, stale_change
from fencepost.checkers.kafka.offsets.batches import has_changed_in_batch
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.seen_epochs import EpochKind, Scope, SeenEpoch

#: The newest epochs in one replica's log, or in one coordinator's group.
type _Epochs = dict[Scope, SeenEpoch]
#: The default of `producer.id.expiration.ms`.
_EXPIRATION_MS = 86_400_000


class ClientEpochs(BaseChecker):
    """Checks that no node accepts a write with a stale producer epoch or generation.

    Compares each write with the epochs that the history shows its node to have.
    """

    name = "client-epochs"
    claim = ClaimKind.EPOCH_FENCING
    rules = (STALE_AUTHORITY,)
    due = MappingProxyType({STALE_AUTHORITY: ev.GroupAssignment})
    views = (View.WHOLE,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: by node, partition and topic id
        self._logs: dict[tuple[int, str, str], _Epochs] = defaultdict(dict)
        #: The producer's last append, by node, partition, topic id and producer id
        self._last: dict[tuple[int, str, str, int], ev.LogAppend] = {}
        #: A leader's append, by partition, topic id, producer id, leader epoch and offset. Copies keep its time.
        self._originals: dict[tuple[str, str, int, int, int], ev.LogAppend] = {}
        self._expiration_us = int(header.properties.get("producer.id.expiration.ms", _EXPIRATION_MS)) * 1_000
        #: by node, then by group and coordinator epoch
        self._groups: dict[int, dict[tuple[str, int], _Epochs]] = defaultdict(dict)
        #: by node: the producer epochs that it has given out as a transaction coordinator
        self._given: dict[int, _Epochs] = defaultdict(dict)
        #: by transactional id: its producer ids. It gets another whenever its epochs are used up.
        self._producer_ids: dict[str, list[int]] = defaultdict(list)
        #: (a sender's producer id and epoch, the epoch that it got in their place)
        self._successions: set[tuple[int, int, int]] = set()

    # --- producers --------------------------------------------------------------------------------------------------

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        if event.producer is None:
            return
        producer, producer_epoch, _ = event.producer
        written = {EpochKind.PRODUCER: producer_epoch}
        if event.marker is not None:
            _, written[EpochKind.COORDINATOR] = event.marker  # (COMMIT or ABORT, coordinator epoch)
        known = self._logs[event.node, event.key, event.topic_id]
        may_have_expired = self.header.is_tapped and self._follows_expiration(event, producer)
        if may_have_expired:
            _forget(known, producer)
            self.skip(STALE_AUTHORITY, NOT_OBSERVED)
        for kind, epoch in written.items():
            scope = _of_producer(kind, producer)
            if event.role == "leader" and not may_have_expired:  # a follower copies what its leader has accepted
                self._compare(event, known, scope, epoch)
            known[scope] = SeenEpoch(epoch, event.index)

    def _follows_expiration(self, event: ev.LogAppend, producer: int) -> bool:
        """Note an append, and return whether its replica may have forgotten the producer since the last one."""
        own = event.node, event.key, event.topic_id, producer
        last = self._last.get(own)
        place = event.key, event.topic_id, producer, event.leader_epoch, event.base_offset
        self._last[own] = self._originals.setdefault(place, event)
        if last is None or (last.transactional and last.marker is None):
            return False
        return self.state.clocks.longest_age_us(last, event) >= self._expiration_us

    @handles()
    def _on_rebuilt(self, event: ev.LogOpened | ev.LogTruncate | ev.LogReset) -> None:
        self._logs.pop((event.node, event.key, event.topic_id), None)

    @handles()
    def _on_expired(self, event: ev.ProducersExpired) -> None:
        known = self._logs[event.node, event.key, event.topic_id]
        for producer in event.producer_ids:
            _forget(known, producer)

    # --- transactions -----------------------------------------------------------------------------------------------

    @handles()
    def _on_given(self, event: ev.TxnResponse) -> None:
        """Note the epoch in a successful response to InitProducerId or EndTxn."""
        if event.error is None and (request := self.state.exchanges.answered).api not in ("add", "verify"):
            producer, producer_epoch = event.producer
            asked_id, asked_epoch = request.producer
            self._successions.add((asked_id, asked_epoch, producer_epoch))
            self._given[event.node][_of_producer(EpochKind.PRODUCER, producer)] = SeenEpoch(producer_epoch, event.index)

    @handles()
    def _on_transaction_state(self, event: ev.TxnStateWritten) -> None:
        if event.producer_id not in (producer_ids := self._producer_ids[event.key]):
            producer_ids.append(event.producer_id)
        if event.why == "expired":  # Any of its producers may now start over, with a new producer id (KIP-360).
            for producer in producer_ids:
                self._given[event.node].pop(_of_producer(EpochKind.PRODUCER, producer), None)
        request = self.state.exchanges.handled_at(ev.TxnRequest, event)
        if request is None or event.why not in ("add", "end", "bump"):
            return
        producer, producer_epoch = request.producer
        # A retry gets the epoch that its first attempt got (KIP-360).
        if event.why != "bump" or (producer, producer_epoch, event.producer_epoch) not in self._successions:
            self._compare(event, self._given[event.node], _of_producer(EpochKind.PRODUCER, producer), producer_epoch)

    @handles()
    def _on_transactions_loaded(self, event: ev.TxnCoordinatorLoaded) -> None:
        self._given.pop(event.node, None)

    # --- groups -----------------------------------------------------------------------------------------------------

    @handles()
    def _on_generation(self, event: ev.GroupGeneration) -> None:
        self._group(event)[EpochKind.GENERATION, event.key] = SeenEpoch(event.generation, event.index)

    @handles()
    def _on_stored(self, event: ev.GroupAssignment | ev.OffsetsAccepted) -> None:
        if isinstance(event, ev.OffsetsAccepted) and has_changed_in_batch(self.state, event):
            self.skip(STALE_AUTHORITY, NOT_OBSERVED)
        elif isinstance(event, ev.GroupAssignment) or event.protocol is None:  # a classic group
            self._compare(event, self._group(event), (EpochKind.GENERATION, event.key), event.generation)

    @handles()
    def _on_changed(self, event: ev.ConsumerGroupChanged) -> None:
        """Forget the generation of a group that uses the consumer protocol.

        If the group becomes classic again, its generations go on from its epoch.
        """
        self._group(event).pop((EpochKind.GENERATION, event.key), None)

    @handles()
    def _on_tombstone(self, event: ev.Tombstone) -> None:
        if event.of is None:  # the group itself is deleted, and not one of its offsets
            self._group(event).clear()

    @handles()
    def _on_loaded(self, event: ev.CoordinatorLoaded) -> None:
        """Forget the epochs that a coordinator knew, when it loads its groups.

        A restarted coordinator can load its groups again in the same epoch.
        """
        for (_, coordinator_epoch), known in self._groups[event.node].items():
            if coordinator_epoch == event.coordinator_epoch:
                known.clear()

    def _group(self, event: ev.GroupEvent | ev.OffsetsAccepted) -> _Epochs:
        return self._groups[event.node].setdefault((event.key, event.coordinator_epoch), {})

    def _compare(self, event: ev.Observation, known: _Epochs, scope: Scope, epoch: int) -> None:
        self.compared(STALE_AUTHORITY)
        seen = known.get(scope)
        if seen is not None and seen.fences(epoch) and self.is_new(event.node, scope, seen):
            self.report(STALE_AUTHORITY, stale_change(event, scope, epoch, seen), event, seen.events)


def _forget(known: _Epochs, producer: int) -> None:
    for kind in (EpochKind.PRODUCER, EpochKind.COORDINATOR):
        known.pop(_of_producer(kind, producer), None)


def _of_producer(kind: EpochKind, producer: int) -> Scope:
    return kind, f"producer {producer}"
