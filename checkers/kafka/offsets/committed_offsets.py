"""Rules about consumer offsets.

*CommittedOffsetReadable.* A fetch of offsets that was invoked after a commit was answered ok at coordinator epoch c,
and that is answered at an epoch of at least c, returns that commit or one later in the order of the commits' records in
__consumer_offsets (one whose outcome nobody knows included). Example: a commit of offset 7 of orders-0 is ok at epoch
4, its record at offset 31; a later fetch, answered at epoch 5, returns 5, whose record is at offset 22.
An older coordinator may be stale, but what it returns was committed at its epoch or before. Exempt are fetches without
requireStable until the high watermark covers what the coordinator loaded, and the disappearance of the offsets of a
topic that somebody deleted, or of a commit whose record's loss is itself excused. An expiry is a commit of none.
No fetch is needed where a commit is answered ok whose record the coordinator has cut from its log, and no leader has
ever committed (KAFKA-20634): the next commit would hide that.

Offsets in ZooKeeper (before Kafka 0.9) are judged by the same words: the zxid takes the place of the record's offset,
and that of the server's last transaction the place of the epoch at which a fetch is answered. A server may be behind,
but not behind itself. Example: the commit of offset 7 is transaction 0x100000031, and a server that has come to
0x100000040 answers 5. With dual commit each of the two stores is judged for itself.
"""

from bisect import insort
from typing import Any

from fencepost.checkers.core.rule import (
    INTACT_RECORDS,
    Rule,
)
from fencepost.checkers.kafka.offsets.generations import IN_USE, OWNER, STALE, Generations
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import Entry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, OBSERVE, OK, Event

READABLE = Rule(
    "CommittedOffsetReadable",
    "After an offset commit is acknowledged, a coordinator of the same or a newer epoch returns that commit or a "
    "later one.",
    "manual", assumes=INTACT_RECORDS)


#: What a fetch returns where no offset is committed.
NONE_COMMITTED = -1
#: Where offsets are kept.
KAFKA, ZOOKEEPER = "kafka", "zookeeper"
_FETCHES = ("fetch-offsets", "final-offsets")


class _Commit:
    """An accepted commit of one partition's offset. position: (coordinator epoch, offset of its record), or (zxid, 0)
    in ZooKeeper."""

    __slots__ = ("accepted", "entry", "log", "offset", "ok", "position", "was_replicated")

    def __init__(
        self, position: tuple[int, int], offset: int, accepted: Event, log: PartitionLedger | None, entry: Entry | None
    ) -> None:
        self.position = position
        self.offset = offset
        self.accepted = accepted
        self.log = log
        self.entry = entry
        self.ok: int | None = None
        self.was_replicated = log is None or entry is None or log.is_committed(entry)

    def is_held_by(self, node: int | None) -> bool:
        """Whether that replica has its record."""
        return _entry_at(self.log, node, self.position[1]) is self.entry


class CommittedOffsets(Generations):
    """Checks the rules above. A fetch costs the commits since the last acknowledged one."""

    rules = (READABLE, STALE, OWNER, IN_USE)
    needs = frozenset({"offset-commit-accepted", "coordinator-loaded"})
    consumes = frozenset({
        "offset-commit-accepted", "coordinator-loaded", "high-watermark", "group-generation", "group-assignment",
        "group-member-removed", "node-started", "commit-offsets", "fetch-offsets", "final-offsets", "offset-expired",
    })

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: (store, group, topic-partition) -> the accepted commits in the order of their records
        self._commits: dict[tuple[str, str, str], list[_Commit]] = {}
        #: (group, topic-partition, zxid) -> the commit in ZooKeeper
        self._transactions: dict[tuple[str, str, int], _Commit] = {}
        #: (group, record offset) -> the commits with a record there, each with all of its records
        self._records: dict[tuple[str, int], list[list[_Commit]]] = {}
        #: __consumer_offsets-k -> the commits whose records have not been below a leader's high watermark
        self._unreplicated: dict[str, list[_Commit]] = {}
        self._invoked: dict[int, Event] = {}
        self._partition_of: dict[str, str] = {}
        #: (__consumer_offsets-k, coordinator epoch) -> the end of what was loaded
        self._loaded: dict[tuple[str, int], int] = {}
        #: the same -> the event by which that end lay below the coordinator's high watermark
        self._stable: dict[tuple[str, int], int] = {}
        self._handlers = {
            "offset-commit-accepted": self._accepted, "coordinator-loaded": self._coordinator_loaded,
            "high-watermark": self._high_watermark, "group-generation": self._generation,
            "group-assignment": self._assignment, "group-member-removed": self._member_removed,
            "node-started": self._started, "offset-expired": self._expired,
        }

    def feed(self, event: Event) -> None:
        if event.type == OBSERVE:
            handler = self._handlers.get(event.f)
            if handler is not None:
                handler(event)
        elif event.process is not None:
            self._operation(event, event.process)

    # --- commits --------------------------------------------------------------------------------------------------

    def _accepted(self, event: Event) -> None:
        value, epochs, group = event.value, event.epochs or {}, event.key or ""
        if value.get("store") == ZOOKEEPER:
            for partition, offset in value["offsets"].items():
                commit = _Commit((value["zxid"], 0), offset, event, None, None)
                insort(self._commits.setdefault((ZOOKEEPER, group, partition), []), commit, key=_position)
                self._transactions[group, partition, value["zxid"]] = commit
            return
        epoch, key = epochs.get("coordinator_epoch", -1), value.get("partition", "")
        self._partition_of[group] = key
        log = self.state.ledger.named.get(key)
        together: list[_Commit] = []
        for partition, record_offset in (value.get("record_offsets") or {}).items():
            entry = _entry_at(log, event.node, record_offset)
            commit = _Commit((epoch, record_offset), value["offsets"][partition], event, log, entry)
            insort(self._commits.setdefault((KAFKA, group, partition), []), commit, key=_position)
            together.append(commit)
            self._records.setdefault((group, record_offset), []).append(together)
        self._unreplicated.setdefault(key, []).extend(commit for commit in together if not commit.was_replicated)
        self._check_membership(event, value, epochs)

    def _expired(self, event: Event) -> None:
        position = (event.epochs or {}).get("coordinator_epoch", -1), event.value["record_offset"]
        commits = self._commits.setdefault((KAFKA, event.key or "", event.value["of"]), [])
        insort(commits, _Commit(position, NONE_COMMITTED, event, None, None), key=_position)
        self._check_unused(event)

    def _operation(self, event: Event, process: int) -> None:
        if event.type == INVOKE:
            self._invoked[process] = event
            return
        invocation = self._invoked.pop(process, None)
        if invocation is None or event.type != OK:
            return
        if event.f == "commit-offsets":
            self._committed(invocation, event)
        elif event.f in _FETCHES:
            self._fetched(invocation, event)

    def _committed(self, invocation: Event, event: Event) -> None:
        """A commit was answered ok: the last one accepted with these offsets and a record where the answer says."""
        for partition, zxid in ((event.value or {}).get("zxids") or {}).items():
            written = self._transactions.get((event.key or "", partition, zxid))
            if written is not None:
                written.ok = event.index
        answer = event.value or {}
        record_offset, offsets = answer.get("record_offset", -1), answer.get("offsets", invocation.value.get("offsets"))
        meant = [together for together in self._records.get((event.key or "", record_offset), ())
                 if together[0].accepted.value["offsets"] == offsets]
        for commit in meant[-1] if meant else ():
            commit.ok = event.index if commit.ok is None else commit.ok
        if meant and not any(first.was_replicated or first.is_held_by(first.accepted.node) for first, *_ in meant):
            accepted = meant[-1][0].accepted
            self.report(
                READABLE, f"{event.key}'s commit of {', '.join(offsets)} was answered ok at {seconds(event.time_us)}, "
                f"but nobody can read it: coordinator {accepted.node} has cut its record at offset {record_offset} of "
                f"{accepted.value['partition']} from the log, and it was never committed", event, (accepted.index,),
                accepted.node, accepted.value["partition"])

    # --- fetches --------------------------------------------------------------------------------------------------

    def _fetched(self, invocation: Event, event: Event) -> None:
        group, value = event.key or "", event.value or {}
        stores = value.get("stores") or {}
        zxids = value.get("zxids")
        if zxids is not None:
            for partition, offset in stores.get(ZOOKEEPER, value["offsets"]).items():
                self._check_fetch((ZOOKEEPER, group, partition), offset, zxids[partition], invocation, event)
        epoch = (event.epochs or {}).get("coordinator_epoch")
        stable = (invocation.value or {}).get("require_stable", True)
        if (zxids is not None and not stores) or (not stable and not self._has_settled(group, epoch, invocation)):
            return
        for partition, offset in stores.get(KAFKA, value.get("offsets") or {}).items():
            self._check_fetch(
                (KAFKA, group, partition), NONE_COMMITTED if offset is None else offset, epoch, invocation, event)

    def _has_settled(self, group: str, epoch: int | None, invocation: Event) -> bool:
        """Whether what the coordinator loaded lay below its high watermark when it was asked."""
        settled = self._stable.get((self._partition_of.get(group, ""), -1 if epoch is None else epoch))
        return settled is not None and settled < invocation.index

    def _check_fetch(
        self, place: tuple[str, str, str], offset: int, epoch: int | None, invocation: Event, event: Event
    ) -> None:
        """place: (store, group, topic-partition). epoch: the coordinator's, or the zxid that the server had come to."""
        known = self._commits.get(place, [])
        possible: list[_Commit] = []
        owed: _Commit | None = None
        for commit in reversed(known):
            if epoch is not None and commit.position[0] > epoch:
                continue
            if commit.offset == offset:
                return
            possible.append(commit)
            if commit.ok is not None and commit.ok < invocation.index and self._is_owed(commit, event):
                owed = commit
                break
        if offset == NONE_COMMITTED and (owed is None or self._was_deleted(place[2])):
            return
        if not self.is_applicable:
            return
        self._report_fetch(place, offset, epoch, owed, possible, event)

    def _report_fetch(
        self, place: tuple[str, str, str], offset: int, epoch: int | None, owed: _Commit | None,
        possible: list[_Commit], event: Event,
    ) -> None:
        store, group, partition = place
        got = "no offset" if offset == NONE_COMMITTED else f"offset {offset}"
        where = "" if epoch is None else f" by the coordinator of epoch {epoch}"
        if store == ZOOKEEPER:
            where = f" by a ZooKeeper server that had come to {epoch or 0:#x}"
        words = (f"group {group} asked for its offset of {partition} and was given {got} at "
                 f"{seconds(event.time_us)}{where}")
        if owed is None:
            self.report(
                READABLE, f"{words}, which no commit that {'it' if store == ZOOKEEPER else 'this coordinator'} could "
                "know of had set", event, key=group)
            return
        later = [commit.offset for commit in possible if commit is not owed]
        others = f" (or one of the later {sorted(later)})" if later else ""
        loss = None if owed.log is None or owed.entry is None else owed.log.forgiveness(owed.entry)
        why = f". Its record is lost. {loss.words}" if loss is not None and loss.words else ""
        how = (f"with transaction {owed.position[0]:#x}" if store == ZOOKEEPER else
               f"in coordinator epoch {owed.position[0]}, with its record at offset {owed.position[1]},")
        self.report(
            READABLE, f"{words}, although {owed.offset}{others} is owed: its commit was accepted at "
            f"{seconds(owed.accepted.time_us)} {how} and answered ok before the fetch was sent{why}", event,
            (owed.accepted.index, owed.ok if owed.ok is not None else owed.accepted.index), key=group)

    def _is_owed(self, commit: _Commit, event: Event) -> bool:
        """Whether the loss of the commit's record is not excused."""
        if commit.log is None or commit.entry is None:
            return True
        loss = commit.log.forgiveness(commit.entry)
        if loss is not None:
            return not loss.excused
        return not self.state.ledger.is_excused(commit.log, commit.entry, event)

    def _was_deleted(self, partition: str) -> bool:
        return bool(self.state.ledger.requests.deletions(partition.rpartition("-")[0]))

    # --- coordinators ---------------------------------------------------------------------------------------------

    def _coordinator_loaded(self, event: Event) -> None:
        epoch = (event.epochs or {}).get("coordinator_epoch", -1)
        loaded_to = event.value.get("loaded_to", 0)
        self._loaded[(event.key or "", epoch)] = loaded_to
        log = self.state.ledger.named.get(event.key or "")
        leader = None if log is None else log.leaders.get(event.node or -1)
        # With ZooKeeper a coordinator that is back before anybody noticed loads again, and serves, in its old epoch.
        self._stable.pop((event.key or "", epoch), None)
        if leader is not None and leader.epoch == epoch and leader.high_watermark >= loaded_to:
            self._stable[(event.key or "", epoch)] = event.index

    def _high_watermark(self, event: Event) -> None:
        if event.value.get("role") != "leader":
            return
        key = (event.key or "", (event.epochs or {}).get("leader_epoch", -1))
        if waiting := self._unreplicated.get(key[0]):
            for one in waiting:
                one.was_replicated = one.position[1] < event.value["high_watermark"] and one.is_held_by(event.node)
            waiting[:] = [one for one in waiting if not one.was_replicated]
        loaded_to = self._loaded.get(key)
        if loaded_to is not None and key not in self._stable and event.value["high_watermark"] >= loaded_to:
            self._stable[key] = event.index


def _position(commit: _Commit) -> tuple[int, int]:
    return commit.position


def _entry_at(log: PartitionLedger | None, node: int | None, offset: int) -> Entry | None:
    """The entry at an offset of a replica's log."""
    replica = None if log is None or node is None else log.replicas.get(node)
    return replica.entries[offset] if replica is not None and offset < replica.end else None
