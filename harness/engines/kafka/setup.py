"""The settings of a spec, as whole Kafka's servers and Java clients take them."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property

from fencepost.checkers.state.time_limits import TimeLimits
from fencepost.harness.engines.kafka.model_settings import TIME_UNITS, feature_levels, server_settings
from fencepost.harness.engines.kafka.share_groups import share_settings
from fencepost.harness.engines.kafka.tiered_storage import store_settings
from fencepost.harness.engines.servers.connection.consumer_settings import FETCH_BYTES, SUPPORTED
from fencepost.harness.engines.servers.kafka_servers import known
from fencepost.harness.engines.servers.node_settings import FEW_THREADS, NEEDED, given_settings, replaced_in
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import uses_share_groups
from fencepost.harness.spec.further_settings import Reason
from fencepost.harness.spec.generated_cluster import GENERATED, given_producer_properties
from fencepost.harness.spec.obstacles.virtual_obstacles import OF_STORAGE
from fencepost.harness.spec.run_spec import RunSpec, has_own_files
from fencepost.harness.spec.timing import recovery_period_us, recovery_us, steps_us
from fencepost.harness.spec.whole_kafka import WholeKafka
from fencepost.histories.group_partitions import PERSISTER_US
from fencepost.histories.header import Header, RecoveryPart
from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED, EffectiveConfig
from fencepost.model.configuration.known import client_fields, server_fields
from fencepost.model.configuration.modelled import ClientConfig

#: The recovery period is this much longer than the clients' timeouts.
_RECOVERY_MARGIN_US = 120_000_000
#: Java remembers the address of a name for so long (`core/Resolver.java`), and then needs a new connection.
_OLD_ADDRESS_US = 40_000_000
#: The defaults of the times after which Kafka's network client gives up a connection, and makes the next.
_NETWORK_MS = {
    "request.timeout.ms": 30_000,
    "socket.connection.setup.timeout.max.ms": 30_000,
    "reconnect.backoff.max.ms": 1_000,
}
#: The model connects at once. With Kafka's 10 to 30 s, one attempt at a silent address would outlast all timeouts.
SHORT_CONNECTS = {"socket.connection.setup.timeout.ms": "1000", "socket.connection.setup.timeout.max.ms": "3000"}
_REBALANCE_PROTOCOLS = "group.coordinator.rebalance.protocols"
_IDLE_INTERVAL, _IDLE_FETCH_MS = "metadata.max.idle.interval.ms", 500
#: The settings that decide how soon a client gives up a request, repeats it, and learns of a change.
_CLIENT_TIMES = (
    *("request.timeout.ms", "delivery.timeout.ms", "default.api.timeout.ms", "max.block.ms"),
    *("retry.backoff.ms", "retry.backoff.max.ms", "metadata.max.age.ms"),
)
#: A ZooKeeper server keeps these to itself. It makes any other setting a property of the whole JVM.
_OF_ONE_ZOOKEEPER = ("tickTime", "initLimit", "syncLimit", "minSessionTimeout", "maxSessionTimeout")


@dataclass(frozen=True)
class VirtualSetup:
    """All settings have Kafka's names and units. Reading one raises InputError if the spec's contradict each other."""

    spec: RunSpec

    @property
    def kafka(self) -> WholeKafka:
        """The release, and how the spec was generated."""
        assert self.spec.whole_kafka is not None
        return self.spec.whole_kafka

    @cached_property
    def config(self) -> EffectiveConfig:
        """The settings that the model has too."""
        return config_of(self.spec)

    def servers(self, node: int | None = None) -> dict[str, str]:
        """Return the settings of one server, or those that all share. They lack its id, addresses and folders."""
        spec, given = self.spec, given_settings(self.spec, node)
        usual = NEEDED if has_own_files(spec) else FEW_THREADS | NEEDED
        if self.has_store:
            timeout = {"request.timeout.ms": str(self.config.kafka.request_timeout_us // 1_000)}
            usual = usual | store_settings(self.config, self._connects | timeout)
        if spec.profile == AS_CONFIGURED:
            return usual | given
        of_model = known(spec.properties, OF_STORAGE) | known(given, server_fields())
        of_profile = _with_busy_quorum(server_settings(_with_properties(spec, of_model)))
        if self._has_share_groups:
            assert spec.release is not None
            of_profile |= share_settings(self.config, spec.release.name)
        if spec.profile == SHORTENED:
            of_profile = {name: text for name, text in of_profile.items() if name.endswith(TIME_UNITS)}
        if spec.has_program and _REBALANCE_PROTOCOLS not in given:
            of_profile.pop(_REBALANCE_PROTOCOLS, None)  # the model's value lacks Streams groups
        own = {name: text for name, text in given.items() if name not in of_profile or name not in of_model}
        # Clients have a setting of this name too, so the profile does not pass it on to the servers.
        requests = {"request.timeout.ms": str(self.config.kafka.request_timeout_us // 1_000)} if self._connects else {}
        return usual | self._connects | requests | of_profile | own

    @property
    def _connects(self) -> dict[str, str]:
        """The timeouts for setting up a connection, if the profile shortens the others."""
        return SHORT_CONNECTS if self.spec.profile in ("campaign", SHORTENED) else {}

    @property
    def has_store(self) -> bool:
        """Whether the brokers have tiered storage."""
        return self.config.kafka.remote_storage_enable

    @cached_property
    def _has_share_groups(self) -> bool:
        return uses_share_groups(self.spec)

    @property
    def replaced(self) -> dict[str, Reason]:
        """The settings of which the servers have another value than the user's cluster."""
        spec = self.spec
        replaced = replaced_in(spec, dict.fromkeys(NEEDED, Reason.SMALL_CLUSTER))
        is_users = has_own_files(spec) or spec.sources.get(_IDLE_INTERVAL, GENERATED) != GENERATED
        if is_users and self.servers().get(_IDLE_INTERVAL) not in (None, self.config.properties[_IDLE_INTERVAL]):
            replaced[_IDLE_INTERVAL] = Reason.TIMEOUTS
        return replaced

    @cached_property
    def properties(self) -> dict[str, str]:
        """The servers' settings for the checkers, with the defaults of those that the model has."""
        defaults = server_settings(self.spec)
        return defaults | known(self.spec.properties, OF_STORAGE) | self.servers()

    @cached_property
    def levels(self) -> dict[str, int]:
        """The feature levels of the format that differ from those of a new cluster."""
        return feature_levels(self.spec) if self.spec.mode == "kraft" else {}

    def has_old_group_coordinator(self, release: str) -> bool:
        """Whether its brokers run the group coordinator from before KIP-848, which is the default in Kafka 3."""
        servers = self.servers()
        is_new = not release.startswith("3.") or "consumer" in servers.get(_REBALANCE_PROTOCOLS, "")
        return servers.get("group.coordinator.new.enable", str(is_new)).lower() == "false"

    @property
    def zookeeper(self) -> dict[str, str]:
        """The settings of the ZooKeeper servers."""
        return known(self.config.zookeeper_properties, _OF_ONE_ZOOKEEPER) | self.shared_by_jvm

    @property
    def shared_by_jvm(self) -> dict[str, str]:
        """The user's settings of ZooKeeper that a later run in the same JVM would inherit, such as forceSync."""
        own = (
            name for name in self.spec.zookeeper_properties if not name.startswith(("fencepost.", *_OF_ONE_ZOOKEEPER))
        )
        settings = known(self.config.zookeeper_properties, set(own)) | dict(self.spec.further.zookeeper)
        return settings if self.spec.mode != "kraft" else {}

    @cached_property
    def producer(self) -> dict[str, str]:
        """The settings of the producers. Each operation has its own acks and transactional id."""
        return self._connects | _client_settings(self.config.producer) | dict(self.spec.further.producers)

    @property
    def checked_producer(self) -> dict[str, str]:
        """The producers' settings for the checkers: their times, and the model's others if the user has given any."""
        settings = known(self.producer, client_fields())
        return settings if given_producer_properties(self.spec) else known(settings, _CLIENT_TIMES)

    @property
    def checked_consumer(self) -> dict[str, str]:
        """The consumers' settings for the checkers."""
        return known(self.consumer, (*SUPPORTED, *_CLIENT_TIMES, "auto.offset.reset"))

    @cached_property
    def consumer(self) -> dict[str, str]:
        """The settings of the consumers."""
        spec = self.spec
        settings = {"max.partition.fetch.bytes": str(FETCH_BYTES)} | _client_settings(self.config.client)
        return self._connects | settings | dict(spec.further.consumers)

    @property
    def limits_us(self) -> dict[RecoveryPart, int]:
        """The longest time for each part of a recovery: the model's, with the delays that only Java's code has.

        Its network client waits for a silent address until the connection's setup times out, and backs off before it
        connects again. A follower's fetch waits for request.timeout.ms, and not for replica.socket.timeout.ms.
        """
        limits_us = recovery_us(self.spec.mode, self.config)

        def longest_us(settings: Mapping[str, str]) -> int:
            request_ms, setup_ms, backoff_ms = (int(settings.get(name, usual)) for name, usual in _NETWORK_MS.items())
            return (max(request_ms, setup_ms * 6 // 5) + backoff_ms) * 1_000  # The setup's timeout has 20 % jitter.

        limits_us["connections"] = max(limits_us["connections"], longest_us(self.servers()))
        limits_us["clients"] = max(map(longest_us, (self.consumer, self.producer)))
        return limits_us

    @property
    def time_limits(self) -> TimeLimits:
        """The deadlines that the checkers will derive from these settings."""
        header = Header(target="kafka", virtual_time=True, recovery_us=self.limits_us, properties=self.properties)
        return TimeLimits(header.updated(Header(consumer_properties=self.checked_consumer)))

    @property
    def recovery_us(self) -> int:
        """The time within which all clients must be served after the faults. A rebalance waits for a slow member."""
        config, margin_us = self.config, _RECOVERY_MARGIN_US
        clients_us = config.producer.delivery_timeout_us + config.client.max_poll_interval_us
        if self.kafka.has_generated_faults:  # a stuck seed would otherwise cost as much as several others
            servers_us = recovery_period_us(self.spec.mode, config)
            if self.spec.mode == "migration":
                servers_us += steps_us(self.spec.shape, config)
            if any(fault.new_address for fault in self.spec.schedule):
                servers_us += _OLD_ADDRESS_US
            # The rules require the servers to recover within the first half of the recovery period.
            margin_us = min(margin_us, max(servers_us, 2 * servers_us - clients_us))
        if self._has_share_groups:  # for both drains
            margin_us += PERSISTER_US + config.kafka.group_share_session_timeout_us + config.kafka.group_share_lock_us
        if self.kafka.upgrade_to is not None:
            margin_us += steps_us(self.spec.shape, config)
        return margin_us + clients_us


def _with_properties(spec: RunSpec, properties: Mapping[str, str]) -> RunSpec:
    assert spec.release is not None
    return replace(spec, properties=dict(properties)).with_release(spec.release.name)


def _client_settings(config: ClientConfig) -> dict[str, str]:
    settings = {
        name: _text(getattr(config, client_field.name), client_field.metadata["unit"])
        for name, client_field in client_fields().items()
    }
    return {
        name: text for name, text in settings.items() if text and not name.startswith(("fencepost.", "transactional."))
    }


def _text(value: object, unit: str) -> str:
    if unit == "ms" and isinstance(value, int):
        return str(value // 1_000)
    return str(value).lower() if unit == "flag" else str(value)


def _with_busy_quorum(servers: Mapping[str, str]) -> dict[str, str]:
    """Return the servers' settings, with enough no-op records for their timeouts.

    The leader of the quorum holds an idle fetch for 500 ms, whatever the settings. With shorter timeouts, its followers
    would keep deposing it.
    """
    timeout_ms = min(int(servers[f"controller.quorum.{name}.timeout.ms"]) for name in ("fetch", "request"))
    if timeout_ms > _IDLE_FETCH_MS * 5 // 4:
        return dict(servers)
    return {**servers, _IDLE_INTERVAL: str(min(int(servers[_IDLE_INTERVAL]) or timeout_ms, timeout_ms // 2))}
