"""A ZooKeeper server's files: the transaction log, a snapshot, and the accepted and current epochs.

A transaction counts as logged when it is synced. One fsync covers all earlier writes (SyncRequestProcessor's group
commit). Each epoch is a small file that is replaced atomically. A snapshot is consistent.
Real snapshots are fuzzy, and replaying the log makes up for that. The log is kept from the previous
snapshot on, so that the leader can send a lagging learner its missing transactions.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from fencepost.model.kernel.disk import Cell, LogFile
from fencepost.model.kernel.node import Node
from fencepost.model.zookeeper.checksums import observe_znodes
from fencepost.model.zookeeper.data_tree import DataTree, SharedEffects, Snapshot
from fencepost.model.zookeeper.transactions import ZkTransaction, counter_of, epoch_of, kind_of
from fencepost.model.zookeeper.zab import DIFF, SNAP, TRUNC, SyncBegin

LOG_FILE = "zookeeper-log"
SNAPSHOT_FILE = "zookeeper-snapshot"
ACCEPTED_EPOCH_FILE = "zookeeper-accepted-epoch"
CURRENT_EPOCH_FILE = "zookeeper-current-epoch"
LOG_BASE_FILE = "zookeeper-log-base"

Then = Callable[..., None]


class Storage:
    """One server's files. A `then` callback runs after the fsync, unless the server stops first."""

    def __init__(self, node: Node) -> None:
        self._node = node
        disk = node.disk
        self._log: LogFile[ZkTransaction] = disk.log(LOG_FILE)
        self._snapshot: Cell[Snapshot | None] = disk.cell(SNAPSHOT_FILE, None)
        self._accepted: Cell[int] = disk.cell(ACCEPTED_EPOCH_FILE, 0)
        self._current: Cell[int] = disk.cell(CURRENT_EPOCH_FILE, 0)
        self._accepted.reopen()
        self._current.reopen()
        #: The last zxid that has been purged from the log.
        self._base: Cell[int] = disk.cell(LOG_BASE_FILE, 0)
        self._waiting: list[tuple[Then, tuple[Any, ...]]] = []
        self._waiting_for_epochs: list[tuple[Then, tuple[Any, ...]]] = []
        self._epoch_writes = 0
        self._syncing = False
        self._saving = False
        self._installing = False
        #: The epoch and the last zxid of the history that a leader has sent last.
        self._history = (0, 0)

    # --- epochs -------------------------------------------------------------------------------------------------------

    @property
    def accepted_epoch(self) -> int:
        """The latest epoch that this server has accepted from a prospective leader."""
        return max(self._accepted.value, self.current_epoch)

    @property
    def current_epoch(self) -> int:
        """The latest epoch whose leader this server has acknowledged. The log may have transactions of a later one."""
        return self._current.value

    def recover_current_epoch(self) -> None:
        """After a restart, raise the current epoch durably to that of the synced log.

        After a crash between writing the log and the epoch file, the log has transactions of a later epoch than the
        file. They prove that the server has that leader's history, so their epoch counts. QuorumPeer.loadDataBase takes
        the epoch from the temporary epoch file, and refuses to start if there is none.
        """
        if self.durable_current_epoch > self._current.value:
            self._current.write(self.durable_current_epoch)
            self._current.synced(self._current.written())

    @property
    def durable_current_epoch(self) -> int:
        """The current epoch that a power loss would leave."""
        return max(self._current.durable_value, epoch_of(self.synced_zxid))

    @property
    def durable_accepted_epoch(self) -> int:
        """The accepted epoch that a power loss would leave."""
        return max(self._accepted.durable_value, self.durable_current_epoch)

    def accept_epoch(self, epoch: int, then: Then, *args: Any) -> None:
        """Write and sync the accepted epoch, then call `then`."""
        self._write_epoch(self._accepted, epoch, then, args)

    def note_history(self, epoch: int, zxid: int) -> None:
        """Note up to where the leader of this epoch has sent its history. Only the observations depend on it."""
        self._history = epoch, zxid

    def enter_epoch(self, epoch: int, then: Then, *args: Any) -> None:
        """Write and sync the current epoch, then call `then`.

        In the next election that file promises the leader's history. It is recorded if that is not durable yet.
        """
        history_epoch, zxid = self._history
        if history_epoch == epoch > self.durable_current_epoch and zxid > self.synced_zxid:
            self._node.observe_promise("zxid", zxid, self.synced_zxid)
        self._write_epoch(self._current, epoch, then, args)

    def _write_epoch(self, file: Cell[int], epoch: int, then: Then, args: tuple[Any, ...]) -> None:
        file.write(epoch)
        self._epoch_writes += 1
        self._node.disk.fsync(file, self._node.schedule, self._epoch_synced, then, args)

    def _epoch_synced(self, then: Then, args: tuple[Any, ...]) -> None:
        self._epoch_writes -= 1
        then(*args)
        waiting, self._waiting_for_epochs = self._waiting_for_epochs, []
        for waiter, waiter_args in waiting:
            self.await_epochs(waiter, *waiter_args)

    def await_epochs(self, then: Then, *args: Any) -> None:
        """Call `then` when no epoch file is being written. ZooKeeper's thread blocks in `writeLongToFile` instead."""
        if self._epoch_writes:
            self._waiting_for_epochs.append((then, args))
        else:
            then(*args)

    # --- the log ------------------------------------------------------------------------------------------------------

    @property
    def last_zxid(self) -> int:
        """The zxid of the last logged transaction, or `base_zxid` if the log is empty."""
        return self._log.entries[-1].zxid if self._log.entries else self.base_zxid

    @property
    def synced_zxid(self) -> int:
        """The zxid of the last durable transaction."""
        log = self._log
        durable = log.synced_end_offset - log.start_offset
        return log.entries[durable - 1].zxid if 0 < durable <= len(log.entries) else self._base.value

    @property
    def base_zxid(self) -> int:
        """Transactions up to this one are only in the snapshot."""
        return self._base.value

    def transactions(self) -> list[ZkTransaction]:
        """Return the logged transactions in order. The caller must not change the list."""
        return self._log.entries

    def append(self, transactions: tuple[ZkTransaction, ...], then: Then, *args: Any) -> None:
        """Append transactions to the log, and call `then` when they are durable."""
        if transactions:
            node, log, entries = self._node, self._log, []
            for each in transactions:
                offset = log.append(node.now_us, each)
                zxid, session_id, cxid, body, digest = each
                entries.append([zxid, digest, kind_of(body), session_id, cxid])
            node.observe("zk-append", None, {"base_offset": offset + 1 - len(entries), "entries": entries})
        self._waiting.append((then, args))
        self._sync_if_idle()

    def flush(self, then: Then, *args: Any) -> None:
        """Call `then` when the whole log is durable."""
        self.append((), then, *args)

    def _sync_if_idle(self) -> None:
        if self._waiting and not self._syncing and not self._installing:
            self._syncing = True
            waiting, self._waiting = self._waiting, []
            self._node.disk.fsync(self._log, self._node.schedule, self._synced, waiting)

    def _synced(self, waiting: list[tuple[Then, tuple[Any, ...]]]) -> None:
        self._syncing = False
        for then, args in waiting:
            then(*args)
        self._sync_if_idle()

    def can_truncate_to(self, zxid: int) -> bool:
        """Return whether the log reaches back to `zxid` (FileTxnLog.truncate). A later snapshot is not noticed."""
        return self.base_zxid <= zxid

    def truncate(self, zxid: int) -> None:
        """Drop all transactions after `zxid`."""
        old_end_offset = self._log.end_offset
        entries = self._log.entries
        keep = len(entries)
        while keep and entries[keep - 1].zxid > zxid:
            keep -= 1
        self._log.truncate_to(self._log.start_offset + keep)
        self._node.observe(
            "zk-truncate", value={"end_offset": self._log.end_offset, "old_end_offset": old_end_offset, "zxid": zxid}
        )

    # --- snapshots ----------------------------------------------------------------------------------------------------

    def recover(self) -> DataTree:
        """Return the tree that results from the snapshot and the whole log."""
        tree = DataTree(self._node.simulation.shared(SharedEffects))
        snapshot = self._snapshot.value
        if snapshot is not None:
            tree.restore(snapshot)
            if not self.base_zxid <= snapshot.zxid <= self.last_zxid:
                # The power failed when the snapshot was durable but the end of the log was not. Or the process
                # was killed before the snapshot's fsync; it must be durable before it replaces the log.
                self._snapshot.synced(self._snapshot.written())
                self._begin_log_after(snapshot, "recovered")
        self.catch_up(tree)
        return tree

    def catch_up(self, tree: DataTree) -> None:
        """Apply all logged transactions that the tree lacks, committed or not (ZKDatabase.fastForwardDataBase)."""
        missing: list[ZkTransaction] = []
        for each in reversed(self._log.entries):
            if each.zxid <= tree.last_zxid:
                break
            missing.append(each)
        for each in reversed(missing):
            tree.apply(each)

    def save(self, snapshot: Snapshot) -> None:
        """Write a snapshot of committed transactions. Then purge the log up to the previous snapshot."""
        if self._saving:
            return
        self._saving = True
        former = self._snapshot.value
        self._snapshot.write(snapshot)
        self._node.disk.fsync(
            self._snapshot, self._node.schedule, self._saved, snapshot, 0 if former is None else former.zxid
        )

    def save_at_election(self, tree: DataTree) -> None:
        """Write a snapshot of the whole log, committed or not. The leader does not wait, and purges nothing."""
        self._snapshot.write(replace(tree.snapshot(), zxid=self.last_zxid))
        self._node.disk.fsync(self._snapshot, self._node.schedule)

    def _saved(self, snapshot: Snapshot, former_zxid: int) -> None:
        self._saving = False
        log = self._log
        drop = 0
        while drop < len(log.entries) and log.entries[drop].zxid <= former_zxid:
            drop += 1
        if drop:
            self._move_base(log.entries[drop - 1].zxid)
            log.delete_before(log.start_offset + drop)
        self._observe_snapshot(snapshot, "taken")

    def install(self, snapshot: Snapshot, then: Then, *args: Any) -> None:
        """Store the leader's snapshot, restart the log after it, and call `then`. Log syncs wait until then."""
        self._installing = True
        self._snapshot.write(snapshot)
        self._node.disk.fsync(self._snapshot, self._node.schedule, self._installed, snapshot, then, args)

    def _installed(self, snapshot: Snapshot, then: Then, args: tuple[Any, ...]) -> None:
        self._installing = False
        self._begin_log_after(snapshot, "received")
        then(*args)
        self._sync_if_idle()

    def _begin_log_after(self, snapshot: Snapshot, source: str) -> None:
        self._log.reset(self._log.end_offset)
        self._move_base(snapshot.zxid)
        self._observe_snapshot(snapshot, source)

    def _move_base(self, zxid: int) -> None:
        """Store the base zxid durably at once. In ZooKeeper it follows from which log files exist."""
        self._base.write(zxid)
        self._base.synced(self._base.written())

    def _observe_snapshot(self, snapshot: Snapshot, source: str) -> None:
        value = {
            "zxid": snapshot.zxid,
            "digest": f"{snapshot.digest:016x}",
            "source": source,
            "log_start_offset": self._log.start_offset,
            "base_zxid": self.base_zxid,
        }
        self._node.observe("zk-snapshot", value=value)
        observe_znodes(self._node, "snapshot of znodes", snapshot.zxid, snapshot.nodes)
        durable = self._snapshot.durable_value
        self._node.observe_promise("snapshot zxid", snapshot.zxid, 0 if durable is None else durable.zxid)


def plan_synchronisation(storage: Storage, tree: DataTree, last_zxid: int, base_zxid: int) -> SyncBegin:
    """Return the message that brings a learner from `last_zxid` to the leader's state (LearnerHandler.syncFollower).

    If `last_zxid` is the start of an epoch, the learner led that epoch without any transaction, and nothing is
    truncated. If a truncation would be followed by transactions of another epoch, a snapshot is sent instead.

    So it is if the truncation lies below `base_zxid`, within the learner's own snapshot. That came from a leader which
    failed before it had committed its history. ZooKeeper lacks this check (ZOOKEEPER-DIRTY-SNAPSHOT).
    """
    committed = [each for each in storage.transactions() if each.zxid <= tree.last_zxid]
    newest_zxid = committed[-1].zxid if committed else storage.base_zxid
    led_empty_epoch = counter_of(last_zxid) == 0
    if last_zxid == tree.last_zxid:
        return SyncBegin(DIFF, last_zxid, None, ())
    if last_zxid > newest_zxid and not led_empty_epoch:
        if newest_zxid < base_zxid:
            return SyncBegin(SNAP, tree.last_zxid, tree.snapshot(), ())
        return SyncBegin(TRUNC, newest_zxid, None, ())
    if last_zxid < storage.base_zxid:
        return SyncBegin(SNAP, tree.last_zxid, tree.snapshot(), ())
    missing = tuple(each for each in committed if each.zxid > last_zxid)
    common_zxid = _last_at_or_below(committed, last_zxid, storage.base_zxid)
    if common_zxid == last_zxid or led_empty_epoch:
        return SyncBegin(DIFF, newest_zxid, None, missing)
    if epoch_of(missing[0].zxid) != epoch_of(last_zxid):
        return SyncBegin(SNAP, tree.last_zxid, tree.snapshot(), ())
    return SyncBegin(TRUNC, common_zxid, None, missing)


def _last_at_or_below(committed: list[ZkTransaction], zxid: int, base_zxid: int) -> int:
    for each in reversed(committed):
        if each.zxid <= zxid:
            return int(each.zxid)
    return base_zxid
