"""Hypothesis strategies for property tests of the simulated cluster: its size, its settings, and whole runs.

A `Shape` has the numbers of nodes and clients. A `RunSpec` is the whole input of one simulated run. Settings that it
does not give come from its profile; the default one, `campaign`, has shorter timeouts than Kafka.
"""

from collections.abc import Sequence
from dataclasses import replace

from hypothesis import assume
from hypothesis import strategies as st

from fencepost.harness.judging.run import injects_no_fault
from fencepost.harness.property.defaults import DURATION, SHAPE, TOPICS
from fencepost.harness.property.strategies.clusters import end_us
from fencepost.harness.property.strategies.faults import draw_schedule
from fencepost.harness.property.strategies.operations import framed, workloads
from fencepost.harness.property.untraced import untraced
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.modes import Mode
from fencepost.histories.text.durations import read_duration
from fencepost.model.configuration.shape import Shape

#: Kafka property -> the values to try. The first one is the campaign profile's value.
_VALUES = {
    "replica.lag.time.max.ms": ("3000", "1000"),
    "broker.session.timeout.ms": ("900", "2000"),
    "offsets.topic.num.partitions": ("3", "1"),
    "metadata.log.max.record.bytes.between.snapshots": ("19200", "1920"),
    "controller.quorum.election.timeout.ms": ("100", "300"),
    "auto.leader.rebalance.enable": ("true", "false"),
    "group.initial.rebalance.delay.ms": ("300", "0"),
}


@st.composite
def shapes(
    draw: st.DrawFn, mode: Mode = "kraft", max_brokers: int = 3, max_quorum: int = 3, max_clients: int = 3
) -> Shape:
    """Generate a cluster's size, up to these limits. The quorum or ensemble has 1, 3, 5 or 7 members."""
    quorum = draw(st.sampled_from([size for size in (1, 3, 5, 7) if size <= max_quorum]))
    brokers, clients = draw(st.integers(1, max_brokers)), draw(st.integers(1, max_clients))
    if mode == "zk":
        return Shape(brokers=brokers, clients=clients, zookeepers=quorum)
    # In combined mode each controller is also a broker, so there must be enough brokers.
    return Shape(quorum, brokers, clients, combined=brokers >= quorum and draw(st.booleans()))


@st.composite
def configurations(draw: st.DrawFn, brokers: int = SHAPE.brokers) -> dict[str, str]:
    """Generate a few broker properties for `RunSpec.properties`. The others keep the profile's values.

    None of them allows Kafka to lose acknowledged records.
    brokers: the number of brokers in the cluster.
    """
    chosen = draw(st.lists(st.sampled_from(sorted(_VALUES)), unique=True, max_size=3))
    properties = {name: draw(st.sampled_from(_VALUES[name])) for name in sorted(chosen)}
    if draw(st.booleans()):
        factor = draw(st.integers(1, brokers))
        properties["default.replication.factor"] = properties["offsets.topic.replication.factor"] = str(factor)
        properties["min.insync.replicas"] = str(draw(st.integers(1, factor)))
    return properties


@st.composite
def specs(
    draw: st.DrawFn,
    mode: Mode = "kraft",
    duration: str | None = None,
    topics: Sequence[str] = TOPICS,
    bugs: Sequence[str] = (),
) -> RunSpec:
    """Generate a complete spec for `fencepost.run`, with a small cluster of any shape and configuration.

    A spec whose faults would all be skipped is rejected, because its verdict would be `unknown`.
    duration: the run's fault period; by default it lasts until the faults have ended.
    bugs: the known bugs to enable.
    """
    shape = draw(shapes(mode))
    spec = RunSpec(
        seed=draw(st.integers(0, 1_000)),
        mode=mode,
        shape=shape,
        duration_us=read_duration(duration or DURATION),
        properties=draw(configurations(shape.brokers)),
        bugs=tuple(bugs),
    )
    faults = draw_schedule(draw, spec, topics)
    if duration is None:
        spec = replace(spec, duration_us=max(spec.duration_us, end_us(faults)))
    schedule = [fault.to_data() for fault in faults]
    # `framed` adds the creation of the topics before the operations, and final writes and reads after them. It takes
    # their times from the spec, which is therefore built twice.
    operations = framed(draw(workloads(shape.clients, shape.brokers, duration or DURATION, topics)), spec, topics)
    spec = RunSpec(
        spec.seed,
        mode,
        shape=shape,
        duration_us=spec.duration_us,
        properties=spec.properties,
        bugs=spec.bugs,
        faults=schedule,
        workload=operations,
    )
    # This simulates the run up to its first fault. Hypothesis' line tracing would make that much slower.
    with untraced():
        is_idle = bool(schedule) and injects_no_fault(spec)
    assume(not is_idle)
    return spec
