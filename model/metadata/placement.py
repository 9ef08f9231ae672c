"""Replica placement for new partitions: rack-aware (KIP-36) or pinned by the user.

Both of Kafka's algorithms put a partition's replicas on different racks until every rack has one. KRaft's
StripedReplicaPlacer balances leaders across racks, and ZooKeeper mode's AdminUtils balances them across brokers. KRaft
treats all brokers without a rack as one more rack. ZooKeeper mode cannot create topics if only some brokers have a
rack, so Fencepost rejects such a spec.

Simplification: a broker's registration does not include its rack. Racks never change during a run, so controllers read
them from `simulation.shared(Placement)`.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import count, zip_longest

from fencepost.model.kernel.randomness import Stream

Assignments = list[tuple[int, ...]]


@dataclass(slots=True)
class Placement:
    """The racks and pinned assignments of a run.

    racks: node id -> rack, for the nodes that have one.
    pinned: topic -> the replicas of each partition, with the preferred leader first.
    """

    racks: dict[int, str] = field(default_factory=dict)
    pinned: Mapping[str, Sequence[Sequence[int]]] = field(default_factory=dict)

    def has_racks(self, brokers: Sequence[int]) -> bool:
        """Return whether any of these brokers has a rack."""
        return any(broker in self.racks for broker in brokers)

    def pinned_replicas(self, topic: str, partitions: int) -> Assignments | None:
        """Return a topic's pinned assignment, or None. The assignment repeats if the topic has more partitions."""
        rows = self.pinned.get(topic)
        return [tuple(rows[index % len(rows)]) for index in range(partitions)] if rows else None

    def add_broker(self, broker_id: int, brokers: Sequence[int]) -> None:
        """Put a new broker into the rack that has the fewest of `brokers`, if they have racks."""
        racks = [self.racks[broker] for broker in brokers if broker in self.racks]
        if racks:
            self.racks[broker_id] = min(sorted(racks), key=racks.count)


def striped_over_racks(
    unfenced: Sequence[int],
    fenced: Sequence[int],
    racks: Mapping[int, str],
    partitions: int,
    factor: int,
    stream: Stream,
) -> Assignments:
    """Assign replicas as KRaft does (StripedReplicaPlacer). Needs one unfenced broker and `factor` brokers in all.

    Each partition starts at the next rack, and at the next broker within each rack. Fenced brokers come last in their
    rack and are never leaders. The order is shuffled after every `len(unfenced)` partitions.
    """
    names = sorted({racks.get(broker, "") for broker in (*unfenced, *fenced)})
    members = [
        [[broker for broker in group if racks.get(broker, "") == name] for group in (unfenced, fenced)]
        for name in names
    ]
    first_rack = stream.below(len(names))
    members = [[rotated(group, stream.below(len(group) or 1)) for group in rack] for rack in members]
    assignments = []
    for index in range(partitions):
        if index and index % len(unfenced) == 0:
            members = stream.shuffled([[stream.shuffled(group) for group in rack] for rack in members])
        offers = [[*rotated(up, index), *rotated(down, index)] for up, down in rotated(members, first_rack + index)]
        order = _alternated(offers)
        leader = next(broker for broker in order if broker in unfenced)
        assignments.append((leader, *(broker for broker in order if broker != leader))[:factor])
    return assignments


def alternated_over_racks(
    brokers: Sequence[int], racks: Mapping[int, str], partitions: int, factor: int, start: int, shift: int
) -> Assignments:
    """Assign replicas as ZooKeeper mode does (AdminUtils). Needs `factor` brokers, each with a rack.

    The brokers form a ring that alternates between racks. Leaders are assigned round-robin from index `start`.
    Followers come from the same ring, at a distance that starts at `shift` and grows with each round. A rack that
    already has a replica is skipped until every rack has one.
    """
    names = sorted({racks[broker] for broker in brokers})
    ring = _alternated([sorted(broker for broker in brokers if racks[broker] == name) for name in names])
    assignments = []
    for index in range(partitions):
        first = (start + index) % len(ring)
        replicas = [ring[first]]
        others = _others(ring, first, (shift + index // len(ring)) * len(names))
        while len(replicas) < factor:
            broker, used = next(others), {racks[replica] for replica in replicas}
            if broker not in replicas and (racks[broker] not in used or len(used) == len(names)):
                replicas.append(broker)
        assignments.append(tuple(replicas))
    return assignments


def _others(ring: Sequence[int], first: int, distance: int) -> Iterator[int]:
    """Cycle endlessly through all brokers except the one at index `first`."""
    return (ring[(first + 1 + step % (len(ring) - 1)) % len(ring)] for step in count(distance))


def _alternated(groups: Sequence[Sequence[int]]) -> list[int]:
    """Interleave the groups: the first broker of each, then the second of each, and so on."""
    return [broker for row in zip_longest(*groups) for broker in row if broker is not None]


def rotated[T](items: Sequence[T], by: int) -> list[T]:
    """Return the items rotated to start at index `by`."""
    shift = by % len(items) if items else 0
    return [*items[shift:], *items[:shift]]
