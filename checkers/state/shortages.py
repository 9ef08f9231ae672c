"""Says when so many servers are absent that even a correct cluster cannot serve a partition or elect a controller.

Such a *shortage* is the lack of a quorum's majority, of a replica that may be elected, or of enough replicas for the
minimum ISR. Without one, Kafka must fail over, so a long fault does not excuse a long outage.

Example: broker 2 is down from 5 s to 60 s. A partition with the replicas 1 and 2 and min.insync.replicas=2 has a
*shortage* for that time. A partition with the replicas 1, 2 and 3 has none, so it must be served again while broker 2
stays down.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import cached_property
from itertools import chain
from typing import NamedTuple

from fencepost.checkers.state.event_index import EventIndex
from fencepost.checkers.state.internal_topics import INTERNAL_TOPICS
from fencepost.checkers.state.metadata_view import MetadataView, PartitionMetadata
from fencepost.checkers.state.spans import Span, merged, while_true
from fencepost.checkers.state.voters import VoterSets
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of


class Absence(NamedTuple):
    """A time in which a server does no work. partitions: the only replicas that it lacks; None for all."""

    node: int
    span: Span
    partitions: Collection[str] | None = None


class _Placement(NamedTuple):
    """A partition's committed metadata and its effective minimum ISR. `metadata` is None once it is deleted."""

    metadata: PartitionMetadata | None
    min_isr: int = 1


class Shortages:
    """Compares the absent servers with the committed metadata. Ask only when the history has ended."""

    def __init__(self, header: Header, events: EventIndex, absences: Sequence[Absence]) -> None:
        self._header, self._events, self._absences = header, events, absences

    def of_quorums(self) -> Iterator[Span]:
        """Yield when the voters or the ZooKeeper servers have no majority."""
        voters = VoterSets(self._header)
        changes = [(0, (voters.counted, voters.lost))]
        if voters.can_change:
            events: Sequence[ev.RaftVoters | ev.RaftState] = self._events.all(ev.RaftVoters, ev.RaftState)
            for event in events:
                voters.take(event)
                if voters.changed:
                    changes.append((event.time_us, (voters.counted, voters.lost)))

        def lacks_majority(sets: tuple[Sequence[Sequence[int]], Sequence[int]], absent: set[int]) -> bool:
            quorums, gone = (*sets[0], self._header.zookeepers), absent.union(sets[1])
            return any(members and 2 * len(gone.intersection(members)) >= len(members) for members in quorums)

        return self._while(changes, lacks_majority, None)

    def of(self, name: str) -> list[Span]:
        """Return when a partition, or any partition of a topic, lacks replicas."""
        keys = [key for key in self._placements if name in (key, topic_of(key))]
        spans = [span for key in keys for span in self._while(self._placements[key], _lacks_replicas, key)]
        if name in INTERNAL_TOPICS or topic_of(name) in INTERNAL_TOPICS or not keys:
            # Brokers create an internal topic only if all its replicas are available. And if the history does not show
            # a partition's replicas, any absent broker may be one of them.
            created_us = min((self._placements[key][0][0] for key in keys), default=None)
            spans += (span for span in self.of_brokers() if created_us is None or span.from_us < created_us)
        return merged(spans)

    def replicas_of(self, key: str) -> set[int]:
        """Return every broker that has been a replica of a partition."""
        states = (state for _, (state, _) in self._placements.get(key, ()) if state is not None)
        return {replica for state in states for replica in state.replicas}

    def of_brokers(self) -> list[Span]:
        """Return when any broker is absent."""
        brokers = {*self._header.brokers, *self._replayed[0].brokers}
        return merged(absence.span for absence in self._absences if absence.node in brokers)

    def changes(self, key: str) -> Iterator[int]:
        """Yield when the controller committed any change of a partition."""
        return (time_us for time_us, _ in self._placements.get(key, ()))

    def moves(self, name: str) -> Iterator[int]:
        """Yield when the controller changed the leader epoch of a partition or a topic, although no broker had failed.

        It does so for a reassignment, and to restore a preferred leader (auto.leader.rebalance.enable).
        """
        for key, placements in self._placements.items():
            if name not in (key, topic_of(key)):
                continue
            before = None
            for time_us, (after, _) in placements:
                if after is not None and (before is None or _is_planned(before, after)):
                    yield time_us
                before = after

    def reassignments(self, topic: str) -> Iterator[Span]:
        """Yield when a partition of the topic gains or loses replicas."""
        for key, placements in self._placements.items():
            if topic_of(key) == topic:
                states = ((time_us, state) for time_us, (state, _) in placements)
                yield from while_true((at_us, bool(now and (now.adding or now.removing))) for at_us, now in states)

    def _while[T](
        self, changes: Sequence[tuple[int, T]], is_short: Callable[[T, set[int]], bool], key: str | None
    ) -> Iterator[Span]:
        """Return when `is_short` holds for the state of that time and the absent nodes. key: the partition, if any."""
        absences = [absence for absence in self._absences if absence.partitions is None or key in absence.partitions]
        states = dict(changes)
        boundaries_us = chain.from_iterable(absence.span for absence in absences)
        state, shortages = changes[0][1], list[tuple[int, bool]]()
        for time_us in sorted(
            {*states, *(boundary_us for boundary_us in boundaries_us if boundary_us >= changes[0][0])}
        ):
            state = states.get(time_us, state)
            absent = {node for node, (from_us, until_us), _ in absences if from_us <= time_us < until_us}
            shortages.append((time_us, is_short(state, absent)))
        return while_true(shortages)

    @property
    def _placements(self) -> dict[str, list[tuple[int, _Placement]]]:
        return self._replayed[1]

    @cached_property
    def _replayed(self) -> tuple[MetadataView, dict[str, list[tuple[int, _Placement]]]]:
        """The final metadata, and by partition the time of each committed change with the placement after it."""
        view = MetadataView(self._header)
        placements: dict[str, list[tuple[int, _Placement]]] = defaultdict(list)
        for event in self._events.all(ev.MetadataApplied):
            view.take(event)
            if view.changes is None:
                continue
            changed = (change.partition for change in view.changes.partitions)
            for name in dict.fromkeys((*changed, *view.with_changed_minimum())):
                metadata = view.partitions.get(name)
                placement = _Placement(metadata, view.min_isr(name)) if metadata else _Placement(None)
                placements[key_of(name)].append((event.time_us, placement))
        return view, dict(placements)


def _lacks_replicas(placement: _Placement, absent: set[int]) -> bool:
    metadata = placement.metadata
    if metadata is None or absent.isdisjoint(metadata.replicas):
        return False
    present = [replica for replica in metadata.replicas if replica not in absent]
    return len(present) < placement.min_isr or not any(map(metadata.may_elect, present))


def _is_planned(before: PartitionMetadata, after: PartitionMetadata) -> bool:
    is_reassigned = before.replicas != after.replicas or bool(before.adding or before.removing)
    is_preferred = after.leader in (before.leader, *after.replicas[:1])
    return before.replicas != after.replicas or (
        before.leader_epoch != after.leader_epoch and (is_reassigned or is_preferred)
    )
