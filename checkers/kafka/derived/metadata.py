"""MetadataMatchesRecords: what nodes keep of the metadata equals a replay of the committed records or znodes.

A node reports its state as rows, such as "topic/orders" with its id. `MetadataReplay` builds the same rows from the
committed records, and lists each change of a row. `compare` reports the rows that differ. A *branch* is one line of the
metadata log; there are several only if a quorum has lost its disks.

*MetadataMatchesRecords.* Example: every image keeps the settings of a deleted topic, and a new topic of that name
inherits them. `StateMachineDeterminism` misses that, because it compares nodes with each other.

*MetadataMatchesRecords.* A KRaft image is compared at its offset: when a controller becomes active or resigns, when a
broker begins to serve, and when the process or the run ends. A snapshot and its voters are compared when the node has
written or downloaded it, and when it starts from it.

*MetadataMatchesRecords.* After a quorum has forgotten records, each image is compared with the records that its node
has applied. A broker that has mixed old and new records is counted as not checked, until it reloads its image.
So are snapshots.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.derived.metadata_replay import MetadataReplay, replay_branch
from fencepost.checkers.kafka.derived.rows import RowChecker, Rows
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header

METADATA = Rule(
    "MetadataMatchesRecords",
    "Images, metadata caches, ACLs and controller contexts equal a replay of the committed records or znodes.",
    "KIP-631",
    layer=Layer.METADATA,
)


class Images(RowChecker):
    """Checks that each KRaft metadata image equals a replay of the committed records.

    Each report costs time in proportion to its rows.
    """

    name = "derived-images"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (METADATA,)
    due = MappingProxyType({METADATA: ev.ControllerRenounced | ev.QuietEnd})
    views = (View.QUORUM,)

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.mode != "zk"

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._replay = MetadataReplay(on_zookeeper=False)
        #: The end of the last batch that any node has applied, and of the last one whose records the history has.
        self._applied_end = self._replayed_end = 0
        #: The images of brokers that are ahead of every controller. Only controllers report records.
        self._waiting: list[ev.DerivedState] = []

    @property
    def is_applicable(self) -> bool:
        """Whether the quorum has had a controller, and the history has the needed observations.

        A migration can end before its quorum has had a controller. No node has an image then.
        """
        return bool(self.state.timeline.all(ev.ControllerClaimed)) and super().is_applicable

    def finish(self) -> Result:
        for _ in self._waiting:
            self.skip(METADATA, NOT_OBSERVED)
        return super().finish()

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if event.end_offset > self._applied_end:
            self._applied_end = event.end_offset
        if self.state.metadata.new_records and not self.state.branches.may_have_forgotten:
            self._replayed_end = event.end_offset
            self._replay.take(event, self.state.metadata)
            waiting, self._waiting = self._waiting, []
            for report in waiting:
                self._on_report(report)

    @handles()
    def _on_report(self, event: ev.DerivedState) -> None:
        if event.what not in ("image", "snapshot"):
            return
        if self.state.branches.may_have_forgotten:
            self._check_on_branch(event)
        elif self._can_replay(event.offset):
            expected = self._replay.at(event.offset) | (self._voters_at(event) if event.what == "snapshot" else {})
            self.compare(METADATA, event, event.rows, expected, f"a replay of the records below offset {event.offset}")
        else:
            self._waiting.append(event)

    @handles()
    def _on_snapshot(self, event: ev.RaftSnapshotCreated) -> None:
        # The release that added this observation also began to record the contents of snapshots.
        if not self.header.offers(ev.ForwardAnswered.F):
            self.skip(METADATA, NOT_OBSERVED)

    def _voters_at(self, snapshot: ev.DerivedState) -> Rows:
        records = (
            commit for commit in self.state.timeline.all(ev.RaftVotersCommitted) if commit.offset < snapshot.offset
        )
        last = max(records, key=lambda record: record.offset, default=None)
        return {} if last is None else {f"voter/{node}": named for node, *named in last.voters}

    def _check_on_branch(self, event: ev.DerivedState) -> None:
        """Compare a node's image with a replay of the branch of the metadata log that it has applied.

        A node that is both broker and controller has two images. The report does not say which it is, so it may match
        either.
        """
        branches = self.state.branches.of(event.node)
        is_placed = branches is not None and event.what != "snapshot"
        if not is_placed and self.is_exempt_in_advance(
            [METADATA], exemptions.forgotten_metadata(self.state), event, METADATA_LOG
        ):
            return
        replays = [replay_branch(branch) for branch in branches or self.state.branches.all()]
        if event.rows in replays:
            self.compared(METADATA)
        else:
            source = "a replay of the records that it has applied"
            self.compare(METADATA, event, event.rows, replays[0], source, is_on_one_branch=True)

    def _can_replay(self, next_offset: int) -> bool:
        """Whether the replay has all records that an image at this offset can contain."""
        return min(next_offset, self._applied_end) <= self._replayed_end
