"""Chooses how a learner gets the leader's history: DIFF, TRUNC or SNAP (LearnerHandler.syncFollower)."""

from fencepost.model.zookeeper.data_tree import DataTree
from fencepost.model.zookeeper.storage import Storage
from fencepost.model.zookeeper.transactions import Transaction, counter_of, epoch_of
from fencepost.model.zookeeper.zab import DIFF, SNAP, TRUNC, SyncBegin


def plan_synchronisation(storage: Storage, tree: DataTree, last_zxid: int) -> SyncBegin:
    """Return the message that brings a learner from `last_zxid` to the leader's applied state.

    If `last_zxid` is the start of an epoch, the learner led that epoch without any transaction, and nothing is
    truncated. If a truncation would be followed by transactions of another epoch, a snapshot is sent instead.
    """
    committed = [each for each in storage.transactions() if each.zxid <= tree.last_zxid]
    newest_zxid = committed[-1].zxid if committed else storage.base_zxid
    led_empty_epoch = counter_of(last_zxid) == 0
    if last_zxid == tree.last_zxid:
        return SyncBegin(DIFF, last_zxid, None, ())
    if last_zxid > newest_zxid and not led_empty_epoch:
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


def _last_at_or_below(committed: list[Transaction], zxid: int, base_zxid: int) -> int:
    for each in reversed(committed):
        if each.zxid <= zxid:
            return int(each.zxid)
    return base_zxid
