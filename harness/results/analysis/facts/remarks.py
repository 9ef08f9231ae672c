"""Collects the remarks about one event: what is unusual about it, given the cluster's state at that moment.

Explanations show a remark beside its event, and prefer events with strong remarks. The weights are CONTEXT, UNUSUAL,
and CONTRARY for a node that acted against the state of the cluster. `history_index` gives that state at any event.

The table names the functions that know each kind of event. The two remarks about epochs apply to every observation: a
request with another epoch than its receiver's, and a leader that acts in an epoch that has ended.
"""

from collections.abc import Callable, Collection, Iterator
from typing import Any

from fencepost.harness.results.analysis.facts import controllers, coordinators, partitions, tiers
from fencepost.harness.results.analysis.history_index import (
    CONTEXT,
    CONTRARY,
    UNUSUAL,
    HistoryIndex,
    Remark,
    RemarkKind,
    at,
    fields_of,
    stored_in,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OBSERVE, Event

#: What reading an event raises if it lacks a field. A history from another version may.
MALFORMED: tuple[type[Exception], ...] = (AttributeError, KeyError, IndexError, TypeError, ValueError)

type _Remarker = Callable[[HistoryIndex, Any], Iterator[Remark]]
_REMARKERS: dict[type[Event], tuple[_Remarker, ...]] = {
    ev.HighWatermark: (partitions.high_watermark,),
    ev.FollowerStart: (partitions.follower_start, partitions.topic_identity),
    ev.LeaderStart: (partitions.leader_start, partitions.topic_identity),
    ev.LogAppend: (partitions.log_append, coordinators.append, coordinators.missing_marker),
    ev.TxnStateWritten: (coordinators.state_changed, coordinators.completed_early, coordinators.state_stalled),
    ev.Txn: (coordinators.completion,),
    ev.ProducersExpired: (coordinators.producers_expired,),
    ev.ConsumerRebalanced: (coordinators.rebalanced,),
    ev.ConsumerGroupChanged: (coordinators.group_changed,),
    ev.LogTruncate: (partitions.log_shortened,),
    ev.DiskLost: (partitions.log_shortened,),
    ev.LogOpened: (partitions.log_shortened, partitions.topic_identity, tiers.both_tiers),
    ev.LogStart: (tiers.both_tiers,),
    ev.LocalLogStart: (tiers.both_tiers,),
    ev.LogReset: (tiers.both_tiers,),
    ev.ReplicaStopped: (partitions.replica_stopped, partitions.topic_identity),
    ev.IsrProposed: (partitions.isr_request,),
    ev.IsrChanged: (partitions.isr_changed,),
    ev.AlterPartition: (partitions.isr_request, controllers.acts_as_controller),
    ev.MetadataWrite: (controllers.acts_as_controller, controllers.uncommitted_write),
    ev.MigrationState: (controllers.migration_progress,),
    ev.MigrationStep: (controllers.migration_progress,),
    ev.MigrationWritten: (controllers.acts_as_controller,),
    ev.ControlRequest: (controllers.acts_as_controller, controllers.control_request),
    ev.RequestAccepted: (controllers.obeys_controller,),
    ev.RaftState: (controllers.raft_state,),
    ev.RaftVoteGranted: (controllers.raft_vote,),
    ev.RaftHighWatermark: (controllers.raft_high_watermark,),
    ev.RaftVoters: (controllers.raft_voters,),
    ev.RaftSnapshotCreated: (controllers.snapshot,),
    ev.ControllerClaimed: (controllers.controller_claimed, controllers.idle_driver),
    ev.ControllerRenounced: (controllers.controller_renounced,),
    ev.BrokerList: (controllers.broker_list,),
    ev.BrokerRegistered: (controllers.broker_registered,),
    ev.BrokerRegistration: (controllers.broker_registration,),
    ev.Promise: (controllers.promise,),
    ev.OffsetCommitAccepted: (coordinators.commit,),
    ev.TxnOffsetsAccepted: (coordinators.commit,),
    ev.CoordinatorLoaded: (coordinators.loaded,),
    ev.TxnCoordinatorLoaded: (coordinators.loaded, coordinators.transactions_loaded),
    ev.CoordinatorUnloaded: (coordinators.unloaded,),
    ev.TxnCoordinatorUnloaded: (coordinators.unloaded,),
}


def remarks_on(history_index: HistoryIndex, event: Event, about: Collection[str]) -> list[Remark]:
    """Return the remarks about an event.

    about: the partitions that matter in an event that concerns several.
    """
    try:
        general = (_other_epochs, _superseded) if event.type == OBSERVE else ()
        remarks = [
            remark
            for remarker in (*general, *_REMARKERS.get(type(event), ()))
            for remark in remarker(history_index, event)
        ]
        if isinstance(event, ev.MetadataWrite):
            remarks += partitions.metadata_write(history_index, event, about)
        return remarks
    except MALFORMED:
        return []


def _other_epochs(history_index: HistoryIndex, event: Event) -> Iterator[Remark]:
    """Compare the epochs of a request with the node's own."""
    epochs = event.epochs or {}
    for name, epoch in epochs.items():
        own = {**fields_of(event), **epochs}.get(f"current_{name}", fields_of(event).get(f"local_{name}"))
        if isinstance(own, int) and own != epoch and min(own, epoch) >= 0 and (epoch < own or event.error):
            words = f"the request had {name.replace('_', ' ')} {epoch}, and its own was {own}"
            yield Remark(CONTEXT if event.error else CONTRARY, words, kind=RemarkKind.OTHER_EPOCH)


def _superseded(history_index: HistoryIndex, event: Event) -> Iterator[Remark]:
    """Remark if a node leads a partition, or coordinates it, in an epoch that has ended."""
    topic_id: str | None = None
    match event:
        case (
            ev.LogAppend(role="leader")
            | ev.HighWatermark(role="leader")
            | ev.LeaderStart()
            | ev.IsrProposed()
            | ev.ProduceAnswered()
        ):
            partition, epoch, topic_id = event.key, event.leader_epoch, event.topic_id
        case ev.CoordinatorEvent() | ev.OffsetsAccepted() if stored := stored_in(event):
            partition, epoch = stored, event.coordinator_epoch
        case _:
            return
    for start in history_index.earlier(event.index, ev.LeaderStart, key=partition):
        if start.leader_epoch > epoch >= 0 and topic_id in (None, start.topic_id):
            begun = f"{history_index.names(start.node)} had begun epoch {start.leader_epoch} of {partition} {at(start)}"
            weight = CONTRARY if start.node == event.node else UNUSUAL
            yield Remark(weight, f"its leader epoch {epoch} was over: {begun}", start)
            return
