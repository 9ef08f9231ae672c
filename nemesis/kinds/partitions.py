"""Network faults that cut links, each for as long as it lasts."""

from collections.abc import Sequence
from itertools import product
from typing import Any, ClassVar

from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, Link, kind, servers


class LinkKind(Kind):
    """Does something to directed links; a subclass says which, and what."""

    plane = "network"
    hits_together = True
    heal_rank = 0

    def links(self, injection: Injection) -> list[Link]:
        """The links that the fault touches; none when nobody fits."""
        raise NotImplementedError

    def inject(self, injection: Injection) -> None:
        """Begin on each link."""
        links = injection.links = self.links(injection)
        if not links:
            injection.skip("no link fits the target")
            return
        injection.record(injection.nodes or sorted({end for link in links for end in link}), links)
        self.begin(injection)

    def begin(self, injection: Injection) -> None:
        """Cut every link."""
        for source, destination in injection.links:
            injection.cluster.cut(source, destination)

    def undo(self, injection: Injection) -> None:
        """Mend every link."""
        for source, destination in injection.links:
            injection.cluster.uncut(source, destination)


class OthersKind(LinkKind):
    """Concerns the links between the target and `others`, both ways or in one `direction`."""

    needs: ClassVar[tuple[str, ...]] = ("others",)

    def links(self, injection: Injection) -> list[Link]:
        """See `LinkKind`."""
        fault = injection.fault
        others = nodes_of(injection.cluster, str(fault.others))
        return around(injection.nodes, others, fault.direction != "out", fault.direction != "in")

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"others": draws.choice((rhythm.quorum, "brokers", "clients"))}


@kind
class Isolate(LinkKind):
    """All links of the target are cut, both ways.

    Stands for: a host's network interface or its switch port fails.
    """

    name = "isolate"
    description = "{nodes} was cut off from everyone"
    may = ("remains",)

    def links(self, injection: Injection) -> list[Link]:
        """See `LinkKind`."""
        return around(injection.nodes, everyone(injection.cluster), True, True)


@kind
class OneWay(LinkKind):
    """Links towards the target (`direction` in) or from it (out) are cut. What a target that hears nothing sends still
    gets there over the connections that are open; new ones cannot be made in either direction.

    Stands for: an asymmetric route, a firewall rule.
    """

    name = "one-way"
    needs = ("direction",)

    def links(self, injection: Injection) -> list[Link]:
        """See `LinkKind`."""
        inward = injection.fault.direction == "in"
        return around(injection.nodes, everyone(injection.cluster), inward, not inward)

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"direction": draws.choice(("in", "out"))}


@kind
class CutRoles(OthersKind):
    """Links between the target and `others` (a kind of node) are cut.

    Stands for: a rack's uplink fails.
    """

    name = "cut-roles"
    description = "{nodes} was cut off from {others}"
    may = ("direction",)


@kind
class CutLink(LinkKind):
    """The links between `target` and `other` are cut, both ways.

    Stands for: one bad cable.
    """

    name = "link"
    description = "{nodes} was cut off from {others}"
    needs = ("other",)

    def links(self, injection: Injection) -> list[Link]:
        """See `LinkKind`."""
        others = injection.resolve(injection.fault.other)
        return [(source, destination) for destination, source in around(injection.nodes, others, True, True)]

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"other": {"role": draws.choice(("active-controller", "broker"))}}


@kind
class Slow(OthersKind):
    """Links between the target and `others` take `latency_us` longer, both ways or in one `direction`.

    Stands for: a full uplink.
    """

    name = "slow"
    needs = ("others", "latency_us")
    may = ("direction",)

    def begin(self, injection: Injection) -> None:
        """Slow every link down."""
        for source, destination in injection.links:
            injection.cluster.slow_down(source, destination, injection.fault.latency_us or 0)

    def undo(self, injection: Injection) -> None:
        """Make every link as quick as it was."""
        for source, destination in injection.links:
            injection.cluster.slow_down(source, destination, -(injection.fault.latency_us or 0))

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        latency_us = draws.between(1_000, rhythm.session_timeout_us // 2)
        return {**super().random_fields(draws, rhythm), "latency_us": latency_us}


class EveryoneKind(LinkKind):
    """Strikes all servers; a target is drawn for it all the same, and not looked at."""

    has_target = False
    ignores = ("target",)


@kind
class Halves(EveryoneKind):
    """The Kafka nodes (and ZooKeeper servers) fall into two halves, drawn.

    Stands for: a switch between racks fails.
    """

    name = "halves"
    description = "the Kafka nodes were split into halves"

    def links(self, injection: Injection) -> list[Link]:
        """See `LinkKind`."""
        return _halves(injection.draws.shuffled(servers(injection.cluster)))


@kind
class MajoritiesRing(EveryoneKind):
    """Every server sees a majority of them, itself among it, and no two see the same: the nearest on a ring, and where
    that makes one too few, the opposite one. (Of three, all see all.)

    Stands for: a network with broken routing.
    """

    name = "majorities-ring"
    description = "every server saw a majority, and no two the same"
    milder = "halves"

    def links(self, injection: Injection) -> list[Link]:
        """With half of the others, rounded up, a node sees a majority."""
        nodes = injection.draws.shuffled(servers(injection.cluster))
        count = len(nodes)
        reach = (count // 2 + count % 2) // 2
        seen = {*range(1, reach + 1), *([count // 2] if count % 4 == 2 else [])}
        return [
            (nodes[one], nodes[two])
            for one in range(count) for two in range(count)
            if one != two and min((one - two) % count, (two - one) % count) not in seen
        ]


@kind
class Bridge(LinkKind):
    """Two halves that only the target can talk to both of.

    Stands for: a switch between racks fails, with one well-connected host.
    """

    name = "bridge"
    description = "the Kafka nodes were split into halves that only {nodes} talked to"

    def links(self, injection: Injection) -> list[Link]:
        """See `LinkKind`."""
        others = [other for other in servers(injection.cluster) if other not in injection.nodes]
        return _halves(injection.draws.shuffled(others))


def everyone(cluster: Cluster) -> list[int]:
    """Servers and clients."""
    return [*servers(cluster), *cluster.client_ids]


def nodes_of(cluster: Cluster, others: str) -> Sequence[int]:
    """The nodes of one kind; the brokers control where there are no controllers."""
    return {
        "controllers": cluster.controllers or cluster.brokers, "brokers": cluster.brokers,
        "clients": cluster.client_ids, "zookeepers": cluster.zookeepers}[others]


def around(nodes: Sequence[int], others: Sequence[int], inward: bool, outward: bool) -> list[Link]:
    """The links between some nodes and others, in one direction or both; not those among the nodes."""
    links: list[Link] = []
    for node, other in product(nodes, others):
        if other not in nodes:
            if inward:
                links.append((other, node))
            if outward:
                links.append((node, other))
    return links


def _halves(nodes: Sequence[int]) -> list[Link]:
    middle = len(nodes) // 2
    return [link for one in nodes[:middle] for two in nodes[middle:] for link in ((one, two), (two, one))]
