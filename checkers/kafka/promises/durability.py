"""A promise is durable before it is sent, and is never withdrawn.

*DurableBeforePromised.* Example: a learner acknowledges epoch 5 while the fsync of its accepted epoch is still running.

*PromiseKept.* Example: a voter votes in epoch 5, becomes a follower, and writes its state file without the vote. Or a
follower truncates records that it has fetched from the leader of its current epoch. `VoteOncePerEpoch`,
`MonotonicEpoch` and `ZkMonotonicEpoch` report the later damage.

A node whose disk was wiped has promised nothing.
"""

from typing import Any

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

PROMISE = "promise"

DURABLE = Rule(
    "DurableBeforePromised",
    "A node syncs a vote, epoch, snapshot or log entry before it acknowledges or uses it.",
    "Raft, Zab",
    assumes=(),
)
KEPT = Rule(
    "PromiseKept",
    "No vote, accepted epoch or acknowledgement is withdrawn, and no producer id is given out twice.",
    "Raft, Zab, KIP-730",
)

_PRODUCER_IDS = ("producer id", "producer id block")


class Promises(BaseChecker):
    """Constant time for each event, except for producer ids."""

    name = "promises"
    rules = (DURABLE, KEPT)
    views = (View.WHOLE,)
    needs = frozenset({PROMISE})
    consumes = frozenset(
        {PROMISE, "raft-state", "raft-append", "raft-truncate", "zk-state", "disk-lost", "node-started"}
    )

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: voter -> the epoch and the candidate of its last vote, and the event
        self._votes: dict[int | None, tuple[int, int, int]] = {}
        #: voter -> the last append of its current process; ZooKeeper server -> its last promise of an accepted epoch
        self._appends: dict[int | None, Event] = {}
        self._accepted: dict[int | None, Event] = {}
        self._producer_ids: dict[str, list[Event]] = {what: [] for what in _PRODUCER_IDS}

    def feed(self, event: Event) -> None:
        if event.f == "raft-append":
            self._appends[event.node] = event
        elif event.f == PROMISE:
            self._on_promise(event, event.value["what"], event.value["promised"])
        elif event.f == "raft-state":
            if "durable" in event.value:
                self._on_raft_state(event, (event.epochs or {})["leader_epoch"], *event.value["durable"])
        elif event.f == "raft-truncate":
            self._on_truncation(event)
        elif event.f == "zk-state":
            self._check_accepted(event, (event.epochs or {})["accepted_epoch"], "has accepted only epoch")
        elif event.f == "node-started":
            self._appends.pop(event.node, None)
        elif event.value.get("wiped") and event.key in ("quorum-state", "zookeeper-accepted-epoch"):
            self._votes.pop(event.node, None)
            self._accepted.pop(event.node, None)

    def _on_promise(self, event: Event, what: str, promised: Any) -> None:
        if what in _PRODUCER_IDS:
            self._on_producer_ids(event, what, *promised)
            return
        durable = event.value["durable"]
        if durable != promised if what == "vote" else durable < promised:
            self._report_not_durable(event, f"promised the {what} {promised}", durable)
        if what == "current epoch":
            self._check_accepted(event, promised, "acknowledged the leader of epoch")
        elif what == "accepted epoch":
            self._check_accepted(event, promised - 1, "accepted a leader again, as if it had accepted only epoch")
            self._accepted[event.node] = event

    def _on_raft_state(self, event: Event, epoch: int, durable_epoch: int, durable_vote: int | None) -> None:
        state = event.value["state"]
        vote = event.node if state in ("leader", "candidate") else event.value["voted"]
        if durable_epoch < epoch or (durable_epoch == epoch and vote not in (None, durable_vote)):
            self._report_not_durable(
                event, f"became {state} with the epoch and vote {[epoch, vote]}", [durable_epoch, durable_vote]
            )
        given = self._votes.get(event.node)
        # A former leader needs no vote in memory: it remains the leader of its epoch.
        kept = event.node if event.value["leader"] == event.node or durable_vote == event.node else vote
        if given is not None and given[0] == epoch and given[1] != kept:
            self._report_withdrawn(
                event, f"became {state} in epoch {epoch} without its vote for {given[1]} in that epoch", given[2]
            )
        if vote is not None:
            self._votes[event.node] = (epoch, vote, event.index)

    def _on_truncation(self, event: Event) -> None:
        append, end_offset = self._appends.pop(event.node, None), event.value["end_offset"]
        if append is not None and append.epochs == event.epochs and end_offset < append.value["end_offset"]:
            self._report_withdrawn(
                event,
                f"truncated its metadata log to offset {end_offset}, although it had acknowledged offset "
                f"{append.value['end_offset']} to the leader of its epoch",
                append.index,
            )

    def _check_accepted(self, event: Event, epoch: int, did: str) -> None:
        promise = self._accepted.get(event.node)
        if promise is not None and epoch < promise.value["promised"]:
            self._report_withdrawn(
                event, f"{did} {epoch}, although it had accepted epoch {promise.value['promised']}", promise.index
            )

    def _on_producer_ids(self, event: Event, what: str, first: int, end: int) -> None:
        for other in self._producer_ids[what]:
            if first < other.value["promised"][1] and other.value["promised"][0] < end:
                self._report_withdrawn(
                    event, f"used the {what} [{first}, {end}), which overlaps one of node {other.node}", other.index
                )
                break
        self._producer_ids[what].append(event)

    def _report_not_durable(self, event: Event, did: str, durable: Any) -> None:
        self.report(
            DURABLE,
            f"At {seconds(event.time_us)} node {event.node} {did}, but its disk had only {durable}. A power "
            "loss now would break the promise.",
            event,
        )

    def _report_withdrawn(self, event: Event, did: str, promise_index: int) -> None:
        self.report(
            KEPT,
            f"At {seconds(event.time_us)} node {event.node} {did} (event {promise_index}).",
            event,
            (promise_index,),
        )
