"""Accounts for each difference between today's files and the planned ones, in an `InputAccount`."""

import re
from collections.abc import Collection, Iterator
from dataclasses import astuple

from fencepost.harness.options.cluster_files.described.description import (
    IDENTITY,
    RACK,
    Description,
    Platform,
    values_of,
)
from fencepost.harness.options.cluster_files.described.identities import short_host
from fencepost.harness.spec.procedures.account import InputAccount
from fencepost.harness.tools.advice.planned.nodes import DeployedNode, Nodes
from fencepost.harness.tools.advice.planned.roll import FOLDER_SETTINGS, folder_change
from fencepost.harness.tools.advice.planned.statements import Statement, differing_statements, statements_of
from fencepost.harness.tools.advice.planned.surroundings import OtherServices, add_skipped_files
from fencepost.model.configuration.node import zookeeper_servers
from fencepost.model.procedures.settings import (
    BOOTSTRAP_SERVERS,
    CLUSTER_ID,
    CONNECT,
    MEMBERSHIP,
    MIGRATION,
    NODE_ID,
    ROLES,
    VOTERS,
)

#: What Kubernetes writes into a resource, and the levels of logging.
_HARMLESS_PLACES = re.compile(
    r"[^.]+\..+?\.(status\..*|metadata\.(resourceVersion|generation|uid|creationTimestamp|managedFields\..*"
    r"|annotations\.kubectl\.kubernetes\.io/last-applied-configuration.*)|spec\.(\w+\.)?logging\.loggers\..*)"
    r"|.*KAFKA_(TOOLS_)?LOG4J_(ROOT_LOGLEVEL|LOGLEVEL|LOGGERS)"
)
#: A migration adds the controllers' listener to these.
_OF_QUORUM_LISTENER = ("controller.listener.names", "listener.security.protocol.map")
_COUNTS = ("replicas", "replicaCount", "brokers", "servers")
#: The kinds of resources, and the sections of a chart's values, whose count is one of nodes.
_COUNTED = re.compile(r"(cp-)?(kafka|zookeeper)|kafkanodepool|(kraft)?controller|broker")
#: The keys of a service or a node pool in which each has its own value.
_OWN_KEYS = re.compile(
    r"hostname|container_name|(ports|volumes|depends_on)\..*|environment\.(ZOO_MY_ID|ZOOKEEPER_SERVER_ID)"
    r"|metadata\.name|spec\.(replicas|roles\..*)"
)
_ADVERTISED = "advertised.listeners"


def differences_of(
    today: Description,
    planned: Description,
    nodes: tuple[Nodes, Nodes],
    fixed: Collection[str],
    derived: Collection[Statement] = (),
) -> InputAccount:
    """Sort all differences.

    nodes: today's and the planned ones.
    fixed: the settings that the simulation does not take from the files.
    derived: the statements from which other steps were derived.
    """
    found, (old, new) = InputAccount(), nodes
    meets_folders = all(folder_change(old[name], new[name]).is_simulated for name in old.keys() & new.keys())
    for name, is_simulated in sorted(_changed_settings(old, new).items()):
        if name in FOLDER_SETTINGS and meets_folders:
            found.rehearsed.append(name)
        else:
            values = [item.value for item in planned.all_settings if item.name == name]
            found.add_setting(name, values, reaches_run=is_simulated and name not in fixed)
    found.untested += [*_of_deployment(today, planned), *_of_pods(today, planned), *_of_topics(today, planned)]
    read = {*found.rehearsed, *found.harmless, *found.untested}
    # A reader replaces some settings before they reach a node, such as the listeners of pods.
    for name in sorted({name for name, _ in _read_settings(today) ^ _read_settings(planned)} - read):
        if not _follows_nodes(name, today, nodes, found.rehearsed):
            found.untested.append(name)
        read.add(name)
    others = OtherServices(today, planned)
    for statement in differing_statements(today, planned):
        if today.platform is Platform.COMPOSE and statement.path[0].startswith("x-"):
            continue  # An extension has an effect only in the services that merge it.
        if service := others.owner_of(statement):
            found.other_services.append(service)
        elif _HARMLESS_PLACES.fullmatch(statement.words):
            found.harmless.append(statement.words)
        elif not (statement in derived or _sets(statement, read) or _adds_nodes(statement, today, planned, nodes)):
            found.untested.append(statement.words)
    add_skipped_files(found, today, planned)
    return InputAccount(*(list(dict.fromkeys(names)) for names in astuple(found)))


def _sets(statement: Statement, settings: Collection[str]) -> bool:
    return statement.path[0] != "kafkatopic" and statement.sets(settings)


def _follows_nodes(name: str, today: Description, nodes: tuple[Nodes, Nodes], rehearsed: Collection[str]) -> bool:
    """Return whether a setting differs only because nodes come, go, or get another role."""
    if nodes[0].keys() == nodes[1].keys() and not {ROLES, MIGRATION, NODE_ID}.intersection(rehearsed):
        return False
    if name in (*IDENTITY, *MEMBERSHIP, *_OF_QUORUM_LISTENER, RACK) or name.startswith("server."):
        return True
    # Elsewhere `_changed_settings` has compared all settings of the nodes that stay.
    return today.platform is not Platform.KUBERNETES


def _changed_settings(old: Nodes, new: Nodes) -> dict[str, bool]:
    """Return each setting that changes on a node, or that a new node has like no other -> whether it is simulated."""
    changed: dict[str, bool] = {}
    for name, after in new.items():
        before = old.get(name) or _most_like(after, old)
        if before is None:
            continue
        skipped = _OF_QUORUM_LISTENER if before.settings.get(MIGRATION) != after.settings.get(MIGRATION) else ()
        others = {setting for setting, _ in before.others.items() ^ after.others.items()}.difference(skipped)
        if name not in old:  # Each node has its own addresses and its own rack.
            others -= {"listeners", _ADVERTISED, "broker.rack"}
            addresses = [node.others[_ADVERTISED] for node in new.values() if _ADVERTISED in node.others]
            if addresses.count(after.others.get(_ADVERTISED, "")) > 1:
                others.add(_ADVERTISED)
        changed |= dict.fromkeys(others, False)
        changed |= dict.fromkeys((setting for setting, _ in before.settings.items() ^ after.settings.items()), True)
        changed |= {key: True for key in (*before.lists, *after.lists) if before.lists.get(key) != after.lists.get(key)}
    return changed


def _most_like(new: DeployedNode, old: Nodes) -> DeployedNode | None:
    """Return the first of today's nodes that has the roles of a new one, or else one of them."""
    related = [node for node in old.values() if set(node.role.split(",")) & set(new.role.split(","))]
    return max(related, key=lambda node: node.role is new.role, default=None)


def _read_settings(description: Description) -> set[tuple[str, str]]:
    """Return the settings that the readers have taken from the files."""
    files = [own for _, own in description.nodes]
    if description.platform is Platform.KUBERNETES:  # These listeners are made up from the roles.
        files = [[item for item in own if item.name != "listeners"] for own in files]
    files += [list(group.properties) for group in description.groups]
    settings = {(item.name, item.value) for own in (*files, description.zookeeper_properties) for item in own}
    settings |= {(CLUSTER_ID, node.cluster_id.value) for node in description.identities if node.cluster_id}
    return settings | {("servers", value) for name, value in settings if name.startswith("server.")}


def _adds_nodes(statement: Statement, today: Description, planned: Description, nodes: tuple[Nodes, Nodes]) -> bool:
    """Return whether the statement only adds or removes nodes."""
    old, new = nodes
    if old.keys() == new.keys():
        return False
    sites = {site.name for site in today.sites} ^ {site.name for site in planned.sites}
    if today.platform is Platform.COMPOSE:
        section, name, *_ = (*statement.path, "")
        if statement.path[-1] == "image":
            return all(
                statement.value in {stated.value for stated in statements_of(files)} for files in (today, planned)
            )
        volumes = (files.volume_sources.get(site, ()) for files in (today, planned) for site in sites)
        if section == "services":
            return name in sites and _is_like_today(statement, today, planned)
        return section == "volumes" and any(name in own for own in volumes)
    if statement.path[0] == "kafkanodepool" and statement.path[1] in sites:
        return _is_like_today(statement, today, planned)
    *owner, key = statement.path
    if key not in _COUNTS or not owner:
        return key in _COUNTS
    if owner[2:] == ["spec"]:
        has_nodes = owner[0] in ("statefulset", "deployment") and any(site.name == owner[1] for site in planned.sites)
        return has_nodes or bool(_COUNTED.fullmatch(owner[0]))
    return bool(_COUNTED.fullmatch(owner[-1]))


def _is_like_today(statement: Statement, today: Description, planned: Description) -> bool:
    """Return whether a statement of a service or a node pool that comes or goes says nothing new.

    That holds if one of today's has it too, if each has its own value, or if it is a setting, which is compared anyway.
    """
    section, _, *keys = statement.path
    names = {site.name for site in today.sites}
    stated = statements_of(today)
    return (
        any(Statement((section, name, *keys), statement.value) in stated for name in names)
        or bool(_OWN_KEYS.fullmatch(".".join(keys)))
        or statement.sets({name for name, _ in _read_settings(planned)})
    )


def _of_deployment(today: Description, planned: Description) -> Iterator[str]:
    if any(sources - planned.volume_sources.get(name, sources) for name, sources in today.volume_sources.items()):
        yield "a volume"
    old_names, new_names = ({site.name for site in files.sites} for files in (today, planned))
    if old_names - new_names and new_names - old_names:
        yield f"the name of {min(old_names - new_names)}"
    before, after = (
        {pair for node in files.identities for pair in node.voter_addresses.items()} for files in (today, planned)
    )
    if any(voter in dict(before) for voter, _ in after - before):
        yield "a voter's address"
    old, new = (
        {node.bootstrap_servers.value for node in files.identities if node.bootstrap_servers}
        for files in (today, planned)
    )
    if not set(",".join(old).split(",")) <= {"", *",".join(new).split(",")}:
        yield BOOTSTRAP_SERVERS
    old, new = (
        {
            server
            for node in files.identities
            if node.zookeeper_connect
            for server in zookeeper_servers(node.zookeeper_connect.value)
        }
        for files in (today, planned)
    )
    if {short_host(server) for server in old - new} & {short_host(server) for server in new - old}:
        yield "a ZooKeeper server's address"


def _of_pods(today: Description, planned: Description) -> Iterator[str]:
    """Yield the changes that are lost where a reader makes up the addresses of pods."""
    if today.platform is not Platform.KUBERNETES:
        return
    for name in (VOTERS, BOOTSTRAP_SERVERS, CONNECT, CLUSTER_ID, *_OF_QUORUM_LISTENER):
        old, new = (
            {entry for group in files.groups for entry in values_of(group.properties).get(name, "").split(",") if entry}
            for files in (today, planned)
        )
        if old - new and new - old:
            yield name


def _of_topics(today: Description, planned: Description) -> Iterator[str]:
    """Yield the topics whose declarations differ. One that a tool has reported is left to the comparison of texts."""
    reported = {topic.name for files in (today, planned) for topic in files.topics if topic.placement}
    old, new = (
        {
            topic.name: (topic.partitions, topic.replicas, values_of((*topic.stated_settings, *topic.other_settings)))
            for topic in files.topics
        }
        for files in (today, planned)
    )
    yield from (f"the topic {name}" for name in sorted({*old, *new} - reported) if old.get(name) != new.get(name))
