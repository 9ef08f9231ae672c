"""Which nodes share a machine or a disk, and so fail together.

Two brokers, or two members of the quorum, must not share a machine. A broker may share one with a controller or a
ZooKeeper server. Where the files put several nodes on one machine, `advise` cuts their power together, and wipes their
disks together if they have only one. Kafka is taken to put as many replicas there as the racks allow.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from itertools import combinations_with_replacement
from math import ceil

from fencepost.harness.options.cluster_files.described.facts import (
    NODES,
    Fact,
    FactName,
    refuted,
    shown,
    without_source,
)
from fencepost.model.configuration.properties_file import Property

#: The label that names a machine.
HOSTNAME = "kubernetes.io/hostname"


class Disk(Enum):
    """Where the nodes of a `Site` keep their data."""

    #: Each node claims a volume of its own.
    CLAIMED = auto()
    #: On some disk of its machine.
    LOCAL = auto()
    #: On the disk that its machine uses unless it is told otherwise.
    MAIN = auto()
    #: On a volume that other nodes may use too.
    SHARED = auto()


@dataclass(frozen=True, slots=True)
class Rule:
    """A scheduling rule that keeps the nodes of a site off the machines of other nodes."""

    origin: str
    #: Whether it covers the nodes of this site.
    covers: Callable[[Site], bool]
    #: It only spreads the nodes, so it separates them only if there are enough machines.
    needs_machines: bool = False


@dataclass(frozen=True, slots=True)
class Site:
    """Nodes that are placed by the same rules, such as the pods of a StatefulSet."""

    name: str
    origin: str
    count: int = 1
    is_broker: bool = False
    #: They are controllers or ZooKeeper servers.
    is_voter: bool = False
    #: A label of machines -> the values that their machines may have.
    allowed: Mapping[str, frozenset[str]] = field(default_factory=dict)
    #: Their own labels, by which rules select them. None stands for a value that the files do not show.
    labels: Mapping[str, str | None] = field(default_factory=dict)
    rules: tuple[Rule, ...] = ()
    disk: Disk = Disk.LOCAL
    rack: str | None = None
    #: How to separate them, in the words of their file.
    remedy: str = "move them apart"
    #: The line that states `count`.
    counted_by: Property | None = None

    def on_machine(self, name: str) -> Site:
        """The site with all its nodes on this machine."""
        return replace(self, allowed={**self.allowed, HOSTNAME: frozenset({name})})


@dataclass(frozen=True, slots=True)
class Machine:
    """A machine that is known to run several nodes. The `count` of each site is that of its nodes here."""

    sites: tuple[Site, ...]

    @property
    def brokers(self) -> int:
        """The number of the machine's brokers, with those that are controllers too."""
        return sum(site.count for site in self.sites if site.is_broker)

    @property
    def voters(self) -> int:
        """The number of the machine's controllers or ZooKeeper servers, with those that are brokers too."""
        return sum(site.count for site in self.sites if site.is_voter)

    @property
    def has_one_disk(self) -> bool:
        """Whether all nodes on the machine are known to use the same disk."""
        return all(site.disk is Disk.MAIN for site in self.sites)


def shared_machines(sites: Sequence[Site]) -> list[Machine]:
    """The machines with several nodes. Nodes that may choose among some machines fill them evenly."""
    tenants: dict[frozenset[str], list[Site]] = {}
    for site in sites:
        names = site.allowed.get(HOSTNAME, frozenset())
        if len(names) == 1 or 0 < len(names) < site.count:
            tenants.setdefault(names, []).append(replace(site, count=ceil(site.count / len(names))))
    return [Machine(tuple(own)) for own in tenants.values() if sum(site.count for site in own) > 1]


def machine_facts(sites: Sequence[Site], otherwise: Callable[[Site], Fact | None]) -> list[Fact]:
    """Whether the nodes have separate machines and disks.

    The files show such a fact, refute it, or leave it without a source. In its sentence, `NODES` stands for the names
    of the sites.

    otherwise: what holds for nodes that no rule separates.
    """
    crowded = [machine for machine in shared_machines(sites) if machine.brokers > 1 or machine.voters > 1]
    if crowded:
        return [fact for machine in crowded for fact in _of_crowded(machine)]
    facts = []
    for site, other in _rivals(sites):
        unknown = without_source(
            FactName.MACHINES, f"the nodes of {NODES} may share a machine", site.origin, site.remedy
        )
        usual = otherwise(site) and otherwise(other)
        apart = (_separation(site, other) or usual or unknown).about(site.name, other.name)
        facts += [apart, _of_disks(site, other, apart).about(site.name, other.name)]
    if sites and not facts:
        return [
            shown(name, "no two nodes have the same role", sites[0].origin)
            for name in (FactName.MACHINES, FactName.DISKS)
        ]
    return facts


def _of_crowded(machine: Machine) -> list[Fact]:
    first = machine.sites[0]
    whose = f"nodes of {NODES}" if any(site.count > 1 for site in machine.sites) else NODES
    together = refuted(FactName.MACHINES, f"{whose} run on one machine", first.origin, first.remedy)
    disks = without_source(FactName.DISKS, f"{whose} may share a disk", first.origin, first.remedy)
    if machine.has_one_disk:
        disks = refuted(FactName.DISKS, f"{whose} share a disk", first.origin, first.remedy)
    return [fact.about(*(site.name for site in machine.sites)) for fact in (together, disks)]


def _rivals(sites: Sequence[Site]) -> Iterator[tuple[Site, Site]]:
    """Yield the pairs of sites whose nodes stand in for each other. A site with several nodes pairs with itself."""
    for first_site, other in combinations_with_replacement([site for site in sites if site.count], 2):
        has_same_role = (first_site.is_broker and other.is_broker) or (first_site.is_voter and other.is_voter)
        if has_same_role and (first_site is not other or first_site.count > 1):
            yield first_site, other


def _separation(one: Site, other: Site) -> Fact | None:
    """Return the proof that two sites never share a machine: disjoint node selectors, or a rule. None without one."""
    if any(values.isdisjoint(other.allowed[label]) for label, values in one.allowed.items() if label in other.allowed):
        return shown(FactName.MACHINES, f"{NODES} have different hosts", one.origin)
    rules = [rule for own, rival in ((one, other), (other, one)) for rule in own.rules if rule.covers(rival)]
    if not rules:
        return None
    rule = min(rules, key=lambda rule: rule.needs_machines)
    if rule.needs_machines:
        finding = f"the nodes of {NODES} are spread, which keeps them apart if there are enough machines"
        return replace(shown(FactName.MACHINES, finding, rule.origin), is_assumed=True)
    return shown(FactName.MACHINES, f"a rule keeps the nodes of {NODES} apart", rule.origin)


def _of_disks(one: Site, other: Site, apart: Fact) -> Fact:
    """Return whether two sites have separate disks. Local disks are separate if the machines are (`apart`)."""
    if one.disk is other.disk is Disk.SHARED:
        return without_source(
            FactName.DISKS, f"the nodes of {NODES} may share a volume", one.origin, "give each its own"
        )
    if Disk.CLAIMED in (one.disk, other.disk):
        return shown(FactName.DISKS, f"each node of {NODES} claims its own volume", one.origin)
    return replace(apart, name=FactName.DISKS)
