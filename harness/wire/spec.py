"""Describes and validates a simulated cluster that serves real Kafka clients.

A `RunSpec` describes any simulated run: its seed, nodes, properties and faults. `WireSpec` adds what only real clients
need, such as the first topics, SASL users and limits. It is stored with a run, so that a replay has the same cluster.

Its settings are Kafka's defaults, except for `LIVE_PROPERTIES`. Runs with simulated clients shorten all timeouts. Real
clients keep their own, and such a cluster would refuse or expire them where Kafka does not.
"""

from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field, fields, replace
from typing import Any

from fencepost.harness.spec.live_defaults import live_defaults
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.harness.wire.contents import ContentSpec
from fencepost.harness.wire.payloads.schemas import PayloadSchema
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.modes import Mode
from fencepost.model.broker.groups.settings import GROUP_BOUNDS
from fencepost.model.configuration.checked import read_server_properties, read_topic_properties
from fencepost.model.configuration.known import server_fields
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.releases import FOR_REAL_CLIENTS, Release
from fencepost.model.configuration.shape import FIRST_CONTROLLER_ID, Shape
from fencepost.nemesis.core.spellings import stored_form
from fencepost.nemesis.core.targets import is_topic

_MIB = 1 << 20

#: The broker properties that only real clients can notice.
WIRE_PROPERTIES = (
    "auto.create.topics.enable",
    "compression.type",
    "connections.max.idle.ms",
    "connections.max.reauth.ms",
    "delete.topic.enable",
    "message.max.bytes",
    "fetch.max.bytes",
    "max.incremental.fetch.session.cache.slots",
    "socket.request.max.bytes",
    "log.message.timestamp.type",
    "log.message.timestamp.before.max.ms",
    "log.message.timestamp.after.max.ms",
    "log.message.timestamp.difference.max.ms",
    "max.decompressed.message.bytes",
    "offset.metadata.max.bytes",
    *GROUP_BOUNDS,
)


@dataclass(frozen=True, slots=True)
class Limits:
    """Limits on the resources that clients can make the cluster use. socket.request.max.bytes limits a frame.

    decompressed_bytes: the records of one batch. A larger batch gets MESSAGE_TOO_LARGE.
    stored_bytes: all that clients have sent, and the history. Beyond it the cluster closes all connections.
    unsent_bytes: the responses that wait for one client to read them. Beyond it the connection is closed.
    connections: further ones are closed at once.
    partitions: a topic that would exceed it gets POLICY_VIOLATION.
    """

    decompressed_bytes: int = 64 * _MIB
    stored_bytes: int = 2048 * _MIB
    unsent_bytes: int = 256 * _MIB
    connections: int = 900
    partitions: int = 10_000


@dataclass(frozen=True, slots=True)
class Topic:
    """A topic that exists before the first client connects. -1 stands for the broker's default."""

    name: str
    partitions: int = -1
    replication_factor: int = -1
    configs: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class WireSpec:
    """The input of a run with real clients, apart from what they send.

    run: the cluster, its seed and its first faults, whose times count from when the cluster is ready. Each of its
    clients is the host of one application instance. Its workload is not used.
    properties: the values of `WIRE_PROPERTIES` that differ from Kafka's.
    """

    run: RunSpec
    topics: tuple[Topic, ...] = ()
    properties: dict[str, str] = field(default_factory=dict)
    limits: Limits = field(default_factory=Limits)
    #: What the end of the history says about the records; None for nothing.
    contents: ContentSpec | None = None
    #: name -> password. With any, clients must log in. The passwords are not stored, and are empty in a replay.
    users: dict[str, str] = field(default_factory=dict, repr=False)
    #: The schemas of the records, as in `KnownSchemas`.
    schemas: Mapping[str, PayloadSchema | str] = field(default_factory=dict)
    #: Clients must log in, and can do so with OAUTHBEARER.
    oauth: bool = False

    @property
    def release(self) -> Release:
        """The release that clients meet."""
        return self.run.release or FOR_REAL_CLIENTS[self.run.mode]

    def to_data(self) -> dict[str, Any]:
        """Return the spec as JSON data."""
        return {
            "run": self.run.to_data(),
            "topics": list(map(asdict, self.topics)),
            "properties": self.properties,
            "limits": asdict(self.limits),
            "contents": self.contents and asdict(self.contents),
            "users": list(self.users),
            "oauth": self.oauth,
            "schemas": {
                key: schema if isinstance(schema, str) else schema.to_data() for key, schema in self.schemas.items()
            },
        }


def wire_spec(
    seed: int = 0,
    *,
    brokers: int = 3,
    instances: int = 1,
    topics: Iterable[Topic] = (),
    properties: Mapping[str, str] | None = None,
    faults: Iterable[dict[str, Any]] = (),
    mode: Mode = "kraft",
    first_broker_id: int = 1,
    kafka_version: str | None = None,
) -> WireSpec:
    """Return the spec of a cluster with `LIVE_PROPERTIES` and the user's broker properties. Raises InputError."""
    given = dict(properties or {})
    read_server_properties(Property(name, value, "properties") for name, value in given.items())
    own = {name: given.pop(name) for name in WIRE_PROPERTIES if name in given}
    if unused := given.keys() - server_fields().keys():
        raise InputError(f"{min(unused)}: the simulated cluster does not use this property; remove it")
    factor = min(brokers, int(given.get("default.replication.factor", 3)))
    # The brokers' ids must stay below those of the controllers.
    highest_first_id = max(1, FIRST_CONTROLLER_ID - brokers)
    if type(first_broker_id) is not int or not 0 <= first_broker_id <= highest_first_id:
        raise InputError(f"--first-broker-id {first_broker_id!r:.60}: it must be from 0 to {highest_first_id}")
    ids = () if first_broker_id == 1 else tuple(range(first_broker_id, first_broker_id + brokers))
    run = RunSpec(
        seed,
        mode,
        "kafka-defaults",
        Shape(brokers=brokers, clients=instances, own_broker_ids=ids),
        properties=live_defaults(mode, factor) | given,
        workload=[],
        faults=[stored_form(fault, f"fault {index}") for index, fault in enumerate(faults)],
        has_program=True,
    )
    spec = WireSpec(run.with_release(kafka_version, "kafka_version"), tuple(topics), own)
    check_wire_spec(spec, "the cluster")
    return replace(spec, run=spec.run.with_release(f"{spec.release.name}.{spec.run.kafka_patch}"))


def check_wire_spec(spec: WireSpec, where: str) -> None:
    """Raise InputError if the cluster cannot start with these topics. Faults are checked when they are injected."""
    if spec.run.mode not in ("kraft", "zk"):
        raise InputError(f"{where}: mode {spec.run.mode!r:.60}: real clients can use kraft or zk")
    check_spec(replace(spec.run, faults=[]), where)
    read_server_properties(Property(name, value, where) for name, value in spec.properties.items())
    names = [topic.name for topic in spec.topics]
    for topic in spec.topics:
        if not is_topic(topic.name):
            raise InputError(f"topic {topic.name!r:.60}: a name has 1 to 249 letters, digits, '.', '_' and '-'")
        if topic.name in INTERNAL_TOPICS:
            raise InputError(f"topic {topic.name}: the cluster creates this internal topic itself; remove it")
        if names.count(topic.name) > 1:
            raise InputError(f"topic {topic.name}: it is given twice")
        for what, number, most in (
            ("partitions", topic.partitions, spec.limits.partitions),
            ("replicas", topic.replication_factor, spec.run.shape.brokers),
        ):
            if type(number) is not int or not (number == -1 or 1 <= number <= most):
                raise InputError(f"topic {topic.name}: it has {number!r:.60} {what}; it must have 1 to {most}")
        read_topic_properties(Property(name, value, f"topic {topic.name}") for name, value in topic.configs.items())
    if sum(topic.partitions for topic in spec.topics) > spec.limits.partitions:
        raise InputError(f"{where}: the topics must have at most {spec.limits.partitions} partitions in all")


def wire_spec_from_data(data: Any, where: str) -> WireSpec:
    """Read what `WireSpec.to_data` returned. Raises InputError."""
    try:
        limits = Limits(**{item.name: int(data["limits"][item.name]) for item in fields(Limits)})
        topics = tuple(Topic(**topic) for topic in data["topics"])
        contents = ContentSpec(**data["contents"]) if data.get("contents") else None
        users = dict.fromkeys(map(str, data.get("users", ())), "")
        spec = WireSpec(spec_from_data(data["run"], where), topics, dict(data["properties"]), limits, contents, users)
        schemas = data.get("schemas", {}).items()
        spec = replace(
            spec,
            oauth=bool(data.get("oauth")),
            schemas={
                key: schema if isinstance(schema, str) else PayloadSchema.from_data(schema) for key, schema in schemas
            },
        )
        check_wire_spec(spec, where)
    except AttributeError, KeyError, TypeError, ValueError:
        raise InputError(f"{where}: the spec of the cluster is damaged") from None
    return spec
