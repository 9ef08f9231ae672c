"""The commits in __consumer_offsets, and what each coordinator can know of them.

*CommittedOffsetReadable.* Commits, including indeterminate ones, are ordered by their records in __consumer_offsets. A
tombstone counts as a commit of "no offset". The offsets of a committed transaction must be visible to the final read,
and `StableOffsetFetch` covers other stable fetches. A deposed coordinator may return a stale offset, but only one that
was committed in its epoch or earlier.
"""

from bisect import insort
from collections.abc import Iterator, Mapping

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.offsets.commits import NONE_COMMITTED, AcceptedCommit, Fetch, entry_at
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import COMMIT, Appended
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.vocabulary import KAFKA


class KafkaStore:
    """The offset commits in __consumer_offsets, ordered by coordinator epoch and by the offsets of their records."""

    def __init__(self, state: SharedState) -> None:
        self._state = state
        #: By group and partition.
        self._commits: dict[tuple[str, str], list[AcceptedCommit]] = {}
        #: (group, record offset) -> the offsets and the commits of each request with a record at that offset
        self._records: dict[tuple[str, int], list[tuple[Mapping[str, int], list[AcceptedCommit]]]] = {}
        #: __consumer_offsets-k -> the commits whose records have not been below a leader's high watermark
        self._unreplicated: dict[str, list[AcceptedCommit]] = {}
        self._partition_of: dict[str, str] = {}
        #: (__consumer_offsets-k, coordinator epoch) -> the end offset of what the coordinator loaded
        self._loaded: dict[tuple[str, int], int] = {}
        #: (__consumer_offsets-k, coordinator epoch) -> the entries that compaction had removed from the loaded log
        self._compacted: dict[tuple[str, int | None], set[LogEntry]] = {}

    def accept(self, event: ev.OffsetsAccepted) -> None:
        """Take a commit that a coordinator has appended."""
        group = event.key
        epoch = event.coordinator_epoch
        key = event.partition
        self._partition_of[group] = key
        log = self._state.ledger.named.get(key)
        together: list[AcceptedCommit] = []
        for partition, record_offset in (event.record_offsets or {}).items():
            entry = entry_at(log, event.node, record_offset)
            is_replicated = log is None or entry is None or log.is_committed(entry)
            commit = AcceptedCommit((epoch, record_offset), event.offsets[partition], event, log, entry, is_replicated)
            insort(self._commits.setdefault((group, partition), []), commit)
            together.append(commit)
            self._records.setdefault((group, record_offset), []).append((event.offsets, together))
        self._unreplicated.setdefault(key, []).extend(commit for commit in together if not commit.was_replicated)

    def delete(self, event: ev.Tombstone) -> None:
        """Take a deletion or an expiry. One that the log has refused, or that is of the group itself, has no effect."""
        if event.error is None and event.of is not None:
            position = event.coordinator_epoch, event.record_offset
            insort(self._commits.setdefault((event.key, event.of), []), AcceptedCommit(position, NONE_COMMITTED, event))

    def acknowledge(self, offsets: Mapping[str, int] | None, answer: ev.CommitOffsets) -> list[AcceptedCommit]:
        """Mark as acknowledged the commits of the request that a client's `ok` answers.

        The request is identified by its offsets, and by its record's offset in __consumer_offsets. If several requests
        match, the last is marked. Return one commit of each matching request.
        """
        requests = self._records.get((answer.key, answer.record_offset), ())
        matches = [commits for sent, commits in requests if sent == offsets]
        if not matches:
            return []
        for commit in matches[-1]:
            if commit.ok is None:
                commit.ok = answer.index
        return [commits[0] for commits in matches]

    def acknowledge_transaction(self, transaction: ClientTransaction) -> list[str]:
        """Mark as acknowledged the offsets of a committed transaction. Return the partitions that have no such commit.

        If a request was repeated, its first replicated record is marked, because a fetch may return any later one.
        """
        answer, missing = transaction.completion, []
        for partition, offset in answer.offsets.items():
            own = [
                commit
                for commit in self._commits.get((answer.group or "", partition), ())
                if commit.offset == offset and commit.accepted.index > transaction.invocation.index
                if isinstance(commit.accepted, ev.TxnOffsetsAccepted)
                and commit.accepted.producer[0] == answer.producer_id
            ]
            if own:
                first = next((commit for commit in own if commit.was_replicated), own[0])
                first.ok, first.transaction = answer.index, transaction
            else:
                missing.append(partition)
        return missing

    def all_commits(self) -> Iterator[AcceptedCommit]:
        """Yield every accepted commit of every partition."""
        return (commit for commits in self._commits.values() for commit in commits)

    def fetches(self, invocation: ev.OffsetFetch, answer: ev.OffsetFetch) -> Iterator[Fetch]:
        """Yield the parts of an answer that came from a coordinator."""
        if not answer.is_from_coordinator:
            return
        epoch = answer.coordinator_epoch  # negative if it is not known
        coordinator = self._partition_of.get(answer.key, ""), epoch
        source = "" if epoch < 0 else f" from the coordinator of epoch {epoch}"
        compacted = self._compacted.get(coordinator, ())
        for partition, offset in answer.offsets_in(KAFKA).items():
            commits = self._commits.get((answer.key, partition), ())
            known = [commit for commit in commits if epoch < 0 or commit.position[0] <= epoch]
            yield Fetch(
                invocation, answer, partition, offset, known, server="coordinator", source=source, compacted=compacted
            )

    def markers_of(self, commit: AcceptedCommit) -> list[Appended]:
        """Return the COMMIT markers that have ended a transaction's record. A marker can be truncated and rewritten."""
        record = commit.entry and self._state.transaction_logs.appended.get(commit.entry)
        return [marker for marker in record.ended_by if marker.verdict == COMMIT] if record else []

    def exposed_by(self, commit: AcceptedCommit, fetch: Fetch) -> int | None:
        """Return the offset that the coordinator's high watermark must pass before a fetch must show a commit.

        That is NEVER while its log lacks a transaction's marker, and None if it has no reason to wait.
        """
        if not isinstance(commit.accepted, ev.OffsetsAccepted) or fetch.server != "coordinator":
            return None
        home, epoch = commit.accepted.partition, fetch.answer.coordinator_epoch
        if commit.transaction is None:
            return commit.position[1] if commit.position[1] < self._loaded.get((home, epoch), NEVER) else None
        starts = self._state.timeline.earlier(NOW, ev.LeaderStart, key=home)
        node = next((start.node for start in starts if start.leader_epoch == epoch), None)
        markers = (marker.entry for marker in self.markers_of(commit))
        return next((entry.offset for entry in markers if entry_at(commit.log, node, entry.offset) is entry), NEVER)

    def load(self, event: ev.CoordinatorLoaded) -> None:
        """Note what a new coordinator has read."""
        epoch = event.coordinator_epoch
        log = self._state.ledger.named.get(event.key)
        replica = None if log is None else log.replicas.get(event.node)
        loaded_to = event.loaded_to if replica is None else min(event.loaded_to, replica.end)
        self._loaded[(event.key, epoch)] = loaded_to
        if replica is not None and replica.absent:
            compacted = self._compacted.setdefault((event.key, epoch), set())
            compacted.update(replica.entries[offset] for offset in replica.absent)

    def advance(self, event: ev.HighWatermark) -> None:
        """Note which records are replicated."""
        if event.role != "leader":
            return
        if waiting := self._unreplicated.get(event.key):
            for commit in waiting:
                commit.was_replicated = commit.position[1] < event.high_watermark and commit.is_held_by(event.node)
            waiting[:] = [commit for commit in waiting if not commit.was_replicated]
