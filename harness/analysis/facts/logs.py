"""The replicas of one partition after any event: their records, high watermarks and roles."""

from bisect import bisect_right
from collections.abc import Iterable
from typing import Any, NamedTuple

from fencepost.histories.event import Event

#: The observations that change a replica.
CHANGES = frozenset(
    (
        "log-opened",
        "log-append",
        "log-truncate",
        "disk-lost",
        "high-watermark",
        "leader-start",
        "follower-start",
        "replica-stopped",
        "isr-changed",
    )
)


class Entry(NamedTuple):
    """A record: its id and leader epoch."""

    record: str
    epoch: int


class Log(NamedTuple):
    """One replica at one moment.

    entries: by offset; None if the history does not have it. Later moments share the list, so read only below `end`.
    role: "leader", "follower", or "" if the broker does not serve it. isr: the leader's own view.
    """

    topic_id: str | None = None
    entries: list[Entry | None] = []  # noqa: RUF012  # never changed: `_appended` copies an empty list
    end: int = 0
    high_watermark: int = 0
    role: str = ""
    epoch: int = -1
    isr: tuple[int, ...] = ()

    def at(self, offset: int) -> Entry | None:
        """Return the record at an offset, if it is known."""
        return self.entries[offset] if offset < min(self.end, len(self.entries)) else None

    def differs_from(self, other: "Log") -> int | None:
        """Return the first offset at which both logs have a record, but not the same."""
        end = min(self.end, other.end)
        if self.topic_id != other.topic_id or self.entries[:end] == other.entries[:end]:
            return None
        pairs = zip(self.entries[:end], other.entries, strict=False)
        return next((offset for offset, (one, two) in enumerate(pairs) if one and two and one != two), None)


class PartitionLogs:
    """Replays the events of one partition.

    transactions: (producer id, "data" | "COMMIT" | "ABORT") for each transactional record and marker.
    """

    def __init__(self, events: Iterable[Event]) -> None:
        self._indexes: list[int] = []
        self._states: list[tuple[dict[int, Log], Log]] = []
        self.transactions: dict[Entry, tuple[int, str]] = {}
        logs: dict[int, Log] = {}
        committed = Log()
        for event in events:
            if event.node is None or not isinstance(event.value, dict):
                continue
            log = self._changed(logs.get(event.node, Log()), event)
            logs = {**logs, event.node: log}
            if event.f == "leader-start" and log.topic_id != committed.topic_id:
                committed = Log(log.topic_id)
            if log.role == "leader" and log.topic_id == committed.topic_id and log.high_watermark > committed.end:
                committed = _appended(committed, committed.end, log.entries[committed.end : log.high_watermark])
            self._indexes.append(event.index)
            self._states.append((logs, committed))

    def after(self, index: int) -> dict[int, Log]:
        """Return each broker's replica after the event with this index."""
        return self._state(index)[0]

    def committed(self, index: int) -> Log:
        """Return the records that a leader's high watermark had passed by then, as they first were."""
        return self._state(index)[1]

    def _state(self, index: int) -> tuple[dict[int, Log], Log]:
        place = bisect_right(self._indexes, index)
        return self._states[place - 1] if place else ({}, Log())

    def _changed(self, log: Log, event: Event) -> Log:
        value: dict[str, Any] = event.value
        epoch = (event.epochs or {}).get("leader_epoch", -1)
        topic_id = value.get("topic_id") or str(event.key).partition("/")[2] or log.topic_id
        if topic_id != log.topic_id:
            if event.f in ("disk-lost", "replica-stopped"):
                return log
            log = Log(topic_id)
        if event.f == "log-append":
            entries = [Entry(str(record), epoch) for record in value.get("records", ())]
            entries = entries[:1] * value["count"] if "count" in value else entries
            if value.get("marker") or value.get("transactional"):
                kind = value["marker"][0] if value.get("marker") else "data"
                self.transactions.update(dict.fromkeys(entries, (value["producer"][0], kind)))
            return _appended(log, value.get("base_offset", log.end), entries)
        if event.f == "replica-stopped":
            return Log() if value.get("deleted") else log._replace(role="")
        if event.f == "disk-lost":
            end = min(log.end, value.get("from_offset", log.end))
            return log._replace(end=end, high_watermark=min(end, log.high_watermark))
        if event.f.endswith("-start"):
            log = log._replace(role=event.f.removesuffix("-start"), epoch=epoch, isr=())
        elif event.f == "log-opened":
            log = log._replace(role="")
        end = value.get("end_offset", log.end)
        return log._replace(
            end=end,
            high_watermark=min(end, value.get("high_watermark", log.high_watermark)),
            isr=tuple(value.get("isr") or log.isr),
        )


def _appended(log: Log, base_offset: int, added: Iterable[Entry | None]) -> Log:
    entries = log.entries
    if not entries or len(entries) != base_offset:
        entries = entries[: min(log.end, base_offset)]
        entries += [None] * (base_offset - len(entries))
    entries.extend(added)
    return log._replace(entries=entries, end=len(entries))
