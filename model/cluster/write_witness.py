"""Records each write that ZooKeeper commits for a controller of an older epoch than /controller_epoch has.

This happens at the commit, so it covers every znode, and writes whose response is lost or which the controller does not
report. It applies to a KRaft controller in a migration too, which also must not take /controller from the leader
of a later quorum epoch.
"""

from typing import Any

from fencepost.histories import vocabulary as ev
from fencepost.histories.seen_epochs import EpochKind
from fencepost.model.cluster.ensemble_commits import changes_of
from fencepost.model.cluster.epoch_witness import stale_obeyed
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.sent_writes import SentWrites
from fencepost.model.zookeeper import transactions as txns
from fencepost.model.zookeeper.data_tree import DataTree

#: A controller needs no epoch for these, as in Kafka: it only creates /feature, and compares and sets the other.
_UNFENCED = (znodes.FEATURE, znodes.PRODUCER_ID_BLOCK)


class _Claims:
    """Remembers the quorum epoch in which a KRaft controller last claimed /controller."""

    quorum_epoch = -1


def witness_write(simulation: Simulation, server: int, tree: DataTree, transaction: txns.ZkTransaction) -> None:
    """Record `stale-obeyed` if a deposed controller sent this transaction, which must be committed and applied."""
    sender = simulation.shared(SentWrites).senders.pop((transaction.session_id, transaction.cxid), None)
    if sender is None:
        return
    _witness_claim(simulation, server, transaction)
    stored = tree.get(znodes.CONTROLLER_EPOCH)
    # An election writes that znode itself, and so begins the epoch of its sender.
    if stored is None or stored.mzxid >= transaction.zxid or int(stored.data) <= sender.controller_epoch:
        return
    change = next(filter(_needs_epoch, changes_of(transaction.body)), None)
    if change is None:
        return
    claims = (
        event for event in simulation.recorder.events if isinstance(event, ev.ControllerClaimed | ev.MigrationClaimed)
    )
    claim = next((claim.index for claim in claims if claim.controller_epoch == int(stored.data)), None)
    value = stale_obeyed(f"write to {change.path}", sender.node, EpochKind.CONTROLLER, "accepted", claim)
    _record(simulation, server, value, sender.controller_epoch, int(stored.data))


def _witness_claim(simulation: Simulation, server: int, transaction: txns.ZkTransaction) -> None:
    for change in changes_of(transaction.body):
        if isinstance(change, txns.CreateTxn) and change.path == znodes.CONTROLLER:
            claims, epoch = simulation.shared(_Claims), change.data.kraft_controller_epoch
            if 0 <= epoch < claims.quorum_epoch:  # a ZooKeeper-mode controller has -1
                value = stale_obeyed(
                    f"write to {change.path}", change.data.broker_id, EpochKind.QUORUM, "accepted", None
                )
                _record(simulation, server, value, epoch, claims.quorum_epoch)
            claims.quorum_epoch = epoch


def _record(simulation: Simulation, server: int, value: dict[str, Any], epoch: int, seen_epoch: int) -> None:
    epochs = {"message_epoch": epoch, "seen_epoch": seen_epoch}
    simulation.recorder.observe(simulation.scheduler.now_us, ev.StaleObeyed.F, server, None, value, None, epochs)


def _needs_epoch(change: txns.CreateTxn | txns.DeleteTxn | txns.SetDataTxn) -> bool:
    """Return whether only the current controller may make this change.

    The creation of /migration is exempt, because a KRaft controller does that before it claims an epoch.
    """
    return change.path not in _UNFENCED and not (isinstance(change, txns.CreateTxn) and change.path == znodes.MIGRATION)
