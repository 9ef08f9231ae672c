"""Checks that the state that a broker derives from a partition's log equals a replay of that log.

A broker reports such state in a `derived-state` event, as rows such as {"latest offset/billing/orders-0": ...}. The
module `replays` finds the same rows in the log, and `compare` reports those that differ. A record of an internal topic
is the text `key=value`. A log's `absent` offsets are those whose records have been removed, as by compaction.

The replay uses the ledger, which knows each replica's records from its appends, truncations and disk losses.

*LogStateMatchesLog.* Example: broker 2 truncates its log to offset 7, but its epoch cache still says that epoch 4
starts at offset 9. The next follower that asks where epoch 3 ends would keep two wrong records.

*GroupStateMatchesLog.* Example: a coordinator loads a group twice and keeps a member of the older record. If the write
of a static member's replacement times out, Kafka undoes it in memory, although the record stays in the log.

*GroupStateMatchesLog*, *TxnStateMatchesLog.* A coordinator can outlive its log, if that is deleted or its directory is
wiped. Its state is counted as not checked until it loads the partition again.

*TxnStateMatchesLog.* Example: the record of a transaction lacks a partition, so a failover would forget it. A
producer's last epoch and its previous and next id count only if the release stores them. NoSpuriousFatalError shows
their loss.

*LogStateMatchesLog.* The producer state of a compacted log is counted as `not-observed`, because a replica may or may
not remember the removed batches.
"""

from collections.abc import Mapping, Sequence
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, Layer, Rule
from fencepost.checkers.kafka.derived.log_transactions import ProducerBatches
from fencepost.checkers.kafka.derived.replays import TOMBSTONE, Epochs, LastRecords, Offsets, Producers, ResumedReplay
from fencepost.checkers.kafka.derived.rows import RowChecker, Rows
from fencepost.checkers.kafka.groups.rules import REPLAY
from fencepost.checkers.kafka.offsets.loaded_groups import GROUP_STATE
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.replica_logs import ReplicaLog
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import SHARE_GROUP_PREFIX, escaped
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_id_of

LOG_STATE = Rule(
    "LogStateMatchesLog",
    "A replica's leader epoch cache, checkpoint and producer state equal a replay of its log.",
    "KIP-101, KIP-98",
    assumes=(),
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)
TRANSACTION_STATE = Rule(
    "TxnStateMatchesLog",
    "A transaction coordinator's state of an id equals the id's last record.",
    "KIP-98",
    assumes=(),
    kind=MECHANISM,
    layer=Layer.COORDINATORS,
)

#: The rule for each kind of a coordinator's report.
_OF_COORDINATORS = {
    "groups": GROUP_STATE,
    "loaded groups": GROUP_STATE,
    "consumer groups": REPLAY,
    "transactions": TRANSACTION_STATE,
}
#: What Kafka has in memory for a consumer group's row that has no record: an epoch, a member's two rows, or its topics.
_DEFAULT_ROWS = ("e0", "e1", "[]()", "e0 after e-1 STABLE []", "none")


class _Replays:
    """The replays of one replica's log."""

    def __init__(self, key: str | None, log: ReplicaLog, batches: ProducerBatches) -> None:
        self.log = log
        #: The log's end offset at an expiry -> the expired producers
        self.expired: dict[int, list[int]] = {}
        self.epochs = ResumedReplay(log, Epochs())
        self.producers = ResumedReplay(log, Producers(key, batches, self.expired))
        self._offsets = ResumedReplay(log, Offsets(key, batches))
        self._last = ResumedReplay(log, LastRecords())

    def last_values(self) -> dict[str, str]:
        """Return the value of each key that retention, compaction and tombstones have left."""
        records = self._last.up_to(self.log.end).by_key
        return {key: value for key, (offset, value) in records.items() if offset >= self.log.start}

    def offset_rows(self, stable_end: int) -> Rows:
        stable, whole = self._offsets.up_to(stable_end), self._offsets.up_to(self.log.end)
        rows = {f"stable offset/{name}": text for name, (_, text) in stable.latest.items()}
        rows |= {f"latest offset/{name}": text for name, (_, text) in whole.latest.items()}
        rows |= {f"pending offset/{name}/{owner}": text for (owner, name), (_, text) in whole.pending.items()}
        return {name: text for name, text in rows.items() if text != TOMBSTONE}


class DerivedFromLogs(RowChecker):
    """Checks that the state which a broker derives from a log equals a replay of that log.

    Each report costs time in proportion to its rows, and to the records since the last one.
    """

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
        self._replays: dict[ReplicaLog, _Replays] = {}
        #: (broker, partition) -> the log's deletion or wipe, since that broker last loaded it as a coordinator
        self._deleted: dict[tuple[int, str | None], Event] = {}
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
        self._replays_of(event.key, log).expired.setdefault(log.end, []).extend(event.producer_ids)

    @handles()
    def _on_opened(self, event: ev.LogOpened) -> None:
        self._topic_ids[event.node, event.key] = event.topic_id
        self._forget_expiries(self._log(event))

    @handles()
    def _on_truncate(self, event: ev.LogTruncate) -> None:
        self._truncation = event.index, self._log(event)
        self._forget_expiries(self._log(event))

    @handles()
    def _on_reset(self, event: ev.LogReset) -> None:
        self._forget_expiries(self._log(event))

    @handles()
    def _on_stopped(self, event: ev.ReplicaStopped) -> None:
        if event.deleted:
            self._deleted[event.node, event.key] = event

    @handles()
    def _on_disk_lost(self, event: ev.DiskLost) -> None:
        place = event.node, key_of(event.key)
        if event.wiped and self._topic_ids.get(place) == topic_id_of(event.key):
            self._deleted[place] = event

    @handles()
    def _on_loaded(self, event: ev.CoordinatorLoaded | ev.TxnCoordinatorLoaded) -> None:
        """Stop treating a coordinator's partition as deleted when it is loaded, unless its replica is stopped.

        An election waits in the coordinator's queue, so one from before the deletion can take effect after it.
        """
        timeline = self.state.timeline
        last = timeline.last(event.index, ev.LeaderStart, ev.ReplicaStopped, node=event.node, key=event.key)
        if not isinstance(last, ev.ReplicaStopped):
            self._deleted.pop((event.node, event.key), None)

    @handles()
    def _on_report(self, event: ev.DerivedState) -> None:
        if event.what == "log":
            self._check_log(event, self._log(event))
        elif event.what in _OF_COORDINATORS:
            deletion = self._deleted.get((event.node, event.key))
            found = exemptions.deleted_log(event.node, deletion, event) if deletion else ()
            if not self.is_exempt_in_advance([_OF_COORDINATORS[event.what]], found, event):
                (self._check_transactions if event.what == "transactions" else self._check_groups)(event)

    def _log(self, event: ev.ReplicaEvent | ev.DerivedState) -> ReplicaLog:
        return self.state.ledger.of(event).replicas[event.node]

    def _replays_of(self, key: str | None, log: ReplicaLog) -> _Replays:
        return self._replays.get(log) or self._replays.setdefault(log, _Replays(key, log, self._batches))

    def _forget_expiries(self, log: ReplicaLog) -> None:
        """Discard the replays of a log if producers have expired in them.

        When a broker rebuilds its producer state from the log, the producers that had expired come back.
        """
        if log in self._replays and self._replays[log].expired:
            del self._replays[log]

    def _check_log(self, event: ev.DerivedState, log: ReplicaLog) -> None:
        rows, replays = _epoch_rows(event.epochs_), self._replays_of(event.key, log)
        if event.checkpoint is not None:
            self.compare(LOG_STATE, event, _epoch_rows(event.checkpoint), rows, "the cache that its file must hold")
        was_truncated = self._truncation == (event.index - 1, log)
        expected = _expected_epochs(replays, () if was_truncated else event.epochs_)
        disordered = exemptions.disordered_epochs(self.state.ledger.of(event))
        self.compare(LOG_STATE, event, rows, expected, "the epochs of its records", exemptions=disordered)
        # A replica may or may not remember the batches that compaction has removed.
        if event.producers and log.absent:
            self.skip(LOG_STATE, NOT_OBSERVED)
        elif event.producers is not None and not log.absent:
            expected = {f"producer/{id_}": list(entry) for id_, entry in replays.producers.up_to(log.end).by_id.items()}
            self.compare(LOG_STATE, event, event.producers, expected, "a replay of its log")

    def _coordinator_replays(self, event: ev.DerivedState) -> _Replays:
        partition = self.state.ledger.partitions[identity(event.key or "", self._topic_ids[event.node, event.key])]
        return self._replays_of(event.key, partition.replicas[event.node])

    def _check_transactions(self, event: ev.DerivedState) -> None:
        """Compare a transaction coordinator's memory with the last records in its log.

        An id whose last append is pending or has failed may differ, because memory changes after the commit.
        """
        last = self._coordinator_replays(event).last_values()
        expected = {f"transaction/{name}": value for name, value in last.items() if name not in event.unsettled}
        self.compare(TRANSACTION_STATE, event, event.rows, expected, "the last records in its log")

    def _check_groups(self, event: ev.DerivedState) -> None:
        replays = self._coordinator_replays(event)
        last = replays.last_values()
        if event.what == "consumer groups":  # Their keys are `group#table`, or `group#table#member`.
            expected = {key: value for key, value in last.items() if "#" in key}
            rows = {key: value for key, value in event.rows.items() if key in expected or value not in _DEFAULT_ROWS}
            self.compare(REPLAY, event, rows, expected, "a replay of its log")
            return
        expected = replays.offset_rows(event.offset) | _group_rows(last)
        if event.what == "groups":
            expected = {name: row for name, row in expected.items() if name in event.rows or " offset/" in name}
            self._restore_members(event, expected)
        self.compare(GROUP_STATE, event, event.rows, expected, "a replay of its log")

    def _restore_members(self, event: ev.DerivedState, expected: Rows) -> None:
        """Expect the static members whose replacement this coordinator has undone since its load."""
        timeline = self.state.timeline
        load = timeline.last(event.index, ev.CoordinatorLoading, node=event.node, key=event.key)
        for removal in timeline.later(load.index if load else -1, ev.GroupMemberRemoved, node=event.node):
            if removal.restored is not None and (name := f"group/{escaped(removal.key)}") in expected:
                generation, members = expected[name]
                restored = (
                    escaped(removal.restored) if member == escaped(removal.member) else member for member in members
                )
                expected[name] = [generation, sorted(restored)]


def _epoch_rows(epochs: Sequence[Sequence[int]]) -> Rows:
    return {"epochs and their start offsets": list(map(list, epochs))}


def _expected_epochs(replays: _Replays, cached: Sequence[Sequence[int]]) -> Rows:
    """Return the rows that the leader epoch cache must have: the first offset of each epoch in the log.

    cached: the cache as the broker has reported it; empty just after a truncation. Its last entry is accepted too if it
        is a newer epoch that starts at the log's end, and so has no records yet.
    """
    epochs = replays.epochs.up_to(replays.log.end)
    if cached and cached[-1][0] > epochs.latest and cached[-1][1] == replays.log.end:
        epochs.starts.append(cached[-1])
    return _epoch_rows(epochs.starts)


def _group_rows(last: Mapping[str, str]) -> Rows:
    """Return the expected rows of the classic groups: their generations, members and assignments.

    A classic group's record is `group=g3[member:a-0+a-1,...]`; an offset's is `group/partition=...`.
    """
    rows: Rows = {}
    for group, value in last.items():
        if "/" not in group and "#" not in group and not group.startswith(SHARE_GROUP_PREFIX):
            generation, _, members = value[1:-1].partition("[")
            if generation == "0":
                continue  # Kafka stores a new group before its first generation.
            assignments = dict(member.rsplit(":", 1) for member in members.split(",") if member)
            rows[f"group/{group}"] = [int(generation), sorted(assignments)]
            rows.update((f"assignment/{group}/{member}", assigned) for member, assigned in assignments.items())
    return rows
