"""Chooses the workload and the library of the clients that test a real Kafka cluster, and checks their options.

The plain workload uses kafka-python. Transactions, or any consumer property from the user, need librdkafka (the package
confluent-kafka). In the transactional workload, a *worker* consumes records, and commits its output and its offsets in
one transaction. KIP-848 is the group protocol that `group.protocol=consumer` selects.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from importlib import import_module
from importlib.util import find_spec
from typing import Any

from fencepost.harness.engines.servers.connection.consumer_settings import (
    AUTO_COMMIT,
    ISOLATION,
    PROTOCOL,
    read_consumer_settings,
    uses_consumer_protocol,
)
from fencepost.harness.engines.servers.connection.tls import allows_tls_1_2
from fencepost.harness.java.class_paths import is_before
from fencepost.harness.runtime.extras import install_hint
from fencepost.harness.spec.obstacles.virtual_obstacles import LEAST_CLIENTS
from fencepost.histories.errors import InputError
from fencepost.histories.header import Header
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.configuration.known import client_fields
from fencepost.model.configuration.properties_file import Property

#: A quick abort of timed-out transactions, on clusters that Fencepost starts.
_TRANSACTION_SETTINGS = {
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
}
#: Short timeouts for KIP-848. librdkafka waits only one interval for a heartbeat's response.
_GROUP_SETTINGS = {
    "group.consumer.heartbeat.interval.ms": "1000",
    "group.consumer.min.heartbeat.interval.ms": "1000",
    "group.consumer.session.timeout.ms": "6000",
    "group.consumer.min.session.timeout.ms": "6000",
}
SHARE_LOCK = "group.share.record.lock.duration.ms"
#: Short locks and sessions, and a state topic that gets snapshots and is pruned within a run.
_SHARE_SETTINGS = {
    **{name.replace("consumer", "share"): value for name, value in _GROUP_SETTINGS.items()},
    SHARE_LOCK: "3000",
    "group.share.min.record.lock.duration.ms": "1000",
    "group.share.initialize.retry.interval.ms": "5000",
    "share.coordinator.state.topic.num.partitions": "3",
    "share.coordinator.snapshot.update.records.per.snapshot": "20",
    "share.coordinator.state.topic.prune.interval.ms": "5000",
    "share.coordinator.cold.partition.snapshot.interval.ms": "5000",
}
_SESSION, _MAX_POLL, _TIMEOUT = "session.timeout.ms", "max.poll.interval.ms", "transaction.timeout.ms"
#: A worker must be able to exceed max.poll.interval.ms within a run, and its transaction must outlast that.
_POLL_BEYOND_SESSION_MS, _TRANSACTION_BEYOND_DELIVERY_MS = 2_000, 5_000
#: The shortest transaction.timeout.ms of librdkafka.
_LEAST_TIMEOUT_MS = 1_000


@dataclass(frozen=True, slots=True)
class ClientChoice:
    """The settings that decide which client library drives a real cluster.

    has_transactions: `--workload transactions`.
    consumer: the consumers' properties, by Kafka's names.
    has_share_groups: `--workload share`.
    is_tiered: `--workload tiered`, which has the same clients on tiered topics.
    """

    has_transactions: bool = False
    consumer: Mapping[str, str] = field(default_factory=dict)
    has_share_groups: bool = False
    is_tiered: bool = False

    @property
    def needs_librdkafka(self) -> bool:
        """Whether the consumers are librdkafka's, and not kafka-python's."""
        return self.has_transactions or self.has_share_groups or bool(self.consumer)

    @property
    def observations(self) -> tuple[str, ...]:
        """The kinds of event that the clients write to the history besides their operations."""
        return ("consumer-rebalanced",) if self.needs_librdkafka else ()

    @property
    def header(self) -> Header:
        """The entries for the history's header."""
        if self.has_share_groups:
            return Header(workload="share", transactions=self.has_transactions, consumer_properties={}, load={})
        if self.is_tiered:
            consumer = dict(self.consumer)
            return Header(workload="tiered", transactions=self.has_transactions, consumer_properties=consumer, load={})
        return Header(
            workload="transactions" if self.has_transactions else "plain",
            consumer_properties=dict(self.consumer),
            load={},
        )

    def with_server_defaults(self, own: Mapping[str, str]) -> dict[str, str]:
        """Return the user's server settings with the defaults for these clients.

        The timeouts of KIP-848 depend on each other, so they are added only if the user sets none.
        """
        is_short = uses_consumer_protocol(self.consumer) and not any(name.startswith("group.consumer.") for name in own)
        return {
            **(_TRANSACTION_SETTINGS if self.has_transactions else {}),
            **(_GROUP_SETTINGS if is_short else {}),
            **(_SHARE_SETTINGS if self.has_share_groups else {}),
            **own,
        }

    def consumer_properties(self, defaults: Mapping[str, str]) -> dict[str, str]:
        """Return the user's consumer properties on top of `defaults`, as far as the simulation knows them too.

        librdkafka needs a max.poll.interval.ms of at least the session timeout, except with KIP-848, where the broker
        sets that timeout. So the default is adjusted, and a user's value that is too low raises InputError.
        """
        merged = {**defaults, **self.consumer}
        session_ms = int(merged[_SESSION])
        if _MAX_POLL not in self.consumer:
            merged[_MAX_POLL] = str(
                session_ms + _POLL_BEYOND_SESSION_MS
                if self.has_transactions
                else max(session_ms, int(merged[_MAX_POLL]))
            )
        elif int(merged[_MAX_POLL]) < session_ms and not uses_consumer_protocol(self.consumer):
            raise InputError(f"--consumer-property {_MAX_POLL}: librdkafka needs at least {_SESSION} ({session_ms})")
        return {name: value for name, value in merged.items() if name in client_fields() and name != PROTOCOL}

    def producer_defaults(self, defaults: Mapping[str, str]) -> dict[str, str]:
        """Return `defaults` with a transaction.timeout.ms that is longer than their delivery.timeout.ms."""
        return {**defaults, _TIMEOUT: str(int(defaults["delivery.timeout.ms"]) + _TRANSACTION_BEYOND_DELIVERY_MS)}

    def check_brokers(self, has_consumer_protocol: bool) -> None:
        """Raise InputError if the consumers need KIP-848 and the brokers lack it."""
        if uses_consumer_protocol(self.consumer) and not has_consumer_protocol:
            raise InputError(f"--consumer-property {PROTOCOL}=consumer: needs Kafka 4.0 or later")

    def check_release(self, release: str) -> None:
        """Raise InputError if this release of Kafka, such as "2.4.1", lacks something that the clients rely on."""
        self.check_brokers(has_consumer_protocol=not is_before(release, "4"))
        if self.has_share_groups and is_before(release, "4.2"):
            raise InputError(f"--workload share: Kafka {release} has no share groups; use 4.2 or later")
        if self.is_tiered and is_before(release, "3.9"):
            raise InputError(f"--workload tiered: needs Kafka 3.9 or later, not {release}")
        if self.has_transactions and is_before(release, "2.5"):
            raise InputError(
                f"--workload transactions: Kafka {release} cannot fence a worker that has lost its partitions "
                "(KIP-447); use 2.5 or later, or the plain workload"
            )

    def check_security(self, security: Mapping[str, Any]) -> None:
        """Raise InputError if librdkafka would be less safe than the user asked for."""
        if self.needs_librdkafka and not allows_tls_1_2(security):
            raise InputError(
                "--command-config: ssl.enabled.protocols: librdkafka, which these clients use, cannot "
                "turn TLSv1.2 off; list it too"
            )


def choose_clients(
    has_transactions: bool, clients: int, producer: Mapping[str, str], consumer: Sequence[Property]
) -> ClientChoice:
    """Check the options and return the choice. A producer's transactional.id chooses transactions, too.

    Raises InputError, in one line, for a setting that could not take effect.
    """
    own = read_consumer_settings(consumer)
    has_transactions = has_transactions or bool(producer.get("transactional.id"))
    if has_transactions:
        _check_transactions(clients, producer, own)
        own.setdefault(ISOLATION, READ_COMMITTED)
    choice = ClientChoice(has_transactions, own)
    if choice.needs_librdkafka:
        require_librdkafka()
    return choice


def choose_share_clients(clients: int, producer: Mapping[str, str], consumer: Sequence[Property]) -> ClientChoice:
    """Like `choose_clients`, for `--workload share`. One of its writers uses transactions."""
    if consumer:
        raise InputError(f"{consumer[0].origin}: {consumer[0].name}: --workload share takes no consumer properties")
    _check_transactions(clients, producer, {})
    require_share_consumer()
    return ClientChoice(has_transactions=True, has_share_groups=True)


def require_share_consumer() -> None:
    """Raise InputError if confluent-kafka is missing, or too old for share groups."""
    require_librdkafka()
    if not hasattr(import_module("confluent_kafka"), "ShareConsumer"):
        raise InputError("share groups need confluent-kafka 2.15 or later; pip install --upgrade confluent-kafka")


def _check_transactions(clients: int, producer: Mapping[str, str], consumer: Mapping[str, str]) -> None:
    if clients < LEAST_CLIENTS:
        raise InputError(f"--clients {clients}: transactions need at least {LEAST_CLIENTS}")
    if consumer.get(AUTO_COMMIT) == "true":
        raise InputError(
            f"--consumer-property {AUTO_COMMIT}=true: cannot be used with transactions, which commit the offsets"
        )
    for name, allowed in (("acks", ("all", "-1")), ("enable.idempotence", ("true",))):
        if producer.get(name, allowed[0]).lower() not in allowed:
            raise InputError(f"--producer-properties: {name}={producer[name]}: transactions need {allowed[0]}")
    if int(producer.get(_TIMEOUT, _LEAST_TIMEOUT_MS)) < _LEAST_TIMEOUT_MS:
        raise InputError(f"--producer-properties: {_TIMEOUT}: librdkafka needs at least {_LEAST_TIMEOUT_MS}")


def require_librdkafka() -> None:
    """Raise InputError if confluent-kafka is not installed."""
    if find_spec("confluent_kafka") is None:
        raise InputError(f"these clients need confluent-kafka, which is not installed; {install_hint('real')}")
