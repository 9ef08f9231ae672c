"""Collect the facts that the rows rest on. A fact that no reader has shown has no source."""

from collections.abc import Collection
from dataclasses import dataclass, replace

from fencepost.harness.cluster_files.addresses import addressed_sites
from fencepost.harness.cluster_files.description import AUTO_CREATE, Description, Platform, roles_of
from fencepost.harness.cluster_files.ensemble import file_facts
from fencepost.harness.cluster_files.facts import (
    NODES,
    Fact,
    FactName,
    Source,
    assumed,
    merged_facts,
    refuted,
    shown,
    without_source,
)
from fencepost.harness.cluster_files.machines import Disk, Machine, machine_facts, shared_machines
from fencepost.harness.cluster_files.positions import position_of
from fencepost.harness.cluster_files.topics import INTERNAL_TOPICS
from fencepost.harness.simulation.spec import RunSpec
from fencepost.histories.plurals import count
from fencepost.model.configuration.properties_file import Property

_OF_ZOOKEEPER = (FactName.ENSEMBLE, FactName.ZOOKEEPER_STORAGE)
#: With these, the input cannot show machines or ZooKeeper's files, so the usual deployment is assumed.
_PLAIN = (Platform.HOSTS, Platform.RUNNING)
#: A fact -> (the finding, the remedy) if no reader has shown it.
_SILENCE = {
    **dict.fromkeys(_OF_ZOOKEEPER, ("ZooKeeper's files are not given", "give them too")),
    **dict.fromkeys(
        (FactName.STORAGE, FactName.MACHINES, FactName.DISKS, FactName.NO_OTHER_TOPICS),
        ("the input does not show how the brokers are deployed", "give their files"),
    ),
    FactName.NO_REASSIGNMENT: ("the cluster does not list its reassignments", "check with kafka-reassign-partitions"),
}


@dataclass(frozen=True, slots=True)
class Deployment:
    """What is known of the cluster besides its settings."""

    #: The gravest first. A name can occur several times, for different nodes.
    facts: tuple[Fact, ...] = ()
    #: The machines that run several nodes.
    machines: tuple[Machine, ...] = ()

    def failing(self, name: FactName) -> list[Fact]:
        """The facts of this name that are false or have no source."""
        return [fact for fact in self.facts if fact.name is name and not fact.holds]

    def is_false(self, name: FactName) -> bool:
        """Whether the input contradicts the fact."""
        return any(fact.holds is False for fact in self.failing(name))


def deployment_of(description: Description, spec: RunSpec, vouched: Collection[FactName] = ()) -> Deployment:
    """Check the facts of a cluster. One that only options describe has none. vouched: the names of --assume."""
    if not description.nodes:
        return Deployment()
    on_zookeeper, sites = spec.mode != "kraft", description.sites
    if description.platform in _PLAIN:
        sites = addressed_sites(description, spec.shape, on_zookeeper)
    found = [*description.facts, *machine_facts(sites, _usual_machines(description)), *_of_topics(description)]
    if description.has_zookeeper_file:
        found += file_facts(description.zookeeper_properties, spec.shape.zookeepers)
    elif description.platform in _PLAIN:
        found.append(assumed(FactName.ENSEMBLE, "the servers of zookeeper.connect form one ensemble"))
        found.append(assumed(FactName.ZOOKEEPER_STORAGE, "ZooKeeper's folders are on a lasting disk"))
    if FactName.MACHINES in vouched and not any(site.disk is Disk.SHARED for site in sites):
        vouched = {*vouched, FactName.DISKS}
    facts: list[Fact] = []
    for name in _needed(description, on_zookeeper):
        finding, remedy = _SILENCE[name]
        own = [fact for fact in found if fact.name is name] or [without_source(name, finding, "", remedy)]
        own = merged_facts(_qualified(fact, description.platform) for fact in own)
        failing = sorted((fact for fact in own if not fact.holds), key=lambda fact: fact.holds is None)
        if name in vouched:
            despite = f", although {failing[0].words}" if failing else ""
            facts.append(Fact(name, Source.USER, f"you vouch for it{despite}", "--assume", is_assumed=True))
        else:
            facts += failing or own
    return Deployment(tuple(facts), () if FactName.MACHINES in vouched else tuple(shared_machines(sites)))


def _needed(description: Description, on_zookeeper: bool) -> list[FactName]:
    applies = {
        **dict.fromkeys(_OF_ZOOKEEPER, on_zookeeper),
        FactName.NO_OTHER_TOPICS: any(topic.name not in INTERNAL_TOPICS for topic in description.topics),
        FactName.NO_REASSIGNMENT: bool(description.placed_brokers),
    }
    return [name for name in FactName if applies.get(name, True)]


def _qualified(fact: Fact, platform: Platform) -> Fact:
    """Correct a fact for where it comes from. Different addresses, for example, may still belong to one machine."""
    if platform in _PLAIN and fact.holds and fact.name in (FactName.MACHINES, FactName.DISKS):
        fact = replace(fact, is_assumed=True)
    return replace(fact, source=Source.CLUSTER) if (platform, fact.source) == (Platform.RUNNING, Source.FILE) else fact


def _usual_machines(description: Description) -> Fact | None:
    if description.platform in _PLAIN:
        return assumed(FactName.MACHINES, "each node has its own machine")
    if description.has_assumed_racks:
        return assumed(FactName.MACHINES, "with rack awareness, the nodes are spread evenly over zones")
    return None


def _of_topics(description: Description) -> list[Fact]:
    facts = []
    if description.platform is not Platform.UNKNOWN:
        facts += [_of_creation(own, description.platform) for _, own in description.nodes if "broker" in roles_of(own)]
    for topic in description.topics:
        if targets := [len(one.target) for one in topic.placement if one.target]:
            finding = f"a running reassignment leaves {NODES} with {count(min(targets), 'replica')}"
            facts.append(refuted(FactName.NO_REASSIGNMENT, finding, topic.origin, "").about(topic.name))
    return facts


def _of_creation(broker: list[Property], platform: Platform) -> Fact:
    item = {one.name: one for one in broker}.get(AUTO_CREATE, Property(AUTO_CREATE, "true", ""))
    fact = shown(FactName.NO_OTHER_TOPICS, f"{AUTO_CREATE} is false", item.origin)
    if item.value.lower() != "false":
        fact = refuted(fact.name, f"topics are created on first use ({AUTO_CREATE})", item.origin, "")
    return fact if position_of(item.origin) or platform is Platform.RUNNING else replace(fact, source=Source.DEFAULT)
