"""The nodes that a set of files deploys, under names that are the same in today's files and in the planned ones."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from fencepost.harness.options.cluster_files.described.description import (
    IDENTITY,
    Description,
    Platform,
    node_id_of,
    roles_of,
    values_of,
)
from fencepost.harness.options.cluster_files.described.facts import FactName
from fencepost.harness.options.cluster_files.described.identities import chroot_of, identity_of, short_host
from fencepost.harness.options.cluster_files.described.own_settings import modelled_settings
from fencepost.harness.options.cluster_files.docker.ensemble import server_lines
from fencepost.harness.spec.procedures.account import AUTHORIZER
from fencepost.model.configuration.checked_zookeeper import read_zookeeper_properties
from fencepost.model.configuration.known import DYNAMIC_QUORUM
from fencepost.model.configuration.node import zookeeper_servers
from fencepost.model.procedures.settings import (
    ALL_CONTROLLERS,
    BOOTSTRAP_SERVERS,
    CLUSTER_ID,
    CONNECT,
    MIGRATION,
    NODE_ID,
    ROLES,
    SERVERS,
    VOTERS,
)
from fencepost.model.procedures.steps import NodeRole


@dataclass(frozen=True, slots=True)
class DeployedNode:
    """One server, as the user's files deploy it."""

    role: NodeRole
    #: Its id in the files.
    node_id: int | None = None
    #: The name of its file or service.
    host: str = ""
    #: The simulated settings, except the lists of servers.
    settings: Mapping[str, str] = field(default_factory=dict)
    #: A setting that lists servers -> their names.
    lists: Mapping[str, Sequence[str]] = field(default_factory=dict)
    chroot: str = ""
    #: The settings that are not simulated. They may hold secrets.
    others: Mapping[str, str] = field(default_factory=dict, repr=False)
    release: str | None = None
    #: Its disk goes with its container or pod, which a change of its files replaces.
    is_ephemeral: bool = False


Nodes = dict[str, DeployedNode]


def deployed_nodes(description: Description) -> Nodes:
    """Return the nodes that have a file, and those that the files list. Raises PropertyError."""
    zookeepers, names = _zookeepers(description), _names(description)
    by_id = {node_id_of(properties): name for name, (_, properties) in zip(names, description.nodes, strict=True)}
    cluster_ids = {node.node_id: node.cluster_id.value for node in description.identities if node.cluster_id}
    nodes: Nodes = {}
    for index, (name, (source, properties)) in enumerate(zip(names, description.nodes, strict=True)):
        values, identity = values_of(properties), identity_of(source, properties)
        role, settings = (
            NodeRole(",".join(sorted(roles_of(properties)))),
            modelled_settings(properties, description.release),
        )
        is_dynamic = settings.pop(DYNAMIC_QUORUM, "") == "true" or (identity.bootstrap_servers and not identity.voters)
        membership = {
            ROLES: values.get(ROLES) and str(role),
            MIGRATION: "true" if values.get(MIGRATION, "").lower() == "true" else None,
            CLUSTER_ID: cluster_ids.get(identity.node_id) or cluster_ids.get(None),
            BOOTSTRAP_SERVERS: ALL_CONTROLLERS if is_dynamic else None,
        }
        lists: dict[str, Sequence[str]] = {}
        if identity.voters and not is_dynamic:
            lists[VOTERS] = [by_id.get(voter, f"node {voter}") for voter in sorted(identity.voter_addresses)]
        if uses_zookeeper := CONNECT in values and (membership[MIGRATION] or not membership[ROLES]):
            named = {f"ZooKeeper {short_host(server)}" for server in zookeeper_servers(values[CONNECT])}
            lists[CONNECT] = [server for server in zookeepers if server in named] or list(zookeepers)
        # Only a container's group has its listeners as they are written.
        has_group = description.platform is Platform.COMPOSE and len(description.groups) == len(names)
        written = values_of(description.groups[index].properties) if has_group else values
        nodes[name] = DeployedNode(
            role,
            identity.node_id,
            host_of(source),
            settings | {setting: value for setting, value in membership.items() if value},
            lists,
            chroot_of(values[CONNECT]).rstrip("/") if uses_zookeeper else "",
            {
                key: value
                for key, value in written.items()
                if settings.get(key) != value
                and (key == AUTHORIZER or key not in (*settings, *IDENTITY, MIGRATION, CLUSTER_ID))
            },
            release=description.release_of(source),
        )
    return _with_storage(zookeepers | nodes, description) | _voters_without_file(nodes, description)


def _with_storage(nodes: Nodes, description: Description) -> Nodes:
    """Mark the nodes whose disks are known to be ephemeral. On a host, even tmpfs survives a restart of the process."""
    if description.platform is Platform.HOSTS:
        return nodes
    facts, marked = description.ephemeral, dict(nodes)
    for role in NodeRole:
        kind = FactName.ZOOKEEPER_STORAGE if role is NodeRole.ZOOKEEPER else FactName.STORAGE
        losing = {site for fact in facts if fact.name is kind for site in fact.nodes}
        flags = ("broker" in role, role is not NodeRole.BROKER)
        sites = [site for site in description.sites if (site.is_broker, site.is_voter) == flags]
        places = [site.name for site in sites for _ in range(site.count)]
        names = [name for name, node in nodes.items() if node.role is role]
        # A service has its site's name. Pods are in the order of their sites.
        by_order = dict(zip(names, places, strict=True)) if len(names) == len(places) else {}
        for name in names:
            service = nodes[name].host.removeprefix("service ")
            if (service if service in places else by_order.get(name)) in losing:
                marked[name] = replace(nodes[name], is_ephemeral=True)
    return marked


def host_of(source: str) -> str:
    """Return the name of a described node's file or service."""
    return source.partition(" (")[2].removesuffix(")") or Path(source).name


def _names(description: Description) -> list[str]:
    """Return a name for each node that is the same in today's files and in the planned ones.

    Pods keep their ordinals when a group grows, while the ids that a reader has made up for them shift.
    """
    names, ordinals = [], Counter[str]()
    for _, properties in description.nodes:
        node_id, kind = node_id_of(properties), max(roles_of(properties))
        is_counted = node_id is None or description.platform in (Platform.KUBERNETES, Platform.MSK)
        names.append(f"{kind}-{ordinals[kind]}" if is_counted else f"node {node_id}")
        ordinals[kind] += 1
    return names


def _voters_without_file(nodes: Nodes, description: Description) -> Nodes:
    """Return the listed voters that have no file. Each gets the settings of another controller, or else of a broker."""
    sample = max(nodes.values(), key=lambda node: ("controller" in node.role, VOTERS in node.lists))
    if "controller" not in sample.role:
        sample = replace(
            sample, role=NodeRole.CONTROLLER, settings={**sample.settings, ROLES: str(NodeRole.CONTROLLER)}, others={}
        )
    elif description.is_whole:
        return {}
    listed = [name for node in nodes.values() for name in node.lists.get(VOTERS, ()) if name not in nodes]
    return {name: replace(sample, node_id=int(name.split()[1]), host="") for name in listed}


def _zookeepers(description: Description) -> Nodes:
    identities = [identity_of(*node) for node in description.nodes]
    connects = [node.zookeeper_connect.value for node in identities if node.zookeeper_connect]
    if not connects:
        return {}
    lines, sites = server_lines(description.zookeeper_properties), description.sites
    addresses = [line.value for line in lines] or [
        server for connect in connects for server in zookeeper_servers(connect)
    ]
    hosts = [short_host(address) for address in dict.fromkeys(addresses)]
    if description.zookeepers is not None:
        hosts = [site.name for site in sites if site.is_voter][-description.zookeepers :]
    count = description.zookeepers or len(hosts)
    if len(set(hosts)) != count or description.platform is Platform.KUBERNETES:
        hosts = list(map(str, range(count)))
    names = [f"ZooKeeper {host}" for host in sorted(hosts)]
    settings = read_zookeeper_properties(description.zookeeper_properties).modelled
    others = {
        item.name: item.value
        for item in description.zookeeper_properties
        if item not in lines and item.name not in settings
    }
    return dict.fromkeys(
        names, DeployedNode(NodeRole.ZOOKEEPER, settings=settings, lists={SERVERS: names}, others=others)
    )


def with_copies(nodes: Nodes, role: NodeRole, count: int) -> Nodes:
    """Return the nodes with `count` more of this role, for which no file is given."""
    servers = [node for node in nodes.values() if node.role is not NodeRole.ZOOKEEPER]
    sample = max(servers, key=lambda node: (node.role is role, role in node.role))
    settings = {**sample.settings, ROLES: str(role)} if ROLES in sample.settings else sample.settings
    copy = replace(sample, role=role, node_id=None, host="", settings=settings)
    return nodes | {f"other {role.split(',')[-1]} {number + 1}": copy for number in range(count)}


def on_same_hosts(planned: Nodes, today: Nodes) -> Nodes:
    """Return the planned nodes. One whose file only gets another id keeps its name, and so its disk."""
    leaving = {node.host: name for name, node in today.items() if node.host and name not in planned}
    nodes = {}
    for name, node in planned.items():
        if name not in today and node.host in leaving and node.node_id is not None and node.role is NodeRole.BROKER:
            nodes[leaving.pop(node.host)] = replace(node, settings={**node.settings, NODE_ID: str(node.node_id)})
        else:
            nodes[name] = node
    return nodes
