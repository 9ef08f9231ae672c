"""Makes the clients of one cluster, all with the same way in and the same time-outs.

The library retries by itself. Here it may only where a second attempt cannot do a thing twice: an idempotent producer
sends a batch again until it knows.
"""

from collections.abc import Mapping, Sequence
from copy import copy
from typing import Any

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.errors import KafkaConnectionError, SaslAuthenticationFailedError
from kafka.net.compat import KafkaNetClient

from fencepost.model.configuration.modelled import ClientConfig

#: Most retries that the library counts to.
_ALWAYS = 2**31 - 1


class Connector:
    """bootstrap: where to ask first, HOST:PORT each. security: see `command_config`.

    clients, producers: time-outs and the like. own: the user's own properties of producers, by Kafka's names.
    """

    def __init__(
        self, bootstrap: Sequence[str], security: Mapping[str, Any], clients: ClientConfig, producers: ClientConfig,
        own: Mapping[str, str],
    ) -> None:
        self.bootstrap = tuple(bootstrap)
        self.clients = clients
        self.producers = producers
        self._common = {
            "bootstrap_servers": list(bootstrap), "client_id": "fencepost", **security,
            "bootstrap_timeout_ms": clients.default_api_timeout_us // 1_000,
            "kafka_client": _client, "reconnect_backoff_max_ms": 1_000,
            "retry_backoff_ms": clients.retry_backoff_us // 1_000}
        self._request_timeout_ms = clients.request_timeout_us // 1_000
        self._own = _own_settings(own)

    def patient(self) -> "Connector":
        """The same for who waits longer than a broker waits for the controller before it asks again."""
        patient = copy(self)
        patient._request_timeout_ms = self.clients.default_api_timeout_us // 1_000
        return patient

    def administrator(self) -> KafkaAdminClient:
        """Raises what the library raises where no broker answers."""
        return KafkaAdminClient(**self._common, request_timeout_ms=self._request_timeout_ms)

    def producer(self, acks: int, idempotent: bool) -> KafkaProducer:
        """A producer that sends each record by itself, in order."""
        producers = self.producers
        producer = KafkaProducer(**{
            **self._common, "acks": acks, "enable_idempotence": idempotent,
            "retries": min(producers.retries, _ALWAYS) if idempotent else 0, "linger_ms": 0,
            "max_in_flight_requests_per_connection": 1,
            "request_timeout_ms": producers.request_timeout_us // 1_000,
            "delivery_timeout_ms": producers.delivery_timeout_us // 1_000,
            "max_block_ms": producers.request_timeout_us // 1_000, **self._own})
        # When Python ends it would wait for answers that nobody gives any more, and complain.
        producer._unregister_cleanup()
        return producer

    def member(self, group: str, instance: str | None) -> KafkaConsumer:
        """A consumer that can join a group; nothing is committed but what is asked for."""
        clients = self.clients
        return KafkaConsumer(
            **self._common, group_id=group, group_instance_id=instance, enable_auto_commit=False,
            auto_offset_reset="earliest", metadata_max_age_ms=5_000,
            request_timeout_ms=self._request_timeout_ms, session_timeout_ms=clients.session_timeout_us // 1_000,
            heartbeat_interval_ms=clients.heartbeat_interval_us // 1_000,
            max_poll_interval_ms=clients.max_poll_interval_us // 1_000,
            max_poll_records=clients.max_poll_records, fetch_max_wait_ms=clients.fetch_max_wait_us // 1_000)

    def plain(self) -> KafkaNetClient:
        """A client that sends what it is told to the broker that it is told. Raises as `administrator`."""
        client = _client(**self._common, request_timeout_ms=self._request_timeout_ms)
        client.get_broker_version(self._common["bootstrap_timeout_ms"])
        return client

    def first_error(self, address: str) -> BaseException | None:
        """What fails when one connection is made to a bootstrap address, up to the login; None if nothing does."""
        client = _client(**{**self._common, "bootstrap_servers": [address]})
        try:
            node_id = client.cluster.bootstrap_brokers()[0].node_id
            opened = client._manager.get_connection(node_id, self._request_timeout_ms, refresh_metadata_on_err=False)
            client.poll(self._request_timeout_ms, opened.init_future)
            error: BaseException | None = opened.init_future.exception
            if isinstance(error, KafkaConnectionError) and opened.sasl_enabled and opened.broker_version is not None:
                # A broker closes the connection right after its refusal, which the library then often does not read.
                error = SaslAuthenticationFailedError()
            return error if opened.init_future.is_done else TimeoutError()
        finally:
            client.close()

    def reader(self) -> KafkaConsumer:
        """A consumer without a group, for whoever says what to read."""
        return KafkaConsumer(
            **self._common, group_id=None, enable_auto_commit=False, auto_offset_reset="earliest",
            request_timeout_ms=self._request_timeout_ms, fetch_max_wait_ms=100)


def send(client: KafkaAdminClient, request: Any, node_id: int | None = None) -> Any:
    """The response of that broker, or of any, to a request for which the library has no fitting method."""
    return client._manager.run(client._manager.send, request, node_id)


def api_keys(client: KafkaAdminClient) -> set[int]:
    """The requests that the brokers know. The library's `api_versions` fails on a key that it does not know itself."""
    return set(client._manager.broker_version_data.api_versions)


def _client(**configuration: Any) -> KafkaNetClient:
    """What all of the library's clients connect with. Asking for a topic must not create it; the library's own setting
    for that, `allow_auto_create_topics`, does not get as far as its requests."""
    client = KafkaNetClient(**configuration)
    client.cluster.config["allow_auto_create_topics"] = False
    return client


def _own_settings(properties: Mapping[str, str]) -> dict[str, Any]:
    """Those of the user's settings that decide how a producer sends, by the library's names; what the workload varies
    (acks, idempotence), and times, are in its `ClientConfig`."""
    known: dict[str, Any] = {
        "linger.ms": int, "batch.size": int, "compression.type": str, "max.request.size": int,
        "max.in.flight.requests.per.connection": int}
    return {name.replace(".", "_"): None if value == "none" else known[name](value)
            for name, value in properties.items() if name in known}
