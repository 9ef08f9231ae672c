"""Checks that the state that a broker derives from a partition's log equals a replay of that log.

A broker reports such state in a `derived-state` event, as *rows*: a dictionary such as {"latest
offset/billing/orders-0": ...}. Each `_replay_...` function builds the same rows from the log, and `compare` reports
those that differ. A record of an internal topic is the text `key=value`. A log's `absent` offsets are those whose
records have been removed, as by compaction.

The replay uses the ledger, which knows each replica's records from its appends, truncations and disk losses.

*LogStateMatchesLog.* Example: broker 2 truncates its log to offset 7, but its epoch cache still says that epoch 4
starts at offset 9. The next follower that asks where epoch 3 ends would keep two wrong records.

*GroupStateMatchesLog.* Example: a coordinator loads a group twice and keeps a member of the older record.

*GroupStateMatchesLog*, *TxnStateMatchesLog.* A coordinator can outlive its log, if that is deleted or its directory is
wiped. Its state is counted as not checked until it loads the partition again.

*TxnStateMatchesLog.* Example: the record of a decision lacks the next producer id, so a failover would forget that id.

*LogStateMatchesLog.* The producer state of a compacted log is counted as `not-observed`, because a replica may or may
not remember the removed batches.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.derived.log_transactions import ProducerBatches
from fencepost.checkers.kafka.derived.rows import RowChecker, Rows
from fencepost.checkers.kafka.groups.rules import REPLAY
from fencepost.checkers.policy.causes import NOT_OBSERVED, NOT_YET_DUE, RESUMED_EPOCH
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_id_of

LOG_STATE = Rule(
    "LogStateMatchesLog",
    "A replica's leader epoch cache, checkpoint and producer state equal a replay of its log.",
    "KIP-101, KIP-98",
    assumes=(),
)
GROUP_STATE = Rule(
    "GroupStateMatchesLog", "A coordinator's offsets and stable groups equal a replay of its log.", "manual", assumes=()
)
TRANSACTION_STATE = Rule(
    "TxnStateMatchesLog",
    "A transaction coordinator's state of an id equals the id's last record.",
    "KIP-98",
    assumes=(),
)

#: Kafka keeps five batches of each producer.
_RETAINED_BATCHES = 5
_TOMBSTONE = "None"
#: The rule for each kind of a coordinator's report.
_OF_COORDINATORS = {
    "groups": GROUP_STATE,
    "loaded groups": GROUP_STATE,
    "consumer groups": REPLAY,
    "transactions": TRANSACTION_STATE,
}


@dataclass(slots=True)
class _Producer:
    """What a replica must know about one producer id.

    batches: [first sequence number, offset] of each batch in this epoch.
    coordinator_epoch: that of its last marker.
    """

    epoch: int
    batches: list[list[int]]
    coordinator_epoch: int = -1


class DerivedFromLogs(RowChecker):
    """Each report costs one pass over the replica's log."""

    name = "derived-from-logs"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (LOG_STATE, GROUP_STATE, TRANSACTION_STATE, REPLAY)
    other_claims = MappingProxyType(
        {
            GROUP_STATE: ClaimKind.COMMITTED_OFFSETS,
            TRANSACTION_STATE: ClaimKind.TRANSACTIONS,
            REPLAY: ClaimKind.CONSUMER_GROUPS,
        }
    )
    due = MappingProxyType({LOG_STATE: ev.LeaderStart, TRANSACTION_STATE: ev.TxnCoordinatorLoaded})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._batches = ProducerBatches()
        #: log -> its end offset at an expiry -> the expired producers. A replica that replays its log has them again.
        self._expired: dict[ReplicaLog, dict[int, list[int]]] = {}
        #: (broker, partition) for each log that was deleted or wiped since that broker last loaded it as a coordinator
        self._deleted: set[tuple[int, str | None]] = set()
        #: (broker, partition) -> the topic id of the log that it opened last
        self._topic_ids: dict[tuple[int | None, str | None], str] = {}
        #: The index and the log of the last truncation. The report of that log follows at once, unless it is empty.
        self._truncation: tuple[int, ReplicaLog] | None = None

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        if event.producer is not None:
            self._batches.note(event, self._log(event).entries)

    @handles()
    def _on_expired(self, event: ev.ProducersExpired) -> None:
        log = self._log(event)
        self._expired.setdefault(log, {}).setdefault(log.end, []).extend(event.producer_ids)

    @handles()
    def _on_opened(self, event: ev.LogOpened) -> None:
        self._topic_ids[event.node, event.key] = event.topic_id
        self._expired.pop(self._log(event), None)

    @handles()
    def _on_truncate(self, event: ev.LogTruncate) -> None:
        self._truncation = event.index, self._log(event)
        self._expired.pop(self._log(event), None)

    @handles()
    def _on_reset(self, event: ev.LogReset) -> None:
        self._expired.pop(self._log(event), None)

    @handles()
    def _on_stopped(self, event: ev.ReplicaStopped) -> None:
        if event.deleted:
            self._deleted.add((event.node, event.key))

    @handles()
    def _on_disk_lost(self, event: ev.DiskLost) -> None:
        place = event.node, key_of(event.key)
        if event.wiped and self._topic_ids.get(place) == topic_id_of(event.key):
            self._deleted.add(place)

    @handles()
    def _on_loaded(self, event: ev.CoordinatorLoaded | ev.TxnCoordinatorLoaded) -> None:
        self._deleted.discard((event.node, event.key))

    @handles()
    def _on_report(self, event: ev.DerivedState) -> None:
        if event.what == "log":
            self._check_log(event, self._log(event))
        elif event.what in _OF_COORDINATORS and (event.node, event.key) in self._deleted:
            self.skip(_OF_COORDINATORS[event.what], NOT_YET_DUE)  # It may not know yet that its log is gone.
        elif event.what == "transactions":
            self._check_transactions(event)
        elif event.what in _OF_COORDINATORS:
            self._check_groups(event)

    def _log(self, event: ev.ReplicaEvent | ev.DerivedState) -> ReplicaLog:
        return self.state.ledger.of(event).replicas[event.node]

    def _check_log(self, event: ev.DerivedState, log: ReplicaLog) -> None:
        rows = _epoch_rows(event.epochs_)
        if event.checkpoint is not None:
            self.compare(LOG_STATE, event, _epoch_rows(event.checkpoint), rows, "the cache that its file must hold")
        was_truncated = self._truncation == (event.index - 1, log)
        expected = _replay_epochs(log.entries, () if was_truncated else event.epochs_)
        # After a leader has resumed an old epoch, epochs can go back in a log, and Kafka's cache drops entries.
        if rows != expected and self._has_resumed_epoch(event):
            self.skip(LOG_STATE, RESUMED_EPOCH)
        else:
            self.compare(LOG_STATE, event, rows, expected, "the epochs of its records")
        # A replica may or may not remember the batches that compaction has removed.
        if event.producers and log.absent:
            self.skip(LOG_STATE, NOT_OBSERVED)
        elif event.producers is not None and not log.absent:
            expected = self._replay_producers(event, log)
            self.compare(LOG_STATE, event, event.producers, expected, "a replay of its log")

    def _has_resumed_epoch(self, event: ev.DerivedState) -> bool:
        starts = self.state.ledger.of(event).starts
        return any(
            start.missing_in_epoch or (start.entries and start.entries[-1].epoch > start.epoch) for start in starts
        )

    def _replay_producers(self, event: ev.DerivedState, log: ReplicaLog) -> Rows:
        producers: dict[int, _Producer] = {}
        expired = self._expired.get(log)
        for entry in log.entries:
            batch = self._batches.starting_at(event.key, entry)
            if batch is not None:
                producer = producers.get(batch.producer_id)
                if producer is None:
                    producer = producers[batch.producer_id] = _Producer(batch.epoch, [])
                if batch.epoch > producer.epoch:
                    producer.epoch, producer.batches = batch.epoch, []
                if batch.marker is not None:
                    _, producer.coordinator_epoch = batch.marker
                elif batch.sequence >= 0:
                    producer.batches.append([batch.sequence, entry.offset])
            if expired:
                for producer_id in expired.get(entry.offset + 1, ()):
                    producers.pop(producer_id, None)
        return {
            f"producer/{producer_id}": [one.epoch, one.coordinator_epoch, one.batches[-_RETAINED_BATCHES:]]
            for producer_id, one in producers.items()
        }

    def _coordinator_log(self, event: ev.DerivedState) -> ReplicaLog:
        topic_id = self._topic_ids[event.node, event.key]
        return self.state.ledger.partitions[identity(event.key or "", topic_id)].replicas[event.node]

    def _check_transactions(self, event: ev.DerivedState) -> None:
        """An id whose last append is pending or has failed may differ, because memory changes after the commit."""
        log = self._coordinator_log(event)
        last = dict(entry.record.partition("=")[::2] for entry in log.kept_entries())
        expected = {
            f"transaction/{name}": value
            for name, value in last.items()
            if value != _TOMBSTONE and name not in event.unsettled
        }
        self.compare(TRANSACTION_STATE, event, event.rows, expected, "the last records in its log")

    def _replay_offsets(self, event: ev.DerivedState, log: ReplicaLog) -> Rows:
        """Replay the offsets. Those of a transaction count from its COMMIT marker, unless a later record has won."""
        rows: Rows = {}
        # `group/partition` -> the offset of the record that has won so far
        record_offsets: dict[str, int] = {}
        # (producer id, `group/partition`) -> (record offset, value), while that transaction is open
        pending: dict[tuple[int, str], tuple[int, str]] = {}
        producer_id, batch_end = -1, 0
        for entry in log.entries:
            key, _, value = entry.record.partition("=")
            batch = self._batches.starting_at(event.key, entry)
            if batch is not None:
                producer_id, batch_end = batch.producer_id, entry.offset + batch.size
            if entry.offset in log.absent:
                continue
            # The commits that take effect at this entry. Only the key of an offset has a slash.
            taken = {key: (entry.offset, value)} if "/" in key else {}
            if batch is not None and batch.marker is not None:
                ended = {name: pending.pop((owner, name)) for owner, name in list(pending) if owner == producer_id}
                verdict, _ = batch.marker
                taken = ended if verdict == "COMMIT" else {}
            elif entry.offset < batch_end:
                pending[producer_id, key], taken = (entry.offset, value), {}
            elif value == _TOMBSTONE:
                pending = {(owner, name): commit for (owner, name), commit in pending.items() if name != key}
            for name, (record_offset, text) in taken.items():
                if record_offset >= record_offsets.get(name, -1):
                    record_offsets[name], rows[f"latest offset/{name}"] = record_offset, text
                    if entry.offset < event.offset:
                        rows[f"stable offset/{name}"] = text
        rows.update((f"pending offset/{name}/{owner}", text) for (owner, name), (_, text) in pending.items())
        return {name: text for name, text in rows.items() if text != _TOMBSTONE}

    def _check_groups(self, event: ev.DerivedState) -> None:
        log = self._coordinator_log(event)
        if event.what == "consumer groups":
            expected = _replay_consumer_groups(log.kept_entries())
            self.compare(REPLAY, event, event.rows, expected, "a replay of its log")
            return
        rows, expected = event.rows, self._replay_offsets(event, log) | _replay_groups(log.kept_entries())
        if event.what == "groups":
            expected = {name: row for name, row in expected.items() if name in rows or " offset/" in name}
        self.compare(GROUP_STATE, event, rows, expected, "a replay of its log")


def _epoch_rows(epochs: Sequence[Sequence[int]]) -> Rows:
    return {"epochs and their start offsets": list(map(list, epochs))}


def _replay_epochs(entries: Sequence[LogEntry], cached: Sequence[Sequence[int]]) -> Rows:
    """Return where each epoch of the records starts.

    cached: the cache, unless the log was just truncated. It may end with a newer epoch that has no records yet.
    """
    epochs: list[Sequence[int]] = []
    latest = -1
    for entry in entries:
        if entry.epoch != latest:
            latest = entry.epoch
            epochs.append((latest, entry.offset))
    if cached and cached[-1][0] > latest and cached[-1][1] == len(entries):
        epochs.append(cached[-1])
    return _epoch_rows(epochs)


def _replay_consumer_groups(entries: Sequence[LogEntry]) -> Rows:
    """Return the last value of each key of a consumer group: `group#table`, or `group#table#member`."""
    records = (entry.record.partition("=") for entry in entries)
    rows = {key: value for key, is_keyed, value in records if is_keyed and "#" in key}
    return {key: value for key, value in rows.items() if value != _TOMBSTONE}


def _replay_groups(entries: Sequence[LogEntry]) -> Rows:
    """Replay the groups. Their records are `group=g3[member:a-0+a-1,...]`; an offset's is `group/partition=...`."""
    rows: Rows = {}
    groups: dict[str, str] = {}
    for entry in entries:
        key, is_keyed, value = entry.record.partition("=")
        if is_keyed and "/" not in key and "#" not in key:
            groups[key] = value
    for group, value in groups.items():
        if value != _TOMBSTONE:
            generation, _, members = value[1:-1].partition("[")
            assignments = dict(member.rsplit(":", 1) for member in members.split(",") if member)
            rows[f"group/{group}"] = [int(generation), sorted(assignments)]
            rows.update((f"assignment/{group}/{member}", assigned) for member, assigned in assignments.items())
    return rows
