"""A replica's last stable offset, open transactions and aborted index follow from its log and its high watermark.

*LsoIsRight.* Example: broker 2 truncates the ABORT marker of producer 7, but does not open that transaction again. As
leader it then serves the records of producer 7 to read_committed consumers, and does not list them as aborted.

Compaction may remove the first records of an ended transaction, or all. The replica then knows a later first offset, or
none. So each first offset has a lowest and a highest right value; without compaction they are equal.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.derived.producer_batches import ProducerBatches
from fencepost.checkers.kafka.derived.rows import DERIVED_STATE
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

LSO = Rule(
    "LsoIsRight", "A replica's last stable offset and its open and aborted transactions follow from its log.", "KIP-98",
    assumes=())

_NO_OFFSET = 1 << 63


@dataclass(slots=True)
class _Transaction:
    """One transaction in one log. offsets: those of its records. marker_offset: `_NO_OFFSET` while it is open."""

    producer_id: int
    offsets: list[int] = field(default_factory=list)
    marker_offset: int = _NO_OFFSET
    is_aborted: bool = False

    def first_kept(self, log: ReplicaLog) -> int:
        """Return the first of its offsets that compaction has left, or `_NO_OFFSET`."""
        return next((offset for offset in self.offsets if offset not in log.absent), _NO_OFFSET)

    def fits(self, producer_id: int, first_offset: int, log: ReplicaLog) -> bool:
        """Return whether a replica may know this transaction under this first offset."""
        highest = min(self.first_kept(log), self.offsets[-1])
        return producer_id == self.producer_id and self.offsets[0] <= first_offset <= highest


class _Replay:
    """The transactions of one replica's log up to the entry `last`. open: by producer id."""

    __slots__ = ("ended", "last", "open")

    def __init__(self) -> None:
        self.last: LogEntry | None = None
        self.open: dict[int, _Transaction] = {}
        self.ended: list[_Transaction] = []


class StableOffsets(BaseChecker):
    """Checks the replicas' reports, and every response to a read_committed consumer."""

    name = "stable-offsets"
    rules = (LSO,)
    consumes = frozenset({DERIVED_STATE, "log-append", "stable-read"})
    needs = frozenset({DERIVED_STATE})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._batches = ProducerBatches()
        #: The partitions that have had a transactional batch.
        self._keys: set[str | None] = set()
        self._replays: dict[ReplicaLog, _Replay] = {}

    def feed(self, event: Event) -> None:
        value = event.value
        if event.f == "log-append":
            if "transactional" in value or "marker" in value:
                self._keys.add(event.key)
                self._batches.note(event, self._log(event).entries)
        elif event.f == "stable-read":
            self._check_read(event, self._log(event))
        elif value["what"] == "log" and (event.key in self._keys or "transactions" in value):
            self._check_report(event, self._log(event))

    def _log(self, event: Event) -> ReplicaLog:
        return self.state.ledger.of(event).replica(event.node or 0)

    def _replay(self, key: str | None, log: ReplicaLog) -> _Replay:
        """Continue the replay of the log, or start again if the log was truncated."""
        replay = self._replays.get(log)
        if replay is None or (replay.last is not None and not log.holds(replay.last)):
            replay = self._replays[log] = _Replay()
        for entry in log.entries[0 if replay.last is None else replay.last.offset + 1:]:
            replay.last = entry
            batch = self._batches.starting_at(key, entry)
            if batch is not None and batch.marker is None:
                transaction = replay.open.setdefault(batch.producer_id, _Transaction(batch.producer_id))
                transaction.offsets += range(entry.offset, entry.offset + batch.size)
            elif batch is not None and batch.marker is not None and batch.producer_id in replay.open:
                transaction = replay.open.pop(batch.producer_id)
                transaction.marker_offset, transaction.is_aborted = entry.offset, batch.marker[0] == "ABORT"
                replay.ended.append(transaction)
        return replay

    def _check_report(self, event: Event, log: ReplicaLog) -> None:
        replay, reported = self._replay(event.key, log), event.value.get("transactions", {})
        if reported:
            self._check_stable_offset(event, log, replay, reported)
        self._check_list(event, log, "has the open transactions", reported.get("open", ()), [*replay.open.values()])
        aborted = [each for each in replay.ended if each.is_aborted]
        self._check_list(event, log, "has the aborted transactions", reported.get("aborted", ()), aborted)

    def _check_read(self, event: Event, log: ReplicaLog) -> None:
        replay, value = self._replay(event.key, log), event.value
        self._check_stable_offset(event, log, replay, value)
        if "end_offset" not in value:
            return
        begin, end = value["from_offset"], value["end_offset"]
        if end > value["last_stable_offset"]:
            self._report(event, f"served a read_committed fetch up to offset {end}, beyond its last stable offset "
                                f"{value['last_stable_offset']}")
        aborted = [
            each for each in replay.ended if each.is_aborted and each.marker_offset >= begin and each.offsets[0] < end]
        what = f"served offsets {begin} to {end - 1} with the aborted transactions"
        self._check_list(event, log, what, value["aborted"], aborted, end)

    def _check_stable_offset(self, event: Event, log: ReplicaLog, replay: _Replay, value: dict[str, Any]) -> None:
        high_watermark, reported = value["high_watermark"], value["last_stable_offset"]
        unstable = [*replay.open.values(), *(each for each in replay.ended if each.marker_offset >= high_watermark)]
        lowest = min([high_watermark, *(each.offsets[0] for each in unstable)])
        highest = min([high_watermark, *(each.first_kept(log) for each in unstable)])
        if not lowest <= reported <= highest:
            self._report(event, f"has the last stable offset {reported}, but its log and its high watermark "
                                f"{high_watermark} give {lowest}")

    def _check_list(
        self, event: Event, log: ReplicaLog, what: str, reported: Sequence[Sequence[int]], expected: list[_Transaction],
        end_offset: int = _NO_OFFSET,
    ) -> None:
        """Compare entries of (producer id, first offset, and perhaps the marker's offset) with the transactions."""
        left = list(expected)
        for producer_id, first_offset, *marker in reported:
            found = next((each for each in left if each.fits(producer_id, first_offset, log)), None)
            if found is None or marker not in ([], [found.marker_offset]):
                break
            left.remove(found)
        else:
            if all(each.first_kept(log) >= end_offset for each in left):
                return
        self._report(event, f"{what} {_listed(reported)}, but its log has "
                            f"{_listed([(each.producer_id, each.offsets[0]) for each in expected])}")

    def _report(self, event: Event, what: str) -> None:
        self.report(LSO, f"At {seconds(event.time_us)} replica {event.node} of {event.key} {what}.", event)


def _listed(transactions: Sequence[Sequence[int]]) -> str:
    """Name the last few transactions."""
    names = [f"producer {each[0]} from offset {each[1]}" for each in transactions[-4:]]
    return f"[{', '.join(['...', *names] if len(transactions) > len(names) else names)}]"
