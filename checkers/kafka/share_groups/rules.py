"""The rules of share groups that several checkers report, and what their findings have in common."""

from collections.abc import Iterable, Iterator

from fencepost.checkers.core.rule import GUARANTEE, INTACT_RECORDS, KRAFT, Layer, Rule, RuleKind
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.partition_ledger import KnownLoss
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import SHARE_TOPIC, escaped
from fencepost.histories.partition_names import index_of, topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import LogAppend, LogStart, ShareLeaderEvent


def share_rule(name: str, statement: str, kind: RuleKind = GUARANTEE) -> Rule:
    """Return a rule of KIP-932."""
    return Rule(name, statement, "KIP-932", (KRAFT,), INTACT_RECORDS, kind, layer=Layer.COORDINATORS)


STAYS_FINISHED = share_rule(
    "ShareAcknowledgementKept",
    "After a confirmed accept or reject, the current leader never delivers the record again.",
)
DELIVERED = share_rule(
    "ShareRecordDelivered",
    "A share group gets each record until it accepts or rejects it, or has used up its attempts.",
)
RESET_SKIPS = share_rule(
    "ShareResetSkipsRecords", "After a reset of its start offset, a share group gets no record below that offset."
)
WITHIN_LIMIT = share_rule("ShareDeliveryLimit", "No delivery count exceeds the group's limit.")
ONLY_COMMITTED = share_rule(
    "ShareReadsCommitted",
    "A share group gets only records of the log, and at `read_committed` no aborted or open ones.",
)

UNSTORED_START = (
    "The group resets to `latest`, and Kafka stores that first start offset only with the first acknowledgement. Until "
    "then, each new loading starts at the end of the log. Set the group's share.auto.offset.reset=earliest"
)


def leader_words(event: ShareLeaderEvent) -> str:
    """Return the beginning of a sentence about what a leader did."""
    return f"At {seconds(event.time_us)}, for share group {event.group}, leader {event.node} of {event.key}"


def partition_by_id(event: ShareLeaderEvent) -> str:
    """Return the event's partition as assignments and sessions name it."""
    return f"{event.topic_id}-{index_of(event.key)}"


def loss_of_state(state: SharedState, beginning: str) -> Cause:
    """Return a loss in __share_group_state that took a record whose name begins so, such as `workers:`."""
    hits = (loss for loss in _state_losses(state) if any(entry.record.startswith(beginning) for entry in loss.entries))
    return next((loss.consequence() for loss in hits), NO_CAUSE)


def loss_of_whole_state(
    state: SharedState, group: str, topics: Iterable[str], failure: Event, index: int | None = None
) -> Cause:
    """Return a loss, before a failure, of every state record of a share-partition that the group needs.

    Kafka initializes a share-partition only once, and its coordinator refuses to read one that it does not know.
    index: the number of the partition, if the group needs only that one.
    """
    topic_ids = (topic_id for topic in topics for topic_id in state.metadata.ids_of(topic)[-1:])
    beginnings = tuple(f"{escaped(group)}:{topic_id}:{'' if index is None else f'{index}='}" for topic_id in topic_ids)
    for loss in _state_losses(state):
        start = loss.start.event
        # The coordinator prunes a share-partition's older records once it has a newer snapshot.
        pruning = state.timeline.last(start.index, LogStart, node=start.node, key=start.key)
        kept = [entry.record for entry in loss.start.entries[pruning.log_start_offset if pruning else 0 :]]
        appends = state.timeline.later(start.index, LogAppend, key=start.key)
        kept += (
            record for append in appends if append < failure and append.role == "leader" for record in append.records
        )
        lost = {_owner(entry.record) for entry in loss.entries if entry.record.startswith(beginnings)}
        if start < failure and lost.difference(map(_owner, kept)):
            return loss.consequence()
    return NO_CAUSE


def _owner(record: str) -> str:
    return record.partition("=")[0]


def _state_losses(state: SharedState) -> Iterator[KnownLoss]:
    logs = (log for log in state.ledger.partitions.values() if topic_of(log.key) == SHARE_TOPIC)
    return (loss for log in logs for loss in log.losses())
