"""The brokers' settings for share groups, and the operations that end a run with such groups.

When everything has been read back, all members close. One new member then *drains* each group: it accepts all that it
gets, until no lock, session or pending initialisation can hold a record back any more. A group that has not finished
all records is drained once more, for as long as a broker may wait for its share coordinator.
"""

from collections.abc import Iterator, Mapping, Sequence

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.group_partitions import PERSISTER_US
from fencepost.histories.partition_names import topic_of
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import definitions

_RETRY = "group.share.initialize.retry.interval.ms"
_SESSION, _LOCK, _LIMIT = "share.session.timeout.ms", "share.record.lock.duration.ms", "share.delivery.count.limit"
#: Kafka keeps these times between limits, which the model does not have.
_LEAST = {
    "group.share.min.heartbeat.interval.ms": "1",
    "group.share.min.session.timeout.ms": "1",
    "group.share.min.record.lock.duration.ms": "1000",
}


def share_settings(config: EffectiveConfig, release: str) -> dict[str, str]:
    """Return the model's settings of share groups, as the brokers of this release take them."""
    known = definitions("broker", release)
    own = {
        name: text
        for name, text in config.properties.items()
        if name.startswith(("share.", "group.share.")) and name in known
    }
    # The model repeats an initialisation within a session's time, as Kafka does with its own timeouts.
    return _LEAST | own | {_RETRY: str(min(int(known[_RETRY].default), int(own[f"group.{_SESSION}"])))}


class ShareEnding:
    """The last operations of a workload's share groups.

    servers: the brokers' settings.
    patience_us: the timeout of a client's request.
    """

    def __init__(self, operations: Sequence[Op], servers: Mapping[str, str], patience_us: int) -> None:
        self._polls = [operation for operation in operations if operation.f == ev.SharePoll.F]
        self._changes = [operation for operation in operations if operation.f == ev.AlterGroupConfig.F]
        self._servers, self._patience_us = servers, patience_us

    def rounds(self, events: Sequence[Event]) -> Iterator[list[Op]]:
        """Yield the operations of each round, which begins when the last has ended. events: the growing history."""
        members = dict.fromkeys((poll.client, poll.queue, poll.group) for poll in self._polls)
        if not members:
            return
        yield [Op(ev.ShareClose.F, client=client, group=group, queue=queue) for client, queue, group in members]
        drains = [
            self._drain(group, client) for group, client in {poll.group: poll.client for poll in self._polls}.items()
        ]
        yield drains
        yield [drain | Op(idle_us=PERSISTER_US) for drain in drains if self._is_unfinished(drain, events)]

    def _values(self, group: str, name: str, default: int) -> list[int]:
        """Return the brokers' value of a setting, and then those that the group gets."""
        own = (change.value for change in self._changes if (change.key, change.name) == (group, name))
        return [
            int(self._servers.get(f"group.{name}", default)),
            *(int(limit) for limit in own if limit and limit.isdecimal()),
        ]

    def _drain(self, group: str, client: int) -> Op:
        topics = sorted({topic for poll in self._polls if poll.group == group for topic in poll.topics})
        assigned_ms = max(*self._values(group, _SESSION, 45_000), int(self._servers.get(_RETRY, 30_000)))
        idle_us = 1_000 * (assigned_ms + max(self._values(group, _LOCK, 30_000))) + self._patience_us
        return Op(ev.SharePoll.F, client=client, group=group, topics=topics, max_records=500, idle_us=idle_us)

    def _is_unfinished(self, drain: Op, events: Sequence[Event]) -> bool:
        """Whether a record of the final reads has neither an answer nor its last attempt. The rules decide later."""
        limit, finished, read = self._values(drain.group, _LIMIT, 5)[-1], set[tuple[str, int]](), {}
        starts: dict[str, int] = {}
        for event in events:
            if isinstance(event, ev.ShareAcknowledge) and event.key == drain.group:
                for key, answers in event.offsets.items():
                    finished.update((key, offset) for offset, how in answers if how in (ev.ACCEPT, ev.REJECT))
            elif isinstance(event, ev.ShareFetched) and event.group == drain.group:
                for first, last, _ in (delivered for delivered in event.ranges if delivered[2] >= limit):
                    finished.update((event.key, offset) for offset in range(first, last + 1))
            elif isinstance(event, ev.AlterShareOffsets) and event.key == drain.group and event.changed:
                finished = {(key, offset) for key, offset in finished if topic_of(key) != event.topic}
                starts[event.topic] = event.offset or 0
            elif isinstance(event, ev.FinalRead) and event.type == OK and topic_of(event.key) in drain.topics:
                read[event.key] = event.records
        owed = ((key, offset) for key, records in read.items() for offset, _ in records)
        return any((key, offset) not in finished and offset >= starts.get(topic_of(key), 0) for key, offset in owed)
