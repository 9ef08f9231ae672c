"""Which brokers get the replicas of a new partition in a cluster with racks (KIP-36), or with a pinned assignment.

Both of Kafka's algorithms give a partition's replicas different racks until every rack has one. They differ in what
they balance: KRaft's StripedReplicaPlacer gives each rack the same number of leaders, ZooKeeper mode's AdminUtils each
broker. KRaft counts all brokers without a rack as one more rack. ZooKeeper mode creates no topic while only some
brokers have a rack, so such a spec is refused.

Left out: a registration does not carry its broker's rack. Racks never change in a run, so controllers read them here.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import count, zip_longest
from typing import TypeVar

from fencepost.model.kernel.randomness import Stream

Assignments = list[tuple[int, ...]]
T = TypeVar("T")


@dataclass(slots=True)
class Placement:
    """What decides where replicas go, besides which brokers are up.

    racks: node id -> rack, for the nodes that have one.
    pinned: topic -> the replicas of its partitions, the preferred leader first.
    """

    racks: dict[int, str] = field(default_factory=dict)
    pinned: Mapping[str, Sequence[Sequence[int]]] = field(default_factory=dict)

    def has_racks(self, brokers: Sequence[int]) -> bool:
        """Whether one of these brokers has a rack."""
        return any(broker in self.racks for broker in brokers)

    def pinned_replicas(self, topic: str, partitions: int) -> Assignments | None:
        """The pinned assignment of a topic, or None. It is repeated if the topic has more partitions."""
        rows = self.pinned.get(topic)
        return [tuple(rows[index % len(rows)]) for index in range(partitions)] if rows else None

    def add_broker(self, broker_id: int, brokers: Sequence[int]) -> None:
        """Put a new broker into the rack that has the fewest of `brokers`, if they have racks."""
        racks = [self.racks[broker] for broker in brokers if broker in self.racks]
        if racks:
            self.racks[broker_id] = min(sorted(racks), key=racks.count)


def striped_over_racks(
    unfenced: Sequence[int], fenced: Sequence[int], racks: Mapping[int, str], partitions: int, factor: int,
    stream: Stream,
) -> Assignments:
    """KRaft's placement (StripedReplicaPlacer). It needs one unfenced broker, and `factor` brokers in all.

    Each partition starts one rack further, and one broker further within each rack. A rack offers its fenced brokers
    last, and they never lead. The order is shuffled after as many partitions as there are unfenced brokers.
    """
    names = sorted({racks.get(broker, "") for broker in (*unfenced, *fenced)})
    members = [[[broker for broker in group if racks.get(broker, "") == name] for group in (unfenced, fenced)]
               for name in names]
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
    """ZooKeeper mode's placement (AdminUtils). It needs `factor` brokers, each with a rack.

    Leaders go round a list of the brokers that alternates between racks, from place `start`. Followers come from the
    same list, at a distance that begins with `shift` and grows with each round; a rack is skipped while it has a
    replica and another rack has none.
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
    """All brokers but the one at `first`, round and round."""
    return (ring[(first + 1 + step % (len(ring) - 1)) % len(ring)] for step in count(distance))


def _alternated(groups: Sequence[Sequence[int]]) -> list[int]:
    """The first of each group, then the second of each, and so on."""
    return [broker for row in zip_longest(*groups) for broker in row if broker is not None]


def rotated(items: Sequence[T], by: int) -> list[T]:
    """The same items in the same cyclic order, beginning at place `by`."""
    shift = by % len(items) if items else 0
    return [*items[shift:], *items[:shift]]
