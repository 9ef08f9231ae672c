"""Properties of librdkafka and its bindings (confluent-kafka for Python, Go and .NET, kcat), under Java's names.

librdkafka's properties are recognized by a name such as `sasl.username` in a file without Java's names, or by
`--client-library`. Names and defaults are those of 2.x (its CONFIGURATION.md): no idempotence,
`message.timeout.ms=300000` and `isolation.level=read_committed`.
"""

from collections.abc import Sequence

from fencepost.model.configuration.environment import unquoted
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import refused, whole_number

DEFAULTS = "librdkafka's defaults"
_IN_FLIGHT, _IDEMPOTENCE = "max.in.flight.requests.per.connection", "enable.idempotence"
_DELIVERY, _REQUEST = "delivery.timeout.ms", "request.timeout.ms"
_LARGEST = 2**31 - 1
#: librdkafka's names of the modelled properties -> Java's names.
RENAMED = {
    "request.required.acks": "acks",
    "message.send.max.retries": "retries",
    "message.timeout.ms": _DELIVERY,
    "max.in.flight": _IN_FLIGHT,
    "fetch.wait.max.ms": "fetch.max.wait.ms",
    "topic.metadata.refresh.interval.ms": "metadata.max.age.ms",
    "auto.commit.enable": "enable.auto.commit",
}
#: Names that Java's clients do not have.
OWN_NAMES = frozenset(
    (
        *RENAMED,
        "metadata.broker.list",
        "queue.buffering.max.ms",
        "queue.buffering.max.messages",
        "queue.buffering.max.kbytes",
        "batch.num.messages",
        "compression.codec",
        "delivery.report.only.error",
        "enable.gapless.guarantee",
        "socket.timeout.ms",
        "socket.keepalive.enable",
        "socket.nagle.disable",
        "statistics.interval.ms",
        "api.version.request",
        "broker.version.fallback",
        "broker.address.family",
        "sasl.mechanisms",
        "sasl.username",
        "sasl.password",
        "ssl.ca.location",
        "ssl.certificate.location",
        "ssl.key.location",
        "enable.ssl.certificate.verification",
        "enable.auto.offset.store",
        "enable.partition.eof",
        "queued.min.messages",
        "queued.max.messages.kbytes",
        "fetch.message.max.bytes",
        "fetch.error.backoff.ms",
        "log.connection.close",
        "sticky.partitioning.linger.ms",
        "topic.request.required.acks",
        "topic.acks",
    )
)
#: Names of Java's clients with which librdkafka does not start.
JAVA_NAMES = frozenset(
    (
        "key.serializer",
        "value.serializer",
        "key.deserializer",
        "value.deserializer",
        "sasl.jaas.config",
        "buffer.memory",
        "max.block.ms",
        "max.request.size",
        "max.poll.records",
        "fetch.max.wait.ms",
        "ssl.truststore.location",
        "partitioner.class",
        "interceptor.classes",
        "default.api.timeout.ms",
    )
)
#: Names with the same meaning in both clients. Not metadata.max.age.ms: in librdkafka it is a cache's lifetime.
_SHARED = {
    "producer": ("acks", "retries", _IDEMPOTENCE, _IN_FLIGHT, _DELIVERY, _REQUEST, "transactional.id"),
    "consumer": (
        "session.timeout.ms",
        "heartbeat.interval.ms",
        "max.poll.interval.ms",
        "enable.auto.commit",
        "auto.offset.reset",
        "isolation.level",
        "group.protocol",
        "fetch.max.wait.ms",
    ),
}
_OF_BOTH = ("retry.backoff.ms", "retry.backoff.max.ms")
_FLAGS = {"true": "true", "t": "true", "1": "true", "false": "false", "f": "false", "0": "false"}
_RESETS = {"smallest": "earliest", "beginning": "earliest", "largest": "latest", "end": "latest", "error": "none"}
#: Java's client wants request.timeout.ms and its linger.ms to fit into the delivery timeout; librdkafka does not.
_JAVAS_LINGER_MS = 5


def as_javas(properties: Sequence[Property], scope: str) -> tuple[list[Property], list[str]]:
    """Return the equivalent properties of Java's client, and the names of the properties that are not used.

    scope: "producer" or "consumer". Raises PropertyError for a wrong boolean.
    """
    items: dict[str, Property] = {}
    unused = []
    for item in properties:
        own = item.name if item.name in RENAMED else item.name.removeprefix("topic.")
        name = RENAMED.get(own, own)
        if name in (*_SHARED[scope], *_OF_BOTH) or own == "topic.metadata.refresh.interval.ms":
            items[name] = Property(name, _value(name, item), item.origin)
        else:
            unused.append(item.name)
    if whole_number(items.get("metadata.max.age.ms", Property("", "1", "")).value) in (-1, 0):
        del items["metadata.max.age.ms"]
    if scope == "producer":
        _add_producer_defaults(items)
    else:
        items.setdefault("isolation.level", Property("isolation.level", "read_committed", DEFAULTS))
    return list(items.values()), unused


def _value(name: str, item: Property) -> str:
    text = unquoted(item.value)  # the application parses the file, and may have YAML's or a shell's quotes
    value = text.lower()
    if name in (_IDEMPOTENCE, "enable.auto.commit"):
        if value not in _FLAGS:
            raise refused(item, "true or false")
        return _FLAGS[value]
    if name == _DELIVERY and value == "0":  # no limit
        return str(_LARGEST)
    if name == "auto.offset.reset":
        return _RESETS.get(value, value)
    return value if name in ("acks", "isolation.level") else text


def _add_producer_defaults(items: dict[str, Property]) -> None:
    def default(name: str, value: object) -> str:
        return items.setdefault(name, Property(name, str(value), DEFAULTS)).value

    is_idempotent = default(_IDEMPOTENCE, "true" if "transactional.id" in items else "false") == "true"
    default("acks", "all")
    default(_IN_FLIGHT, 5 if is_idempotent else 1_000_000)
    delivery_ms = whole_number(default(_DELIVERY, 300_000))
    request_ms = whole_number(default(_REQUEST, 30_000))
    if delivery_ms is None or request_ms is None or delivery_ms >= request_ms + _JAVAS_LINGER_MS:
        return
    if delivery_ms <= _JAVAS_LINGER_MS:
        raise PropertyError(f"{items[_DELIVERY].origin}: message.timeout.ms must be more than {_JAVAS_LINGER_MS}")
    items[_REQUEST] = Property(_REQUEST, str(delivery_ms - _JAVAS_LINGER_MS), items[_DELIVERY].origin)
