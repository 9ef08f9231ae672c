"""Kafka's batches, snapshots and quorum state on the simulated disk, each with its bytes.

Raft does not look into metadata. So Kafka replicates only a number for each record and for each snapshot's image.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Any

from fencepost.harness.java.kafka_code.jvm import BridgeError
from fencepost.model.protocol.raft import (
    KRaftVersionRecord,
    LeaderChange,
    RaftBatch,
    SnapshotId,
    Voter,
    VoterSet,
    VotersRecord,
)
from fencepost.model.raft.base import ElectionState
from fencepost.model.raft.metadata_log import MetadataLog, make_batch
from fencepost.model.raft.snapshots import Snapshot

#: A voter as the bridge has it: its id, the number of its directory, and its host.
type BridgedVoter = tuple[int, int, str]
#: Records as the bridge describes them: each is its kind and its content.
type Content = Sequence[Sequence[Any]]


@dataclass(slots=True, eq=False)
class StoredBatch(RaftBatch):
    """One append of the controller. Kafka merges those that linger into one batch.

    encoded: the bytes of Kafka's batch if it ends with this append, and otherwise None.
    """

    encoded: str | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class StoredSnapshot(Snapshot):
    """A snapshot with the bytes of Kafka's file."""

    encoded: str = field(default="", repr=False)


class StoredElection(ElectionState):
    """The quorum state, with the version and the bytes of Kafka's."""

    encoded: Sequence[Any]


def ends_batch(log: MetadataLog, end_offset: int) -> bool:
    """Return whether one of Kafka's batches in the log ends at this offset."""
    if not log.start_offset < end_offset <= log.end_offset:
        return False
    last = log.file.entries[end_offset - 1 - log.start_offset]
    return isinstance(last, StoredBatch) and last.encoded is not None and last.end_offset == end_offset


class Meanings:
    """What the numbers in Kafka's bytes stand for. The nodes of one run share it."""

    def __init__(self) -> None:
        #: Each record, after the number of the first record of its append.
        self._records: list[tuple[int, Any]] = []
        self._images: list[tuple[Any, ...]] = []
        self._directories: list[str | None] = [None]
        self._batches: dict[str, list[StoredBatch]] = {}

    def number_records(self, records: tuple[Any, ...]) -> tuple[int, int]:
        """Return the number of the first record, and that after the last."""
        first = len(self._records)
        self._records += [(first, record) for record in records]
        return first, len(self._records)

    def number_image(self, entries: tuple[Any, ...]) -> int:
        self._images.append(entries)
        return len(self._images) - 1

    def bridged(self, voter: Voter) -> BridgedVoter:
        if voter.directory_id not in self._directories:
            self._directories.append(voter.directory_id)
        return voter.node_id, self._directories.index(voter.directory_id), f"{voter.node_id}/{voter.address}"

    def voter_set(self, voters: Sequence[BridgedVoter]) -> VoterSet:
        return tuple(Voter(node, self._directories[number], host.partition("/")[2]) for node, number, host in voters)

    def batches(self, encoded: str, base_offset: int, epoch: int, content: Content) -> list[StoredBatch]:
        """Return the appends in one of Kafka's batches. All replicas get the same objects. Raises BridgeError."""
        if (batches := self._batches.get(encoded)) is None:
            batches = self._batches[encoded] = []
            for records in self._appends(content):
                batches.append(StoredBatch(base_offset, epoch, records, make_batch(base_offset, epoch, records).digest))
                base_offset += len(records)
            batches[-1].encoded = encoded
        return batches

    def is_same_batch(self, stored: Sequence[RaftBatch], epoch: int, numbers: Sequence[int]) -> bool:
        """Return whether these appends are what Kafka has read as one batch. A control batch has no numbers."""
        if not stored or stored[0].epoch != epoch:
            return False
        records = [record for batch in stored for record in batch.records]
        return not numbers or records == [self._records[number][1] for number in numbers]

    def entries(self, images: Sequence[int]) -> tuple[Any, ...]:
        return tuple(entry for number in images for entry in self._images[number])

    def _appends(self, content: Content) -> Iterator[tuple[Any, ...]]:
        if content[0][0] != "data":
            yield tuple(map(self._control_record, content))
            return
        for _, append in groupby((self._records[number] for _, number in content), key=lambda pair: pair[0]):
            yield tuple(record for _, record in append)

    def _control_record(self, described: Sequence[Any]) -> object:
        match described:
            case ["leader", leader_id, voters, granting_voters]:
                return LeaderChange(leader_id, tuple(voters), tuple(granting_voters))
            case ["voters", voters]:
                return VotersRecord(self.voter_set(voters))
            case ["version", version]:
                return KRaftVersionRecord(version)
        raise BridgeError(f"Kafka's Raft has written the control record {described[0]}, which the simulation lacks")

    def snapshot(self, encoded: str, end_offset: int, epoch: int, content: Content) -> StoredSnapshot:
        """Return a snapshot with the image and the voters that Kafka's file has."""
        found = {kind: values for kind, *values in content}
        entries = self._images[found["data"][0]] if "data" in found else ()
        voters = self.voter_set(*found["voters"]) if "voters" in found else None
        return StoredSnapshot(SnapshotId(end_offset, epoch), entries, voters, encoded)

    def disk(self, log: MetadataLog, election: ElectionState, initial_voters: VoterSet) -> dict[str, Any]:
        """Return the files from which a new process recovers."""
        batches = log.read(log.start_offset, log.end_offset, log.end_offset)
        return {
            "startOffset": log.start_offset,
            "batches": [batch.encoded for batch in batches if isinstance(batch, StoredBatch) and batch.encoded],
            "snapshots": [
                (*snapshot.snapshot_id, snapshot.encoded)
                for snapshot in log.snapshots
                if isinstance(snapshot, StoredSnapshot)
            ],
            "election": election.encoded if isinstance(election, StoredElection) else None,
            "initialVoters": list(map(self.bridged, initial_voters)),
        }
