"""The logs of a partition and the committed metadata at one event.

They are snapshots of `ReplicaState` and `MetadataView`, which the rules read. So a report shows what the rules saw.

Those two change as the events are fed to them. Here `after` takes the snapshot before an event, and returns the one
after it. No snapshot changes later, so the timeline can keep one for each event, and look back at any moment.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from fencepost.checkers.state.metadata_view import MetadataView, PartitionMetadata, Registration
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.replica_state import ContradictoryHistoryError, ReplicaState
from fencepost.checkers.state.rollbacks import ROLLBACK_EVENTS
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_id_of
from fencepost.histories.vocabulary.declaration import EMPTY

_CHANGES = (
    ev.LogOpened,
    ev.LogAppend,
    ev.LogCompacted,
    ev.LogStart,
    ev.LogReset,
    ev.LocalLogStart,
    ev.SegmentCopying,
    ev.LogTruncate,
    ev.DiskLost,
    ev.ReplicaStopped,
)


class Log(NamedTuple):
    """One replica's log.

    entries: later snapshots may share and extend the list, so read only below `end`.
    start, local_start: the log start offset, and that of the part which is not only in tiered storage.
    """

    topic_id: str | None = None
    entries: Sequence[LogEntry] = ()
    end: int = 0
    high_watermark: int = 0
    start: int = 0
    local_start: int = 0

    def at(self, offset: int) -> LogEntry | None:
        """Return the record at an offset, if the log has it."""
        return self.entries[offset] if offset < min(self.end, len(self.entries)) else None

    def differs_from(self, other: Log) -> int | None:
        """Return the first offset at which both logs have a record, but not the same."""
        end = min(self.end, other.end)
        if self.topic_id != other.topic_id or self.entries[:end] == other.entries[:end]:
            return None
        pairs = zip(self.entries[:end], other.entries, strict=False)
        return next((offset for offset, (first, two) in enumerate(pairs) if first is not two), None)

    def extended(self, entries: Sequence[LogEntry]) -> Log:
        """Return the log with more entries. It shares the list if no other snapshot has extended that."""
        own = self.entries
        shared = own if isinstance(own, list) and len(own) == self.end else list(own[: self.end])
        shared.extend(entries)
        return self._replace(entries=shared, end=len(shared))


class Logs(NamedTuple):
    """The logs of one partition, by broker.

    committed: the records that a leader's high watermark has passed, as they first were, even if they are lost since.
    """

    replicas: Mapping[int, Log] = EMPTY
    committed: Log = Log()

    def of(self, broker: int) -> Log:
        """Return a broker's log, which is empty if it has none."""
        return self.replicas.get(broker, Log())


class LogSnapshots:
    """Builds the snapshots of one partition's logs from its events of `KINDS`."""

    KINDS = (*_CHANGES, ev.LeaderStart, ev.FollowerStart, ev.HighWatermark)
    #: These concern all partitions of a broker. The next `log-opened` shows their effect.
    BACKUPS = (ev.DiskCopied, ev.DiskRestored)

    def __init__(self, header: Header) -> None:
        self._state = ReplicaState(header, MetadataView(header), voters_can_change=False)

    def after(self, logs: Logs, event: ev.ReplicaEvent | ev.DiskLost | ev.DiskCopied | ev.DiskRestored) -> Logs:
        """Feed the event to the mutable state, and copy what has changed in the log of the event's broker."""
        with suppress(ContradictoryHistoryError):  # The checkers report it. The log stays as it was.
            self._state.feed(event)
        if isinstance(event, self.BACKUPS):
            return logs
        log, committed = logs.of(event.node), logs.committed
        topic_id = topic_id_of(event.key) if isinstance(event, ev.DiskLost) else event.topic_id
        # A recreated topic begins with an empty log. The loss or removal of another topic's files changes nothing.
        if topic_id != log.topic_id:
            if isinstance(event, ev.DiskLost | ev.ReplicaStopped):
                return logs
            log = Log(topic_id)
        replica = self._state.partition(key_of(event.key), topic_id).replica(event.node)
        entries = replica.entries
        # After a truncation the old snapshot is no longer a prefix of the log, so all entries are copied again.
        if len(entries) < log.end or (log.end and entries[log.end - 1] is not log.entries[log.end - 1]):
            log = log._replace(end=0)
        log = log.extended(entries[log.end :])
        reported = event if isinstance(event, ev.LogPosition | ev.HighWatermark) else log
        log = log._replace(high_watermark=min(log.end, reported.high_watermark))
        log = log._replace(start=replica.start, local_start=max(replica.start, replica.local_start))
        if isinstance(event, ev.ReplicaStopped) and event.deleted:
            log = Log()
        if isinstance(event, ev.LeaderStart) and topic_id != committed.topic_id:
            committed = Log(topic_id)
        is_leader = isinstance(event, ev.LeaderStart) or (
            isinstance(event, ev.HighWatermark) and event.role == "leader"
        )
        if is_leader and topic_id == committed.topic_id:
            committed = committed.extended(log.entries[committed.end : log.high_watermark])
        return Logs({**logs.replicas, event.node: log}, committed)


class Metadata(NamedTuple):
    """The committed metadata.

    partitions: by key, such as "orders-0".
    changed: partition or broker -> the event that last changed or removed it.
    deletions: by topic id.
    """

    partitions: Mapping[str, PartitionMetadata] = EMPTY
    brokers: Mapping[int, Registration] = EMPTY
    changed: Mapping[str | int, Event] = EMPTY
    deletions: Mapping[str | None, Event] = EMPTY


class MetadataSnapshots:
    """Builds the snapshots of the committed metadata from the events of `KINDS`.

    merge: turns the two metadata logs of a migration into one.
    """

    KINDS = (ev.MetadataApplied, ev.MetadataLogAbandoned, *ROLLBACK_EVENTS)

    def __init__(self, header: Header, merge: Callable[[Event], Event | None] | None) -> None:
        self._view, self._merge = MetadataView(header), merge

    def after(self, metadata: Metadata, event: Event) -> Metadata:
        view = self._view
        applied = event if self._merge is None else self._merge(event)
        if not isinstance(applied, ev.MetadataApplied):
            return metadata
        view.take(applied)
        if view.changes is None:
            return metadata
        changed: list[str | int] = [key_of(change.partition) for change in view.changes.partitions]
        changed += [change.broker for change in view.changes.brokers]
        return Metadata(
            {key_of(name): state for name, state in view.partitions.items()},
            dict(view.brokers),
            {**metadata.changed, **dict.fromkeys(changed, event)},
            {topic_id: metadata.deletions.get(topic_id, event) for topic_id in view.removed},
        )
