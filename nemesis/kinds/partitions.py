"""Network partitions and slow links."""

from collections.abc import Sequence
from itertools import product
from typing import Any, ClassVar

from fencepost.histories.fault_traits import Trait
from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource, is_set
from fencepost.nemesis.kinds.kind import Injection, Kind, Link, kind, servers


class LinkKind(Kind):
    """Acts on directed links. A subclass chooses the links; by default they are cut."""

    plane = "network"
    hits_together = True
    heal_rank = 0

    def links(self, injection: Injection) -> list[Link]:
        """Return the links that the fault affects. If there are none, the fault is skipped."""
        raise NotImplementedError

    def inject(self, injection: Injection) -> None:
        links = injection.links = self.links(injection)
        if not links:
            injection.skip("no link fits the target")
            return
        injection.record(injection.nodes or sorted({end for link in links for end in link}), links)
        self.begin(injection)

    def begin(self, injection: Injection) -> None:
        for source, destination in injection.links:
            injection.cluster.cut(source, destination)

    def undo(self, injection: Injection) -> None:
        for source, destination in injection.links:
            injection.cluster.uncut(source, destination)


class OthersKind(LinkKind):
    """Acts on the links between the target and `others`, in both directions or only in `direction`."""

    needs: ClassVar[tuple[str, ...]] = ("others",)
    may: ClassVar[tuple[str, ...]] = ("direction", "other")

    def links(self, injection: Injection) -> list[Link]:
        fault, nodes, others = injection.fault, injection.nodes, others_of(injection)
        inward, outward = fault.direction != "out", fault.direction != "in"
        # A set that is cut off from other nodes stays connected. In any other case, each of its nodes is hit alone.
        if not is_set(fault.target) or (Trait.CUTS_LINKS in self.traits and not set(others) <= set(nodes)):
            return links_between(nodes, others, inward, outward)
        return list(dict.fromkeys(link for node in nodes for link in links_between([node], others, inward, outward)))

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"others": rng.choice((timing.quorum, "brokers", "clients"))}


@kind
class Isolate(LinkKind):
    """Cuts all links of the target.

    Stands for: a failed network interface or switch port.
    """

    name = "isolate"
    example = "isolate broker 1 for 5s"
    description = "{nodes} was cut off from everyone"
    may = ("remains",)

    def links(self, injection: Injection) -> list[Link]:
        return links_between(injection.nodes, everyone(injection.cluster), True, True)


@kind
class OneWay(LinkKind):
    """Cuts the target's links in one `direction`. Open connections still carry data the other way; new connections fail
    both ways.

    Stands for: an asymmetric route, or a firewall rule.
    """

    name = "one-way"
    example = "drop to broker 1 for 5s"
    needs = ("direction",)

    def links(self, injection: Injection) -> list[Link]:
        inward = injection.fault.direction == "in"
        return links_between(injection.nodes, everyone(injection.cluster), inward, not inward)

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"direction": rng.choice(("in", "out"))}


@kind
class CutRoles(OthersKind):
    """Cuts the links between the target and `others`.

    Stands for: a failed rack uplink.
    """

    name = "cut-roles"
    example = "partition broker 1 from controllers for 5s"
    description = "{nodes} was cut off from {others}"


@kind
class CutLink(LinkKind):
    """Cuts the link between `target` and `other`.

    Stands for: one bad cable.
    """

    name = "link"
    example = "link broker 1 other=2 for 5s"
    description = "{nodes} was cut off from {others}"
    needs = ("other",)

    def links(self, injection: Injection) -> list[Link]:
        others = injection.resolve(injection.fault.other)
        return [(source, destination) for destination, source in links_between(injection.nodes, others, True, True)]

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"other": {"role": rng.choice(("active-controller", "broker"))}}


@kind
class Slow(OthersKind):
    """Adds `latency_us` to the links between the target and `others`.

    Stands for: a saturated uplink.
    """

    name = "slow"
    example = "delay from broker 1 to broker 2 by 300ms for 5s"
    needs = ("others", "latency_us")

    def begin(self, injection: Injection) -> None:
        for source, destination in injection.links:
            injection.cluster.slow_down(source, destination, injection.fault.latency_us or 0)

    def undo(self, injection: Injection) -> None:
        for source, destination in injection.links:
            injection.cluster.slow_down(source, destination, -(injection.fault.latency_us or 0))

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        latency_us = rng.between(1_000, timing.session_timeout_us // 2)
        return {**super().random_fields(rng, timing), "latency_us": latency_us}


class WholeClusterKind(LinkKind):
    """Affects all servers. A generated fault may have a target, which is ignored."""

    has_target = False
    ignores = ("target",)


@kind
class Halves(WholeClusterKind):
    """Splits the servers into two random halves.

    Stands for: a failed switch between racks.
    """

    name = "halves"
    example = "halves for 5s"
    description = "the Kafka nodes were split into halves"

    def links(self, injection: Injection) -> list[Link]:
        return _halves(injection.rng.shuffled(servers(injection.cluster)))


@kind
class MajoritiesRing(WholeClusterKind):
    """Each server reaches a different majority: its neighbours on a ring and, if needed, the opposite server. Three
    servers all reach each other.

    Stands for: broken routing.
    """

    name = "majorities-ring"
    example = "majorities-ring for 5s"
    description = "each server reached a different majority"
    milder = "halves"

    def links(self, injection: Injection) -> list[Link]:
        """Leave each node connected to half of the others, rounded up. With the node itself that is a majority."""
        nodes = injection.rng.shuffled(servers(injection.cluster))
        count = len(nodes)
        reach = (count // 2 + count % 2) // 2
        seen = {*range(1, reach + 1), *([count // 2] if count % 4 == 2 else [])}
        return [
            (nodes[number], nodes[two])
            for number in range(count)
            for two in range(count)
            if number != two and min((number - two) % count, (two - number) % count) not in seen
        ]


@kind
class Bridge(LinkKind):
    """Splits the servers in two; only the target reaches both sides.

    Stands for: a failed switch between racks, with one host that is connected to both.
    """

    name = "bridge"
    example = "bridge active-controller for 5s"
    description = "the Kafka nodes were split into halves, and only {nodes} reached both,"

    def links(self, injection: Injection) -> list[Link]:
        others = [other for other in servers(injection.cluster) if other not in injection.nodes]
        return _halves(injection.rng.shuffled(others))


def everyone(cluster: Cluster) -> list[int]:
    """Return all servers and clients, and the store."""
    return [*servers(cluster), *cluster.stores, *cluster.client_ids]


def others_of(injection: Injection) -> Sequence[int]:
    """Return the nodes that `other` or `others` names. In ZooKeeper mode, "controllers" means the brokers."""
    cluster, fault = injection.cluster, injection.fault
    if fault.other is not None:
        return injection.resolve_others(fault.other)
    return {
        "controllers": cluster.controllers or cluster.brokers,
        "brokers": cluster.brokers,
        "clients": cluster.client_ids,
        "zookeepers": cluster.zookeepers,
    }[str(fault.others)]


def links_between(nodes: Sequence[int], others: Sequence[int], inward: bool, outward: bool) -> list[Link]:
    """Return the links between `nodes` and `others` in the given directions, without links among `nodes`."""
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
    return [link for node in nodes[:middle] for two in nodes[middle:] for link in ((node, two), (two, node))]
