"""Who the voters are: by the configuration, by the disk, and by the log (KIP-853).

With kraft.version 0 every replica has the voters in its configuration, and they stay. With kraft.version 1 they are in
the log, as VotersRecords, and in its snapshots; each replica counts by the last one that it has written, committed or
not (KRaftControlRecordStateMachine). The voters of a new cluster are on the disks of the first controllers
(`kafka-storage format --initial-controllers`), whose first leader writes them to the log. Whoever is formatted without
them, a broker or a controller that comes later, finds the quorum through the bootstrap servers.

Left out: the upgrade from kraft.version 0 to 1 (since 4.1).
"""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.model.kernel.disk import Disk
from fencepost.model.protocol.raft import RaftBatch, Voter, VoterSet, VotersRecord

_META_PROPERTIES = "meta.properties"
#: The offset of voters that are not in the log yet: the bootstrap checkpoint's.
BOOTSTRAP_OFFSET = -1


class Membership(NamedTuple):
    """What a replica of a quorum that can change knows when it starts, besides its log.

    own: the voter that it is or may become; None for a broker.
    bootstrap_servers: whom it asks for the leader (controller.quorum.bootstrap.servers): one name, which stands for all
        controllers that there are at the time, those that came later too. With a fixed list, a replica that has lost
        the leader would never find it again once all on the list have left the quorum.
    initial_voters: those that its disk was formatted with, if it was one of the first controllers.
    """

    own: Voter | None
    bootstrap_servers: Sequence[int]
    initial_voters: VoterSet = ()


class Formatted(NamedTuple):
    """What `kafka-storage format` leaves in a controller's log directory."""

    directory_id: str
    initial_voters: VoterSet


def format_directory(disk: Disk, directory_id: str, initial_voters: VoterSet = ()) -> None:
    """Format a log directory, durably; without initial voters: `--no-initial-controllers`."""
    disk.cell(_META_PROPERTIES, Formatted(directory_id, initial_voters))


def formatted(disk: Disk) -> Formatted | None:
    """What the log directory was formatted with, or None for an empty disk."""
    return disk.cell(_META_PROPERTIES, None).value if _META_PROPERTIES in disk.files else None


class VotersEntry(NamedTuple):
    """Voters, and the offset from which on they are the voters."""

    offset: int
    voters: VoterSet


class VoterHistory:
    """The voters that one log has named, up to its end."""

    __slots__ = ("_entries",)

    def __init__(self) -> None:
        self._entries: list[VotersEntry] = []

    @property
    def latest(self) -> VotersEntry | None:
        """The last ones, or None if the log has never named any."""
        return self._entries[-1] if self._entries else None

    @property
    def before_latest(self) -> VoterSet:
        """Those before the last ones, as far as the log still knows."""
        return self._entries[-2].voters if len(self._entries) > 1 else ()

    def note(self, batch: RaftBatch) -> None:
        """A batch was written. Raises ValueError for voters without a majority in common with those before."""
        record = batch.records[-1]
        if not isinstance(record, VotersRecord):
            return
        latest = self.latest
        if latest is not None and not have_overlapping_majorities(latest.voters, record.voters):
            raise ValueError(f"the voters {named(record.voters)} after {named(latest.voters)}: majorities of them need "
                             "not overlap")
        self._entries.append(VotersEntry(batch.end_offset - 1, record.voters))

    def truncate_to(self, end_offset: int) -> None:
        """The log was cut: whoever was the voters before is it again."""
        while self._entries and self._entries[-1].offset >= end_offset:
            self._entries.pop()

    def load(self, end_offset: int, voters: VoterSet | None) -> None:
        """The log begins anew at a snapshot that ends there."""
        self._entries = [] if voters is None else [VotersEntry(end_offset - 1, voters)]

    def before(self, end_offset: int) -> VoterSet | None:
        """The voters in force below an offset, as a snapshot that ends there has to hold them."""
        return next((entry.voters for entry in reversed(self._entries) if entry.offset < end_offset), None)


def have_overlapping_majorities(one: VoterSet, other: VoterSet) -> bool:
    """Whether the two differ by one voter at most on each side (VoterSet.hasOverlappingMajority)."""
    keys, other_keys = ({(voter.node_id, voter.directory_id) for voter in voters} for voters in (one, other))
    return len(keys - other_keys) <= 1 and len(other_keys - keys) <= 1


def named(voters: VoterSet) -> list[str]:
    """The voters for messages."""
    return [f"{voter.node_id}" if voter.directory_id is None else f"{voter.node_id} ({voter.directory_id})"
            for voter in voters]
