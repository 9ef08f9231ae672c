"""The commits of consumers before Kafka 0.9, which keep their offsets in ZooKeeper.

*CommittedOffsetReadable.* For offsets in ZooKeeper (before Kafka 0.9), the commit's zxid replaces the record's offset,
and the server's last zxid replaces the coordinator epoch. A server may lag, but it must return what it has applied.
Example: the commit of offset 7 has zxid 0x100000031, and a server at zxid 0x100000040 returns 5. With dual commit, each
store is checked separately.
"""

from bisect import insort
from collections.abc import Iterator

from fencepost.checkers.kafka.offsets.commits import AcceptedCommit, Fetch
from fencepost.histories import vocabulary as ev
from fencepost.histories.vocabulary import ZOOKEEPER


class ZooKeeperStore:
    """The offset commits in ZooKeeper, ordered by their zxids."""

    def __init__(self) -> None:
        #: By group and partition.
        self._commits: dict[tuple[str, str], list[AcceptedCommit]] = {}

    def accept(self, event: ev.OffsetCommitAccepted) -> None:
        """Take a write that the ensemble has committed."""
        for partition, offset in event.offsets.items():
            insort(self._commits.setdefault((event.key, partition), []), AcceptedCommit((event.zxid, 0), offset, event))

    def acknowledge(self, answer: ev.CommitOffsets) -> None:
        """Mark the commits whose zxids a client has got."""
        for partition, zxid in (answer.zxids or {}).items():
            for commit in self._commits.get((answer.key, partition), ()):
                if commit.position[0] == zxid:
                    commit.ok = answer.index

    def fetches(self, invocation: ev.OffsetFetch, answer: ev.OffsetFetch) -> Iterator[Fetch]:
        """Yield the parts of an answer that came from ZooKeeper."""
        if answer.zxids is None:
            return
        for partition, offset in answer.offsets_in(ZOOKEEPER).items():
            zxid = answer.zxids[partition]
            known = [commit for commit in self._commits.get((answer.key, partition), ()) if commit.position[0] <= zxid]
            yield Fetch(
                invocation, answer, partition, offset, known, "server", f" from a ZooKeeper server at zxid {zxid:#x}"
            )
