"""Checks the replicated log of the simulated ZooKeeper servers.

Examples of violations:

- ZkOneLeaderPerEpoch: servers 1 and 3 both lead epoch 5, or two followers name different leaders of it.
- ZkMonotonicEpoch: server 2 has accepted epoch 5, loses power, and restarts in epoch 4.
- ZkLogMatching: servers 1 and 3 log different transactions as zxid 0x500000003.
- ZkTotalOrder: servers 1 and 2 have both applied zxid 0x500000003, and their trees differ.
- ZkCommittedTxnDurable: a follower acknowledges the leader of epoch 5 before its history is on disk (ZOOKEEPER-3911,
  ZOOKEEPER-4785). Both lose power, and the leader of epoch 6 never gets that history.
- ZkNoIllegalState: a leader asks a server to truncate its log below its snapshot.

*ZkTotalOrder.* The data and versions of a server's znodes equal a replay of the committed transactions up to its zxid.
They are compared at each snapshot, when it begins to serve, and when the process or the run ends.

*ZkCommittedTxnDurable.* A server that begins to serve has applied all that was committed before it looked for a leader.
At the end of the run, a healthy server has applied all that is older than a second.

*ZkOneLeaderPerEpoch*, *ZkLogMatching*, *ZkCommittedTxnDurable.* A wiped disk makes a finding a loss by design only if a
majority can then form without the lost transactions or epoch, and only in the epochs that existed then.
"""

from copy import deepcopy
from dataclasses import dataclass
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, WITH_ZOOKEEPER, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.recovery.liveness import GRACE_US
from fencepost.checkers.kafka.zookeeper.trees import CommittedTrees
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause, majority_can_forget
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

ONE_LEADER = Rule(
    "ZkOneLeaderPerEpoch",
    "At most one ZooKeeper server leads an epoch.",
    "Zab",
    modes=WITH_ZOOKEEPER,
    assumes=(),
    layer=Layer.CONSENSUS,
)
MONOTONIC_EPOCH = Rule(
    "ZkMonotonicEpoch",
    "A server's accepted and current epochs never decrease, even across restarts and power loss.",
    "Zab",
    modes=WITH_ZOOKEEPER,
    assumes=(),
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)
LOG_MATCHING = Rule(
    "ZkLogMatching",
    "In every log, a zxid names the same transaction with the same predecessor.",
    "Zab",
    modes=WITH_ZOOKEEPER,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)
TOTAL_ORDER = Rule(
    "ZkTotalOrder",
    "Servers apply transactions in zxid order, and have equal trees at equal zxids.",
    "Zab",
    modes=WITH_ZOOKEEPER,
    layer=Layer.CONSENSUS,
    refutes=(ClaimKind.METADATA_CONSISTENCY,),
)
DURABLE = Rule(
    "ZkCommittedTxnDurable",
    "Every later leader has each transaction that a server has applied or that an established leader had.",
    "Zab",
    modes=WITH_ZOOKEEPER,
    layer=Layer.CONSENSUS,
    refutes=(ClaimKind.METADATA_CONSISTENCY,),
)
NO_ILLEGAL_STATE = Rule(
    "ZkNoIllegalState",
    "No ZooKeeper server exits because of an impossible state.",
    "Zab",
    modes=WITH_ZOOKEEPER,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)


LOG_FILE = "zookeeper-log"
_EPOCH_FILES = ("zookeeper-accepted-epoch", "zookeeper-current-epoch")


@dataclass(slots=True)
class _Logged:
    """The transaction that a zxid names.

    previous: the zxid before it; None if a snapshot hides that.
    event: the index of the event that showed it.
    """

    digest: str
    previous: int | None
    event: int


class _Log:
    """One server's log.

    entries: (zxid, digest) of transactions after `base_zxid`.
    start: the first one's offset.
    """

    __slots__ = ("base_zxid", "entries", "start")

    def __init__(self) -> None:
        self.base_zxid = 0
        self.start = 0
        self.entries: list[tuple[int, str]] = []

    def truncate(self, end_offset: int) -> None:
        """Remove the entries at and above an offset."""
        del self.entries[max(0, end_offset - self.start) :]

    def delete_before(self, start: int, base_zxid: int) -> None:
        """Remove the entries below an offset."""
        del self.entries[: max(0, start - self.start)]
        self.start = start
        self.base_zxid = base_zxid

    def last_zxid(self) -> int:
        """Return the zxid of the last entry, or that of the snapshot if the log is empty."""
        return self.entries[-1][0] if self.entries else self.base_zxid


class ZooKeeperLog(BaseChecker):
    """Checks that ZooKeeper has one leader per epoch, and that its servers keep and apply the same transactions.

    Memory grows with the number of transactions.
    """

    name = "zookeeper-log"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (ONE_LEADER, MONOTONIC_EPOCH, LOG_MATCHING, TOTAL_ORDER, DURABLE, NO_ILLEGAL_STATE)
    due = MappingProxyType(
        {
            ONE_LEADER: ev.ControllerClaimed,
            LOG_MATCHING: ev.ZkAppend,
            TOTAL_ORDER: ev.ZkApply,
            DURABLE: ev.ZkApply,
            NO_ILLEGAL_STATE: ev.ZkFatal,
        }
    )
    views = (View.ZOOKEEPER,)
    needs = frozenset({"zk-state", "zk-append", "zk-apply"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._logs: dict[int, _Log] = {}
        self._backups: dict[int, _Log] = {}
        #: epoch -> (leader, event)
        self._leaders: dict[int, tuple[int, int]] = {}
        self._newest_epoch = 0
        #: node -> its last report of its epochs
        self._epochs: dict[int, ev.ZkState] = {}
        #: node -> (the last epoch in which it led or followed, event)
        self._established: dict[int, tuple[int, int]] = {}
        #: By zxid.
        self._logged: dict[int, _Logged] = {}
        self._first_applied: dict[int, ev.ZkApply] = {}
        #: By node.
        self._last_applied: dict[int, ev.ZkApply] = {}
        #: zxid -> (index of the event that showed it to be committed, a description of that event)
        self._committed: dict[int, tuple[int, str]] = {}
        #: (the index of a wipe that left too few copies, the newest epoch that any server had accepted by then)
        self._wiped: list[tuple[int, int]] = []
        self._accepted_epoch = 0
        #: The wipes that have explained a finding, if any.
        self._loss = NO_CAUSE
        self._trees = CommittedTrees()
        self._copies: list[ev.DerivedState] = []

    @property
    def is_applicable(self) -> bool:
        return bool(self.header.zookeepers) and super().is_applicable

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        self._last_applied.pop(event.node, None)

    @handles()
    def _on_fatal(self, event: ev.ZkFatal) -> None:
        self.compared(NO_ILLEGAL_STATE)
        self.report(NO_ILLEGAL_STATE, f"At {seconds(event.time_us)} server {event.node} exited: {event.reason}.", event)

    def _log(self, node: int) -> _Log:
        return self._logs.get(node) or self._logs.setdefault(node, _Log())

    # --- epochs -------------------------------------------------------------------------------------------------------

    @handles()
    def _on_state(self, event: ev.ZkState) -> None:
        if event.node in self._epochs:
            self._check_epochs(self._epochs[event.node], event)
        self._epochs[event.node] = event
        self._accepted_epoch = max(self._accepted_epoch, event.current_epoch, event.accepted_epoch)
        if event.state != "looking":
            self._established[event.node] = (event.current_epoch, event.index)
            self._on_established(event, event.leader or 0, event.current_epoch)

    def _check_epochs(self, before: ev.ZkState, now: ev.ZkState) -> None:
        self.compared(MONOTONIC_EPOCH)
        if now.current_epoch < before.current_epoch or now.accepted_epoch < before.accepted_epoch:
            message = (
                f"At {seconds(now.time_us)} server {now.node} is in epoch {now.current_epoch} and has accepted "
                f"{now.accepted_epoch}, after it was in {before.current_epoch} and had accepted "
                f"{before.accepted_epoch} (event {before.index}). Both epochs must be synced before they are used."
            )
            self.report(MONOTONIC_EPOCH, message, now, (before.index,))

    def _on_established(self, event: ev.ZkState, leader: int, epoch: int) -> None:
        first, index = self._leaders.setdefault(epoch, (leader, event.index))
        self.compared(ONE_LEADER)
        if first != leader:
            message = (
                f"At {seconds(event.time_us)} server {event.node} named {leader} as the leader of epoch {epoch}, "
                f"which server {first} leads (event {index}). An epoch must have at most one leader."
            )
            self._report_with_cause(ONE_LEADER, epoch, message, event, (index,))
        elif event.state == "leading":
            self._on_leading(event, event.node, epoch)

    # --- the log ------------------------------------------------------------------------------------------------------

    @handles()
    def _on_append(self, event: ev.ZkAppend) -> None:
        log, base = self._logs.get(event.node) or self._log(event.node), event.base_offset
        entries = log.entries
        if base != log.start + len(entries):
            log.truncate(base)
        self.compared(LOG_MATCHING, len(event.entries))
        for zxid, digest, kind, _, _ in event.entries:
            before = None if log.base_zxid and not entries else log.last_zxid()
            known = self._logged.get(zxid)
            if known is None:
                self._logged[zxid] = _Logged(digest, before, event.index)
            elif known.digest != digest or known.previous != before or before is None:
                self._match(event, event.node, zxid, digest, kind, before)
            entries.append((zxid, digest))

    @handles()
    def _on_truncate(self, event: ev.ZkTruncate) -> None:
        self._log(event.node).truncate(event.end_offset)

    def _match(self, event: Event, node: int, zxid: int, digest: str, kind: str, before: int | None) -> None:
        known = self._logged[zxid]
        if known.digest != digest:
            message = (
                f"At {seconds(event.time_us)} server {node} logged a transaction ({kind}) as zxid {zxid:#x}. A "
                f"different transaction was logged with that zxid before (event {known.event})."
            )
            self._report_with_cause(LOG_MATCHING, _epoch_of(zxid), message, event, (known.event,))
        elif before is not None and known.previous is not None and before != known.previous:
            message = (
                f"At {seconds(event.time_us)} server {node} logged zxid {zxid:#x} after {before:#x}, but in another "
                f"log it follows {known.previous:#x} (event {known.event}). All logs must have the same order."
            )
            self._report_with_cause(LOG_MATCHING, _epoch_of(zxid), message, event, (known.event,))
        elif known.previous is None:
            self._logged[zxid] = _Logged(digest, before, event.index)

    @handles()
    def _on_snapshot(self, event: ev.ZkSnapshot) -> None:
        log = self._log(event.node)
        if event.source != "taken":
            log.entries.clear()
        log.delete_before(event.log_start_offset, event.base_zxid)

    @handles()
    def _on_disk_lost(self, event: ev.DiskLost) -> None:
        node = event.node
        if event.key == LOG_FILE:
            if event.wiped:
                self._note_forgotten(event, self._others_with_end_of(node))
            if event.wiped and not event.from_offset:
                self._logs[node] = _Log()
            else:
                self._log(node).truncate(event.from_offset)
        elif event.key in _EPOCH_FILES and (node in self._epochs or not event.wiped):
            if self.is_exempt_in_advance([MONOTONIC_EPOCH], exemptions.wiped_promise(event), event):
                known = self._epochs.pop(node)
                self._established.pop(node, None)
                others = [other for other in self._epochs.values() if other.accepted_epoch >= known.accepted_epoch]
                self._note_forgotten(event, len(others))
            else:
                self._check_kept(event, node, int(str(event.kept)))

    def _check_kept(self, event: Event, node: int, kept: int) -> None:
        """Check an epoch file after a power loss. The log cannot restore an epoch in which nothing was logged."""
        epoch, index = self._established.get(node, (0, 0))
        self.compared(MONOTONIC_EPOCH)
        if kept < epoch:
            self.report(
                MONOTONIC_EPOCH,
                f"At {seconds(event.time_us)} server {node} lost its last write to {event.key}, which now has {kept}. "
                f"It was already in epoch {epoch} (event {index}). An epoch must be synced before it is used.",
                event,
                (index,),
            )

    def _note_forgotten(self, event: Event, others: int) -> None:
        """Record a wiped disk if too few servers still have its content.

        others: the number that have it.
        """
        if majority_can_forget(others, len(self.state.timeline.ensemble())):
            self._wiped.append((event.index, max(self._accepted_epoch, self._newest_epoch)))

    def _others_with_end_of(self, node: int) -> int:
        """Count the other servers that have the last transaction of this server's log, and so all of it."""
        last_zxid = self._log(node).last_zxid()
        return sum(
            last_zxid <= log.base_zxid or any(zxid == last_zxid for zxid, _ in reversed(log.entries))
            for other, log in self._logs.items()
            if other != node
        )

    # --- applying -----------------------------------------------------------------------------------------------------

    @handles()
    def _on_backup(self, event: ev.DiskCopied | ev.DiskRestored) -> None:
        if isinstance(event, ev.DiskCopied) and event.node in self._logs:
            self._backups[event.node] = deepcopy(self._logs[event.node])
        elif isinstance(event, ev.DiskRestored) and event.source in self._backups and LOG_FILE in event.files:
            self._logs[event.node] = deepcopy(self._backups[event.source])

    @handles()
    def _on_apply(self, event: ev.ZkApply) -> None:
        node = event.node
        zxid, digest = event.zxid, event.digest
        last = self._last_applied.get(node)
        self.compared(TOTAL_ORDER)
        if last is not None and zxid <= last.zxid:
            self.report(
                TOTAL_ORDER,
                f"At {seconds(event.time_us)} server {node} applied zxid {zxid:#x} after {last.zxid:#x} (event "
                f"{last.index}). Transactions must be applied in zxid order.",
                event,
                (last.index,),
            )
        self._last_applied[node] = event
        first = self._first_applied.setdefault(zxid, event)
        if first.digest != digest:
            self.report(
                TOTAL_ORDER,
                f"At {seconds(event.time_us)} the tree of server {node} after zxid {zxid:#x} differs from that of "
                f"server {first.node} (event {first.index}). The same transactions must give the same tree.",
                event,
                (first.index,),
            )
        if zxid not in self._committed:
            self._commit(event, node, zxid)

    def _commit(self, event: Event, node: int, zxid: int) -> None:
        self.compared(DURABLE)
        if _epoch_of(zxid) < self._newest_epoch:
            self._check_late_commit(event, node, zxid)
        self._committed[zxid] = (event.index, f"server {node} had applied it")

    def _check_late_commit(self, event: Event, node: int, zxid: int) -> None:
        """Report a zxid that is committed late, although the newest leader was elected without it.

        The newest leader's whole log counts as committed. So it lacked this zxid, unless its snapshot covers it.
        """
        leader, index = self._leaders[self._newest_epoch]
        if zxid > self._log(leader).base_zxid:
            message = (
                f"At {seconds(event.time_us)} server {node} applied zxid {zxid:#x}, which server {leader} did not have "
                f"when it became leader of epoch {self._newest_epoch} (event {index}). Every later leader must have "
                "all committed transactions."
            )
            self._report_with_cause(DURABLE, _epoch_of(zxid), message, event, (index,))

    def _on_leading(self, event: Event, node: int, epoch: int) -> None:
        log = self._log(node)
        held = dict(log.entries)
        self.compared(DURABLE)
        lacking = [
            zxid for zxid in self._committed if zxid > log.base_zxid and zxid not in held and _epoch_of(zxid) < epoch
        ]
        # The first transaction that a wipe explains must not hide the first one that none explains.
        first_by_reason = {self._cause(_epoch_of(zxid)).reason: zxid for zxid in reversed(lacking)}
        for zxid in first_by_reason.values():
            index, words = self._committed[zxid]
            message = (
                f"At {seconds(event.time_us)} server {node} became leader of epoch {epoch} with a log that ends "
                f"at zxid {log.last_zxid():#x} and lacks {zxid:#x}, although {words} (event {index}). Every later "
                "leader must have all committed transactions."
            )
            self._report_with_cause(DURABLE, _epoch_of(zxid), message, event, (index,))
        for zxid in held:
            if zxid not in self._committed:
                self._committed[zxid] = (event.index, f"server {node} had it when it became leader of epoch {epoch}")
        self._newest_epoch = max(self._newest_epoch, epoch)

    # --- trees --------------------------------------------------------------------------------------------------------

    @handles()
    def _on_committed(self, event: ev.ZkCommitted) -> None:
        self._trees.take(event)

    @handles()
    def _on_tree(self, event: ev.DerivedState) -> None:
        if event.what in ("znodes", "snapshot of znodes"):
            self._copies.append(event)
        elif event.what == "tree" and not self.header.offers(ev.ZkCommitted.F):
            self.skip(TOTAL_ORDER, causes.NOT_OBSERVED)  # An earlier release has recorded only digests.
        if event.what == "znodes" and (role := self._epochs.get(event.node)) and role.state != "looking":
            looking = self.state.timeline.last(role.index, ev.ZkState, node=event.node) or role
            self._check_position(event, role, looking.time_us)

    @handles()
    def _on_end(self, event: ev.QuietEnd) -> None:
        for tree in self._copies:
            role = self._epochs.get(tree.node)
            is_final = tree.what == "znodes" and tree.time_us == event.time_us
            if is_final and role and role.leader is not None and role.state != "looking":
                since_us = self.state.faults.healthy_since((tree.node, role.leader))
                if since_us + self.header.recovery_us.get("quorum", 0) < event.time_us - GRACE_US:
                    self._check_position(tree, role, event.time_us - GRACE_US)

    def _check_position(self, tree: ev.DerivedState, role: ev.ZkState, until_us: int) -> None:
        """Check that a serving server has applied what its own or an earlier leader had committed by that time."""
        commits = self.state.timeline.earlier(tree.index, ev.ZkCommitted)
        due = next(
            (
                commit
                for commit in commits
                if commit.time_us < until_us and _epoch_of(commit.zxid) <= role.current_epoch
            ),
            None,
        )
        self.compared(DURABLE)
        if due is not None and tree.offset < due.zxid:
            message = (
                f"At {seconds(tree.time_us)} server {tree.node} was {role.state} with a tree at zxid {tree.offset:#x}, "
                f"although {due.zxid:#x} was committed at {seconds(due.time_us)}."
            )
            self._report_with_cause(DURABLE, _epoch_of(due.zxid), message, tree, (due.index,))

    @property
    def has_pending_checks(self) -> bool:
        return bool(self._copies)

    def finish(self) -> Result:
        """Compare the trees. During an election, one can have transactions that are committed only later, or never."""
        for copy in self._copies:
            wrong = self._trees.wrong_folders(copy, _epoch_of(copy.offset) in self._leaders)
            self.compared(TOTAL_ORDER, wrong is not None)
            if wrong and self.is_new(copy.node, *wrong):
                message = (
                    f"At {seconds(copy.time_us)} the {copy.what} of server {copy.node} at zxid {copy.offset:#x} "
                    f"differed from a replay of the committed transactions, in {', '.join(wrong)}."
                )
                # The replay keeps the transactions that the ensemble has forgotten.
                cause = self._loss if self._loss.events and self._loss.events[0] < copy.index else NO_CAUSE
                self.report(TOTAL_ORDER, message, copy, cause=cause)
        self._copies.clear()
        return super().finish()

    def _cause(self, epoch: int) -> Cause:
        """Return the disk wipes that explain a finding about this epoch, or `NO_CAUSE`.

        A wipe that left too few copies explains findings about the epochs that existed then, and no later ones.
        """
        wipes = tuple(index for index, newest in self._wiped if epoch <= newest)
        return Cause(causes.WIPED_DISK, events=wipes) if wipes else NO_CAUSE

    def _report_with_cause(self, rule: Rule, epoch: int, message: str, event: Event, others: tuple[int, ...]) -> None:
        cause = self._cause(epoch)
        if cause.reason is not None:
            self._loss = cause
        self.report(rule, message, event, others, cause=cause)


def _epoch_of(zxid: int) -> int:
    """Return the epoch of a zxid.

    The upper half of a zxid is its epoch, and the lower half a counter.
    """
    return zxid >> 32
