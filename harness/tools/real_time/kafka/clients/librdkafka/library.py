"""Translates a run's settings into librdkafka's, and its errors into Kafka's names.

The settings come from a `Connector`, which holds the brokers' addresses, the security settings, the timeouts, and the
properties that the user gave (`own_producer`, `own_consumer`).
"""

import logging
import ssl
from typing import Any

from confluent_kafka import KafkaError, KafkaException

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.consumer_settings import FETCH_BYTES, librdkafka_consumer_settings
from fencepost.harness.engines.servers.connection.failures import KAFKA_NAMES
from fencepost.harness.engines.servers.connection.tls import TlsContext
from fencepost.model.protocol import errors

_NAMES = {
    **KAFKA_NAMES,
    "_FENCED": errors.PRODUCER_FENCED,
    "_AUTHENTICATION": "SASL_AUTHENTICATION_FAILED",
    "_UNSUPPORTED_FEATURE": errors.UNSUPPORTED_VERSION,
    "MSG_SIZE_TOO_LARGE": "MESSAGE_TOO_LARGE",
    **dict.fromkeys(("_TIMED_OUT", "_MSG_TIMED_OUT", "_TIMED_OUT_QUEUE"), errors.TIMED_OUT),
    **dict.fromkeys(("_TRANSPORT", "_ALL_BROKERS_DOWN"), errors.DISCONNECTED),
    **dict.fromkeys(
        ("UNKNOWN_TOPIC_OR_PART", "_UNKNOWN_TOPIC", "_UNKNOWN_PARTITION"), errors.UNKNOWN_TOPIC_OR_PARTITION
    ),
}
_BROKER_CODES = range(1, 128)
#: The producer's settings that have the same name and meaning in Java, and one with another name.
_PRODUCER_NAMES = {
    **{name: name for name in ("linger.ms", "batch.size", "compression.type", "max.in.flight.requests.per.connection")},
    "max.request.size": "message.max.bytes",
}
#: The library's smallest batch.size is 1, and its smallest message.max.bytes is 1000.
_LEAST = {"batch.size": 1, "message.max.bytes": 1_000}
#: Without a logger, the library prints every broken connection to the terminal.
_QUIET = logging.Logger("librdkafka")
_QUIET.addHandler(logging.NullHandler())
#: By how much a request's timeout exceeds that of the application's call. See `transactions`.
_RESEND_AFTER_MS = 2_000


def error_name(failure: KafkaException | KafkaError) -> str:
    """Return Kafka's name of the error. Errors on the client's side get the names that simulated clients use."""
    error = failure.args[0] if isinstance(failure, KafkaException) else failure
    if error.code() == KafkaError._FATAL:
        # A consumer's fatal error names its cause only in its text.
        error = next((cause for cause in map(KafkaError, _BROKER_CODES) if cause.str() in error.str()), error)
    name = error.name()
    return _NAMES.get(name, name.removeprefix("_"))


def common_settings(connector: Connector) -> dict[str, Any]:
    """Return the settings of every client: addresses, security and backoffs."""
    return {
        "bootstrap.servers": ",".join(connector.bootstrap),
        "client.id": "fencepost",
        "logger": _QUIET,
        "log_level": 0,
        "allow.auto.create.topics": False,
        "enable.metrics.push": False,
        "reconnect.backoff.max.ms": 1_000,
        "topic.metadata.refresh.interval.ms": 5_000,
        "socket.connection.setup.timeout.ms": max(1_000, connector.clients.request_timeout_us // 1_000),
        "socket.timeout.ms": connector.clients.request_timeout_us // 1_000 + _RESEND_AFTER_MS,
        **_security_settings(connector.security),
    }


def producer_settings(connector: Connector, transactional_id: str, timeout_us: int) -> dict[str, Any]:
    """Return the settings of a transactional producer."""
    producers = connector.producers
    timeout_ms = timeout_us // 1_000
    return {
        **common_settings(connector),
        "transactional.id": transactional_id,
        "transaction.timeout.ms": timeout_ms,
        "linger.ms": 0,
        "request.timeout.ms": producers.request_timeout_us // 1_000,
        # The library refuses timeouts above that of the transaction.
        "message.timeout.ms": min(producers.delivery_timeout_us // 1_000, timeout_ms),
        "socket.timeout.ms": min(producers.request_timeout_us // 1_000 + _RESEND_AFTER_MS, timeout_ms - 100, 300_000),
        **_own_producer_settings(connector),
    }


def pipelined_settings(connector: Connector, codec: str) -> dict[str, Any]:
    """Return the settings of an idempotent producer with small batches, so that five are in flight."""
    return {
        **common_settings(connector),
        "enable.idempotence": True,
        "compression.type": codec,
        "linger.ms": 1,
        "batch.num.messages": 6,
        "request.timeout.ms": connector.producers.request_timeout_us // 1_000,
        "message.timeout.ms": connector.producers.delivery_timeout_us // 1_000,
        **_own_producer_settings(connector),
    }


def _own_producer_settings(connector: Connector) -> dict[str, Any]:
    given = connector.own_producer
    own = {theirs: given[name] for name, theirs in _PRODUCER_NAMES.items() if name in given}
    return {**own, **{name: max(int(own[name]), least) for name, least in _LEAST.items() if name in own}}


def consumer_settings(connector: Connector, group: str, isolation_level: str) -> dict[str, Any]:
    """Return the settings of a consumer. It stores no offset for auto-commit by itself."""
    return {
        **common_settings(connector),
        "max.partition.fetch.bytes": FETCH_BYTES,
        **librdkafka_consumer_settings(connector.own_consumer, connector.clients),
        "group.id": group,
        "isolation.level": isolation_level,
        "auto.offset.reset": "earliest",
        "enable.auto.offset.store": False,
        "fetch.error.backoff.ms": 100,
    }


def _security_settings(security: dict[str, Any]) -> dict[str, Any]:
    """Translate the arguments of kafka-python (`connection.security`)."""
    settings = {"security.protocol": security.get("security_protocol", "PLAINTEXT")}
    if "sasl_mechanism" in security:
        user = security["sasl_plain_username"]
        if security["sasl_mechanism"] != "PLAIN":
            user = user.replace("=2C", ",").replace("=3D", "=")  # this library escapes the name itself
        settings |= {
            "sasl.mechanism": security["sasl_mechanism"],
            "sasl.username": user,
            "sasl.password": security["sasl_plain_password"],
        }
    context: TlsContext | None = security.get("ssl_context")
    if context is not None:
        given = {
            "ssl.endpoint.identification.algorithm": "https" if context.check_hostname else "none",
            "ssl.ca.pem": context.trusted,
            "ssl.key.pem": context.key,
            "ssl.certificate.pem": context.chain,
            "ssl.key.password": context.key_password,
            "ssl.ca.location": None if context.trusted else ssl.get_default_verify_paths().cafile or "probe",
        }
        settings |= {name: value for name, value in given.items() if value}
    return settings
