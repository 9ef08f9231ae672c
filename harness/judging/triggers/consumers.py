"""Finds the triggers of the flaws of the Java consumer, and of those that stall it."""

from collections import defaultdict
from collections.abc import Iterator

from fencepost.harness.judging.triggers.history import (
    History,
    Sign,
    finds,
    name_of,
    only,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK


@finds("KAFKA-20321")
def _losses_inside_polls(history: History) -> Iterator[Sign]:
    began: dict[int, int] = {}
    for poll in history.all(ev.Poll):
        if poll.type == INVOKE:
            began[poll.process] = poll.index
        if poll.type != OK or poll.group is None or poll.process not in began:
            continue
        for loss in history.later(began[poll.process], ev.ConsumerRebalanced, key=poll.group):
            if loss.index > poll.index:
                break
            if (loss.consumer, loss.how) == (poll.consumer, "lost") and _has_consumer_protocol(history, loss):
                for key in loss.partitions:
                    yield Sign(poll, "KAFKA-20321", key, until_us=poll.time_us, events=only(poll))


@finds("KAFKA-21834")
def _revocations_at_close(history: History) -> Iterator[Sign]:
    """Find a revocation that a KIP-848 consumer reports as it is closed.

    That is proved only if the callback has the whole assignment, and the consumer does nothing else before it ends.
    """
    owned: dict[str, set[str]] = defaultdict(set)
    for change in history.all(ev.ConsumerRebalanced):
        index, group, own = change.index, change.key, owned[change.consumer]
        if change.how == "assigned":
            own.update(change.partitions)
            continue
        own.difference_update(change.partitions)
        states = history.later(index, ev.ConsumerState, key=group) if change.how == "revoked" else ()
        state = next((state for state in states if state.consumer == change.consumer), None)
        if state is not None and (state.state, state.protocol) == ("closed", "consumer"):
            is_proof = not own and not _is_used_between(history, change, state)
            yield Sign(change, "KAFKA-21834", group, until_us=change.time_us, events=only(change), is_proof=is_proof)


def _is_used_between(history: History, callback: ev.ConsumerRebalanced, end: ev.ConsumerState) -> bool:
    """Return whether a consumer has run another callback, or has returned from a poll, before it was closed."""
    callbacks = history.later(callback.index, ev.ConsumerRebalanced, key=callback.key)
    polls = (poll for poll in history.later(callback.index, ev.Poll) if poll.type == OK)
    uses: list[ev.ConsumerRebalanced | ev.Poll] = [*callbacks, *polls]
    return any(use.consumer == callback.consumer and use.index < end.index for use in uses)


@finds("REVOKED-AFTER-LEAVING")
def _revocations_after_leaving(history: History) -> Iterator[Sign]:
    """Find partitions that a consumer reports as revoked after it has left its group, and then reports as lost.

    The coordinator must have asked the member to revoke those partitions before it left.
    """
    for revocation in (change for change in history.all(ev.ConsumerRebalanced) if change.how == "revoked"):
        index, group, member = revocation.index, revocation.key, revocation.member or ""
        requests = history.earlier(index, ev.GroupRequest, key=group)
        heartbeat = next((sent for sent in requests if (sent.api, sent.member) == ("consumer-heartbeat", member)), None)
        if heartbeat is None or heartbeat.generation not in (ev.LEAVE_EPOCH, ev.STATIC_LEAVE_EPOCH):
            continue
        states = history.earlier(heartbeat.index, ev.ConsumerGroupChanged, key=group)
        state = next((state for state in states if member in state.members), None)
        if state is None or not {*map(state.by_id, revocation.partitions)} <= {*state.members[member]["revoking"]}:
            continue
        changes = history.later(index, ev.ConsumerRebalanced, key=group)
        loss = next((change for change in changes if change.consumer == revocation.consumer), None)
        if loss is not None and loss.how == "lost" and {*revocation.partitions} <= {*loss.partitions}:
            yield Sign(revocation, "REVOKED-AFTER-LEAVING", group, until_us=revocation.time_us, events=only(revocation))


@finds("UNREPORTED-ASSIGNMENT")
def _assignments_given_up_unawares(history: History) -> Iterator[Sign]:
    for callback in (change for change in history.all(ev.ConsumerRebalanced) if change.how == "assigned"):
        if any(_was_given_up_before(history, callback, partition) for partition in callback.partitions):
            yield Sign(
                callback, "UNREPORTED-ASSIGNMENT", callback.key, until_us=callback.time_us, events=only(callback)
            )


def _was_given_up_before(history: History, callback: ev.ConsumerRebalanced, partition: str) -> bool:
    """Whether a heartbeat has omitted a partition that its member had got, and the coordinator has taken it back."""
    group, member = callback.key, callback.member
    if (state := history.last(callback.index, ev.ConsumerGroupChanged, key=group)) is None:
        return False
    name = state.by_id(partition)
    responses = history.earlier(callback.index, ev.GroupResponse, key=group)
    assignments = (told for told in responses if told.member == member and told.assignment is not None)
    latest = next(assignments, None)
    if latest is None or name in (latest.assignment or ()):
        return False
    if (granted := next((told for told in assignments if name in (told.assignment or ())), None)) is None:
        return False
    # A consumer first takes only the partitions of topics whose names it knows, so other callbacks may come between.
    changes = history.later(granted.index, ev.ConsumerRebalanced, key=group)
    own = (change for change in changes if change.consumer == callback.consumer and partition in change.partitions)
    if next(own).index != callback.index:
        return False
    return any(
        sent.index < latest.index and sent.member == member and sent.owned is not None and name not in sent.owned
        for sent in history.later(granted.index, ev.GroupRequest, key=group)
    )


def _has_consumer_protocol(history: History, event: ev.ConsumerEvent) -> bool:
    requests = history.earlier(event.index, ev.GroupRequest, key=event.key)
    return any(request.api == "consumer-heartbeat" and request.member == event.member for request in requests)


@finds("COMPACTED-TAIL")
def _reads_before_compacted_tails(history: History) -> Iterator[Sign]:
    """Find a final read that times out because compaction has removed the last offsets of the leader's log.

    An empty fetch response does not move a consumer's position, so the consumer never reaches the end offset.
    """
    for read in (read for read in history.all(ev.FinalRead) if (read.type, read.error) == (FAIL, "TIMED_OUT")):
        if (start := history.last(read.index, ev.LeaderStart, key=read.key)) is None:
            continue
        # The leader's last offset was written before it started, and was compacted after that write.
        appends = history.earlier(read.index, ev.LogAppend, node=start.node, key=read.key)
        written = next(
            (append for append in appends if append.index > start.index or append.base_offset < start.end_offset), None
        )
        if written is None or written.index > start.index or name_of(written) != name_of(start):
            continue
        compactions = history.later(written.index, ev.LogCompacted, node=start.node, key=read.key)
        if any(
            compaction.index < read.index and start.end_offset - 1 in compaction.removed for compaction in compactions
        ):
            yield Sign(read, "COMPACTED-TAIL", read.key, events=only(read), rules=("EventuallyReadable",))
