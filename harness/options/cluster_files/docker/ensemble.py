"""ZooKeeper's servers: whether they form one ensemble, and where they keep their data.

A server's folders and its list of servers come from a mounted `zoo.cfg` or `zookeeper.properties`, from options such as
`--data_dir` and `--servers`, or from variables such as `ZOO_DATA_DIR`, `ZOO_SERVERS` and `ZOOKEEPER_SERVERS`. The
official image and those of Confluent, Bitnami and Debezium have known folders. Several servers form an ensemble only if
each lists them all.
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from fencepost.harness.options.cluster_files.described.description import Description, values_of
from fencepost.harness.options.cluster_files.described.facts import (
    NODES,
    Fact,
    FactName,
    refuted,
    shown,
    without_source,
)
from fencepost.harness.options.cluster_files.described.images import Image
from fencepost.harness.options.cluster_files.described.storage import (
    COMMENT,
    COMPUTED,
    CONFLUENTS_ZOOKEEPER,
    host_storage,
    with_computed_parts,
)
from fencepost.harness.options.cluster_files.docker.containers import ComposeService, hosts_of
from fencepost.model.configuration.cluster.unmodelled import UNMODELLED
from fencepost.model.configuration.known import zookeeper_fields
from fencepost.model.configuration.properties_file import Property

#: The names that a server's configuration file has.
CONFIGURATION_FILE = re.compile(r"(?:.*/)?(?:zoo|zookeeper|zk)[\w-]*\.(?:cfg|properties)")
_DATA, _LOG, _SERVERS = "dataDir", "dataLogDir", "servers"
#: A variable without its prefix, or an option in upper case -> the setting.
_SETTINGS = {
    "TICK_TIME": "tickTime",
    "INIT_LIMIT": "initLimit",
    "SYNC_LIMIT": "syncLimit",
    "DATA_DIR": _DATA,
    "DATADIR": _DATA,
    "DATA_LOG_DIR": _LOG,
    "DATALOGDIR": _LOG,
    "SERVERS": _SERVERS,
    "REPLICAS": _SERVERS,
}
#: A part of the name of an image -> its folders. Without a dataLogDir, the transaction log is in dataDir.
_FOLDERS = {
    "confluentinc/": dict(zip((_DATA, _LOG), CONFLUENTS_ZOOKEEPER, strict=True)),
    "bitnami": {_DATA: "/bitnami/zookeeper/data"},
    "debezium": {_DATA: "/zookeeper/data", _LOG: "/zookeeper/txns"},
}
_ASSIGNMENT = re.compile(r"""(\w+)=["']?([^\s"']+)""")
_ADDRESS = re.compile(r"[^\s;,=]+:\d+:\d+[^\s;,]*")
_LIST_THEM = "list all servers on each, in ZOO_SERVERS, ZOOKEEPER_SERVERS or server.N"


@dataclass(frozen=True, slots=True)
class ZooKeeper:
    """A container that runs ZooKeeper."""

    service: ComposeService
    #: The properties of its mounted configuration file.
    file: Sequence[Property] = ()
    #: Some of its settings are in a file or a ConfigMap that is not given.
    has_hidden_settings: bool = False

    @property
    def settings(self) -> dict[str, Property]:
        """The server's settings by ZooKeeper's names. A file replaces the variables, and the command overrides both."""
        service = self.service
        assigned = [
            Property(name, value, service.origin)
            for name, value in _ASSIGNMENT.findall(COMMENT.sub("", service.command))
        ]
        variables = [item for item in service.variables if item.name.startswith(self._prefixes)]
        return {item.name: item for item in (*(self.file or _renamed(variables)), *_renamed(assigned)) if item.value}

    @property
    def _prefixes(self) -> tuple[str, ...]:
        if "confluentinc" in self.service.image.owner:
            return ("ZOOKEEPER_",)
        return ("ZOO_",) if _image_folders(self.service.image) else ("ZOO_", "ZOOKEEPER_", "ZK_")

    @property
    def has_known_defaults(self) -> bool:
        """Whether it is known what holds for a setting that the files leave out."""
        return not self.has_hidden_settings and bool(self.file or _image_folders(self.service.image))

    @property
    def folders(self) -> list[str]:
        """The folders of the server's snapshots and of its transaction log."""
        # COMPUTED stands for a path that the files do not show.
        folders = {_DATA: COMPUTED, _LOG: COMPUTED}
        if self.has_known_defaults:
            folders = {_DATA: COMPUTED} if self.file else dict(_image_folders(self.service.image))
        folders |= {
            name: with_computed_parts(item.value) for name, item in self.settings.items() if name in (_DATA, _LOG)
        }
        return list(folders.values())

    @property
    def listed(self) -> list[str]:
        """The addresses of the servers that this one lists.

        An image that is given their number makes the list itself.
        """
        settings = self.settings
        text = settings[_SERVERS].value if _SERVERS in settings else ""
        if re.fullmatch(r"[0-9]{1,2}", text):
            return [f"{self.service.name}-{number}" for number in range(int(text))]
        return [item.value for item in server_lines(settings.values())] or _ADDRESS.findall(text)


def server_lines(properties: Iterable[Property]) -> list[Property]:
    """The properties `server.N`."""
    return [item for item in properties if re.fullmatch(r"server\.\d+", item.name)]


def _renamed(items: Iterable[Property]) -> list[Property]:
    """Convert variables and options to ZooKeeper's names, such as ZOO_TICK_TIME to tickTime. Drop unknown ones."""
    renamed = []
    for item in items:
        name = re.sub("^(ZOO|ZOOKEEPER|ZK)_", "", item.name.upper())
        if name in _SETTINGS or re.fullmatch(r"SERVER_\d+", name):
            renamed.append(replace(item, name=_SETTINGS.get(name, name.lower().replace("_", "."))))
    return renamed


def _image_folders(image: Image) -> dict[str, str]:
    if image.name == "zookeeper" and image.owner.rpartition("/")[2] in ("", "library", "docker.io"):
        return {_DATA: "/data", _LOG: "/datalog"}
    return next((own for part, own in _FOLDERS.items() if image.is_zookeeper and part in f"{image.owner}/"), {})


def read_ensemble(found: Sequence[ZooKeeper], broker: list[Property], description: Description) -> None:
    """Add the servers that this broker uses: their number, settings, storage and machines."""
    if not found:
        return
    members = _members(found, hosts_of(values_of(broker)["zookeeper.connect"]))
    voters = [server for server in members[0].listed if "observer" not in server]
    description.zookeepers = len(voters) or _running(members)
    description.zookeeper_properties = [
        item
        for name, item in members[0].settings.items()
        if name in UNMODELLED or (name in zookeeper_fields() and item.value.isdigit())
    ]
    for member in members:
        description.facts.append(member.service.storage(FactName.ZOOKEEPER_STORAGE, member.folders))
        description.facts.append(_membership(member, members).about(member.service.name))
        description.sites.append(replace(member.service.site, is_voter=True))


def _running(members: Iterable[ZooKeeper]) -> int:
    return sum(member.service.replicas for member in members)


def _members(found: Sequence[ZooKeeper], hosts: set[str]) -> Sequence[ZooKeeper]:
    """The servers that the broker names, and those that they list. All of them, if the names do not show which."""
    named = [server for server in found if server.service.name in hosts]
    listed = {host for server in named for host in _hosts(server)}
    members = [*named, *(server for server in found if server.service.name in listed - hosts)]
    return members if named and _running(members) >= max(len(hosts), len(named[0].listed)) else found


def _hosts(server: ZooKeeper) -> set[str]:
    return {address.partition(":")[0] for address in server.listed} - {"0.0.0.0"}


def _membership(server: ZooKeeper, members: Sequence[ZooKeeper]) -> Fact:
    """Return whether this server forms one ensemble with the others, as the simulation of `advise` assumes.

    The files prove that (`shown`), contradict it (`refuted`), or leave it open (`without_source`). NODES is a
    placeholder for the server's name.
    """
    name = FactName.ENSEMBLE
    origin = server.service.origin
    running = _running(members)
    listed = len(server.listed)
    if running == 1 and listed <= 1:
        return shown(name, f"{NODES} is the only ZooKeeper server", origin)
    if not listed:
        if server.has_known_defaults and _SERVERS not in server.settings and not _may_write_a_list(server):
            return refuted(name, f"without a server list, the ZooKeepers of {NODES} each run alone", origin, _LIST_THEM)
        return without_source(name, f"the server list of {NODES} is not in the files", origin, _LIST_THEM)
    if listed != running:
        finding = f"the server list of {NODES} has {listed} servers, and the files run {running}"
        return without_source(name, finding, origin, "give or list all servers")
    if len(_hosts(server) | _hosts(members[0])) > listed:
        return without_source(name, f"the server list of {NODES} differs from the others", origin, _LIST_THEM)
    return shown(name, f"the server list of {NODES} has all {listed} servers", origin)


def _may_write_a_list(server: ZooKeeper) -> bool:
    names = {*server.settings, *(item.name for item in server.service.variables)}
    return bool(names & {"dynamicConfigFile", "SERVER_COUNT", "ZOO_CFG_EXTRA"}) or "server." in server.service.command


def file_facts(properties: Sequence[Property], servers: int) -> list[Fact]:
    """Return the deployment facts that a ZooKeeper server's own configuration file shows.

    servers: how many the cluster is simulated with.
    """
    items, listed = {item.name: item for item in properties}, server_lines(properties)
    origin = (listed or properties)[0].origin
    if listed or servers == 1:
        ensemble = shown(FactName.ENSEMBLE, "ZooKeeper's file has all its servers", origin)
    elif "dynamicConfigFile" in items:
        finding = "the server list is in a dynamicConfigFile"
        ensemble = without_source(FactName.ENSEMBLE, finding, origin, "copy its server.N lines here")
    else:
        finding = f"without a server list, the {servers} ZooKeepers each run alone"
        ensemble = refuted(FactName.ENSEMBLE, finding, origin, "add a line server.N for each")
    items.setdefault(_DATA, Property(_DATA, COMPUTED, origin))
    folders = [items[name] for name in (_DATA, _LOG) if name in items]
    return [ensemble, *(host_storage(FactName.ZOOKEEPER_STORAGE, folder).about("ZooKeeper") for folder in folders)]
