"""Checks that a promise is durable before it is sent, and is never withdrawn.

A *promise* is a message on which other nodes rely: a vote, an accepted epoch, an acknowledged offset, or a range of
producer ids. Its event says `what` kind it is, the `promised` value, and the `durable` value that the node's disk had
at that moment.

Votes and the "fetch offset", with which a follower acknowledges records, belong to KRaft. In ZooKeeper's protocol Zab,
a follower or observer (a *learner*) first stores a new leader's epoch as its "accepted epoch". When it has that
leader's history, it stores it as its "current epoch". `compared` counts a check of a rule, and `skip` one that was not
possible.

*DurableBeforePromised.* Example: a learner acknowledges epoch 5 while the fsync of its accepted epoch is still running.
Or it writes 5 as its current epoch before it has synced that leader's history.

*PromiseKept.* Example: a voter votes in epoch 5, becomes a follower, and writes its state file without the vote. Or a
follower truncates records that it has fetched from the leader of its current epoch. `VoteOncePerEpoch`,
`MonotonicEpoch` and `ZkMonotonicEpoch` report the later damage.

*PromiseKept.* A node whose disk was wiped has promised nothing. Its last promise is counted as not checked.
"""

from types import MappingProxyType
from typing import Any, NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import NO_DETAILS, Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MESSAGES_AND_FILES, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

DURABLE = Rule(
    "DurableBeforePromised",
    "A node syncs a vote, epoch, snapshot or log entry before it acknowledges or uses it.",
    "Raft, Zab",
    assumes=(),
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)
KEPT = Rule(
    "PromiseKept",
    "No vote, accepted epoch or acknowledgement is withdrawn, and no producer id is given out twice.",
    "Raft, Zab, KIP-730",
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)

_PRODUCER_IDS = ("producer id", "producer id block")


class _Vote(NamedTuple):
    """A vote in the metadata quorum, with the index of the event that showed it."""

    epoch: int
    candidate: int
    event: int


class Promises(BaseChecker):
    """Checks that votes, epochs, acknowledgements and producer ids are durable when sent, and never withdrawn.

    Takes constant time for each event, except for producer ids.
    """

    name = "promises"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (DURABLE, KEPT)
    due = MappingProxyType({DURABLE: ev.Promise | ev.ControllerClaimed})
    views = (View.WHOLE,)
    needs = frozenset({ev.Promise.F})
    consumes = frozenset({"raft-append", "node-started"})  # through the timeline

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: voter -> its last vote
        self._votes: dict[int | None, _Vote] = {}
        #: ZooKeeper server -> its last promise of an accepted epoch
        self._accepted: dict[int | None, ev.Promise] = {}
        #: kind of promise -> all such promises so far; each has a range [first, end) of ids
        self._producer_ids: dict[str, list[ev.Promise]] = {what: [] for what in _PRODUCER_IDS}

    def is_due(self, event: Event) -> bool:
        """A migration can be rolled back before the quorum has elected anyone."""
        return isinstance(event, ev.Promise) or not self.header.controllers or event.node in self.header.controllers

    @handles()
    def _on_zookeeper_state(self, event: ev.ZkState) -> None:
        if event.node in self._accepted:  # a poll of a real server lacks that epoch
            self._check_accepted(event, event.accepted_epoch, "has accepted only epoch")

    @handles()
    def _on_disk_lost(self, event: ev.DiskLost) -> None:
        # The key names the lost file. These two hold the KRaft vote and ZooKeeper's accepted epoch.
        promises = self._votes, self._accepted
        is_forgotten = event.key in ("quorum-state", "zookeeper-accepted-epoch") and any(
            event.node in promise for promise in promises
        )
        if is_forgotten and self.is_exempt_in_advance([KEPT], exemptions.wiped_promise(event), event):
            for kept in promises:
                kept.pop(event.node, None)

    @handles()
    def _on_promise(self, event: ev.Promise) -> None:
        what, promised = event.what, event.promised
        if what in _PRODUCER_IDS:
            self._on_producer_ids(event, what, *promised)
            return
        durable = event.durable
        self.compared(DURABLE)
        # A vote must be on disk exactly. An epoch or an offset is also covered by a later one.
        is_durable = durable == promised if what == "vote" else durable >= promised
        # A follower repeats its promise with each fetch, which would crowd out the other violations of this rule.
        if not is_durable and self.is_new(event.node, what, str(promised), str(durable)):
            details = Details(metadata_offsets=(promised,)) if what == "fetch offset" else NO_DETAILS
            self._report_not_durable(event, f"promised the {what} {promised}", durable, details)
        if what == "current epoch":
            self._check_accepted(event, promised, "acknowledged the leader of epoch")
        elif what == "accepted epoch":
            # A newly accepted epoch must be strictly above the last one.
            self._check_accepted(event, promised - 1, "accepted a leader again, as if it had accepted only epoch")
            self._accepted[event.node] = event

    @handles()
    def _on_raft_state(self, event: ev.RaftState) -> None:
        """Check that a KRaft node's new epoch and vote are on disk, and that it keeps its vote within an epoch."""
        if event.durable is None:
            return
        state, epoch = event.state, event.leader_epoch
        durable_epoch, durable_vote = event.durable
        # A leader or a candidate has voted for itself.
        vote = event.node if state in ("leader", "candidate") else event.voted
        self.compared(DURABLE)
        if durable_epoch < epoch or (durable_epoch == epoch and vote not in (None, durable_vote)):
            self._report_not_durable(
                event, f"became {state} with the epoch and vote {[epoch, vote]}", [durable_epoch, durable_vote]
            )
        given = self._votes.get(event.node)
        # A former leader needs no vote in memory: it remains the leader of its epoch.
        kept = event.node if event.leader == event.node or durable_vote == event.node else vote
        if given is not None and given.epoch == epoch:
            self.compared(KEPT)
            if given.candidate != kept:
                self._report_withdrawn(
                    event,
                    f"became {state} in epoch {epoch} without its vote for {given.candidate} in that epoch",
                    given.event,
                )
        if vote is not None:
            self._votes[event.node] = _Vote(epoch, vote, event.index)

    @handles()
    def _on_truncation(self, event: ev.RaftTruncate) -> None:
        """Check that a KRaft follower keeps the records that it has fetched in its current epoch."""
        # The last change of the log since the node's process started.
        append = self.state.timeline.last_of_process(event.index, ev.RaftAppend, ev.RaftTruncate, node=event.node)
        end_offset = event.end_offset
        self.compared(KEPT)
        if (
            isinstance(append, ev.RaftAppend)
            and append.leader_epoch == event.leader_epoch
            and end_offset < append.end_offset
        ):
            self._report_withdrawn(
                event,
                f"truncated its metadata log to offset {end_offset}, although it had acknowledged offset "
                f"{append.end_offset} to the leader of its epoch",
                append.index,
            )

    def _check_accepted(self, event: Event, epoch: int, did: str) -> None:
        """Report a ZooKeeper server whose `epoch` is below the last that it accepted. `did` is for the message."""
        promise = self._accepted.get(event.node)
        if promise is None:
            return
        self.compared(KEPT)
        if epoch < promise.promised:
            self._report_withdrawn(
                event, f"{did} {epoch}, although it had accepted epoch {promise.promised}", promise.index
            )

    def _on_producer_ids(self, event: ev.Promise, what: str, first: int, end: int) -> None:
        self.compared(KEPT)
        for other in self._producer_ids[what]:
            other_first, other_end = other.promised
            if first < other_end and other_first < end:
                self._report_withdrawn(
                    event, f"used the {what} [{first}, {end}), which overlaps one of node {other.node}", other.index
                )
                break
        self._producer_ids[what].append(event)

    def _report_not_durable(self, event: Event, did: str, durable: Any, details: Details = NO_DETAILS) -> None:
        self.report(
            DURABLE,
            f"At {seconds(event.time_us)} node {event.node} {did}, but its disk had only {durable}. A power "
            "loss now would break the promise.",
            event,
            details=details,
        )

    def _report_withdrawn(self, event: Event, did: str, promise_index: int) -> None:
        self.report(
            KEPT,
            f"At {seconds(event.time_us)} node {event.node} {did} (event {promise_index}).",
            event,
            (promise_index,),
        )
