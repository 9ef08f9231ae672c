"""Reads one server.properties file: its settings, its errors, and the node that it describes."""

import contextlib
from collections.abc import Iterable
from dataclasses import dataclass

from fencepost.histories.modes import Mode
from fencepost.model.configuration.checked import GivenProperties, classify_file
from fencepost.model.configuration.known import DYNAMIC_QUORUM, RELEASE_OF_MODE, RELEASES, definitions, reading_release
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.settings import Settings, Unreadable
from fencepost.model.configuration.startup import startup_refusals
from fencepost.model.configuration.values import refused, whole_number


@dataclass(frozen=True, slots=True)
class NodeShape:
    """A node, and a part of its cluster, as one file describes them. A value is None if the file does not say.

    roles: broker, controller or both. Empty in ZooKeeper mode, or if the file does not say.
    combined: whether the node has both roles.
    controllers: the number of controllers in the cluster.
    voters: the sorted ids in controller.quorum.voters.
    zookeepers: the distinct host:port entries of zookeeper.connect.
    log_directories: the number of entries in log.dirs.
    metadata_directory: the index of the entry with the metadata log, or -1 for a separate directory.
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


def mode_of(properties: Iterable[Property]) -> Mode | None:
    """Return a file's mode: `kraft` if it has process.roles, `zk` if it has only zookeeper.connect, or None."""
    values = {item.name: item.value for item in properties}
    if values.get("process.roles"):
        return "kraft"
    return "zk" if values.get("zookeeper.connect") else None


def read_server_file(
    properties: Iterable[Property], mode: Mode, version: str | None = None
) -> tuple[GivenProperties, NodeShape]:
    """Read a file like the release that the mode follows, or a KRaft file like a later one (`reading_release`).

    If that release rejects a KRaft file, try the others. version: the user's release, if it is known.
    Raises PropertyError with one line for each reason why the first release would not start.
    """
    listed, followed = list(properties), RELEASE_OF_MODE[mode]
    if mode == "kraft":
        followed = reading_release([item.name for item in listed], "broker", followed, version)
    try:
        return read_as(listed, mode, followed)
    except PropertyError as error:
        refused_by_followed = error
    names = definitions("broker", followed).keys() & {item.name for item in listed}
    newer = names - definitions("broker", RELEASE_OF_MODE[mode]).keys()
    for release in RELEASES if mode == "kraft" else ():
        if not newer <= definitions("broker", release).keys():
            continue  # it would start only because it ignores a part of the file
        with contextlib.suppress(PropertyError):
            given, shape = read_as(listed, mode, release)
            given.remarks += [
                f"{line} (in Kafka {followed}); Kafka {release} starts with this file"
                for line in refused_by_followed.lines()
            ]
            return given, shape
    raise refused_by_followed


def read_as(
    properties: Iterable[Property], mode: Mode, release: str, is_complete: bool = False
) -> tuple[GivenProperties, NodeShape]:
    """Read a file like one release of Kafka. Raises PropertyError like `read_server_file`.

    is_complete: see `startup_refusals`.
    """
    given = classify_file(properties, "broker", release)
    voters = _voters(given)
    given.errors += [refusal.line(given) for refusal in startup_refusals(given, release, is_complete=is_complete)]
    if given.errors:
        raise PropertyError(*given.errors)
    settings = Settings(given, release)
    if mode == "kraft" and not voters:
        _note_dynamic_quorum(given)
    roles = frozenset(settings.list("process.roles")) if mode == "kraft" else frozenset()
    return given, NodeShape(
        roles,
        _node_id(settings),
        len(roles) == 2 if roles else None,
        len(voters) or _bootstrap_controllers(settings),
        voters,
        _known_text(given, "broker.rack") or None,
        () if roles else zookeeper_servers(_known_text(given, "zookeeper.connect")),
        *_log_directories(given),
    )


def _directory_names(given: GivenProperties) -> list[str]:
    """Return the entries of log.dirs, or else of log.dir, or [] if the file has neither."""
    listed = _known_text(given, "log.dirs") or _known_text(given, "log.dir")
    return [entry.strip().rstrip("/") for entry in listed.split(",") if entry.strip()]


def _log_directories(given: GivenProperties) -> tuple[int, int]:
    """Return the number of log directories, and the index of the one with the metadata log."""
    listed, metadata = _directory_names(given), _known_text(given, "metadata.log.dir").rstrip("/")
    if len(listed) < 2 or not metadata:
        return len(listed) or 1, 0
    return len(listed), listed.index(metadata) if metadata in listed else -1


def _known_text(given: GivenProperties, name: str) -> str:
    """Return a property's value, or "" if it is missing or Kafka resolves it at startup."""
    item = given.items.get(name)
    return "" if item is None or given.is_resolved(item) else item.value.strip()


def zookeeper_servers(connect: str) -> tuple[str, ...]:
    """Return the distinct servers of a connect string as host:port. The chroot, after the first slash, is ignored."""
    entries = [entry.strip().lower() for entry in connect.partition("/")[0].split(",")]
    with_ports = [entry if ":" in entry.rpartition("]")[2] else f"{entry}:2181" for entry in entries if entry]
    return () if "${" in connect.partition("/")[0] else tuple(dict.fromkeys(with_ports))


def _note_dynamic_quorum(given: GivenProperties) -> None:
    """Enable the dynamic quorum (kraft.version 1) for a file that has bootstrap servers instead of voters."""
    item = given.items.get("controller.quorum.bootstrap.servers")
    if item is not None and item.value and DYNAMIC_QUORUM not in given.modelled:
        given.modelled[DYNAMIC_QUORUM] = "true"
        given.items[DYNAMIC_QUORUM] = Property(DYNAMIC_QUORUM, "true", item.origin)


def _bootstrap_controllers(settings: Settings) -> int | None:
    """Return the number of controllers among the bootstrap servers, or None if unknown.

    A single name other than localhost may stand for several controllers, so then the number is unknown.
    """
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
    """Return the sorted ids in controller.quorum.voters. Reject the property if it is malformed."""
    item = given.items.get("controller.quorum.voters")
    if item is None or not item.value or given.is_resolved(item):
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
