"""The rules of share groups that several checkers report, and what their findings have in common."""

from collections.abc import Iterator

from fencepost.checkers.core.rule import GUARANTEE, INTACT_RECORDS, KRAFT, Layer, Rule, RuleKind
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.partition_ledger import KnownLoss
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.group_partitions import SHARE_TOPIC
from fencepost.histories.partition_names import index_of, topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import ShareLeaderEvent, SharePoll, ShareStateChanged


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


def loss_of_whole_state(state: SharedState, poll: SharePoll) -> Cause:
    """Return an earlier loss of every state record of a share-partition that the poll needs.

    Kafka initializes a share-partition only once, and its coordinator refuses to read one that it does not know.
    """
    topic_ids = [topic_id for topic in poll.topics for topic_id in state.metadata.ids_of(topic)[-1:]]
    needed = tuple(f"{poll.key}:{topic_id}:" for topic_id in topic_ids)
    for loss in _state_losses(state):
        start = loss.start.event
        lost = {entry.record.partition("=")[0] for entry in loss.entries if entry.record.startswith(needed)}
        lost -= {entry.record.partition("=")[0] for entry in loss.start.entries}
        changes = state.timeline.later(start.index, ShareStateChanged, key=start.key)
        lost -= {change.share_partition for change in changes if change.index < poll.index}
        if lost and start.index < poll.index:
            return loss.consequence()
    return NO_CAUSE


def _state_losses(state: SharedState) -> Iterator[KnownLoss]:
    logs = (log for log in state.ledger.partitions.values() if topic_of(log.key) == SHARE_TOPIC)
    return (loss for log in logs for loss in log.losses())
