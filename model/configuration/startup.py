"""Kafka's startup checks across several properties (KafkaConfig in 3.9 and 4.x).

Two kinds of file are accepted although Kafka would not start, because the model does not need the missing properties: a
file with neither process.roles nor zookeeper.connect, and a controller's file without `listeners`.
"""

from collections.abc import Callable, Iterable, Iterator

from fencepost.model.configuration.checked import GivenProperties
from fencepost.model.configuration.known import RELEASES, shown
from fencepost.model.configuration.listeners import listener_refusals
from fencepost.model.configuration.settings import Settings, Unreadable
from fencepost.model.configuration.values import ACL_AUTHORIZERS, whole_number

#: (property, error)
Refusals = Iterator[tuple[str, str]]
_STRICT_LISTS = ("log.dirs", "listeners", "group.consumer.assignors")


def startup_refusals(given: GivenProperties, release: str) -> list[str]:
    """Return one line for each reason why this release would not start with the file."""
    return refusals(
        given,
        Settings(given, release),
        (_log, _replication, _groups, _group_limits, _lists, _cordoned, _network, _checked_on_use, _node),
    )


def refusals(given: GivenProperties, settings: Settings, checks: Iterable[Callable[[Settings], Refusals]]) -> list[str]:
    """Run the checks and return their errors, one line each."""
    return [_error_line(given, name, words) for check in checks for name, words in _found(check, settings)]


def _found(check: Callable[[Settings], Refusals], settings: Settings) -> Refusals:
    """Yield a check's errors. Stop at the first value that cannot be checked."""
    try:
        yield from check(settings)
    except Unreadable:
        return


def _error_line(given: GivenProperties, name: str, words: str) -> str:
    item = given.items.get(name)
    if item is None:
        return f"{given.source}: {name}: {words}"
    return f"{item.origin}: {shown(item)}: {words}{given.hint(item)}"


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
