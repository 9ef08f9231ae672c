"""Reads the properties file of a producer or a consumer, and rejects what Kafka's Java client rejects."""

from collections.abc import Iterable

from fencepost.model.configuration.checked import GivenProperties, classify_file
from fencepost.model.configuration.known import KAFKA_DEFAULT_ORIGIN, RELEASE_OF_MODE, definitions, reading_release
from fencepost.model.configuration.modelled import CLIENT_ASSIGNORS, assignor_names
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.settings import Settings
from fencepost.model.configuration.startup import Refusals, refusals

_IDEMPOTENCE, _STRATEGY = "enable.idempotence", "partition.assignment.strategy"
#: The maximum number of requests in flight per connection for an idempotent producer.
_MAX_IN_FLIGHT = 5
#: With the new consumer protocol (KIP-848), the broker sets these, and the client must not.
CLASSIC_GROUP_PROPERTIES = ("heartbeat.interval.ms", "session.timeout.ms", "partition.assignment.strategy")


def read_client_file(properties: Iterable[Property], scope: str, release: str) -> GivenProperties:
    """Classify the properties of a client's file. `scope` is "producer" or "consumer".

    Raises PropertyError with one line for each reason why this release's client would not start.
    """
    listed = list(properties)
    if release != RELEASE_OF_MODE["zk"]:
        release = reading_release([item.name for item in listed], scope, release)
    given = classify_file(listed, scope, release)
    check = _producer if scope == "producer" else _consumer
    given.errors += refusals(given, Settings(given, release, scope), (check,))
    if given.errors:
        raise PropertyError(*given.errors)
    for name in assignor_names(given.modelled.get(_STRATEGY, "")):
        if name not in CLIENT_ASSIGNORS:
            given.remarks.append(
                f"{given.items[_STRATEGY].origin}: {_STRATEGY}: the assignor {name} is not modelled; "
                "the run assigns ranges in its place"
            )
    if scope == "producer" and "acks" not in given.modelled:
        # Make the default explicit. Otherwise the workload would also send with acks=0 and acks=1.
        default = Property("acks", definitions(scope, release)["acks"].default, KAFKA_DEFAULT_ORIGIN)
        given.items["acks"], given.modelled["acks"] = default, default.value
    return given


def _producer(settings: Settings) -> Refusals:
    """Check like ProducerConfig. A conflicting setting turns idempotence off, unless it was required explicitly."""
    conflicts = [
        (name, f"must be {wanted} for an idempotent producer")
        for name, wanted, is_conflict in (
            ("acks", "all", settings.text("acks").lower() not in ("all", "-1")),
            ("retries", "at least 1", settings.number("retries") == 0),
        )
        if is_conflict
    ]
    is_explicit, is_on = settings.is_given(_IDEMPOTENCE), settings.flag(_IDEMPOTENCE)
    if is_explicit and is_on:
        yield from conflicts
    in_flight = "max.in.flight.requests.per.connection"
    if is_on and (settings.number(in_flight) or 0) > _MAX_IN_FLIGHT and (is_explicit or settings.release != "3.9"):
        yield in_flight, f"must be at most {_MAX_IN_FLIGHT} for an idempotent producer"
    if settings.is_given("transactional.id") and (conflicts or not is_on):
        yield "transactional.id", f"needs {_IDEMPOTENCE}, which is off"
    delivery = settings.number("delivery.timeout.ms")
    least = (settings.number("linger.ms") or 0) + (settings.number("request.timeout.ms") or 0)
    if settings.is_given("delivery.timeout.ms") and delivery is not None and delivery < least:
        yield "delivery.timeout.ms", f"must be at least linger.ms + request.timeout.ms ({least})"


def _consumer(settings: Settings) -> Refusals:
    """Check like ConsumerConfig and the consumer's Heartbeat class."""
    if settings.text("group.protocol").lower() == "consumer":
        for name in CLASSIC_GROUP_PROPERTIES:
            if settings.is_given(name) and settings.release != "3.9":
                yield name, "cannot be set with group.protocol=consumer; the brokers decide it"
        return
    if settings.is_given("group.remote.assignor") and settings.release != "3.9":
        yield "group.remote.assignor", "needs group.protocol=consumer"
    heartbeat, session = settings.number("heartbeat.interval.ms"), settings.number("session.timeout.ms")
    if heartbeat is not None and session is not None and heartbeat >= session:
        yield (
            "heartbeat.interval.ms" if settings.is_given("heartbeat.interval.ms") else "session.timeout.ms",
            (f"heartbeat.interval.ms ({heartbeat}) must be less than session.timeout.ms ({session})"),
        )
