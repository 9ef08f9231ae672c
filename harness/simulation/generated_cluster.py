"""What a seed draws of its cluster: a campaign is about many clusters, not about one.

Some failures need a time-out that is longer than another one, a partition with two replicas, or a feature that is off
by default. So each seed leaves most settings as they are, and gives a few of them another value that people use. That
is done only where the user says nothing of the cluster; what a known bug needs stays. What was drawn stands in the
run's spec like what is given, so a replay has it, and its source says `drawn from the seed`.
"""

from dataclasses import replace

from fencepost.harness.simulation.spec import RunSpec
from fencepost.model.bugs.catalogue import kafka_config_with
from fencepost.model.configuration.known import RELEASE_OF_MODE
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream

#: The source of a drawn setting.
GENERATED = "drawn from the seed"

#: What Kafka 4.1 does otherwise than 4.0 by default, of all that is modelled (KIP-966).
_OF_4_1 = "eligible.leader.replicas.enable"

#: Other values than the campaign's that lose nothing, in the order in which they are drawn: it must stay.
_SETTINGS: dict[str, tuple[str, ...]] = {
    "auto.leader.rebalance.enable": ("false",),
    "controller.socket.timeout.ms": ("500", "1000"),
    "default.replication.factor": ("2", "4"),
    "offsets.commit.timeout.ms": ("2000", "5000"),
    "replica.fetch.max.bytes": ("64", "256"),
    "replica.lag.time.max.ms": ("1000", "2000"),
    "replica.socket.timeout.ms": ("1000",),
}
_OF_MODE: dict[str, dict[str, tuple[str, ...]]] = {
    "kraft": {"broker.session.timeout.ms": ("2000",), _OF_4_1: ("true",)},
    "zk": {"zookeeper.session.timeout.ms": ("900", "3600"), "inter.broker.protocol.version": ("2.6",),
           "request.timeout.ms": ("500", "1000")},
    "migration": {"broker.session.timeout.ms": ("2000",), "zookeeper.session.timeout.ms": ("900", "3600")},
}
#: Waits that outlast others; one seed of three has one, drawn last. A commit outlasts a change of its coordinator, and
#: a client the broker that forwards its request; or idle replicas fetch as seldom as they may.
_WAITS: tuple[dict[str, str], ...] = (
    {"offsets.commit.timeout.ms": "5000"},
    {"controller.socket.timeout.ms": "1000"},
    {"replica.fetch.wait.max.ms": "1000", "replica.lag.time.max.ms": "2000"},
)
_BROKERS = ((3, 6), (4, 2), (5, 1), (6, 1))
#: How many brokers a seed may have, and how many replicas its topics.
BROKERS_WORDS, REPLICAS_WORDS = "3 to 6 brokers", "2 to 4 replicas"


def release_of(spec: RunSpec) -> str:
    """The release of Kafka that a run is about: that of its mode, unless its seed or a bug needs 4.1."""
    if _OF_4_1 in kafka_config_with(spec.bugs, spec.mode, {}):
        return "4.1"
    if spec.draws_cluster and spec.mode == "kraft":
        return "4.0 or 4.1"
    return "4.1" if spec.sources.get(_OF_4_1) == GENERATED else RELEASE_OF_MODE[spec.mode]


def with_generated_cluster(spec: RunSpec) -> RunSpec:
    """The spec with the cluster of its seed, if it leaves that to be drawn."""
    if not spec.draws_cluster or spec.faults is not None or spec.workload is not None:
        return spec
    if spec.shape.node_racks() or spec.assignments:
        return spec
    draws = Stream(spec.seed, "cluster")
    brokers, combined = draws.weighted(_BROKERS), draws.chance(1, 8)
    needed = kafka_config_with(spec.bugs, spec.mode, {})
    drawn = {}
    for name, values in {**_SETTINGS, **_OF_MODE[spec.mode]}.items():
        value = draws.choice(values)
        if draws.chance(1, 6) and name not in needed:
            drawn[name] = value
    waits = draws.choice(_WAITS)
    if draws.chance(1, 3) and not needed.keys() & waits.keys():
        drawn.update(waits)
    if int(drawn.get("default.replication.factor", 0)) > brokers:
        del drawn["default.replication.factor"]
    shape = Shape(brokers=brokers, clients=spec.shape.clients, combined=combined and spec.mode == "kraft")
    return replace(spec, shape=shape, properties=drawn, sources=dict.fromkeys(drawn, GENERATED))
