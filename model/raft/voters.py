"""The sources of the voter set: the configuration, the formatted disk, and the log (KIP-853).

With kraft.version 0, the voters are in every replica's configuration and never change. With kraft.version 1, they are
in VotersRecords in the log and in snapshots. Each replica uses the latest voter set that it has written, committed or
not (KRaftControlRecordStateMachine).

In a new cluster, the voter set is on the disks of the first controllers (`kafka-storage format --initial-controllers`),
and the first leader writes it to the log. Brokers and later controllers find the quorum through the bootstrap servers.

`model.procedures.quorum_upgrade` has the upgrade from kraft.version 0 to 1.
"""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.model.kernel.disk import Disk
from fencepost.model.protocol.raft import RaftBatch, Voter, VoterSet, VotersRecord

_META_PROPERTIES = "meta.properties"
#: The offset of a voter set that is only in the bootstrap checkpoint and not yet in the log.
BOOTSTRAP_OFFSET = -1


class Membership(NamedTuple):
    """What a replica of a dynamic quorum knows at its start, apart from its log.

    own: the replica's identity as a voter. None for a broker.
    bootstrap_servers: the nodes that it asks for the leader (controller.quorum.bootstrap.servers). This models one DNS
    name for all current controllers. With a fixed list, a replica could not find the leader after all listed nodes had
    left the quorum.
    initial_voters: the voter set that its disk was formatted with, if it was one of the first controllers.
    """

    own: Voter | None
    bootstrap_servers: Sequence[int]
    initial_voters: VoterSet = ()


class Formatted(NamedTuple):
    """The data that `kafka-storage format` writes to a controller's log directory."""

    directory_id: str
    initial_voters: VoterSet


def format_directory(disk: Disk, directory_id: str, initial_voters: VoterSet = ()) -> None:
    """Format a log directory durably. Empty `initial_voters` stands for `--no-initial-controllers`."""
    disk.cell(_META_PROPERTIES, Formatted(directory_id, initial_voters))


def formatted(disk: Disk) -> Formatted | None:
    """Return the data that the log directory was formatted with, or None for an empty disk."""
    return disk.cell(_META_PROPERTIES, None).value if _META_PROPERTIES in disk.files else None


class VotersEntry(NamedTuple):
    """A voter set and the offset from which it applies."""

    offset: int
    voters: VoterSet


class VoterHistory:
    """The voter sets that were read from one log, in order (KRaftControlRecordStateMachine).

    latest: the last of them, or None.
    next_offset: where the reading continues. Batches that end before it are taken as read.

    Kafka only logs a set whose majorities need not overlap the last one's. Here that is fatal, unless one was skipped.
    """

    __slots__ = ("_entries", "_has_gap", "latest", "next_offset")

    def __init__(self) -> None:
        self._entries: list[VotersEntry] = []
        self._has_gap = False
        self.latest: VotersEntry | None = None
        self.next_offset = 0

    @property
    def before_latest(self) -> VoterSet:
        """The voter set before the latest one. Empty if the log no longer has it."""
        return self._entries[-2].voters if len(self._entries) > 1 else ()

    def note(self, batch: RaftBatch) -> None:
        """Note an appended batch's voter set. Raises ValueError if its majorities may not overlap the last set's."""
        record = batch.records[-1]
        if batch.end_offset <= self.next_offset:
            self._has_gap |= isinstance(record, VotersRecord)
            return
        self.next_offset = batch.end_offset
        if not isinstance(record, VotersRecord):
            return
        latest = None if self._has_gap else self.latest
        if latest is not None and not have_overlapping_majorities(latest.voters, record.voters):
            raise ValueError(
                f"the voters {format_voters(record.voters)} after {format_voters(latest.voters)}: "
                "majorities of them need not overlap"
            )
        self._keep([*self._entries, VotersEntry(batch.end_offset - 1, record.voters)])

    def truncate_to(self, end_offset: int) -> None:
        """Drop the voter sets at or after `end_offset`, so that the previous set applies again."""
        self._keep([entry for entry in self._entries if entry.offset < end_offset])

    def load(self, end_offset: int, voters: VoterSet | None) -> None:
        """Restart the history from a snapshot that ends at `end_offset`."""
        self.next_offset, self._has_gap = end_offset, False
        self._keep([] if voters is None else [VotersEntry(end_offset - 1, voters)])

    def _keep(self, entries: list[VotersEntry]) -> None:
        self._entries, self.latest = entries, entries[-1] if entries else None

    def before(self, end_offset: int) -> VoterSet | None:
        """Return the voter set for a snapshot that ends at `end_offset`."""
        return next((entry.voters for entry in reversed(self._entries) if entry.offset < end_offset), None)


def have_overlapping_majorities(one: VoterSet, other: VoterSet) -> bool:
    """Return whether each set has at most one voter that the other lacks (VoterSet.hasOverlappingMajority)."""
    keys, other_keys = ({(voter.node_id, voter.directory_id) for voter in voters} for voters in (one, other))
    return len(keys - other_keys) <= 1 and len(other_keys - keys) <= 1


def format_voters(voters: VoterSet) -> list[str]:
    """Format the voters for an error message."""
    return [
        f"{voter.node_id}" if voter.directory_id is None else f"{voter.node_id} ({voter.directory_id})"
        for voter in voters
    ]
