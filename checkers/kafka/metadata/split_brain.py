"""Checks that a deposed controller commits nothing new beside its successor (NoSplitBrain).

*NoSplitBrain.* Example: voter 103 has missed two changes of the voters, and a majority of the old ones elects it in
epoch 3. Leader 102 of epoch 2 keeps a majority of the new ones. Each epoch has one controller, but both commit.

*NoSplitBrain.* A write begins when the quorum's leader appends it, or when ZooKeeper orders it. A deposed leader may
still commit what it had appended before its successor committed. In a migration, each side has its own epochs.

*NoSplitBrain.* It is a loss by design if a voter of a static quorum has forgotten the later epoch with its disk.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MESSAGES_AND_FILES, ZK, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.policy.causes import NO_CAUSE, WIPED_DISK, Cause
from fencepost.checkers.state.quorum_log import QUORUM_STATE
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

NO_SPLIT_BRAIN = Rule(
    "NoSplitBrain",
    "No controller commits a write that it began after a controller of a later epoch had committed.",
    "KIP-595",
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)
_DEMAND = "With a single controller, an older epoch commits nothing new."


class SplitBrain(BaseChecker):
    """Compares each commit of a controller with the commits of later epochs."""

    name = "split-brain"
    claim = ClaimKind.SINGLE_CONTROLLER
    rules = (NO_SPLIT_BRAIN,)
    due = MappingProxyType({NO_SPLIT_BRAIN: ev.MetadataWrite})
    views = (View.QUORUM, View.ZOOKEEPER)
    needs = frozenset({"controller-claimed"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._is_on_zookeeper = header.mode == ZK
        #: The first commit of the quorum's latest epoch that has one.
        self._newest: ev.RaftHighWatermark | None = None
        #: (voter, epoch) -> its first append after a commit of a later epoch, and that commit
        self._late: dict[tuple[int, int], tuple[ev.RaftAppend, ev.RaftHighWatermark]] = {}
        #: controller epoch -> its first and its last write in ZooKeeper's order
        self._writes: dict[int, tuple[ev.MetadataWrite, ev.MetadataWrite]] = {}

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.MetadataWrite) and event.base_offset >= 0

    # --- the quorum -------------------------------------------------------------------------------------------------

    @handles()
    def _on_append(self, append: ev.RaftAppend) -> None:
        if self._newest is not None and append.leader_epoch < self._newest.leader_epoch:
            self._late.setdefault((append.node, append.leader_epoch), (append, self._newest))

    @handles()
    def _check_commit(self, commit: ev.RaftHighWatermark) -> None:
        if commit.state != "leader" or self._is_on_zookeeper:
            return
        self.compared(NO_SPLIT_BRAIN)
        node, epoch = commit.node, commit.leader_epoch
        if self._newest is None or epoch > self._newest.leader_epoch:
            self._newest = commit
        if (late := self._late.get((node, epoch))) is None:
            return
        append, other = late
        if commit.high_watermark > append.base_offset and self.is_new(node, epoch):
            message = (
                f"At {seconds(commit.time_us)} leader {node} of epoch {epoch} committed offset {append.base_offset}. "
                f"It had appended that at {seconds(append.time_us)}, after leader {other.node} of epoch "
                f"{other.leader_epoch} had committed at {seconds(other.time_us)}. {_DEMAND}"
            )
            self.report(NO_SPLIT_BRAIN, message, commit, (other.index, append.index), cause=self._cause(commit))

    def _cause(self, commit: ev.RaftHighWatermark) -> Cause:
        """Return the wiped disk with which a follower of this leader has forgotten a later epoch, if there is one."""
        timeline = self.state.timeline
        if self.state.voters.can_change:  # With a new disk, it is another voter.
            return NO_CAUSE
        for lost in timeline.earlier(commit.index, ev.DiskLost):
            before, now = (timeline.last(event.index, ev.RaftState, node=lost.node) for event in (lost, commit))
            is_wipe = lost.wiped and lost.key == QUORUM_STATE
            if is_wipe and before and now and now.leader_epoch == commit.leader_epoch < before.leader_epoch:
                why = f"Voter {lost.node} had forgotten epoch {before.leader_epoch} with its disk"
                return Cause(WIPED_DISK, why, (lost.index,))
        return NO_CAUSE

    # --- ZooKeeper --------------------------------------------------------------------------------------------------

    @handles()
    def _check_write(self, write: ev.MetadataWrite) -> None:
        """Compare in both directions, because either response may be the first to arrive."""
        # Without its response, a write has no known place. NoStaleAuthority checks it at the commit.
        if not self._is_on_zookeeper or write.base_offset < 0:
            return
        self.compared(NO_SPLIT_BRAIN)
        epoch = write.controller_epoch
        own = sorted((*self._writes.get(epoch, ()), write), key=lambda appended: appended.base_offset)
        self._writes[epoch] = own[0], own[-1]
        for other_epoch, (first, last) in self._writes.items():
            deposed, successor = (write, first) if epoch < other_epoch else (last, write)
            is_late = other_epoch != epoch and deposed.base_offset > successor.base_offset
            if is_late and self.is_new(deposed.node, deposed.controller_epoch):
                message = (
                    f"ZooKeeper committed a write of controller {deposed.node} in epoch {deposed.controller_epoch}, "
                    f"reported at {seconds(deposed.time_us)}, after one of controller {successor.node} in epoch "
                    f"{successor.controller_epoch}. {_DEMAND}"
                )
                self.report(NO_SPLIT_BRAIN, message, write, (deposed.index, successor.index), deposed.node)
