"""Makes whole Kafka's runs cheaper, by letting idle nodes poll nearly as seldom as with Kafka's defaults.

Only failure detection needs short times. With a tenth of Kafka's waits and backoffs, idle nodes poll ten times as
often, and that is most of the cost of a run. Some seeds keep the fast polls, because they make other races likely.
"""

from collections.abc import Mapping
from dataclasses import replace
from enum import Flag, auto

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import theme_in
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.effective import SHORTENED_BY
from fencepost.model.configuration.known import client_fields
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.generators.themes import Theme


class Polls(Flag):
    """Who polls: the voters and observers of the metadata log, the followers of partitions, or the clients."""

    QUORUM = auto()
    REPLICAS = auto()
    CLIENTS = auto()


#: One of this many seeds keeps all its fast polls.
_FAST_ONE_IN = 12
#: By theme, the polls that must stay fast, because its scripted steps are short.
_FAST_IN_THEME = {
    Theme.CONTROLLER: Polls.QUORUM | Polls.REPLICAS,
    Theme.LEADER: Polls.REPLICAS,
    Theme.BROKER: Polls.REPLICAS,
    Theme.PRODUCER: Polls.CLIENTS,
    Theme.CONSUMER: Polls.CLIENTS,
}
#: The least values in milliseconds. The quorum's leader holds an idle fetch for 500 ms, so shorter timeouts would need
#: a stream of no-op records. Faults outlast a fetch timeout only if a session is twice as long (see `FaultTiming`).
_OF_QUORUM = {
    "controller.quorum.fetch.timeout.ms": 700,
    "controller.quorum.request.timeout.ms": 700,
    "controller.quorum.retry.backoff.ms": 20,
    "metadata.max.idle.interval.ms": 500,
    "broker.session.timeout.ms": 1_400,
    "broker.heartbeat.interval.ms": 300,
    "initial.broker.registration.timeout.ms": 3_000,
}
_REPLICA_WAIT, _REPLICA_WAIT_MS = "replica.fetch.wait.max.ms", 500
#: A consumer's threads wake after each backoff, even if nothing has failed.
_OF_PRODUCERS = {"retry.backoff.ms": 100, "retry.backoff.max.ms": 300}
_OF_CONSUMERS = {**_OF_PRODUCERS, "fetch.max.wait.ms": 400, "metadata.max.age.ms": 3_000}


def with_slow_polls(chosen: RunSpec, given: RunSpec) -> RunSpec:
    """Return the cluster that a seed has chosen, with longer waits. The user's settings, in `given`, stay."""
    slow, config = _slow_polls(given), config_of(chosen)
    servers: dict[str, str] = {}
    if Polls.QUORUM in slow and given.mode == "kraft" and given.properties.keys().isdisjoint(_OF_QUORUM):
        servers |= _raised(_OF_QUORUM, config.properties)
    if Polls.REPLICAS in slow and _REPLICA_WAIT not in given.properties:
        timeout_us = min(config.kafka.replica_lag_time_max_us, config.kafka.replica_socket_timeout_us)
        servers |= _raised({_REPLICA_WAIT: min(_REPLICA_WAIT_MS, timeout_us // 2_000)}, config.properties)
    producers, consumers = {}, {}
    if Polls.CLIENTS in slow and not given.producer_properties:
        producers = _raised_for_clients(_OF_PRODUCERS, config.producer)
    if Polls.CLIENTS in slow and not given.consumer_properties:
        consumers = _raised_for_clients(_OF_CONSUMERS, config.client)
    return replace(
        chosen,
        properties=chosen.properties | servers,
        producer_properties=chosen.producer_properties | producers,
        consumer_properties=chosen.consumer_properties | consumers,
        sources=chosen.sources | dict.fromkeys((*servers, *producers, *consumers), GENERATED),
    )


def _slow_polls(spec: RunSpec) -> Polls:
    if (theme := theme_in(spec)) is not None:
        return ~_FAST_IN_THEME.get(theme, Polls(0))
    return Polls(0) if Stream(spec.seed, "polls").chance(1, _FAST_ONE_IN) else ~Polls(0)


def _raised(floors_ms: Mapping[str, int], values: Mapping[str, str]) -> dict[str, str]:
    return {name: str(floor_ms) for name, floor_ms in floors_ms.items() if float(values[name]) < floor_ms}


def _raised_for_clients(floors_ms: Mapping[str, int], config: ClientConfig) -> dict[str, str]:
    """A spec has the times of clients in Kafka's scale, because the profile shortens them."""
    values = {name: str(getattr(config, client_fields()[name].name) / 1_000) for name in floors_ms}
    return {name: str(int(text) * SHORTENED_BY) for name, text in _raised(floors_ms, values).items()}
