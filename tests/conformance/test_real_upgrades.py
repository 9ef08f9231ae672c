"""Upgrades and downgrades must end alike on real servers and on the model.

Both sides take the same steps. They are compared by the broker that blocks the last change of level, and by the nodes
that exit because their release lacks a level.
"""

import re
import time
from typing import NamedTuple

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")
pytest.importorskip("kazoo", reason="kazoo is not installed, so real ZooKeeper cannot be tested")

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from real_side.controller_proxy import ControllerProxy
from real_side.procedure import RealProcedure
from real_side.processes import Processes
from sequences.settings import jars_or_skip

from fencepost.harness.judging.run import run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.vocabulary import ClusterHealth, ProcedureEnded
from fencepost.model.configuration.features import METADATA_VERSION
from fencepost.model.configuration.releases import ELR_FEATURE
from fencepost.model.configuration.shape import Shape
from fencepost.model.procedures.steps import RELEASE, Action, NodeRole, Procedure, ProcedureStep

OLD, MIDDLE, NEW, TOPIC = "3.9.1", "4.0.0", "4.1.1", "orders"


class Ending(NamedTuple):
    """The defaults are those of a clean upgrade."""

    blocking_broker: int | None = None
    exited: tuple[int, ...] = ()


def on(release: str, *nodes: int) -> list[ProcedureStep]:
    return [ProcedureStep(Action.RESTART, (node,), {RELEASE: release}) for node in nodes]


UPGRADE = (*on(NEW, 101, 1), ProcedureStep(Action.UPGRADE_FEATURE, feature=METADATA_VERSION, level=27))
RETIRE = (ProcedureStep(Action.ADD, (2,), role=NodeRole.BROKER), ProcedureStep(Action.REMOVE, (2,)))
IMPATIENT = ProcedureStep(Action.RESTART, (1,), {RELEASE: OLD, "initial.broker.registration.timeout.ms": "20000"})
LOWER = ProcedureStep(Action.DOWNGRADE_FEATURE, feature=METADATA_VERSION, level=25)
#: name -> the first release, the steps and their ending
CASES = {
    "clean upgrade": (OLD, UPGRADE, Ending()),
    "downgrade before the level": (OLD, (*on(NEW, 101, 1), *on(OLD, 1, 101)), Ending()),
    "downgrade after the level": (OLD, (*UPGRADE, IMPATIENT, *on(OLD, 101)), Ending(exited=(1, 101))),
    "downgrade after the level was lowered": (MIDDLE, (*UPGRADE, LOWER, *on(MIDDLE, 101)), Ending(exited=(101,))),
    "stale registration": (OLD, (*RETIRE, *UPGRADE), Ending(blocking_broker=2)),
    "unregistered broker": (OLD, (*RETIRE, ProcedureStep(Action.UNREGISTER_BROKER, (2,)), *UPGRADE), Ending()),
}


def spec_of(name: str) -> RunSpec:
    release, steps, _ = CASES[name]
    shape = Shape(controllers=1, brokers=1)
    # As on the real servers, no snapshot is due during the steps.
    snapshots = {
        "metadata.log.max.record.bytes.between.snapshots": "20971520",
        "metadata.log.max.snapshot.interval.ms": "3600000",
    }
    spec = RunSpec(1, "kraft", shape=shape, faults=[], workload=[], procedure=Procedure(steps), properties=snapshots)
    return spec.with_release(release)


def broker_in(refusal: str | None) -> int | None:
    return int(re.findall(r"[Bb]roker (\d+)", refusal)[0]) if refusal else None


@pytest.mark.soak
@pytest.mark.parametrize("name", CASES)
def test_the_model_ends_so(name):
    result, expected = run(spec_of(name)), CASES[name][2]
    health = [event for event in result.events if isinstance(event, ClusterHealth)][-1]
    (end,) = (event for event in result.events if isinstance(event, ProcedureEnded))
    exited = tuple(sorted(int(node) for node, reason in health.unready.items() if "does not support" in reason))
    assert Ending(broker_in(end.obstacle), exited) == expected
    assert result.verdict == ("valid" if expected == Ending() else "invalid")


@pytest.mark.conformance
@pytest.mark.parametrize("name", CASES)
def test_real_servers_end_so(name):
    release, steps, expected = CASES[name]
    for version in (release, NEW):
        jars_or_skip(version)
    with Processes() as processes:
        real = RealProcedure(processes, spec_of(name), release)
        real.begin(TOPIC)
        for step in steps:
            real.take(step)
        exited = tuple(node for node in real.exited() if node != 2)
        assert Ending(broker_in(real.refusal), exited) == expected
        for node in exited:
            assert ("UNSUPPORTED_VERSION" if node == 1 else "feature level 27") in real.log(node)
        if expected == Ending():
            assert real.has_topic(TOPIC)


def acknowledged(address: str, topic: str) -> int:
    """Write one record with acks=all, and return 1 if it was acknowledged."""
    errors: list[object] = []
    producer = Producer({"bootstrap.servers": address, "acks": "all", "retries": 0, "log_level": 0})
    producer.produce(topic, b"record", partition=0, on_delivery=lambda error, _: errors.append(error))
    producer.flush(15)
    return errors.count(None)


@pytest.mark.conformance
@pytest.mark.parametrize(("minimum_of_brokers", "lost"), [("1", 1), ("2", 0)])
def test_enabling_eligible_leader_replicas_loses_a_record_if_it_raises_the_minimum(minimum_of_brokers, lost):
    """The controller's min.insync.replicas becomes the cluster's, and the leader, broker 2, does not learn of it."""
    jars_or_skip("4.4.0")
    shared = {
        "min.insync.replicas": minimum_of_brokers,
        "replica.lag.time.max.ms": "3000",
        "broker.session.timeout.ms": "30000",
        **dict.fromkeys(("controller.quorum.fetch.timeout.ms", "controller.quorum.request.timeout.ms"), "120000"),
    }
    files = {1: shared, 2: shared, 101: shared | {"min.insync.replicas": "2"}}
    spec = RunSpec(1, "kraft", shape=Shape(controllers=1, brokers=2), procedure=Procedure((), files))
    with Processes() as processes:
        real = RealProcedure(processes, spec, "4.4.0")
        with ControllerProxy(int(real.address(101).rpartition(":")[2])) as proxy:
            real.routes[2] = f"127.0.0.1:{proxy.port}"
            real.begin("spare")
            admin = real.admin()
            admin.create_topics([NewTopic(TOPIC, 1, replica_assignment=[[2, 1]])])[TOPIC].result(60)
            written = real.await_value(lambda: acknowledged(real.address(2), TOPIC))
            proxy.holds_metadata = True
            time.sleep(2)  # The last fetch returns.
            real.take(ProcedureStep(Action.UPGRADE_FEATURE, feature=ELR_FEATURE, level=1))
            assert not real.refusal
            processes.pause("1")
            time.sleep(7)  # The leader takes its follower out of the ISR.
            written += acknowledged(real.address(2), TOPIC)
            processes.kill("2")
            processes.resume("1")
            real.await_value(lambda: real.admin().list_topics(TOPIC, 10).topics[TOPIC].partitions[0].leader == 1)
            consumer = Consumer({"bootstrap.servers": real.address(1), "group.id": "unused", "log_level": 0})
            _, end_offset = consumer.get_watermark_offsets(TopicPartition(TOPIC, 0), 30)
            assert (written, end_offset) == (1 + lost, 1)
