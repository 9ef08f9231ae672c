"""Vary the cluster from seed to seed, so that a campaign tests many clusters.

Some failures need one timeout to exceed another, a partition with two replicas, or a feature that is off by default. So
each seed keeps most settings and gives a few another realistic value. This happens only if the user does not describe
the cluster, and never to a setting that an enabled bug needs. The chosen values are stored in the spec, with the source
`GENERATED`, so a replay has them.
"""

from dataclasses import replace

from fencepost.harness.simulation.spec import RunSpec
from fencepost.model.bugs.catalogue import kafka_config_with
from fencepost.model.configuration.known import RELEASE_OF_MODE
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream

#: The source of a generated setting. It is stored in `spec.json`.
GENERATED = "drawn from the seed"
#: How output describes such settings. `GENERATED` cannot change, because specs store it.
GENERATED_WORDS = "chosen by the seed"

#: The only modelled setting whose default differs between Kafka 4.0 and 4.1 (KIP-966).
_ELR_SETTING = "eligible.leader.replicas.enable"

#: Alternative values that are safe. Changing their order changes the cluster of every seed.
_SETTINGS: dict[str, tuple[str, ...]] = {
    "auto.leader.rebalance.enable": ("false",),
    "controller.socket.timeout.ms": ("500", "1000"),
    "default.replication.factor": ("2", "4"),
    "offsets.commit.timeout.ms": ("2000", "5000"),
    "replica.fetch.max.bytes": ("64", "256"),
    "replica.lag.time.max.ms": ("1000", "2000"),
    "replica.socket.timeout.ms": ("1000",),
}
_SETTINGS_BY_MODE: dict[str, dict[str, tuple[str, ...]]] = {
    "kraft": {"broker.session.timeout.ms": ("2000",), _ELR_SETTING: ("true",)},
    "zk": {"zookeeper.session.timeout.ms": ("900", "3600"), "inter.broker.protocol.version": ("2.6",),
           "request.timeout.ms": ("500", "1000")},
    "migration": {"broker.session.timeout.ms": ("2000",), "zookeeper.session.timeout.ms": ("900", "3600")},
}
#: Settings that make one wait outlast another; a third of the seeds get one. An offset commit outlasts a change of
#: coordinator, a client outlasts the broker that forwards its request, or idle replicas fetch as rarely as allowed.
_WAITS: tuple[dict[str, str], ...] = (
    {"offsets.commit.timeout.ms": "5000"},
    {"controller.socket.timeout.ms": "1000"},
    {"replica.fetch.wait.max.ms": "1000", "replica.lag.time.max.ms": "2000"},
)
_BROKERS = ((3, 6), (4, 2), (5, 1), (6, 1))
#: The ranges of brokers and replicas, for the terminal output.
BROKERS_WORDS, REPLICAS_WORDS = "3 to 6 brokers", "2 to 4 replicas"


def release_of(spec: RunSpec) -> str:
    """Return the Kafka release that the run models: that of its mode, or 4.1 if its seed or a bug needs that."""
    if _ELR_SETTING in kafka_config_with(spec.bugs, spec.mode, {}):
        return "4.1"
    if spec.draws_cluster and spec.mode == "kraft":
        return "4.0 or 4.1"
    return "4.1" if spec.sources.get(_ELR_SETTING) == GENERATED else RELEASE_OF_MODE[spec.mode]


def with_generated_cluster(spec: RunSpec) -> RunSpec:
    """Return the spec with the cluster of its seed, if `draws_cluster` is set and nothing else fixes the cluster."""
    if not spec.draws_cluster or spec.faults is not None or spec.workload is not None:
        return spec
    if spec.shape.node_racks() or spec.assignments:
        return spec
    rng = Stream(spec.seed, "cluster")
    brokers, combined = rng.weighted(_BROKERS), rng.chance(1, 8)
    needed = kafka_config_with(spec.bugs, spec.mode, {})
    generated = {}
    for name, values in {**_SETTINGS, **_SETTINGS_BY_MODE[spec.mode]}.items():
        value = rng.choice(values)
        if rng.chance(1, 6) and name not in needed:
            generated[name] = value
    waits = rng.choice(_WAITS)
    if rng.chance(1, 3) and not needed.keys() & waits.keys():
        generated.update(waits)
    if int(generated.get("default.replication.factor", 0)) > brokers:
        del generated["default.replication.factor"]
    shape = Shape(brokers=brokers, clients=spec.shape.clients, combined=combined and spec.mode == "kraft")
    return replace(spec, shape=shape, properties=generated, sources=dict.fromkeys(generated, GENERATED))
