"""The state that the simulated brokers keep for serving real Kafka clients, beside that of the model.

The model is the simulated Kafka. It has no host names, UUIDs, real time, SASL or encoded batches, so the handlers of
the wire protocol keep those here, at three levels:

- `SharedContext`: one for the run, made from its `spec`. Its `vault` keeps passwords out of the recording.
- `BrokerProcess`: one for each start of a broker. It wakes the fetches that wait for a partition to change.
- `Session`, with its `Login`: one for each TCP connection.
"""

import hashlib
from collections import Counter, deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto

from fencepost.harness.wire.broker.fetch_sessions import FetchSessions
from fencepost.harness.wire.broker.refused_records import RefusedRecords
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.contents import ContentSpec
from fencepost.harness.wire.security.mechanisms import MIN_ITERATIONS, SCRAM
from fencepost.harness.wire.security.vault import FROM_PASSWORD, Stored, Vault
from fencepost.harness.wire.spec import WIRE_PROPERTIES, WireSpec
from fencepost.harness.wire.unused_settings import UnusedSettings
from fencepost.model.broker.kafka_apis import KafkaApis
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import definitions
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.randomness import Stream
from fencepost.model.metadata.placement import Placement
from fencepost.model.protocol.group import TopicPartition

#: Any 16 bytes, in Kafka's base64.
CLUSTER_ID = "ZmVuY2Vwb3N0LXNpbXVsIQ"

_MAX_GAPS = 20


class SharedContext:
    """What all brokers know about the world outside the simulation: settings, addresses, the real time and UUIDs.

    versions: those that the brokers take of each request, by its key.
    properties: every broker property that has an effect.
    given: the names of those that the spec sets.
    addresses: (application's host, broker) -> (host name, port).
    batches: the bytes of each batch that was sent, by its name.
    quota_entities: the model's (type, name) of each entity that has had a quota.
    unused_settings: those that were accepted and change nothing.
    gaps: why the run does not show what Kafka would have done; see `note_gap`.
    credentials: those of SCRAM, by user and mechanism.
    refused: why a connection was closed -> how often.
    shut_out: those reasons that are about TLS or a login.
    unsupported: those that are about a request or a version which the cluster does not have.
    held_back: the hosts that get no record of a topic for now. A recording lacks this, so it would not replay.
    missing_topics: the first topics that clients have asked for when they did not exist.
    """

    def __init__(self, spec: WireSpec, config: EffectiveConfig, versions: Mapping[int, range]) -> None:
        self.mode = spec.run.mode
        self.release = spec.release
        self.limits = spec.limits
        self.refused_records = RefusedRecords(spec.contents or ContentSpec())
        self.config = config.kafka
        self.versions = versions
        known = definitions("broker", self.release.name)
        defaults = {name: known[name].default for name in WIRE_PROPERTIES if name in known}
        self.properties = {**config.properties, **defaults, **spec.properties}
        self.given = (*spec.run.properties, *spec.properties)
        self.addresses: dict[tuple[int, int], tuple[str, int]] = {}
        self.batches: dict[str, bytes] = {}
        self.quota_entities: dict[tuple[str, str], None] = {}
        self.unused_settings = UnusedSettings()
        self.gaps: list[str] = []
        self.credentials = {
            (user, mechanism): Stored(MIN_ITERATIONS, FROM_PASSWORD) for user in spec.users for mechanism in SCRAM
        }
        self.max_frame_bytes = int(self.properties["socket.request.max.bytes"])
        self.vault = Vault(spec.users, self.credentials, versions, self.max_frame_bytes, spec.oauth)
        self.refused: Counter[str] = Counter()
        self.shut_out: dict[str, None] = {}
        self.unsupported: set[str] = set()
        self.held_back: set[tuple[int, str]] = set()
        self.missing_topics: set[str] = set()
        #: The real time at virtual time 0. It moves if virtual time is skipped, but the one for logs must not.
        self._origin_ms = self._log_origin_ms = 0
        self._uuids: dict[str, bytes] = {}
        self._topic_ids: dict[bytes | None, str] = {}

    def is_enabled(self, name: str) -> bool:
        """Return the value of a boolean broker property."""
        return self.properties[name].lower() == "true"

    def note_gap(self, gap: str) -> None:
        """Note that a limit was reached, or that a request failed in our code. A verdict cannot be `valid` then."""
        if gap not in self.gaps and len(self.gaps) < _MAX_GAPS:
            self.gaps.append(gap)

    def refuse_client(self, why: str) -> None:
        """Note that a client's TLS or SASL does not fit the cluster's.

        why: with what the user should change.
        """
        self.refused[why] += 1
        self.shut_out[why] = None

    # --- time: the model counts microseconds from its start, and clients milliseconds from 1970 -----------------------

    def set_clock(self, virtual_us: int, real_ms: int) -> None:
        self._origin_ms = real_ms - virtual_us // 1000
        self._log_origin_ms = self._log_origin_ms or self._origin_ms

    def real_ms(self, wall_us: int) -> int:
        """Return the real time for a reading of a node's wall clock."""
        return self._origin_ms + wall_us // 1000

    def log_time_us(self, timestamp_ms: int) -> int:
        """Return a record's timestamp as the model's log keeps it. It may be negative."""
        return (timestamp_ms - self._log_origin_ms) * 1000

    def timestamp_ms(self, log_time_us: int) -> int:
        """The inverse of `log_time_us`."""
        return self._log_origin_ms + log_time_us // 1000

    # --- topic ids: the model's are `name@number`, and those of clients are UUIDs -------------------------------------

    def uuid_of(self, topic_id: str) -> bytes:
        if topic_id not in self._uuids:
            uuid = self._uuids[topic_id] = hashlib.blake2b(topic_id.encode(), digest_size=16).digest()
            self._topic_ids[uuid] = topic_id
        return self._uuids[topic_id]

    def learn_topic(self, name: str | None, uuid: bytes | None) -> None:
        """Note the UUID that a real broker has given a client."""
        if name and uuid:
            self._topic_ids[uuid] = f"{name}@{uuid.hex()}"

    def topic_id_of(self, uuid: bytes | None) -> str:
        """Return the model's id for a UUID that a client was given, and "" for any other."""
        return self._topic_ids.get(uuid, "")

    def name_in(self, topic: Message) -> str:
        """Return the name of the topic that a request names or identifies, even if it has been deleted since."""
        name: str = topic.get("name") or self.topic_id_of(topic.get("topic_id")).rpartition("@")[0]
        return name


class BrokerProcess:
    """The state that one broker process keeps for real clients, until it stops. It is a `PartitionListener`.

    watchers: partition -> the callbacks that wait for its next change, by their request.
    creating: the topics that this broker is creating on first use.
    """

    def __init__(self, node: Node, broker: KafkaApis, context: SharedContext) -> None:
        self.node, self.broker, self.context = node, broker, context
        self.racks = node.simulation.shared(Placement).racks
        self.watchers: dict[TopicPartition, dict[object, Callable[[], None]]] = {}
        self.creating: set[str] = set()
        slots = int(context.properties["max.incremental.fetch.session.cache.slots"])
        self.fetch_sessions = FetchSessions(slots, Stream(node.incarnation, f"fetch sessions {node.node_id}"))
        broker.replica_manager.partition_listeners.append(self)

    def on_become_leader(self, topic: str, partition: int, leader_epoch: int) -> None:
        self._wake((topic, partition))

    def on_resign(self, topic: str, partition: int, leader_epoch: int | None) -> None:
        self._wake((topic, partition))

    def on_high_watermark(self, topic: str, partition: int, leader_epoch: int, high_watermark: int) -> None:
        self._wake((topic, partition))

    def _wake(self, partition: TopicPartition) -> None:
        for wake in self.watchers.pop(partition, {}).values():
            wake()


class LoginStage(Enum):
    """What a login waits for. In `VERSIONS`, a client may also go on to the handshake."""

    VERSIONS = auto()
    HANDSHAKE = auto()
    AUTHENTICATE = auto()
    DONE = auto()


@dataclass(slots=True)
class Login:
    """The SASL state of a connection.

    wanted: the mechanism of the last handshake.
    mechanism: that of the first login, once it has succeeded.
    began_us, expires_us: of the session.
    renewed_us: when the client last began to log in again.
    is_token_refused: the client has been told so, and its next message ends the login.
    """

    step: LoginStage = LoginStage.DONE
    wanted: str = ""
    mechanism: str = ""
    began_us: int = 0
    expires_us: int | None = None
    renewed_us: int | None = None
    is_token_refused: bool = False


@dataclass(slots=True, eq=False)
class Session:
    """One connection from an application instance to a broker. Each of its frames carries it.

    principal: the subject of the ACLs.
    fetched: the partitions that it has read.
    queue: a function that begins each request that has reached the broker. The first request is in progress.
    active_us: when the broker last read from it or wrote to it.
    is_closed: the broker takes no more requests.
    is_own: Fencepost has written on it for a test.
    was_throttled: its last Fetch was throttled.
    """

    number: int
    instance: int
    broker_id: int
    principal: str = "User:ANONYMOUS"
    fetched: set[str] = field(default_factory=set)
    queue: deque[Callable[[], None]] = field(default_factory=deque)
    active_us: int = 0
    is_closed: bool = False
    is_own: bool = False
    was_throttled: bool = False
    login: Login = field(default_factory=Login)
