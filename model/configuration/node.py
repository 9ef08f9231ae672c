"""A server.properties file as a whole: what it sets, what Kafka would refuse it for, and what it says of its node."""

import contextlib
from collections.abc import Iterable
from dataclasses import dataclass

from fencepost.model.configuration.checked import GivenProperties, classify_file
from fencepost.model.configuration.known import DYNAMIC_QUORUM, RELEASE_OF_MODE, RELEASES
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.settings import Settings, Unreadable
from fencepost.model.configuration.startup import startup_refusals
from fencepost.model.configuration.values import refused, whole_number


@dataclass(frozen=True, slots=True)
class NodeShape:
    """What a file says about its node, and through it about the cluster.

    roles: broker, controller or both; none on ZooKeeper, or where the file does not say. node_id: None where the file
    does not say. combined: whether the node has both roles, controllers: how many there are; None likewise.
    voters: the ids of controller.quorum.voters, in order. rack: broker.rack, or None.
    zookeepers: the different host:port entries of zookeeper.connect.
    log_directories: how many log.dirs it has. metadata_directory: which of them has the metadata log; -1 for none.
    """

    roles: frozenset[str] = frozenset()
    node_id: int | None = None
    combined: bool | None = None
    controllers: int | None = None
    voters: tuple[int, ...] = ()
    rack: str | None = None
    zookeepers: tuple[str, ...] = ()
    log_directories: int = 1
    metadata_directory: int = 0


def mode_of(properties: Iterable[Property]) -> str | None:
    """The mode that the node of a file is for: `kraft` with process.roles, `zk` with zookeeper.connect alone."""
    values = {item.name: item.value for item in properties}
    if values.get("process.roles"):
        return "kraft"
    return "zk" if values.get("zookeeper.connect") else None


def read_server_file(properties: Iterable[Property], mode: str) -> tuple[GivenProperties, NodeShape]:
    """Read a file as the release that the mode follows reads it; if that would not start, as another with that mode.

    Raises PropertyError, a line for each thing for which the release would refuse to start.
    """
    listed, followed = list(properties), RELEASE_OF_MODE[mode]
    try:
        return read_as(listed, mode, followed)
    except PropertyError as error:
        refused_by_followed = error
    for release in RELEASES if mode == "kraft" else ():
        with contextlib.suppress(PropertyError):
            given, shape = read_as(listed, mode, release)
            given.remarks += [f"{line}, says Kafka {followed}; {release} starts with this file"
                              for line in refused_by_followed.lines()]
            return given, shape
    raise refused_by_followed


def read_as(properties: Iterable[Property], mode: str, release: str) -> tuple[GivenProperties, NodeShape]:
    """Read a file as one release reads it. Raises PropertyError as `read_server_file`."""
    given = classify_file(properties, "broker", release)
    voters = _voters(given)
    given.wrong += startup_refusals(given, release)
    if given.wrong:
        raise PropertyError(*given.wrong)
    settings = Settings(given, release)
    if mode == "kraft" and not voters:
        _note_dynamic_quorum(given)
    roles = frozenset(settings.list("process.roles")) if mode == "kraft" else frozenset()
    return given, NodeShape(
        roles, _node_id(settings), len(roles) == 2 if roles else None,
        len(voters) or _bootstrap_controllers(settings), voters, _known_text(given, "broker.rack") or None,
        () if roles else zookeeper_servers(_known_text(given, "zookeeper.connect")), *_log_directories(given))


def _directory_names(given: GivenProperties) -> list[str]:
    """The entries of log.dirs, or else of log.dir; empty if the file has neither."""
    listed = _known_text(given, "log.dirs") or _known_text(given, "log.dir")
    return [entry.strip().rstrip("/") for entry in listed.split(",") if entry.strip()]


def _log_directories(given: GivenProperties) -> tuple[int, int]:
    """How many there are, and the index of the one with the metadata log: the first, unless metadata.log.dir is set."""
    listed, metadata = _directory_names(given), _known_text(given, "metadata.log.dir").rstrip("/")
    if len(listed) < 2 or not metadata:
        return len(listed) or 1, 0
    return len(listed), listed.index(metadata) if metadata in listed else -1


def _known_text(given: GivenProperties, name: str) -> str:
    """A property's value; empty if it is missing, or has a variable in it."""
    item = given.items.get(name)
    return "" if item is None or given.is_filled_in(item) else item.value.strip()


def zookeeper_servers(connect: str) -> tuple[str, ...]:
    """The different servers of a connect string, each as host:port. The chroot begins at the first slash."""
    entries = [entry.strip().lower() for entry in connect.partition("/")[0].split(",")]
    with_ports = [entry if ":" in entry.rpartition("]")[2] else f"{entry}:2181" for entry in entries if entry]
    return () if "${" in connect.partition("/")[0] else tuple(dict.fromkeys(with_ports))


def _note_dynamic_quorum(given: GivenProperties) -> None:
    """Who names bootstrap servers and no voters has them in the log: such a node is formatted with kraft.version 1."""
    item = given.items.get("controller.quorum.bootstrap.servers")
    if item is not None and item.value and DYNAMIC_QUORUM not in given.modelled:
        given.modelled[DYNAMIC_QUORUM] = "true"
        given.items[DYNAMIC_QUORUM] = Property(DYNAMIC_QUORUM, "true", item.origin)


def _bootstrap_controllers(settings: Settings) -> int | None:
    """How many controllers the bootstrap servers show: one name can stand for all of them, but not this machine's."""
    try:
        servers = settings.list("controller.quorum.bootstrap.servers")
    except Unreadable:
        return None
    is_one = len(servers) == 1 and not servers[0].startswith(("localhost:", "127.0.0.1:"))
    return None if is_one else len(servers) or None


def _node_id(settings: Settings) -> int | None:
    for name in ("node.id", "broker.id"):
        if settings.is_given(name):
            try:
                return settings.number(name)
            except Unreadable:
                return None
    return None


def _voters(given: GivenProperties) -> tuple[int, ...]:
    """The ids of the voters; refuses what is no list of them."""
    item = given.items.get("controller.quorum.voters")
    if item is None or not item.value or given.is_filled_in(item):
        return ()
    voters = set()
    for entry in filter(None, (part.strip() for part in item.value.split(","))):
        identity, _, address = entry.partition("@")
        voter = whole_number(identity)
        if voter is None or voter < 0 or whole_number(address.rpartition(":")[2]) is None:
            given.refuse(item, refused(item, "a list of id@host:port").args)
            return ()
        voters.add(voter)
    return tuple(sorted(voters))
