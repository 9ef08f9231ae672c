"""Infers from host names which nodes share a machine, so that `advise` can fail them together.

In properties files, nodes share a machine if `advertised.listeners`, `listeners`, the voters or the ZooKeeper servers
give them the same host. If the whole quorum is on a loopback address, so is each broker without another address.
Other nodes are assumed to have their own machines.
"""

import re
from collections.abc import Mapping

from fencepost.harness.options.cluster_files.described.description import (
    RACK,
    Description,
    node_id_of,
    roles_of,
    values_of,
)
from fencepost.harness.options.cluster_files.described.machines import Site
from fencepost.harness.options.cluster_files.docker.ensemble import server_lines
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.shape import Shape

_HOST = re.compile(r"(\[[^\]]*\]|[^\s:,/@;]*):\d+")
_LOOPBACK = "localhost"


def addressed_sites(description: Description, shape: Shape, on_zookeeper: bool) -> list[Site]:
    """Return a `Site` for each node: its name, its roles, and its machine if an address shows that.

    description: its `nodes` are (file name, properties) of the given files, which may be fewer than the nodes.
    shape: the size of the simulated cluster. `combined` means that the controllers are brokers too.
    """
    # First the quorum: the controllers or ZooKeeper servers. Any node's file lists them.
    source, properties = description.nodes[0]
    items = {item.name: item for item in properties}
    quorum = _zookeepers(description, items) if on_zookeeper else _voters(items)
    is_local = {_host(member.value) for member in quorum} == {_LOOPBACK}
    sites = {
        member.name: _at(Site(member.name, member.origin, is_broker=shape.combined, is_voter=True), _host(member.value))
        for member in quorum
    }
    # Then the brokers that have a file. Combined nodes were added with the quorum.
    for file, own in description.nodes:
        name = file if node_id_of(own) is None else f"node {node_id_of(own)}"
        if roles_of(own) == {"broker"}:
            host, origin = _own_host(own) or (_LOOPBACK if is_local else None, file)
            is_local = is_local or host == _LOOPBACK
            sites[name] = _at(Site(name, origin, is_broker=True, rack=values_of(own).get(RACK)), host)
    # Last the brokers without a file. If the cluster uses loopback addresses, they must be on that machine too.
    others = shape.brokers - len([site for site in sites.values() if site.is_broker])
    for number in range(others):
        sites[str(number)] = _at(Site("the other brokers", source, is_broker=True), _LOOPBACK if is_local else None)
    return list(sites.values())


def _at(site: Site, host: str | None) -> Site:
    return site if host is None else site.on_machine(host)


def _host(address: str) -> str | None:
    """Return the host of an address, or None for an address that names no machine, such as 0.0.0.0 or a variable."""
    match = _HOST.search(address)
    host = match[1].lower().rstrip(".") if match else ""
    if host in ("", "0.0.0.0", "[::]") or re.search(r"[${}%<]", host):
        return None
    return _LOOPBACK if host == "[::1]" or host.startswith("127.") else host


def _voters(items: Mapping[str, Property]) -> list[Property]:
    """The name and the address of each controller."""
    listed = items.get("controller.quorum.voters") or items.get("controller.quorum.bootstrap.servers")
    if listed is None:
        return []
    entries = [entry.strip() for entry in listed.value.split(",") if entry.strip()]
    return [Property(f"node {entry.partition('@')[0]}", entry, listed.origin) for entry in entries]


def _zookeepers(description: Description, items: Mapping[str, Property]) -> list[Property]:
    """The name and the address of each ZooKeeper server."""
    listed, connect = server_lines(description.zookeeper_properties), items.get("zookeeper.connect")
    if listed or connect is None:
        return listed
    addresses = connect.value.partition("/")[0].split(",")
    return [Property(f"ZooKeeper {number}", address, connect.origin) for number, address in enumerate(addresses, 1)]


def _own_host(properties: list[Property]) -> tuple[str, str] | None:
    """The host at which other brokers reach this one, and where that is stated."""
    items, values = {item.name: item for item in properties}, values_of(properties)
    item = items.get("advertised.listeners") or items.get("listeners")
    name = values.get("inter.broker.listener.name") or values.get("security.inter.broker.protocol", "PLAINTEXT")
    if item is None:
        return None
    for listener in item.value.split(","):
        if listener.strip().upper().startswith(f"{name.upper()}:") and (host := _host(listener)):
            return host, item.origin
    return None
