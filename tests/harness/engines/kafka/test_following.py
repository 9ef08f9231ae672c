"""How a run in virtual time follows a simulated failure. No server starts."""

import json
from ast import literal_eval
from collections.abc import Sequence
from dataclasses import replace
from io import StringIO

import pytest

from fencepost.checkers.core.findings import Violation
from fencepost.harness.engines.kafka.following import agreement, following, harm
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.java.kafka_code.choice import Build, KafkaCode
from fencepost.harness.results.report.regression_test import write_regression_test
from fencepost.harness.results.runs.on_real_brokers import (
    Failure,
    Simulated,
    checked_rules,
    release_for,
    simulated_failure,
)
from fencepost.harness.spec.obstacles.virtual_obstacles import virtual_obstacles
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.harness.spec.whole_kafka import Followed, WholeKafka
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INFO, OK
from fencepost.histories.workload import Op
from fencepost.nemesis.core.faults import Fault, Trigger

TORN = Failure(["TxnAtomicity"])


def simulated(spec: RunSpec, failure: Failure = TORN) -> Simulated:
    return simulated_failure(spec, "4.4.0", failure, None)


def followed_by(run: Simulated) -> tuple[Followed, list[Fault], Sequence[Op]]:
    spec = following(run, (), WholeKafka("4.4.0"))
    assert spec.followed is not None
    return spec.followed, list(spec.schedule), spec.operations


@pytest.fixture(scope="module")
def torn() -> Simulated:
    return simulated(bug_reproduction("KAFKA-20734").run)


@pytest.mark.parametrize(("request_f", "is_checked"), [("create-topic", True), ("txn", False)])
def test_only_some_acknowledged_metadata_writes_are_checked(torn: Simulated, request_f: str, is_checked: bool) -> None:
    answer = next(event for event in torn.events if (event.f, event.type) == (request_f, OK))
    violation = Violation("AcknowledgedMetadataWrite", "", (answer.index,), answer.time_us)
    assert checked_rules([violation], torn.events) == [violation.rule] * is_checked


def test_topics_get_the_replicas_of_the_simulation(torn: Simulated) -> None:
    followed, faults, operations = followed_by(torn)
    placed = {one.key: one.assignments for one in operations if one.f == "create-topic"}
    (stopped,) = (event.nodes for event in torn.events if event.f == "shutdown")
    assert (placed["payments"], sorted(placed["orders"][0])) == ([list(stopped)], [1, 2, 3])
    assert [(topic, len(replicas)) for _, topic, replicas in followed.internal_topics] == [("__transaction_state", 1)]
    assert (followed.controller, faults) == (101, list(torn.spec.schedule))


def test_a_controller_is_named_by_its_role_after_a_failover() -> None:
    kill = Fault("kill", at="1s", duration="2s", target="active-controller")
    pauses = [Fault("pause", at="4s", duration="10ms", target=f"node {node}") for node in (101, 102, 103)]
    spec = RunSpec(1, duration_us=5_000_000, workload=[]).with_schedule([kill, *pauses])
    run = simulated(spec)
    first, second = (event.node for event in run.events if isinstance(event, ev.ControllerClaimed))
    followed, (killed, *paused), _ = followed_by(run)
    by_node = dict(zip((101, 102, 103), (fault.target for fault in paused), strict=True))
    assert followed.controller == first
    assert by_node.pop(first) == {"role": "struck", "name": killed.name}
    assert by_node.pop(second) == {"role": "active-controller"}
    assert list(by_node.values()) == [{"role": "standby-controller", "but": killed.name}]


def test_the_pinned_faults_have_the_nodes_and_times_of_the_simulation(torn: Simulated) -> None:
    at_append = Fault("pause", at_point=Trigger("broker.appended", from_us=2_000_000), duration="10ms", target="here")
    held = Fault("hold-message", at_point=Trigger("sent:EndTxnRequest"), duration="10ms")
    run = simulated(torn.spec.with_schedule([*torn.spec.schedule, at_append, held]))
    followed, faults, _ = followed_by(run)
    hits = {event.fault: event for event in run.events if isinstance(event, ev.Injected)}
    assert (faults, followed.pinned[2].at_point) == (list(run.spec.schedule), held.at_point)
    for position, fault in enumerate(followed.pinned[:2]):
        hit = hits[position]
        assert (fault.at_us, fault.at_point, fault.target) == (hit.time_us, None, {"role": "node", "id": hit.nodes[0]})


@pytest.mark.parametrize("from_us", [0, 500_000])
def test_a_run_is_timed_from_the_start_if_a_fault_has_hit_that(torn: Simulated, from_us: int) -> None:
    fault = Fault("pause", at_point=Trigger("raft.leader-appended", from_us=from_us), duration="10ms", target="here")
    followed = followed_by(simulated(replace(torn.spec, seed=7).with_schedule([fault])))[0]
    assert (followed.hits_start, followed.seed) == (from_us == 0, 7)


def test_a_creation_waits_as_long_as_a_fault_has_delayed_it(torn: Simulated) -> None:
    pause = Fault("pause", at="550ms", duration="600ms", target="active-controller")
    operations = followed_by(simulated(torn.spec.with_schedule([pause])))[2]
    orders_us, payments_us, next_us = (one.at_us for one in operations[:3])
    assert (orders_us, next_us) == (500_000, payments_us)
    assert 1_100_000 < payments_us < 1_300_000


def test_a_consumer_has_the_shortened_times_of_the_simulation(torn: Simulated) -> None:
    spec = replace(torn.spec, consumer_properties={"max.poll.interval.ms": "10000", "max.poll.records": "7"})
    consumer = VirtualSetup(spec.on_whole_kafka("4.4.0")).consumer
    assert (consumer["max.poll.interval.ms"], consumer["max.poll.records"]) == ("1000", "7")


def test_agreement_names_the_first_write_with_another_outcome(torn: Simulated) -> None:
    followed, shape = followed_by(torn)[0], torn.spec.shape
    assert agreement(followed, torn.events, shape) == (6, "on the outcomes of the simulation's 6 steps")
    changed = [event._replace(type=INFO) if (event.f, event.type) == ("txn", OK) else event for event in torn.events]
    steps, words = agreement(followed, changed, shape)
    assert (steps, words.partition(" s, ")[2]) == (4, "client 0's txn of app succeeded there, but failed here")


@pytest.mark.parametrize(
    ("broken", "words"),
    [
        ("OnlyExpiredPrefixDeleted", "the same as in the simulation"),
        ("NoAckedRecordLost", "the same, by another rule"),
        ("NoUnexplainedExit", "another one"),
    ],
)
def test_the_harm_is_the_same_if_it_refutes_the_same_claim(broken: str, words: str) -> None:
    assert harm(Followed(["OnlyExpiredPrefixDeleted"], None, (), ()), [broken]).startswith(words)


def test_an_obstacle_is_left_out_only_if_the_failure_remains(torn: Simulated) -> None:
    credential = Op("alter-client", at_us=8_500_000, client=0, key="user:alice", name="SCRAM-SHA-256", value="salt")
    needless = torn.spec.with_operations([*torn.spec.operations, credential])
    smaller = simulated(needless)
    assert (smaller.left_out, virtual_obstacles(smaller.spec)) == (["a SCRAM credential"], [])
    at_point = Trigger("transaction.log-read", from_us=2_000_000, delay_us=300_000)
    needed = torn.spec.with_schedule([replace(torn.spec.schedule[0], at_us=None, at_point=at_point)])
    assert virtual_obstacles(simulated(needed).spec) == ["at_point transaction.log-read"]


def test_a_run_with_the_classes_of_a_release_is_followed_without_a_simulation(torn: Simulated) -> None:
    release = simulated(replace(torn.spec, kafka_code=KafkaCode(Build("4.4.0", ""), "4.4.0")))
    assert (release.spec.kafka_code, release.rules, release.events) == (None, TORN.rules, [])


def test_a_known_bug_runs_on_the_newest_release_that_has_it() -> None:
    assert release_for(RunSpec(1, bugs=("KAFKA-20734",))) == "4.4.0"
    assert release_for(RunSpec(1, bugs=("KAFKA-18106",))).startswith("3.9")
    assert release_for(RunSpec(1, "zk")) == "3.9.1"


def test_a_stored_run_and_a_converted_test_have_what_the_run_follows(torn: Simulated) -> None:
    spec = following(torn, (), WholeKafka("4.4.0"))
    assert spec_from_data(json.loads(json.dumps(spec.to_data())), "spec.json").followed == spec.followed
    write_regression_test(spec, source := StringIO())
    converted = spec_from_data(literal_eval(source.getvalue().partition("\nRUN = ")[2]), "test.py")
    assert (converted.whole_kafka, converted.operations) == (spec.whole_kafka, spec.operations)
