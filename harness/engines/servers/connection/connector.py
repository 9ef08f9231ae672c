"""Creates the kafka-python clients of one cluster, all with the same security settings and timeouts.

The library may retry only where that cannot duplicate an effect: an idempotent producer resends a batch until it has an
answer.
"""

from collections.abc import Mapping, Sequence
from copy import copy
from importlib.util import find_spec
from typing import Any

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.errors import KafkaConnectionError, SaslAuthenticationFailedError
from kafka.net.compat import KafkaNetClient

from fencepost.harness.engines.servers.connection.consumer_settings import FETCH_BYTES, READ_UNCOMMITTED
from fencepost.harness.engines.servers.connection.tls import allows_tls_1_2
from fencepost.model.configuration.modelled import ClientConfig

#: The highest number of retries that the library accepts.
_ALWAYS = 2**31 - 1


class Connector:
    """Opens connections to a real cluster.

    bootstrap: HOST:PORT of each bootstrap server.
    security: from `security.security_arguments`.
    clients, producers: timeouts and similar settings.
    own, consumer: the user's producer and consumer properties, by Kafka's names. The clients of librdkafka are created
        from the same attributes.
    """

    def __init__(
        self,
        bootstrap: Sequence[str],
        security: Mapping[str, Any],
        clients: ClientConfig,
        producers: ClientConfig,
        own: Mapping[str, str],
        consumer: Mapping[str, str] | None = None,
    ) -> None:
        self.security = dict(security)
        self.own_producer, self.own_consumer = own, consumer or {}
        self.bootstrap = tuple(bootstrap)
        self.clients = clients
        self.producers = producers
        self._common = {
            "bootstrap_servers": list(bootstrap),
            "client_id": "fencepost",
            **security,
            "bootstrap_timeout_ms": clients.default_api_timeout_us // 1_000,
            "kafka_client": _client,
            "reconnect_backoff_max_ms": 1_000,
            "retry_backoff_ms": clients.retry_backoff_us // 1_000,
        }
        self._request_timeout_ms = clients.request_timeout_us // 1_000
        self._own = _own_settings(own)

    @property
    def isolation_level(self) -> str:
        """The `isolation.level` of consumers for which the workload sets none."""
        return self.own_consumer.get("isolation.level", READ_UNCOMMITTED)

    @property
    def suits_librdkafka(self) -> bool:
        """Whether librdkafka is installed, and can obey the user's TLS settings.

        It cannot turn TLS 1.2 off, so it is not used if those settings forbid that version.
        """
        return find_spec("confluent_kafka") is not None and allows_tls_1_2(self.security)

    def patient(self) -> Connector:
        """Return a copy that has default.api.timeout.ms as its request timeout, for an operator's admin requests.

        A broker forwards such a request to the controller, and retries if it gets no answer in time. The longer timeout
        lets the client wait for that retry.
        """
        patient = copy(self)
        patient._request_timeout_ms = self.clients.default_api_timeout_us // 1_000
        return patient

    def administrator(self) -> KafkaAdminClient:
        """Return an admin client. Raises the library's error if no broker answers."""
        return KafkaAdminClient(**self._common, request_timeout_ms=self._request_timeout_ms)

    def producer(self, acks: int, idempotent: bool) -> KafkaProducer:
        """Return a producer with linger.ms=0, unless the user has set that.

        kafka-python allows an idempotent producer only one request in flight. Any other producer gets five.
        """
        producers = self.producers
        producer = KafkaProducer(
            **{
                **self._common,
                "acks": acks,
                "enable_idempotence": idempotent,
                "retries": min(producers.retries, _ALWAYS) if idempotent else 0,
                "linger_ms": 0,
                "max_in_flight_requests_per_connection": 1 if idempotent else 5,
                "request_timeout_ms": producers.request_timeout_us // 1_000,
                "delivery_timeout_ms": producers.delivery_timeout_us // 1_000,
                "max_block_ms": producers.request_timeout_us // 1_000,
                **self._own,
            }
        )
        # Otherwise, when Python exits, the library waits for responses that never come, and logs an error.
        producer._unregister_cleanup()
        return producer

    def member(self, group: str, instance: str | None) -> KafkaConsumer:
        """Return a group consumer without auto-commit."""
        clients = self.clients
        return KafkaConsumer(
            **self._common,
            group_id=group,
            group_instance_id=instance,
            enable_auto_commit=False,
            auto_offset_reset="earliest",
            metadata_max_age_ms=5_000,
            request_timeout_ms=self._request_timeout_ms,
            session_timeout_ms=clients.session_timeout_us // 1_000,
            heartbeat_interval_ms=clients.heartbeat_interval_us // 1_000,
            max_poll_interval_ms=clients.max_poll_interval_us // 1_000,
            max_partition_fetch_bytes=FETCH_BYTES,
            max_poll_records=clients.max_poll_records,
            fetch_max_wait_ms=clients.fetch_max_wait_us // 1_000,
        )

    def plain(self) -> KafkaNetClient:
        """Return a client that sends a given request to a given broker. Raises like `administrator`."""
        client = _client(**self._common, request_timeout_ms=self._request_timeout_ms)
        client.get_broker_version(self._common["bootstrap_timeout_ms"])
        return client

    def first_error(self, address: str) -> BaseException | None:
        """Connect once to a bootstrap address and log in. Return the error, or None."""
        client = _client(**{**self._common, "bootstrap_servers": [address]})
        try:
            node_id = client.cluster.bootstrap_brokers()[0].node_id
            opened = client._manager.get_connection(node_id, self._request_timeout_ms, refresh_metadata_on_err=False)
            client.poll(self._request_timeout_ms, opened.init_future)
            error: BaseException | None = opened.init_future.exception
            if isinstance(error, KafkaConnectionError) and opened.sasl_enabled and opened.broker_version is not None:
                # A broker closes the connection right after it refuses a login, so the library often misses the
                # refusal.
                error = SaslAuthenticationFailedError()
            return error if opened.init_future.is_done else TimeoutError()
        finally:
            client.close()

    def reader(self) -> KafkaConsumer:
        """Return a consumer without a group, for manual assignment."""
        return KafkaConsumer(
            **self._common,
            group_id=None,
            enable_auto_commit=False,
            auto_offset_reset="earliest",
            request_timeout_ms=self._request_timeout_ms,
            fetch_max_wait_ms=100,
        )


def send(client: KafkaAdminClient, request: Any, node_id: int | None = None) -> Any:
    """Send a request for which the library has no suitable method, to that broker or to any. Return the response."""
    return client._manager.run(client._manager.send, request, node_id)


def api_keys(client: KafkaAdminClient) -> set[int]:
    """Return the API keys that the brokers support. The library's `api_versions` fails on an unknown key."""
    return set(client._manager.broker_version_data.api_versions)


def _client(**configuration: Any) -> KafkaNetClient:
    """Return the network client for any of the library's clients, with automatic topic creation turned off.

    The library's own setting, `allow_auto_create_topics`, does not reach its requests.
    """
    client = KafkaNetClient(**configuration)
    client.cluster.config["allow_auto_create_topics"] = False
    return client


def _own_settings(properties: Mapping[str, str]) -> dict[str, Any]:
    """Return the user's batching and compression settings, by the library's names.

    Acks, idempotence and timeouts come from `ClientConfig` instead.
    """
    known: dict[str, Any] = {
        "linger.ms": int,
        "batch.size": int,
        "compression.type": str,
        "max.request.size": int,
        "max.in.flight.requests.per.connection": int,
    }
    return {
        name.replace(".", "_"): None if value == "none" else known[name](value)
        for name, value in properties.items()
        if name in known
    }
