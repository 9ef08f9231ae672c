"""Checks that the nodes' files describe one cluster, and not several.

The nodes' ids, voters, cluster ids and `zookeeper.connect` are compared. Only a contradiction counts. Another order, a
subset of the servers on a broker, and a value that is not given are none. A cluster id comes from `CLUSTER_ID`,
`KAFKA_CLUSTER_ID`, `KAFKA_KRAFT_CLUSTER_ID`, a call of `kafka-storage format`, or a `meta.properties` in the folder.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations

from fencepost.harness.options.cluster_files.described.facts import Fact, FactName, refuted, without_source
from fencepost.model.configuration.node import zookeeper_servers
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.values import whole_number

_CLUSTER_IDS = ("cluster.id", "CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID")
_FORMAT = re.compile(r"""kafka-storage\S*\s+format\b[^;&|]*?\s(?:-t|--cluster-id)[ =]+["']?([^;&|\n]*)""")
_RANDOM_ID = re.compile(r"(?:\$+\(|`)\S+ random-uuid")
_COMPUTED = re.compile(r"[$\0{%<`]")
_LOOPBACK = ("localhost", "127.", "0.0.0.0", "[::")


@dataclass(frozen=True, slots=True)
class NodeIdentity:
    """What a node's file says about the cluster to which it belongs. A value that it does not show is None."""

    name: str
    node_id: int | None = None
    is_controller: bool = False
    voters: Property | None = None
    bootstrap_servers: Property | None = None
    zookeeper_connect: Property | None = None
    cluster_id: Property | None = None

    @property
    def voter_addresses(self) -> dict[int, str]:
        """The address of each voter that the node lists, by the voter's id."""
        entries = re.findall(r"(\d+)@([^,\s]+)", self.voters.value if self.voters else "")
        return {int(voter): address.lower() for voter, address in entries}


def identity_of(
    name: str, properties: Iterable[Property], variables: Iterable[Property] = (), command: str = ""
) -> NodeIdentity:
    """Return a node's identity. variables, command: those of its container."""
    stated = {item.name: item for item in (*properties, *variables) if item.value and not _COMPUTED.search(item.value)}
    roles, id_item = stated.get("process.roles"), stated.get("node.id") or stated.get("broker.id")
    migration = stated.get("zookeeper.metadata.migration.enable")
    is_migrating = migration is not None and migration.value.lower() == "true"
    node_id = whole_number(id_item.value) if id_item else None
    if node_id is not None and node_id < 0:  # ZooKeeper generates it
        node_id = None
    name = name if node_id is None else f"node {node_id}"
    cluster_id = next((stated[variable] for variable in _CLUSTER_IDS if variable in stated), None)
    if roles and (formatting := _FORMAT.search(command)):
        if _RANDOM_ID.match(formatting[1]):
            cluster_id = Property("cluster.id", f"random-{node_id}", roles.origin)
        elif literal := re.match(r"[\w-]+", formatting[1]):
            cluster_id = Property("cluster.id", literal[0], roles.origin)
    return NodeIdentity(
        name,
        node_id,
        is_controller=roles is not None and "controller" in roles.value,
        voters=stated.get("controller.quorum.voters") if roles or is_migrating else None,
        bootstrap_servers=stated.get("controller.quorum.bootstrap.servers") if roles or is_migrating else None,
        zookeeper_connect=stated.get("zookeeper.connect") if not roles or is_migrating else None,
        cluster_id=cluster_id if roles else None,
    )


def cluster_facts(nodes: Sequence[NodeIdentity], ensemble: Iterable[str] = ()) -> list[Fact]:
    """Return the first contradiction of each kind as a fact `one-cluster`; none if the nodes agree.

    ensemble: the addresses of the servers that ZooKeeper's own file lists.
    """
    connects = [(node.name, node.zookeeper_connect) for node in nodes if node.zookeeper_connect]
    bootstraps = [(node.name, node.bootstrap_servers) for node in nodes if node.bootstrap_servers]
    kinds = (
        _of_voters(nodes),
        _of_ids(nodes),
        _of_cluster_ids(nodes),
        _of_chroots(connects),
        _of_servers(connects, set(map(short_host, ensemble))),
        _of_servers(bootstraps, set()),
    )
    return [fact for facts in kinds if (fact := next(facts, None))]


def missing_voters(nodes: Sequence[NodeIdentity]) -> list[Fact]:
    """Return an unverified fact if a deployment with controllers lacks one of their voters."""
    running = {node.node_id for node in nodes}
    for node in nodes:
        if node.is_controller and node.voters and (missing := node.voter_addresses.keys() - running):
            finding = f"no node of the files has the id {min(missing)} of controller.quorum.voters"
            return [without_source(FactName.CLUSTER, finding, node.voters.origin, "give all controllers")]
    return []


def _of_voters(nodes: Sequence[NodeIdentity]) -> Iterator[Fact]:
    remedy = "list the same voters on all nodes"
    listing = sorted((node for node in nodes if node.voter_addresses), key=lambda node: not node.is_controller)
    longest = max((node.voter_addresses.keys() for node in listing), key=len, default=set[int]())
    for first, second in combinations(listing, 2):
        assert second.voters is not None
        own, other = first.voter_addresses, second.voter_addresses
        if second.is_controller:
            agree = own.keys() == other.keys()
        elif first.is_controller:
            agree = own.keys() >= other.keys()
        else:
            agree = bool(own.keys() & other.keys()) or own.keys() | other.keys() <= longest
        if not agree:
            lists = [",".join(map(str, sorted(voters))) for voters in (own, other)]
            finding = f"controller.quorum.voters has {lists[0]} on {first.name}, and {lists[1]} on {second.name}"
            yield refuted(FactName.CLUSTER, finding, second.voters.origin, remedy)
        for voter, address in other.items():
            if address in own.values() and own.get(voter) != address and not address.startswith(_LOOPBACK):
                finding = f"the voters of {first.name} and {second.name} have different ids for {address}"
                yield refuted(FactName.CLUSTER, finding, second.voters.origin, remedy)


def _of_ids(nodes: Sequence[NodeIdentity]) -> Iterator[Fact]:
    brokers = {node.node_id for node in nodes if node.node_id is not None and not node.is_controller}
    for node in nodes:
        if node.voters and (taken := brokers & node.voter_addresses.keys()):
            finding = f"node {min(taken)} is among the voters of {node.name}, but it is no controller"
            yield refuted(FactName.CLUSTER, finding, node.voters.origin, "give each node its own id")


def _of_cluster_ids(nodes: Sequence[NodeIdentity]) -> Iterator[Fact]:
    stated = [(node.name, node.cluster_id) for node in nodes if node.cluster_id]
    for (first, own), (second, other) in combinations(stated, 2):
        if own.value != other.value:
            finding = f"{first} and {second} have different cluster ids ({other.name})"
            yield refuted(FactName.CLUSTER, finding, other.origin, "format all nodes with one id")


def chroot_of(connect: str) -> str:
    """Return the root path of a value of zookeeper.connect, such as "/kafka" or "/"."""
    return "/" + connect.partition("/")[2].strip().strip("/")


def _of_chroots(connects: Sequence[tuple[str, Property]]) -> Iterator[Fact]:
    for (first, own), (second, other) in combinations(connects, 2):
        roots = chroot_of(own.value), chroot_of(other.value)
        if roots[0] != roots[1]:
            finding = f"zookeeper.connect has the chroot {roots[0]} on {first}, and {roots[1]} on {second}"
            yield refuted(FactName.CLUSTER, finding, other.origin, "use one chroot")


def short_host(address: str) -> str:
    """Return the host without its domain, so that zk and zk.svc are equal. The parts of an IP address are no domain."""
    return re.sub(r"\.(?!\d).*", "", re.sub(r"(?::\d+)+(?:[:;][^\]]*)?$", "", address.lower()))


def _of_servers(lists: Sequence[tuple[str, Property]], ensemble: set[str]) -> Iterator[Fact]:
    """Yield a fact if two lists of ZooKeeper servers share no server, and no other list connects them."""
    hosts = {item: set(map(short_host, zookeeper_servers(item.value))) for _, item in lists}
    for (first, own), (second, other) in combinations(lists, 2):
        both = hosts[own] | hosts[other]
        if any(servers & hosts[own] and servers & hosts[other] for servers in (ensemble, *hosts.values())):
            continue
        # A name and an IP address may be the same server, and each node may name only its nearest server.
        may_be_aliases = len({host[:1].isalpha() for host in both}) > 1
        if may_be_aliases or len(both) <= 2 or any(host.startswith(_LOOPBACK) for host in both):
            continue
        finding = f"{first} and {second} have no server of {other.name} in common"
        # A single name may be a load balancer in front of the others.
        make = refuted if min(len(hosts[own]), len(hosts[other])) > 1 else without_source
        yield make(FactName.CLUSTER, finding, other.origin, "list the same servers on all nodes")
