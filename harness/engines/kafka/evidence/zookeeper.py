"""The transactions that ZooKeeper commits, from its servers' logs and from their responses to the brokers.

Each response has the last zxid that its server has applied. That shows the commit of all transactions of its epoch up
to there, before any broker can act on them. Of the rest of an earlier epoch, what a majority has logged is committed.
"""

import zlib
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fencepost.checkers.state.metadata_view import identity
from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.migration import MigrationEvidence
from fencepost.harness.engines.kafka.jvm.virtual_jvm import FileChange, FileChanged
from fencepost.harness.engines.servers.observation.metadata_znodes import ZnodeRecords, partition_state
from fencepost.harness.engines.servers.transaction_log import FILE_HEADER_BYTES, ZkLogEntry, transactions_in
from fencepost.histories import vocabulary as ev
from fencepost.histories.partition_names import is_stand_in_id
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.metadata_records import offset_of


@dataclass(slots=True)
class _LogFile:
    """One file of a server's log: its bytes, and each transaction with the position of its end."""

    content: bytearray = field(default_factory=bytearray)
    entries: list[tuple[int, ZkLogEntry]] = field(default_factory=list)


class Ensemble:
    """Follows the servers' logs, and records what is committed.

    sessions: the broker that has each session, as long as the process that opened it runs.
    claims: by broker, the last election that its process has won.
    registrations: by broker, the epoch with which its process has first registered.
    """

    def __init__(self, journal: Journal, servers: Sequence[int], migration: MigrationEvidence | None = None) -> None:
        self.sessions: dict[int, int] = {}
        self.claims: dict[int, ev.ControllerClaimed] = {}
        self.registrations: dict[int, int] = {}
        self._journal, self._size = journal, len(servers)
        self._files: dict[tuple[int, str], _LogFile] = {}
        self._uncommitted: dict[int, ZkLogEntry] = {}
        self._committed_zxid = 0
        self._newest_claim: ev.ControllerClaimed | None = None
        self._migration, self._records = migration, ZnodeRecords(has_all=migration is not None)

    def stop(self, node: int) -> None:
        """Take note that a process has ended."""
        self.sessions = {session: owner for session, owner in self.sessions.items() if owner != node}
        self.claims.pop(node, None)
        self.registrations.pop(node, None)

    def forget(self, node: int) -> None:
        """Take note that a server's files are gone."""
        self._files = {place: file for place, file in self._files.items() if place[0] != node}

    def read_again(self, node: int, disk: Path) -> None:
        """Read a server's log after a power loss, which may have undone truncations and deletions."""
        self.forget(node)
        for path in sorted(disk.glob("**/version-2/log.*")):
            content = bytearray(path.read_bytes())
            entries = list(transactions_in(content, FILE_HEADER_BYTES))
            del content[entries[-1][0] if entries else FILE_HEADER_BYTES :]
            self._files[node, str(path.relative_to(disk))] = _LogFile(content, entries)

    def is_newest_controller(self, node: int) -> bool:
        """Whether the broker's process has won the last election."""
        return node in self.claims and self.claims[node] is self._newest_claim and not self._is_claimed_by_quorum

    @property
    def _is_claimed_by_quorum(self) -> bool:
        return self._migration is not None and self._migration.is_claimed

    def take_file(self, change: FileChanged) -> None:
        """Take a change of a file of a transaction log."""
        file = self._files.setdefault((change.host, change.path), _LogFile())
        if change.change is FileChange.WRITTEN:
            file.content += change.data
            new = list(transactions_in(file.content, file.entries[-1][0] if file.entries else FILE_HEADER_BYTES))
            file.entries += new
            self._uncommitted.update(
                (transaction.zxid, transaction) for _, transaction in new if transaction.zxid > self._committed_zxid
            )
        elif change.change in (FileChange.TRUNCATED, FileChange.LOST, FileChange.DELETED):
            del file.content[change.number :]
            file.entries = [entry for entry in file.entries if entry[0] <= change.number]

    def commit(self, server: int, zxid: int) -> None:
        """Take note that a server has applied the transactions up to this one."""
        if zxid <= self._committed_zxid:
            return
        self._committed_zxid = zxid
        for logged in sorted(transaction for transaction in self._uncommitted if transaction <= zxid):
            transaction = self._uncommitted.pop(logged)
            if logged >> 32 == zxid >> 32 or self._is_on_majority(logged):
                self._record(server, transaction)

    def _is_on_majority(self, zxid: int) -> bool:
        files = self._files.items()
        holders = Counter(node for (node, _), file in files if any(pending.zxid == zxid for _, pending in file.entries))
        return 2 * len(holders) > self._size

    def _record(self, server: int, transaction: ZkLogEntry) -> None:
        changes, zxid = list(transaction.changes()), transaction.zxid
        if not changes:
            return
        checksums = {
            change.path: 0 if change.data is None else zlib.crc32(change.data, change.version) for change in changes
        }
        self._journal.add(ev.ZkCommitted, server, None, {"zxid": zxid, "znodes": checksums})
        records = self._records.of(changes)
        sender = self.sessions.get(transaction.session)
        if self._migration is not None and self._migration.is_voter(sender):
            self._migration.before_commit()
        elif not self._take_leaders_write(sender, transaction, records) and sender is not None:
            written = {change.path: change.data for change in changes if change.data is not None}
            self._record_sender(sender, transaction, written, records)
        if records:
            self._journal.commit(server, records[-1][0] + 1, records)
        if self._migration is not None:
            self._migration.take_transaction(server, changes, bool(records))

    def _take_leaders_write(
        self, sender: int | None, transaction: ZkLogEntry, records: Sequence[Sequence[Any]]
    ) -> bool:
        """Record the proposal if a partition's leader has written its own ISR, as it does before KIP-497.

        Topics had no ids then. A controller checks its epoch, and that of the leader rises with each of its changes.
        """
        if [kind for _, kind, _ in records] != ["PartitionRecord"] or any(transaction.checked_paths()):
            return False
        fields, metadata = records[0][2], self._journal.metadata
        topic_id, leader, epoch = fields["topic_id"], fields["leader"], fields["leader_epoch"]
        if not is_stand_in_id(topic_id) or sender not in (None, leader):
            return False
        key = f"{metadata.name_of(topic_id)}-{fields['partition']}"
        before = metadata.partitions.get(identity(key, topic_id))
        if before is None or (before.leader, before.leader_epoch) != (leader, epoch):
            return False
        isrs = {"isr": fields["isr"], "maximal_isr": sorted({*before.isr, *fields["isr"]}), "broker_epochs": None}
        epochs = {"leader_epoch": epoch, "partition_epoch": before.partition_epoch}
        self._journal.add(ev.IsrProposed, leader, key, {"topic_id": topic_id, **isrs}, None, **epochs)
        return True

    def _record_sender(
        self, sender: int, transaction: ZkLogEntry, written: dict[str, bytes], records: Sequence[Sequence[object]]
    ) -> None:
        """Record a broker's registration, or what it has done as the controller."""
        first, end = offset_of(transaction.zxid), offset_of(transaction.zxid + 1)
        if f"{znodes.BROKER_IDS}/{sender}" in written:
            self.registrations.setdefault(sender, transaction.zxid)
        if znodes.CONTROLLER in written and znodes.CONTROLLER_EPOCH in written:
            value, epoch = {"next_offset": end, "epoch_start_offset": first}, int(written[znodes.CONTROLLER_EPOCH])
            claim = self._journal.add(ev.ControllerClaimed, sender, None, value, controller_epoch=epoch)
            self.claims[sender] = self._newest_claim = claim
            return
        # Only a controller writes the state of a partition, even if it forgets to check its epoch.
        states = [state for path, data in written.items() if (state := partition_state(path, data)) is not None]
        if states or (sender in self.claims and znodes.CONTROLLER_EPOCH in transaction.checked_paths()):
            epoch = self.claims[sender].controller_epoch if sender in self.claims else states[0].controller_epoch
            self._journal.write(sender, range(first, end), records, epoch)
