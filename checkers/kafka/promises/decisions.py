"""DecidedBeforeUsed: a node acts on a decision only after a majority has made it.

*DecidedBeforeUsed.* A leader that miscounts is found even if no second leader follows. The rule covers these cases:

- A leader of the quorum has the votes of a majority. A ZooKeeper leader has a majority in its epoch.
- A ZooKeeper transaction is applied only after a majority has logged it.
- A broker gets a partition epoch, a block of producer ids and, in ZooKeeper mode, a leader epoch only after its commit.
  A KRaft broker reads leader epochs from the log, which `MetadataLogMatching` checks.
- A group's member gets an epoch or an assignment only after its commit in `__consumer_offsets`.

*DecidedBeforeUsed.* If a quorum has forgotten records of a topic, a broker may have applied the old and the new ones.
An epoch that all of them together can explain is counted as not checked.
"""

from collections import defaultdict
from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MESSAGES_AND_FILES, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

DECIDED = Rule(
    "DecidedBeforeUsed",
    "A leadership, transaction, epoch or producer id is used only after a majority has agreed.",
    "Raft, Zab",
    kind=MECHANISM,
    layer=Layer.COORDINATORS,
    evidence=MESSAGES_AND_FILES,
)


class Decisions(BaseChecker):
    """Checks that a node acts on a decision only after a majority has made it.

    Takes constant time for each event and record.
    """

    name = "decisions"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (DECIDED,)
    due = MappingProxyType({DECIDED: ev.ControllerClaimed})
    needs = frozenset({ev.Promise.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """Whether the history can have `promise` events.

        Older histories have no promises of ZooKeeper servers, whose majorities would seem to be missing.
        """
        return header.offers(ev.Promise.F)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The size of the ensemble by the file of its last leader, and in a procedure by that of each server.
        self._servers = len(header.zookeepers)
        self._sizes: dict[int, int] = {}
        #: The nodes that have agreed: to (epoch, candidate); to a ZooKeeper epoch; to a zxid that is not applied yet.
        self._votes: dict[tuple[int, int | None], set[int | None]] = {}
        self._epochs: dict[int, set[int | None]] = {}
        self._logged: dict[int, set[int | None]] = defaultdict(set)
        self._applied_zxid = 0
        self._next_producer_id = 0

    @handles()
    def _on_file(self, event: ev.NodeConfigured) -> None:
        self._sizes[event.node] = len(event.voters)

    @handles()
    def _on_append(self, event: ev.ZkAppend) -> None:
        for zxid, _, _, _, _ in event.entries:
            if zxid > self._applied_zxid:
                self._logged[zxid].add(event.node)

    @handles()
    def _on_metadata(self, event: ev.MetadataApplied) -> None:
        for _, kind, fields in self.state.metadata.new_records:
            if kind == "ProducerIdsRecord":
                self._next_producer_id = max(self._next_producer_id, fields["next_producer_id"])

    @handles()
    def _on_vote(self, event: ev.RaftVoteGranted) -> None:
        self._votes.setdefault((event.leader_epoch, event.candidate), set()).add(event.node)

    @handles()
    def _on_isr(self, event: ev.IsrChanged) -> None:
        if event.why == "answer":  # the response to the leader's own proposal
            self._check_committed(event, "partition_epoch", event.partition_epoch)

    @handles()
    def _on_role(self, event: ev.LeaderStart | ev.FollowerStart) -> None:
        if self._servers and not self.state.metadata.is_migrated:
            self._check_committed(event, "leader_epoch", event.leader_epoch)

    @handles()
    def _on_state(self, event: ev.RaftState | ev.ZkState) -> None:
        if isinstance(event, ev.RaftState) and event.state == "leader":
            epoch, voters = event.leader_epoch, self.state.voters.of(event.node)
            # A candidate that restarts during its election has voted for itself, but may not have recorded that.
            agreed = {event.node, *self._votes.get((epoch, event.node), ())}.intersection(voters)
            self._check_majority(event, f"became the leader of epoch {epoch}", agreed, len(voters))
        elif isinstance(event, ev.ZkState) and event.state == "leading" and not self.header.is_tapped:
            # Whole Kafka's evidence has no promises of ZooKeeper servers.
            epoch, self._servers = event.current_epoch, self._sizes.get(event.node, self._servers)
            self._check_majority(event, f"began to lead epoch {epoch}", self._epochs.get(epoch, set()), self._servers)

    @handles()
    def _on_apply(self, event: ev.ZkApply) -> None:
        """Check that a majority of the ZooKeeper servers has logged a transaction before it is applied.

        The transactions of earlier epochs are committed with the new leader, possibly in a snapshot.
        """
        zxid = event.zxid
        if zxid <= self._applied_zxid:
            return
        self._applied_zxid = zxid
        if zxid >> 32 == event.current_epoch:  # the upper half of a zxid is its epoch
            agreed = self._logged.pop(zxid, ())
            if 2 * len(agreed) > self._servers:  # For speed, a check that passes gets no words.
                self.compared(DECIDED)
            else:
                self._check_majority(event, f"applied zxid {zxid:#x}", set(agreed), self._servers)

    @handles()
    def _on_promise(self, event: ev.Promise) -> None:
        """Note a ZooKeeper server's acknowledgement of an epoch, or check a range of producer ids that a node uses."""
        what, promised = event.what, event.promised
        if what == "current epoch":
            self._epochs.setdefault(promised, set()).add(event.node)
        elif what.startswith("producer id"):
            self.compared(DECIDED)
            _, end_id = promised
            if end_id > self._next_producer_id:
                self._report(
                    event,
                    f"used producer ids up to {end_id}, but only those below {self._next_producer_id} are "
                    "allocated in the committed metadata",
                )

    def _check_committed(self, event: ev.ReplicaEvent, field: str, epoch: int) -> None:
        state = self.state.metadata.partitions.get(identity(event.key, event.topic_id))
        if state is None:
            return
        self.compared(DECIDED)
        forgotten = exemptions.forgotten_epoch(self.state, event, field, epoch)
        if epoch > getattr(state, field) and not self.is_exempt(DECIDED, forgotten, event):
            self._report(
                event,
                f"used the {field.replace('_', ' ')} {epoch} of {event.key}, but only {getattr(state, field)} "
                "is committed",
                self.state.last_committed(event.key, event.index),
            )

    def _check_majority(self, event: Event, did: str, agreed: set[Any], members: int) -> None:
        self.compared(DECIDED)
        if 2 * len(agreed) <= members:
            self._report(event, f"{did}, but only {sorted(agreed)} of {members} members had agreed")

    def _report(self, event: Event, did: str, against: Event | None = None) -> None:
        self.report(DECIDED, f"At {seconds(event.time_us)} node {event.node} {did}.", event, against=against)
