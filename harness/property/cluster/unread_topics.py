"""Finds the topics from which a test's consumer got nothing. An `assert` about their records cannot have run.

Example: a test has `async for record in consumer: assert ...`, but the consumer starts at the end of the log. The test
would pass without checking anything. The fixture `virtual_cluster` turns each `gap` from here into the verdict UNKNOWN.

The input is the run's history, in which the simulated brokers record the clients' requests. `AppFetch` is a fetch that
returned records, and `AppWait` one that found none; their `key` is the partition. Fencepost's own client, which writes
a test's input, has `OWN_CLIENT_ID`.
"""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import (
    OWN_CLIENT_ID,
    AppAssignment,
    AppFetch,
    AppJoin,
    AppProduce,
    AppRequest,
    AppWait,
)

_CONSEQUENCE = "so no assertion about a record was run"


class Unread(NamedTuple):
    """What to tell a test whose consumers got no record from some topics.

    gaps: why the test has no evidence about its consumer.
    notes: the other topics without a received record.
    """

    gaps: list[str]
    notes: list[str]


def unread_topics(events: Sequence[Event]) -> Unread:
    """Find the topics that a consumer asked for, and from which it got no record.

    Each makes the run UNKNOWN. An empty topic only gets a note, if another topic was read.
    """
    requests = [event for event in events if isinstance(event, AppRequest) and event.client_id != OWN_CLIENT_ID]
    read = {topic_of(request.key) for request in requests if isinstance(request, AppFetch)}
    written = {topic_of(event.key) for event in events if isinstance(event, AppProduce) and event.type == OK}
    unread = Unread([], [])
    for topic in sorted({topic for request in requests for topic in _wanted(request)} - read):
        what = f"the application subscribed to {topic} but received"
        if topic in written:
            unread.gaps.append(
                f"{what} none of its records, {_CONSEQUENCE}; check auto_offset_reset, and wait for them"
            )
        elif read:
            unread.notes.append(f"{what} nothing, because it stayed empty")
        else:
            unread.gaps.append(
                f"{what} nothing, because it stayed empty, {_CONSEQUENCE}; "
                "if it must stay empty, check .records() after `run`"
            )
    return unread


def _wanted(request: AppRequest) -> Sequence[str]:
    """Return the topics that a request shows the consumer to want: by a subscription, an assignment or a fetch."""
    if isinstance(request, AppJoin):
        return request.topics
    if isinstance(request, AppAssignment):
        return list(map(topic_of, request.partitions))
    return [topic_of(request.key)] if isinstance(request, AppWait) else []
