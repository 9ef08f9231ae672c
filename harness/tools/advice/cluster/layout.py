"""Reduces the user's cluster to the smallest one that fails in the same ways.

Partitions with equal settings differ only in the names of their brokers, and a broker without a replica cannot affect
a partition. So one partition of the topic and one of __consumer_offsets are simulated, on the brokers that hold them,
with the whole quorum. In a real cluster each broker leads some partitions and coordinates some groups, so both
partitions get the same leader. Replicas go to combined nodes first, because these fail in two roles at once.

A *position* numbers a node of that cluster: brokers first, then dedicated controllers or ZooKeeper servers.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.histories.modes import Mode
from fencepost.model.configuration.shape import Shape


@dataclass(frozen=True, slots=True)
class Layout:
    """The roles and racks of the nodes in a reduced cluster. Nodes are named by their position, not by their id.

    replicas, offsets: the replicas of the two partitions, the leader first. offsets is empty if the cluster has too few
        brokers to create __consumer_offsets.
    quorum: the KRaft voters or ZooKeeper servers.
    controllers: the nodes that can be the active controller.
    racks: of each position.
    log_dirs: how many log directories each broker has.
    """

    brokers: int
    replicas: tuple[int, ...]
    offsets: tuple[int, ...]
    quorum: tuple[int, ...]
    controllers: tuple[int, ...]
    racks: tuple[str | None, ...]
    log_dirs: int

    @property
    def followers(self) -> tuple[int, ...]:
        """The brokers that follow the test partition or that of the group's offsets.

        With one replica, a broker without any stands in for them.
        """
        return tuple(dict.fromkeys((*self.replicas, *self.offsets)))[1:] or tuple(range(1, min(2, self.brokers)))

    @property
    def follower_orders(self) -> list[tuple[int, ...]]:
        """The followers with those of the topic first, and with those of __consumer_offsets first if that differs."""
        by_offsets = tuple(
            dict.fromkeys((*(offset for offset in self.offsets if offset in self.followers), *self.followers))
        )
        return list(dict.fromkeys((self.followers, by_offsets)))

    @property
    def dedicated(self) -> tuple[int, ...]:
        """The members of the quorum that are not brokers; the first is its leader."""
        return tuple(position for position in self.quorum if position >= self.brokers)


def layout_of(subject: AdviceSubject) -> Layout:
    """Reduce the subject's cluster to its quorum and the brokers that hold the partition or the group's offsets.

    subject: a group of topics with equal settings. Its `spec.shape` has the nodes and racks of the user's cluster.
    Its `racks` and `offsets_racks` are empty, unless real replicas are crowded into one rack: then they name that
    rack once for each such replica.
    """
    spec, shape = subject.spec, subject.spec.shape
    kafka = config_of(spec).kafka
    voters = shape.controller_ids() if shape.combined and spec.mode == "kraft" else ()
    racks = dict(zip(shape.broker_ids(), shape.racks or [None] * shape.brokers, strict=True))
    preferred = sorted(racks, key=lambda broker: broker not in voters)
    # The leader is in the fullest rack of an uneven placement, where the coordinator is too if it can be.
    replicas = _place(subject.replicas, preferred, racks, subject.racks or subject.offsets_racks[:1])
    preferred = list(dict.fromkeys((*replicas, *preferred)))
    factor = kafka.offsets_topic_replication_factor
    offsets = _place(factor, preferred, racks, subject.offsets_racks) if factor <= shape.brokers else []
    at_least_two = _place(min(2, shape.brokers), preferred, racks, ())
    # The ids of the brokers to simulate. A broker's index in this list is its position.
    kept = list(dict.fromkeys((*replicas, *offsets, *voters, *at_least_two)))
    if voters:
        dedicated = 0
        quorum = tuple(sorted(map(kept.index, voters)))
    else:
        dedicated = shape.controllers if spec.mode == "kraft" else shape.zookeepers
        quorum = tuple(range(len(kept), len(kept) + dedicated))
    broker_racks = tuple(racks[broker] for broker in kept)
    return Layout(
        brokers=len(kept),
        replicas=tuple(map(kept.index, replicas)),
        offsets=tuple(map(kept.index, offsets)),
        quorum=quorum,
        controllers=quorum if spec.mode == "kraft" else tuple(range(len(kept))),
        racks=(*broker_racks, *_quorum_racks(shape, spec.mode, dedicated, broker_racks)),
        log_dirs=kafka.log_directories,
    )


def _place(factor: int, brokers: Sequence[int], racks: dict[int, str | None], wanted: Sequence[str]) -> list[int]:
    """Choose brokers for a partition: from the wanted racks, or from each rack in turn (KIP-36), earliest first."""
    chosen: list[int] = []
    for place in range(min(factor, len(brokers))):
        free = [broker for broker in brokers if broker not in chosen]
        fitting = [broker for broker in free if place < len(wanted) and racks[broker] == wanted[place]]
        filled = Counter(racks[broker] for broker in chosen)
        chosen.append(min(fitting or free, key=lambda broker: filled[racks[broker]]))
    return chosen


def has_quorum_racks(shape: Shape, mode: Mode) -> bool:
    """Whether the files say in which racks the controllers or ZooKeeper servers are."""
    if mode != "kraft":
        return any(shape.zookeeper_racks)
    return any(shape.racks if shape.combined else shape.controller_racks)


def _quorum_racks(shape: Shape, mode: Mode, members: int, racks: Sequence[str | None]) -> tuple[str | None, ...]:
    """Return the racks from the files, or else spread the members so that no rack has half of them."""
    if not members:
        return ()
    if has_quorum_racks(shape, mode):
        return shape.zookeeper_racks if mode != "kraft" else shape.controller_racks
    names = list(dict.fromkeys(rack for rack in (*racks, *shape.racks) if rack is not None))
    most_per_rack = (members - 1) // 2
    placed = (names * most_per_rack)[:members]
    without_rack = [None] * (members - len(placed))
    return (*placed, *without_rack)
