"""Finds the triggers of the flaws in listing transactions, adding partitions and refusing large commits."""

from collections.abc import Iterator

from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.harness.judging.triggers.history import History, Sign, finds, only
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.partition_names import index_of, topic_id_of

#: The header of a batch is smaller than this, and so is the record of an offset without its group and its topic.
_OVERHEAD_BYTES = 100


@finds("KAFKA-21807")
def _listings_with_old_brokers(history: History) -> Iterator[Sign]:
    changes = [event for event, _ in history.metadata.registrations if event.time_us > 0]
    for listing in history.all(ev.DescribeTransactions):
        if listing.key is None and listing.error == "IllegalArgumentException" and changes and changes[0] < listing:
            yield Sign(listing, "KAFKA-21807", WHOLE_CLUSTER, events=only(listing))


@finds("KAFKA-21252")
def _factors_of_other_partitions(history: History) -> Iterator[Sign]:
    firsts = [updates[0] for updates in history.metadata.updates.values() if updates and index_of(updates[0].key)]
    for added in firsts:
        event = added.event
        older = [
            first.name for first in firsts if first.event < event and topic_id_of(first.name) == topic_id_of(added.name)
        ]
        # One commit can have a reassignment before the creation, or after it.
        states = (history.state_at(name, index) for name in older for index in (event.index - 1, event.index))
        if added.after and any(state and len(state.replicas) == len(added.after.replicas) for state in states):
            yield Sign(event, "KAFKA-21252", added.key, events=only(event))


@finds("KAFKA-21583")
def _commits_above_size_limit(history: History) -> Iterator[Sign]:
    for response in history.all(ev.GroupResponse):
        request = history.request_of(response, ev.GroupRequest) if response.error == "UNKNOWN_SERVER_ERROR" else None
        if request and request.api in ("commit", "txn-commit") and _may_be_too_large(history, request):
            yield Sign(response, "KAFKA-21583", response.key, events=only(response))
            ends = (
                end for end in history.later(response.index, ev.CommitOffsets, key=response.key) if end.type != INVOKE
            )
            if (end := next(ends, None)) is not None:
                yield Sign(response, "KAFKA-21583", response.key, events=only(end))


def _may_be_too_large(history: History, commit: ev.GroupRequest) -> bool:
    settings = (record.fields for record in history.records("ConfigRecord") if record.event < commit)
    limits = [history.header.properties.get("message.max.bytes")]
    limits += (
        fields["value"]
        for fields in settings
        if fields["name"] == "message.max.bytes"
        or (fields["resource_name"], fields["name"]) == (OFFSETS_TOPIC, "max.message.bytes")
    )
    size = _OVERHEAD_BYTES + sum(_OVERHEAD_BYTES + len(f"{commit.key}{key}".encode()) for key in commit.offsets or ())
    return any(limit is not None and int(limit) < size for limit in limits)
