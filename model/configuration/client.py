"""The properties file of a producer or a consumer: what it sets, and what Kafka's own client refuses it for."""

from collections.abc import Iterable

from fencepost.model.configuration.checked import GivenProperties, classify_file
from fencepost.model.configuration.known import KAFKA_DEFAULT_ORIGIN, definitions
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.settings import Settings
from fencepost.model.configuration.startup import Refusals, refusals

_IDEMPOTENCE = "enable.idempotence"
#: So many requests a connection may have under way for a producer to be idempotent.
_MOST_IN_FLIGHT = 5
#: What the broker decides for groups of the new protocol (KIP-848).
_OF_CLASSIC_GROUPS = ("heartbeat.interval.ms", "session.timeout.ms", "partition.assignment.strategy")


def read_client_file(properties: Iterable[Property], scope: str, release: str) -> GivenProperties:
    """Sort the properties of a client's file; `scope` says whether of a producer or a consumer.

    Raises PropertyError, a line for each thing for which that release's client would refuse to start.
    """
    given = classify_file(properties, scope, release)
    check = _producer if scope == "producer" else _consumer
    given.wrong += refusals(given, Settings(given, release, scope), (check,))
    if given.wrong:
        raise PropertyError(*given.wrong)
    if scope == "producer" and "acks" not in given.modelled:
        # Said although it is Kafka's default: who configures producers without it wants no others.
        default = Property("acks", definitions(scope, release)["acks"].default, KAFKA_DEFAULT_ORIGIN)
        given.items["acks"], given.modelled["acks"] = default, default.value
    return given


def _producer(settings: Settings) -> Refusals:
    """ProducerConfig: idempotence gives way to other settings, unless it or a transaction was asked for."""
    hindrances = [
        (name, f"must be {wanted} for an idempotent producer") for name, wanted, hinders in (
            ("acks", "all", settings.text("acks").lower() not in ("all", "-1")),
            ("retries", "at least 1", settings.number("retries") == 0)) if hinders]
    is_asked, is_on = settings.is_given(_IDEMPOTENCE), settings.flag(_IDEMPOTENCE)
    if is_asked and is_on:
        yield from hindrances
    in_flight = "max.in.flight.requests.per.connection"
    if is_on and (settings.number(in_flight) or 0) > _MOST_IN_FLIGHT and (is_asked or settings.release != "3.9"):
        yield in_flight, f"must be at most {_MOST_IN_FLIGHT} for an idempotent producer"
    if settings.is_given("transactional.id") and (hindrances or not is_on):
        yield "transactional.id", f"needs {_IDEMPOTENCE}, which is off"
    delivery = settings.number("delivery.timeout.ms")
    least = (settings.number("linger.ms") or 0) + (settings.number("request.timeout.ms") or 0)
    if settings.is_given("delivery.timeout.ms") and delivery is not None and delivery < least:
        yield "delivery.timeout.ms", f"must be at least linger.ms and request.timeout.ms together ({least})"


def _consumer(settings: Settings) -> Refusals:
    """ConsumerConfig and the heartbeat's own check."""
    if settings.text("group.protocol").lower() == "consumer":
        for name in _OF_CLASSIC_GROUPS:
            if settings.is_given(name) and settings.release != "3.9":
                yield name, "cannot be set with group.protocol=consumer; the brokers decide it"
        return
    heartbeat, session = settings.number("heartbeat.interval.ms"), settings.number("session.timeout.ms")
    if heartbeat is not None and session is not None and heartbeat >= session:
        yield "heartbeat.interval.ms" if settings.is_given("heartbeat.interval.ms") else "session.timeout.ms", (
            f"heartbeat.interval.ms ({heartbeat}) must be less than session.timeout.ms ({session})")
