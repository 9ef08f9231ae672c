"""Decides whether a ZooKeeper-mode broker may have missed the change of a setting or an ACL.

*MetadataMatchesRecords.* Kafka writes a setting or an ACL to its znode, and then creates a notification. If the writer
dies between the two, running brokers never learn of the change. So a difference is counted as `not-observed` if
ZooKeeper has committed no notification for that znode since, and the change was never reported as complete: its request
is open or indeterminate, or ZooKeeper has refused a dual write half-way. That ends when the broker restarts.
"""

from itertools import takewhile
from typing import NamedTuple

from fencepost.checkers.kafka.derived.metadata_replay import MetadataReplay
from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event


class _Acknowledged(NamedTuple):
    """A request that has written its znode and its notification."""

    invocation: Event
    completion: Event


class Notifications:
    """Follows the clients' changes. A *resource* is their key: a topic, a broker, or an ACL's `type:name`."""

    def __init__(self, replay: MetadataReplay) -> None:
        self._replay = replay
        #: The resources with an indeterminate change.
        self._in_doubt: set[str | None] = set()
        #: process -> its open change
        self._open: dict[int, Event] = {}
        #: resource -> its last certain change
        self._last: dict[str | None, _Acknowledged] = {}

    def take(self, event: ev.AlterConfig | ev.AlterBrokerConfig | ev.AclChange) -> None:
        """Take the invocation or the completion of a change."""
        invocation = self._open.pop(event.process, None)
        if event.may_act_later:
            self._in_doubt.add(event.key)
        elif event.type == INVOKE:
            self._open[event.process] = event
        elif event.type == OK and invocation is not None:
            # A request that changes nothing sends no notification.
            written = takewhile(lambda change: change.event.index > invocation.index, reversed(self._replay.changes))
            if any(_resource_of(change.name) == event.key for change in written):
                self._last[event.key] = _Acknowledged(invocation, event)

    def unfinished_change(self, row: str, due_us: int) -> Event | None:
        """Return the last change of a row, if no client was told before this time that it has been announced."""
        change = next((change.event for change in reversed(self._replay.changes) if change.name == row), None)
        if change is None:
            return None
        resource = _resource_of(row)
        last = self._last.get(resource)
        if last is not None and last.completion.time_us < due_us and self._covers(last, row, change):
            return None
        # A writer notifies last. So it can stall before that, and its notification can still be on its way.
        is_open = any(request.key == resource and request.index < change.index for request in self._open.values())
        has_just_ended = last is not None and last.invocation.index < change.index and last.completion.time_us >= due_us
        return change if resource in self._in_doubt or is_open or has_just_ended else None

    def _covers(self, request: _Acknowledged, row: str, change: Event) -> bool:
        """Whether a request's notification also announces this change of a row.

        A notification makes brokers read the whole znode: with the request's own change, and all earlier ones.
        """
        asked = request.invocation
        if change.index < asked.index:
            return True
        if not isinstance(asked, ev.AlterConfig | ev.AlterBrokerConfig) or change.index > request.completion.index:
            return False
        return row.endswith(f"/{asked.name}") and self._replay.rows.get(row) == asked.value_


def is_announced(timeline: Timeline, row: str, change: Event, due_us: int) -> bool:
    """Whether ZooKeeper has committed a notification for a row's znode after this change, and before this time."""
    table, kind, name, *rest = row.split("/")
    path = f"/kafka-acl/{'/'.join(rest[1:])}" if table == "acl" else f"/config/{kind}s/{name or '<default>'}"
    return any(path in one.announces and one.time_us < due_us for one in timeline.later(change.index, ev.ZkCommitted))


def _resource_of(row: str) -> str | None:
    """Return the topic or broker of a row of its settings, or the `type:name` of an ACL's row."""
    parts = row.split("/")
    if parts[0] == "acl":
        return ":".join(parts[-2:])
    if row.startswith("config/broker/"):
        return parts[2] or ev.ALL_BROKERS
    return parts[2] if row.startswith("config/topic/") else None
