"""Checks consumer offsets in ZooKeeper, where a consumer owns a partition by holding its ephemeral znode.

*CommittedOffsetNeverOverwrittenByStaleGeneration.* With offsets in ZooKeeper, ownership takes the place of generations.
Example: consumer c1 is paused until its session expires, and c2 owns orders-0 from 5.0 s. At 6.0 s c1 resumes and
commits its offset of orders-0. A session does not identify the consumer, so a write is checked only if it matches one
open client operation.

*CommittedOffsetMonotonePerOwner.* Example: c2 owns orders-0 and has committed 100. Then c1 commits 50. The owner itself
may move the offset backwards, for example after a log truncation.

*OffsetStoresAgree.* It is checked at each fetch of stable offsets. Example: a consumer commits offset 9 to Kafka and
crashes before it writes to ZooKeeper. Until the next commit, Kafka has 9 and ZooKeeper has 7. A difference is
counted as not checked during a commit of that partition, or if the ZooKeeper server is behind.

*CommittedOffsetMonotonePerOwner*, *OffsetStoresAgree.* Kafka did not promise this with `offsets.storage=zookeeper` or
`dual.commit.enabled=true`. A violation shows the risk of these settings.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, WITH_ZOOKEEPER, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.offsets.generations import STALE
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import KAFKA, ZOOKEEPER

MONOTONE = Rule(
    "CommittedOffsetMonotonePerOwner",
    "With offsets in ZooKeeper, only the owner of a partition moves its offset backwards.",
    "not promised by Kafka",
    modes=WITH_ZOOKEEPER,
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
)
AGREE = Rule(
    "OffsetStoresAgree",
    "With dual commit, Kafka and ZooKeeper have the same offsets while no commit is in progress.",
    "not promised by Kafka",
    modes=WITH_ZOOKEEPER,
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
)


@dataclass(slots=True)
class _PartitionOffset:
    """One group's offset of one partition in ZooKeeper.

    owner: the event of the claim.
    committed: the last commit.
    """

    owner: ev.PartitionOwned | None = None
    committed: ev.OffsetCommitAccepted | None = None


class OffsetOwners(BaseChecker):
    """Checks the offset commits in ZooKeeper against the owners of their partitions.

    Takes constant time per event.
    """

    name = "offset-owners"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = (STALE, MONOTONE, AGREE)
    due = MappingProxyType({STALE: ev.OffsetCommitAccepted})
    needs = frozenset({"partition-owned", "offset-commit-accepted"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._clients: list[int] = list(header.clients)
        dual = header.consumer_config.get("dual.commit.enabled") == "true"
        self._setting = "dual.commit.enabled=true" if dual else "offsets.storage=zookeeper"
        self._places: dict[tuple[str, str], _PartitionOffset] = {}
        #: process -> its open commit or read
        self._open: dict[int, ev.CommitOffsets | ev.OffsetFetch] = {}
        #: process -> the commits of its group that overlap with its open fetch
        self._overlapping: dict[int, list[ev.CommitOffsets]] = {}

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.OffsetCommitAccepted) and event.store == ZOOKEEPER and bool(event.offsets)

    @handles()
    def _on_owned(self, event: ev.PartitionOwned) -> None:
        self._place(event.key, event.partition).owner = None if event.owner is None else event

    @handles()
    def _on_accepted(self, event: ev.OffsetCommitAccepted) -> None:
        if event.store == ZOOKEEPER:
            for partition, offset in event.offsets.items():
                self._committed(self._place(event.key, partition), partition, offset, event)

    def _place(self, group: str, partition: str) -> _PartitionOffset:
        return self._places.setdefault((group, partition), _PartitionOffset())

    # --- owners -------------------------------------------------------------------------------------------------------

    def _committed(self, place: _PartitionOffset, partition: str, offset: int, event: ev.OffsetCommitAccepted) -> None:
        before, place.committed = place.committed, event
        self.compared(STALE)
        self.compared(MONOTONE)
        owner = place.owner
        if owner is None or owner.session == event.session:
            return
        invocation = self._author(event.key, partition, offset)
        if invocation is None:
            self.withdraw(STALE, NOT_OBSERVED)
            return
        if (member := invocation.member) == owner.owner:
            return  # The owner wrote from a new session while its old one still exists.
        description = (
            f"Consumer {member} of group {event.key} committed offset {offset} of {partition} at "
            f"{seconds(event.time_us)}, but {owner.owner} has owned it since {seconds(owner.time_us)}"
        )
        why = f". With {self._setting}, a commit does not check the owner"
        others = [owner.index, invocation.index]
        node = self._clients[invocation.process % len(self._clients)] if self._clients else None
        self.report(STALE, f"{description}{why}", event, others, node, partition)
        last = None if before is None else before.offsets[partition]
        if before is not None and last is not None and last > offset and before.index > owner.index:
            self.report(
                MONOTONE,
                f"{description}. Offset {last} was committed at {seconds(before.time_us)}, so the next "
                f"consumer reads the records from {offset} again{why}",
                event,
                [*others, before.index],
                node,
                partition,
            )

    def _author(self, group: str | None, partition: str, offset: int) -> ev.CommitOffsets | None:
        """Return the open commit that matches a write in ZooKeeper, or None unless exactly one matches."""
        commits = [
            operation
            for operation in self._open.values()
            if isinstance(operation, ev.CommitOffsets) and operation.key == group
        ]
        found = [commit for commit in commits if (commit.offsets or {}).get(partition) == offset]
        return found[0] if len(found) == 1 else None

    # --- operations ---------------------------------------------------------------------------------------------------

    @handles()
    def _operation(self, event: ev.CommitOffsets | ev.OffsetFetch) -> None:
        if event.type == INVOKE:
            self._open[event.process] = event
            self._note_overlaps(event)
            return
        invocation = self._open.pop(event.process, None)
        overlapping = self._overlapping.pop(event.process, [])
        is_stable = isinstance(invocation, ev.OffsetFetch) and invocation.require_stable
        if isinstance(event, ev.OffsetFetch) and event.stores and event.type == OK and is_stable:
            self._compare(event.stores, event, overlapping)

    def _note_overlaps(self, event: ev.CommitOffsets | ev.OffsetFetch) -> None:
        """Note the commits that overlap with a fetch of their group."""
        for other in self._open.values():
            commit, fetch = (event, other) if isinstance(event, ev.CommitOffsets) else (other, event)
            if other.key == event.key and isinstance(commit, ev.CommitOffsets) and isinstance(fetch, ev.OffsetFetch):
                self._overlapping.setdefault(fetch.process, []).append(commit)

    def _compare(
        self, stores: Mapping[str, Mapping[str, int]], event: ev.OffsetFetch, overlapping: list[ev.CommitOffsets]
    ) -> None:
        zxids = event.zxids or {}
        for partition, offset in stores[KAFKA].items():
            self.compared(AGREE)
            last = self._place(event.key, partition).committed
            found = stores[ZOOKEEPER][partition]
            if found == offset:
                continue
            is_committing = any(commit.offsets is None or partition in commit.offsets for commit in overlapping)
            may_lag = is_committing or (last is not None and last.zxid > zxids[partition])
            if may_lag and self.is_exempt(
                AGREE, exemptions.not_yet_due(event.key, last or event, event.time_us), event
            ):
                continue
            self.report(
                AGREE,
                f"Group {event.key} has offset {offset} of {partition} in Kafka, but {found} in ZooKeeper, at "
                f"{seconds(event.time_us)}. No commit is in progress. With dual.commit.enabled=true the two writes are "
                "not atomic, and one of them was lost or late",
                event,
                () if last is None else (last.index,),
                key=partition,
            )
