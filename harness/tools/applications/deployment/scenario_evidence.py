"""Reads from a history whether a scenario has had its effect, where its faults alone do not prove that."""

from collections.abc import Sequence
from itertools import pairwise

from fencepost.histories.event import OK, Event
from fencepost.histories.vocabulary import (
    OWN_CLIENT_ID,
    AppFetch,
    AppFetchOffsets,
    AppRequest,
    GroupGeneration,
    Injected,
)


def has_rebalanced(events: Sequence[Event]) -> bool:
    """Whether the late instance joined a group while another instance still worked."""
    if any(isinstance(event, GroupGeneration) and len(event.members) > 1 for event in events):
        return True
    answers = [event for event in events if event.type == OK and isinstance(event, AppRequest)]
    instances = [event.instance for event in answers if event.client_id != OWN_CLIENT_ID]
    # The late instance has the highest number, so this is an answer to an earlier instance after one to it.
    return any(earlier > other for earlier, other in pairwise(instances))


def has_returned_a_partition(events: Sequence[Event]) -> bool:
    """Whether another instance has fetched from a partition that the late instance had read before it was killed."""
    kills = [event.index for event in events if isinstance(event, Injected) and event.f == "kill" and not event.error]
    fetches = [
        event
        for event in events
        if isinstance(event, AppFetch) and event.type == OK and event.batches and event.client_id != OWN_CLIENT_ID
    ]
    if not kills or not fetches:
        return False
    late = max(fetch.instance for fetch in fetches)
    taken = {fetch.key for fetch in fetches if fetch.instance == late and fetch.index < kills[-1]}
    return any(fetch.key in taken and fetch.instance != late and fetch.index > kills[-1] for fetch in fetches)


def has_passed_a_consumer(events: Sequence[Event]) -> bool:
    """Whether retention has overtaken a consumer, so that it got a committed offset below the log start offset.

    Deleting its uncommitted records does not ensure that: a commit that was in flight may still move the offset on.
    """
    starts: dict[str, int] = {}
    for event in events:
        if isinstance(event, Injected) and event.f == "retention" and not event.error:
            starts.update(event.log_starts)
        elif (
            isinstance(event, AppFetchOffsets)
            and event.type == OK
            and any(max(0, offset) < starts.get(key, 0) for key, offset in event.offsets.items())
        ):
            return True
    return False
