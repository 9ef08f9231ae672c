"""All remarks about one event. Those about epochs apply to every observation, also to one that is not listed here."""

from collections.abc import Callable, Collection, Iterator

from fencepost.harness.analysis.facts import controllers, groups, partitions, transactions
from fencepost.harness.analysis.facts.past import CONTEXT, CONTRARY, UNUSUAL, Past, Remark, at, epoch_of, fields_of
from fencepost.histories.event import FAULT, OBSERVE, Event

#: What reading an event raises if it lacks a field. A history from another version may.
MALFORMED: tuple[type[Exception], ...] = (AttributeError, KeyError, IndexError, TypeError, ValueError)

_Remarker = Callable[[Past, Event], Iterator[Remark]]
_REMARKERS: dict[str, tuple[_Remarker, ...]] = {
    "high-watermark": (partitions.high_watermark,),
    "follower-start": (partitions.follower_start, partitions.topic_identity),
    "leader-start": (partitions.leader_start, partitions.topic_identity),
    "log-append": (partitions.log_append, transactions.append),
    "txn-state-written": (transactions.state_written,),
    "txn": (transactions.completion,),
    "producers-expired": (transactions.producers_expired,),
    "consumer-rebalanced": (groups.rebalanced,),
    "consumer-group-changed": (groups.group_changed,),
    "log-truncate": (partitions.log_shortened,),
    "disk-lost": (partitions.log_shortened,),
    "log-opened": (partitions.log_shortened, partitions.topic_identity),
    "replica-stopped": (partitions.replica_stopped, partitions.topic_identity),
    "isr-proposed": (partitions.isr_request,),
    "isr-changed": (partitions.isr_changed,),
    "alter-partition": (partitions.isr_request, controllers.acts_as_controller),
    "metadata-write": (controllers.acts_as_controller, controllers.uncommitted_write),
    "migration-state": (controllers.migration_progress,),
    "migration-step": (controllers.migration_progress,),
    "migration-written": (controllers.acts_as_controller,),
    "control-request": (controllers.acts_as_controller, controllers.control_request),
    "request-accepted": (controllers.obeys_controller,),
    "raft-state": (controllers.raft_state,),
    "raft-vote-granted": (controllers.raft_vote,),
    "raft-high-watermark": (controllers.raft_high_watermark,),
    "raft-voters": (controllers.raft_voters,),
    "raft-snapshot-created": (controllers.snapshot,),
    "controller-claimed": (controllers.controller_claimed, controllers.elected_again, controllers.idle_driver),
    "controller-renounced": (controllers.controller_renounced,),
    "broker-list": (controllers.broker_list,),
    "broker-registered": (controllers.broker_registered,),
    "broker-registration": (controllers.broker_registration,),
    "promise": (controllers.promise,),
    "offset-commit-accepted": (groups.commit,),
    "txn-offsets-accepted": (groups.commit,),
    "coordinator-loaded": (groups.loaded,),
    "txn-coordinator-loaded": (groups.loaded, transactions.loaded),
    "coordinator-unloaded": (groups.unloaded,),
    "txn-coordinator-unloaded": (groups.unloaded,),
}


def remarks_on(past: Past, event: Event, about: Collection[str]) -> list[Remark]:
    """Return the remarks about an event. about: the partitions that matter in an event that concerns several."""
    if event.type == FAULT:
        return []
    try:
        general = (_other_epochs, _superseded) if event.type == OBSERVE else ()
        found = [remark for remarker in (*general, *_REMARKERS.get(event.f, ())) for remark in remarker(past, event)]
        return [*found, *partitions.metadata_write(past, event, about)] if event.f == "metadata-write" else found
    except MALFORMED:
        return []


def _other_epochs(past: Past, event: Event) -> Iterator[Remark]:
    """Compare the epochs of a request with the node's own."""
    epochs = event.epochs or {}
    for name, epoch in epochs.items():
        own = {**fields_of(event), **epochs}.get(f"current_{name}", fields_of(event).get(f"local_{name}"))
        if isinstance(own, int) and own != epoch and min(own, epoch) >= 0 and (epoch < own or event.error):
            yield Remark(
                CONTEXT if event.error else CONTRARY,
                f"the request had {name.replace('_', ' ')} {epoch}, and its own was {own}",
            )


def _superseded(past: Past, event: Event) -> Iterator[Remark]:
    """Remark if a node leads a partition, or coordinates it, in an epoch that has ended."""
    value = fields_of(event)
    if value.get("role") == "leader" or event.f in ("leader-start", "isr-proposed", "produce-answered"):
        partition, epoch = event.key, epoch_of(event)
    else:
        partition, epoch = value.get("partition"), epoch_of(event, "coordinator_epoch")
    if epoch < 0 or not isinstance(partition, str):
        return
    for start in past.earlier(event.index, "leader-start", key=partition):
        if epoch_of(start) > epoch and value.get("topic_id") in (None, start.value["topic_id"]):
            yield Remark(
                CONTRARY if start.node == event.node else UNUSUAL,
                f"its leader epoch {epoch} was over: {past.names(start.node or 0)} had begun epoch "
                f"{epoch_of(start)} of {partition} {at(start)}",
                start,
            )
            return
