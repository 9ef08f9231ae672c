"""Collects the facts about a cluster's deployment that the results of `advise` rest on.

A fact holds, is false, or has no *source*, which means that the user's files do not show it. The readers of those files
have put what they found into the `description`; a *site* there is where one node runs.

This module chooses the facts that this cluster needs, and completes them. For plain hosts and running clusters the
usual deployment is assumed, and marked as such. `--assume` overrides any fact.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from functools import partial

from fencepost.harness.options.cluster_files.described.description import AUTO_CREATE, Description, Platform, roles_of
from fencepost.harness.options.cluster_files.described.facts import (
    NODES,
    Affects,
    Fact,
    FactName,
    FactSource,
    Guess,
    assumed,
    guessed,
    merged_facts,
    refuted,
    shown,
    without_source,
)
from fencepost.harness.options.cluster_files.described.identities import cluster_facts
from fencepost.harness.options.cluster_files.described.machines import (
    Disk,
    Machine,
    Site,
    machine_facts,
    shared_machines,
)
from fencepost.harness.options.cluster_files.described.topics import KAFKAS_TOPICS
from fencepost.harness.options.cluster_files.docker.ensemble import file_facts, server_lines
from fencepost.harness.options.cluster_files.reading.addresses import addressed_sites
from fencepost.harness.options.cluster_files.syntax.positions import position_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.cluster.layout import has_quorum_racks
from fencepost.histories.text.plurals import count
from fencepost.model.configuration.cluster.precedence import REPLICATION
from fencepost.model.configuration.properties_file import Property

_OF_ZOOKEEPER = (FactName.ENSEMBLE, FactName.ZOOKEEPER_STORAGE)
_ONLY_IN_DOUBT = (FactName.ALL_READ, FactName.GUESSES, FactName.CLUSTER, FactName.STAYS_UP, FactName.PARTITIONS_FIT)
#: With these, the input cannot show machines or ZooKeeper's files, so the usual deployment is assumed.
_PLAIN = (Platform.HOSTS, Platform.RUNNING)
#: A fact -> (the finding, the remedy) if no reader has shown it.
_IF_NOT_SHOWN = {
    **dict.fromkeys(_OF_ZOOKEEPER, ("ZooKeeper's files are not given", "give them too")),
    **dict.fromkeys(
        (FactName.STORAGE, FactName.MACHINES, FactName.DISKS, FactName.NO_OTHER_TOPICS),
        ("the input does not show how the brokers are deployed", "give their files"),
    ),
    FactName.NO_REASSIGNMENT: ("the cluster does not list its reassignments", "check with kafka-reassign-partitions"),
}


@dataclass(frozen=True, slots=True)
class DeploymentFacts:
    """The facts about a cluster's deployment that its settings do not show, such as which nodes share a machine."""

    #: The gravest first. A name can occur several times, for different nodes.
    facts: tuple[Fact, ...] = ()
    #: The machines that run several nodes.
    machines: tuple[Machine, ...] = ()

    def failing(self, name: FactName) -> list[Fact]:
        """The facts of this name that are false or have no source."""
        return [fact for fact in self.facts if fact.name is name and not fact.holds]

    @property
    def split(self) -> FactName | None:
        """The name of the false fact if the nodes form several clusters or ZooKeeper ensembles; otherwise None."""
        return next(filter(self.is_false, (FactName.CLUSTER, FactName.ENSEMBLE)), None)

    def is_false(self, name: FactName) -> bool:
        """Whether the input contradicts the fact."""
        return any(fact.holds is False for fact in self.failing(name))


def deployment_of(
    description: Description,
    spec: RunSpec,
    vouched: Collection[FactName] = (),
    typed: Sequence[Property] = (),
    more: Sequence[Fact] = (),
) -> DeploymentFacts:
    """Collect the facts about a cluster's deployment. A cluster that only options describe has none.

    vouched: the names of --assume.
    typed: the settings of --broker-property.
    more: facts that no reader has found.
    """
    if not description.nodes:
        return DeploymentFacts()
    on_zookeeper, sites = spec.mode != "kraft", description.sites
    if description.platform in _PLAIN:
        sites = addressed_sites(description, spec.shape, on_zookeeper)
    found = [
        *description.facts,
        *more,
        *machine_facts(sites, partial(_usual_machines, description)),
        *cluster_facts(description.identities, (item.value for item in server_lines(description.zookeeper_properties))),
        *_of_quorum_racks(description, spec),
        *_of_quorum(description, spec),
        *_of_topics(description, typed),
        *_of_guesses(description, typed, FactName.NO_OTHER_TOPICS in vouched),
    ]
    # Separate machines imply separate disks, unless a volume is shared.
    if FactName.MACHINES in vouched and not any(site.disk is Disk.SHARED for site in sites):
        vouched = {*vouched, FactName.DISKS}
    facts: list[Fact] = []
    for name in _needed(description, on_zookeeper, found):
        own = [fact for fact in found if fact.name is name] or [_not_shown(name)]
        own = merged_facts(_qualified(fact, description.platform) for fact in own)
        failing = sorted((fact for fact in own if not fact.holds), key=lambda fact: fact.holds is None)
        if name in vouched:
            despite = f", although {failing[0].words}" if failing else ""
            facts.append(Fact(name, FactSource.USER, f"you assert it{despite}", "--assume", is_assumed=True))
        else:
            facts += failing or own
    return DeploymentFacts(tuple(facts), () if FactName.MACHINES in vouched else tuple(shared_machines(sites)))


def _not_shown(name: FactName) -> Fact:
    finding, remedy = _IF_NOT_SHOWN[name]
    return without_source(name, finding, "", remedy)


def _needed(description: Description, on_zookeeper: bool, found: Sequence[Fact]) -> list[FactName]:
    applies = {
        **{name: any(fact.name is name for fact in found) for name in _ONLY_IN_DOUBT},
        **dict.fromkeys(_OF_ZOOKEEPER, on_zookeeper),
        FactName.NO_OTHER_TOPICS: any(topic.name not in KAFKAS_TOPICS for topic in description.topics),
        FactName.NO_REASSIGNMENT: bool(description.placed_brokers),
    }
    return [name for name in FactName if applies.get(name, True)]


def _qualified(fact: Fact, platform: Platform) -> Fact:
    """Correct a fact for where it comes from. Different addresses, for example, may still belong to one machine."""
    if platform in _PLAIN and fact.holds and fact.name in (FactName.MACHINES, FactName.DISKS):
        fact = replace(fact, is_assumed=True)
    return (
        replace(fact, source=FactSource.CLUSTER)
        if (platform, fact.source) == (Platform.RUNNING, FactSource.FILE)
        else fact
    )


def _of_quorum(description: Description, spec: RunSpec) -> list[Fact]:
    """The facts of controllers or ZooKeeper servers that no container or chart describes."""
    facts = [fact for file in description.zookeeper_files for fact in file_facts(file, spec.shape.zookeepers)]
    # The files deploy only brokers, so nothing is known of the quorum's machines.
    if description.sites and not any(site.is_voter for site in description.sites):
        whose, names = "the controllers", [FactName.STORAGE]
        if spec.mode != "kraft":
            whose, names = "the ZooKeeper servers", [] if facts else list(_OF_ZOOKEEPER)
        finding = f"the files do not show how {whose} are deployed"
        return [*facts, *(without_source(name, finding, "", "give theirs too") for name in (*names, FactName.MACHINES))]
    if facts or description.platform not in _PLAIN:
        return facts
    if path := description.unread_zookeeper_file:
        finding, remedy = "ZooKeeper's file in the folder may be an unused example", "give it with --cluster-file"
        return [without_source(name, finding, path, remedy) for name in _OF_ZOOKEEPER]
    return [
        assumed(FactName.ENSEMBLE, "the servers of zookeeper.connect form one ensemble"),
        assumed(FactName.ZOOKEEPER_STORAGE, "ZooKeeper's folders are on a lasting disk"),
    ]


def _of_quorum_racks(description: Description, spec: RunSpec) -> list[Fact]:
    """Return an unverified fact if the brokers have racks, and nothing shows those of the quorum."""
    if not any(spec.shape.racks) or has_quorum_racks(spec.shape, spec.mode) or description.platform is Platform.MSK:
        return []
    whose, remedy = "ZooKeeper servers", "check that they are at three sites"
    if spec.mode == "kraft":
        whose, remedy = "controllers", "give each controller's file with a broker.rack"
    return [guessed(f"it is a guess that no rack holds half of the quorum's {whose}", "", remedy, Affects.RACKS)]


def _usual_machines(description: Description, site: Site) -> Fact | None:
    """Return the assumption that the nodes of a `Site` have their own machines, or None if nothing supports it.

    Rack awareness supports it, except for nodes that are no brokers or that must stay in one zone.
    """
    is_in_one_zone = any(label.endswith("/zone") and len(values) == 1 for label, values in site.allowed.items())
    if description.platform in _PLAIN:
        return assumed(FactName.MACHINES, "each node has its own machine")
    if description.has_assumed_racks and site.is_broker and not is_in_one_zone:
        return assumed(FactName.MACHINES, "with rack awareness, the brokers are spread evenly over zones")
    return None


def _of_guesses(description: Description, typed: Sequence[Property], has_all_topics: bool) -> list[Fact]:
    """Return an unverified fact for each guessed value that no file, report or option has replaced."""
    has_all_topics |= all(fact.holds for fact in _of_topics(description, typed))
    has_own_replicas = has_all_topics and description.topics and all(topic.replicas for topic in description.topics)
    return [
        item.origin.fact
        for _, properties in description.nodes
        for item in {item.name: item for item in (*properties, *typed)}.values()
        if isinstance(item.origin, Guess) and not (item.name == REPLICATION and has_own_replicas)
    ]


def _of_topics(description: Description, typed: Sequence[Property]) -> list[Fact]:
    facts = []
    if description.platform is not Platform.UNKNOWN:
        facts += [
            _of_creation([*own, *typed], description.platform)
            for _, own in description.nodes
            if "broker" in roles_of(own)
        ]
    for topic in description.topics:
        if targets := [len(partition.target) for partition in topic.placement if partition.target]:
            finding = f"a running reassignment leaves {NODES} with {count(min(targets), 'replica')}"
            facts.append(refuted(FactName.NO_REASSIGNMENT, finding, topic.origin, "").about(topic.name))
    return facts


def _of_creation(broker: list[Property], platform: Platform) -> Fact:
    """Return whether the described topics are the only ones. They are not if this broker creates topics on use."""
    item = {setting.name: setting for setting in broker}.get(AUTO_CREATE, Property(AUTO_CREATE, "true", ""))
    fact = shown(FactName.NO_OTHER_TOPICS, f"{AUTO_CREATE} is false", item.origin)
    if item.value.lower() != "false":
        fact = refuted(fact.name, f"topics are created on first use ({AUTO_CREATE})", item.origin, "")
    return (
        fact if position_of(item.origin) or platform is Platform.RUNNING else replace(fact, source=FactSource.DEFAULT)
    )
