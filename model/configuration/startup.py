"""Decides whether a node starts, from its file, its disk and its release. Files, `advise` and procedures all ask here.

The sources are KafkaConfig and MetaPropertiesEnsemble.verify in 3.9 and 4.x, and QuorumState.initialize in 3.7.

Two kinds of file are accepted although Kafka would not start, because the model does not need the missing properties: a
file with neither process.roles nor zookeeper.connect, and a controller's file without `listeners`.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import NamedTuple

from fencepost.model.configuration.checked import GivenProperties
from fencepost.model.configuration.known import RELEASES, is_known_to_brokers, kinds, server_fields, shown, version_of
from fencepost.model.configuration.listeners import listener_refusals
from fencepost.model.configuration.releases import nearest_release
from fencepost.model.configuration.settings import Settings, Unreadable
from fencepost.model.configuration.values import ACL_AUTHORIZERS, protocol_version, whole_number

#: (property, error)
Refusals = Iterator[tuple[str, str]]
#: Whether these may have empty or repeated entries depends on the release.
_STRICT_LISTS = ("log.dirs", "listeners", "group.consumer.assignors")
PROTOCOL_VERSION, _MIGRATION = "inter.broker.protocol.version", "zookeeper.metadata.migration.enable"
_VOTERS, _META_PROPERTIES = "controller.quorum.voters", "meta.properties"
#: The protocol versions that added migration, metadata transactions and directory assignment (KIP-858).
_WITH_MIGRATION, _WITH_TRANSACTIONS, _WITH_DIRECTORIES = (3, 4, 0), (3, 6, 1), (3, 7, 2)
_CHECKED_TEXTS = ("log.dirs", "log.dir", "metadata.log.dir", "cordoned.log.dirs", "control.plane.listener.name")
_IGNORES_STORED_VOTERS, _WITHOUT_ZOOKEEPER = (3, 8), (4, 0)


class DiskIdentity(NamedTuple):
    """The content of meta.properties. Its version is 1 if the storage tool wrote it, and 0 if a broker did."""

    cluster_id: str
    node_id: int
    version: int


class StartingDisk(NamedTuple):
    """What a node finds on its disk.

    identity: None if the disk is not formatted.
    voters: those in the file quorum-state, if it has any.
    metadata_directory: the folder that has its metadata log, if it has one.
    """

    identity: DiskIdentity | None
    voters: tuple[int, ...] | None = None
    metadata_directory: str | None = None


class Directories(NamedTuple):
    """The folders of a node's partitions, and that of its metadata log. "" stands for the default folder."""

    data: frozenset[str]
    metadata: str


def directories_of(file: Mapping[str, str]) -> Directories:
    """Return the folders that a node's file names. Without metadata.log.dir, the first has the metadata log."""
    listed = (file.get("log.dirs") or file.get("log.dir", "")).split(",")
    data = [entry.strip().rstrip("/") for entry in listed if entry.strip()] or [""]
    return Directories(frozenset(data), file.get("metadata.log.dir", "").strip().rstrip("/") or data[0])


def is_only_checked(name: str, value: str | None = None) -> bool:
    """Return whether a procedure keeps a setting that is not modelled, for the start check. None can hold a secret."""
    if name == "authorizer.class.name":  # The model has one authorizer for both modes.
        return value in ACL_AUTHORIZERS
    is_plain = bool(kinds(name)) and kinds(name) <= {"boolean", "short", "int", "long", "double"}
    is_modelled = name in server_fields() or name in (_MIGRATION, "node.id", "broker.id")
    return not is_modelled and is_known_to_brokers(name) and (is_plain or name in _CHECKED_TEXTS)


class Refusal(NamedTuple):
    """A reason for which a node exits at its start. name: that of a property, or of a file on the disk."""

    name: str
    words: str

    def line(self, given: GivenProperties) -> str:
        """Return it as a message that begins with the file and the line."""
        item = given.items.get(self.name)
        if item is None:
            return f"{given.source}: {self.name}: {self.words}"
        return f"{item.origin}: {shown(item)}: {self.words}{given.hint(item)}"


def startup_refusals(
    given: GivenProperties, release: str, disk: StartingDisk | None = None, is_complete: bool = False
) -> list[Refusal]:
    """Return each reason why a node of this release would not start.

    release: such as "3.7.1". One whose properties are not known is read like the nearest.
    disk: None if it is not known.
    is_complete: the file is that of one node as it starts, and no template to which a migration will add lines.
    """
    version = version_of(release) or (0, 0)
    checks: list[Callable[[Settings], Refusals]] = [_log, _replication, _groups, _group_limits, _lists, _cordoned]
    checks += [_network, _checked_on_use, _node]
    if is_complete:
        checks += [partial(_mode, given, version), _migration]
    if disk is not None:
        checks.append(partial(_disk, given, version, disk))
    settings = Settings(given, nearest_release(version, {}).name)
    return [Refusal(*found) for check in checks for found in _found(check, settings)]


def refusals(given: GivenProperties, settings: Settings, checks: Iterable[Callable[[Settings], Refusals]]) -> list[str]:
    """Run the checks and return their errors, one line each."""
    return [Refusal(*found).line(given) for check in checks for found in _found(check, settings)]


def _found(check: Callable[[Settings], Refusals], settings: Settings) -> Refusals:
    """Yield a check's errors. Stop at the first value that cannot be checked."""
    try:
        yield from check(settings)
    except Unreadable:
        return


def _log(settings: Settings) -> Refusals:
    for name, lowest in (("log.roll.ms", 1), ("log.roll.jitter.ms", 0)):
        number = settings.number(name)
        if number is not None and number < lowest:
            yield name, f"must be at least {lowest}"
    for name in ("log.retention.ms", "log.retention.minutes", "log.retention.hours"):
        number = settings.number(name)
        if number is not None:
            if number == 0:
                yield name, "must be at least 1, or -1 for no limit"
            break
    source = "log.dirs" if settings.is_given("log.dirs") else "log.dir"
    if not settings.list(source):
        yield source, "must name a directory"
    buffer, threads = settings.number("log.cleaner.dedupe.buffer.size"), settings.number("log.cleaner.threads")
    if threads == 0:
        yield "log.cleaner.threads", "must be at least 1"
    if buffer is not None and threads and buffer // threads <= 1024 * 1024:
        yield "log.cleaner.dedupe.buffer.size", f"must be more than 1048576 for each of log.cleaner.threads ({threads})"


def _replication(settings: Settings) -> Refusals:
    for other in ("replica.socket.timeout.ms", "replica.lag.time.max.ms"):
        refusal = _order(settings, "replica.fetch.wait.max.ms", other)
        if refusal is not None:
            yield refusal


def _order(settings: Settings, low: str, high: str) -> tuple[str, str] | None:
    """Return (property, error) if the value of `low` is above that of `high`, or else None."""
    if not settings.knows(low) or not settings.knows(high):
        return None
    lower, higher = settings.number(low), settings.number(high)
    if lower is None or higher is None or lower <= higher:
        return None
    if settings.is_given(high):
        return high, f"must be at least {low} ({lower})"
    return low, f"must be at most {high} ({higher})"


def _groups(settings: Settings) -> Refusals:
    """Check that the timeouts of consumer, share and streams groups are within their minimum and maximum."""
    for kind in ("consumer", "share", "streams"):
        for what in ("heartbeat.interval.ms", "session.timeout.ms", "assignment.interval.ms"):
            low, value, high = (f"group.{kind}.{part}{what}" for part in ("min.", "", "max."))
            for first, second in ((low, value), (value, high), (low, high)):
                refusal = _order(settings, first, second)
                if refusal is not None:
                    yield refusal
                    break


def _group_limits(settings: Settings) -> Refusals:
    """Check the limits of share and streams groups that 4.3 and 4.4 have added."""
    orders = [
        ("group.streams.num.warmup.replicas", "group.streams.max.warmup.replicas"),
        ("group.streams.min.task.offset.interval.ms", "group.streams.task.offset.interval.ms"),
    ]
    for what in ("delivery.count.limit", "partition.max.record.locks"):
        orders += [
            (f"group.share.min.{what}", f"group.share.{what}"),
            (f"group.share.{what}", f"group.share.max.{what}"),
        ]
    for low, high in orders:
        if (refusal := _order(settings, low, high)) is not None:
            yield refusal


def _lists(settings: Settings) -> Refusals:
    """Check the entries of lists, as Kafka does from 4.2 on (KIP-1161)."""
    if RELEASES.index(settings.release) < RELEASES.index("4.2"):
        return
    for name in _STRICT_LISTS:
        if settings.is_given(name) and "" in map(str.strip, settings.text(name).split(",")):
            yield name, "must not be empty or have an empty entry"


def _cordoned(settings: Settings) -> Refusals:
    name = "cordoned.log.dirs"
    cordoned = settings.list(name) if settings.knows(name) else []
    if cordoned != ["*"] and not set(cordoned) <= set(settings.list("log.dirs") or settings.list("log.dir")):
        yield name, "must be * alone, or entries of log.dirs"


def _checked_on_use(settings: Settings) -> Refusals:
    """Check the values that pass Kafka's ConfigDef and fail when they are used."""
    protocols = "group.coordinator.rebalance.protocols"
    if settings.is_given(protocols) and "classic" not in settings.list(protocols):
        yield protocols, "must have classic"
    for name in ("offsets.topic.compression.codec", "share.coordinator.state.topic.compression.codec"):
        if settings.knows(name) and settings.number(name) not in range(5):
            yield name, "must be from 0 to 4"
    if settings.release == "3.9":
        if (settings.number("offsets.commit.required.acks") or 0) < -1:
            yield "offsets.commit.required.acks", "must be at least -1"
        for name in ("copier", "expiration"):
            pool = f"remote.log.manager.{name}.thread.pool.size"
            if (settings.number(pool) or 0) < 1 and settings.number(pool) != -1:
                yield pool, "must be at least 1, or -1"
    for entry in settings.list("max.connections.per.ip.overrides"):
        if ":" not in entry or whole_number(entry.rpartition(":")[2]) is None:
            yield "max.connections.per.ip.overrides", "must be a list of host:number"
            break


def _network(settings: Settings) -> Refusals:
    queued, largest = settings.number("queued.max.request.bytes"), settings.number("socket.request.max.bytes")
    if queued is not None and largest is not None and 0 < queued < largest:
        yield "queued.max.request.bytes", f"must be at least socket.request.max.bytes ({largest})"
    if settings.number("max.connections.per.ip") == 0 and not settings.text("max.connections.per.ip.overrides"):
        yield "max.connections.per.ip", "can only be 0 with max.connections.per.ip.overrides"
    delay = settings.number("connection.failed.authentication.delay.ms")
    idle = settings.number("connections.max.idle.ms")
    if delay is not None and idle is not None and 0 <= idle <= delay:
        yield "connections.max.idle.ms", f"must be more than connection.failed.authentication.delay.ms ({delay})"


def _node(settings: Settings) -> Refusals:
    node, broker = settings.number("node.id"), settings.number("broker.id")
    if settings.is_given("node.id") and settings.is_given("broker.id") and node != broker:
        yield "broker.id", f"must be the same as node.id ({node}); or remove broker.id"
    for server in settings.list("controller.quorum.bootstrap.servers"):
        if not server.rpartition(":")[0] or whole_number(server.rpartition(":")[2]) is None:
            yield "controller.quorum.bootstrap.servers", "must be a list of host:port"
            break
    roles = settings.list("process.roles")
    if not roles:
        if settings.knows("zookeeper.connect") and settings.is_given("zookeeper.connect"):
            yield from _on_zookeeper(settings)
        return
    if len(set(roles)) < len(roles):
        yield "process.roles", "must have each role once"
    auto_join = "controller.quorum.auto.join.enable"
    if settings.knows(auto_join) and settings.flag(auto_join) and "controller" not in roles:
        yield auto_join, "is only for controllers; remove it"
    if not settings.is_given("node.id") and not settings.is_given("broker.id"):
        yield "process.roles", "needs a node.id"
    voters = [entry.partition("@")[0] for entry in settings.list("controller.quorum.voters")]
    if not voters and not settings.list("controller.quorum.bootstrap.servers"):
        yield (
            "process.roles",
            ("needs controller.quorum.voters (such as 1@localhost:9093) or controller.quorum.bootstrap.servers"),
        )
    identity = node if settings.is_given("node.id") else broker
    source = "node.id" if settings.is_given("node.id") else "broker.id"
    if settings.is_given(source) and identity is not None and identity < 0:
        yield source, "must be at least 0"
    elif voters and identity is not None:
        listed = ", ".join(voters)
        if "controller" in roles and str(identity) not in voters:
            yield source, f"must be one of controller.quorum.voters ({listed}) for a controller"
        if roles == ["broker"] and str(identity) in voters:
            yield source, f"must not be in controller.quorum.voters ({listed}) for a broker"
    if settings.knows("control.plane.listener.name") and settings.text("control.plane.listener.name"):
        yield "control.plane.listener.name", "is only for brokers in ZooKeeper mode; remove it"
    if settings.text("authorizer.class.name") in ACL_AUTHORIZERS:
        yield (
            "authorizer.class.name",
            (
                "keeps its ACLs in ZooKeeper; with process.roles use "
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
            ),
        )
    yield from listener_refusals(settings, frozenset(roles))


def _on_zookeeper(settings: Settings) -> Refusals:
    identity, highest = settings.number("broker.id"), settings.number("reserved.broker.max.id")
    if settings.flag("broker.id.generation.enable"):
        if identity is not None and highest is not None and not -1 <= identity <= highest:
            yield "broker.id", f"must be from -1 to reserved.broker.max.id ({highest})"
    elif identity is not None and identity < 0:
        yield "broker.id", "must be at least 0 without broker.id.generation.enable"
    yield from listener_refusals(settings, frozenset())


def _mode(given: GivenProperties, release: tuple[int, int], settings: Settings) -> Refusals:
    if settings.list("process.roles"):
        return
    if release >= _WITHOUT_ZOOKEEPER:
        yield "process.roles", "must be set, because Kafka 4.0 and later have no ZooKeeper mode; migrate first"
    elif not settings.text("zookeeper.connect"):
        yield "zookeeper.connect", "must be set without process.roles"
    elif PROTOCOL_VERSION in given.items and (protocol_version(settings.text(PROTOCOL_VERSION)) or ())[:2] > release:
        yield PROTOCOL_VERSION, "must not be above the release, {}.{}".format(*release)


def _migration(settings: Settings) -> Refusals:
    if not settings.knows(_MIGRATION) or not settings.flag(_MIGRATION):
        return
    roles = settings.list("process.roles")
    if roles and not settings.text("zookeeper.connect"):
        yield _MIGRATION, "needs zookeeper.connect; set it"
    if not roles and not settings.list(_VOTERS) and not settings.list("controller.quorum.bootstrap.servers"):
        yield _MIGRATION, f"needs {_VOTERS}; set it"
    if "controller" in roles or not roles:
        yield from migration_refusals(settings, of_controller=bool(roles))


def migration_refusals(settings: Settings, of_controller: bool) -> Iterator[Refusal]:
    """Yield why a broker with these settings, or its controller, does not start once the migration is enabled."""
    version = protocol_version(settings.text(PROTOCOL_VERSION)) if settings.is_given(PROTOCOL_VERSION) else None
    if of_controller:
        if version is not None and _WITH_MIGRATION <= version < _WITH_TRANSACTIONS:  # KAFKA-17457
            yield Refusal(PROTOCOL_VERSION, "a controller of Kafka 3.9 does not begin a migration below 3.6")
        return
    if version is not None and version < _WITH_MIGRATION:
        yield Refusal(PROTOCOL_VERSION, "a broker does not start in migration mode below 3.4")
    name = "log.dirs" if settings.is_given("log.dirs") else "log.dir"
    if version is not None and version < _WITH_DIRECTORIES and len(settings.list(name)) > 1:  # KAFKA-15450
        words = "a broker with several log directories does not start in migration mode below protocol version 3.7"
        yield Refusal(name, words)
    for name in ("broker.id", "node.id"):
        if settings.is_given(name) and settings.number(name) == -1:  # KAFKA-17543
            yield Refusal(name, "a broker with a generated id does not start in migration mode")


def checks_stored_voters(release: str) -> bool:
    """Return whether a node of this release keeps its voters in quorum-state, and refuses to start with others."""
    return (version_of(release) or _IGNORES_STORED_VOTERS) < _IGNORES_STORED_VOTERS


def _disk(given: GivenProperties, release: tuple[int, int], disk: StartingDisk, settings: Settings) -> Refusals:
    identity, roles = disk.identity, settings.list("process.roles")
    if identity is None:
        if roles:
            yield _META_PROPERTIES, "is missing, so its disk is not formatted"
        return
    node_id = settings.number("node.id" if settings.is_given("node.id") else "broker.id")
    if identity.node_id != node_id:
        yield _META_PROPERTIES, f"has the node id {identity.node_id}, and its file {node_id}"
    if roles and (wanted := given.items.get("cluster.id")) and wanted.value != identity.cluster_id:
        yield _META_PROPERTIES, f"has the cluster id {identity.cluster_id}, and the node is given {wanted.value}"
    if not roles and identity.version != 0 and not (settings.knows(_MIGRATION) and settings.flag(_MIGRATION)):
        yield _META_PROPERTIES, "was formatted in KRaft mode (version 1), which ZooKeeper mode refuses"
    folders = directories_of({name: item.value for name, item in given.items.items()})
    if roles and disk.metadata_directory in folders.data - {folders.metadata}:  # KafkaRaftServer.initializeLogDirs
        former = disk.metadata_directory or "the default folder"
        yield "metadata.log.dir", f"is {folders.metadata}, but the metadata log is in {former}; move it first"
    voters = tuple(sorted(int(entry.partition("@")[0]) for entry in settings.list(_VOTERS)))
    if release < _IGNORES_STORED_VOTERS and disk.voters not in (None, voters):
        yield _VOTERS, "differ from those in its file quorum-state, which Kafka refuses before 3.8"
