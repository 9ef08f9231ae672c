"""The steps that a simulation gives a real run, and how the real run is compared with them. No server starts."""

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from written.real_history import ClientHistory

from fencepost.harness.cli.commands.real.written import written_schedule
from fencepost.harness.engines.servers.pace import Pace
from fencepost.harness.engines.servers.real_spec import RealRunSpec
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.real_time.kafka.written.cluster_state import Aspect, Fact, MetadataFacts, is_in_vain
from fencepost.harness.tools.real_time.kafka.written.controllers import ControllerIds
from fencepost.harness.tools.real_time.kafka.written.rehearsal import (
    CreateInternal,
    ElectPreferred,
    Ending,
    Finish,
    Invoke,
    Rehearsal,
    Resume,
    rehearse,
)
from fencepost.histories.workload import Op
from fencepost.model.configuration.shape import Shape

MARKER = Path(__file__).with_name("schedules") / "leaderless-marker.json"
LEADERS = Fact(Aspect.LEADERS, "payments-0")


def spec_of(given: Path, release: str = "4.2.0", **options: Any) -> RunSpec:
    schedule = written_schedule(given)
    assert schedule is not None
    spec, _ = schedule.spec(SimulationOptions(schedule=given, controllers=1, **options))
    return schedule.on_release(spec, release)


@pytest.fixture(scope="module")
def marker() -> Rehearsal:
    return rehearse(spec_of(MARKER))


def test_the_steps_are_what_the_simulation_has_done(marker: Rehearsal) -> None:
    assert (marker.objections, marker.broken_rules) == ([], [])
    assert [str(step) for step in marker.steps if not isinstance(step, ElectPreferred)] == [
        "the create-topic of client 0",
        "the create-topic of client 0",
        "the creation of __transaction_state",
        "the init-transactions of client 1",
        "the txn of client 1",
        "the fault shutdown",
        "the end of a pause of client 1",
        "the end of the fault shutdown",
        "the txn of client 1",
        "the end of all faults",
        "the final reads",
    ]
    assert all(step.outcome.ending is Ending.SUCCEEDED for step in marker.steps if isinstance(step, Invoke))


def test_a_step_has_the_placement_and_the_state_of_the_simulation(marker: Rehearsal) -> None:
    ((broker,),) = marker.steps[1].placement
    (internal,) = [step for step in marker.steps if isinstance(step, CreateInternal)]
    assert sorted(internal.placement[0]) == [1, 2, 3]
    (resume,) = [step for step in marker.steps if isinstance(step, Resume)]
    assert resume.needs[LEADERS] == (broker, -1)
    assert resume.needs[Fact(Aspect.RUNNING, broker)] is False
    assert resume.needs[Fact(Aspect.PAUSES, 1)] == 1
    assert any(isinstance(step, ElectPreferred) for step in marker.steps)


def test_a_bug_is_switched_off_unless_the_release_has_it() -> None:
    fixed = spec_of(Path("KAFKA-6119"), "4.4.0")
    assert (fixed.bugs, rehearse(fixed).broken_rules) == ((), [])
    assert "TxnAtomicity" in rehearse(spec_of(MARKER, "4.4.0")).broken_rules


@pytest.mark.parametrize(("kept", "is_gap"), [("ab", True), ("b", False)])
def test_a_rule_that_only_the_simulation_breaks_is_a_gap(kept: str, is_gap: bool) -> None:
    history = ClientHistory(simulated_violations=["NoAckedRecordLost"])
    history.produce("a", 0)
    history.produce("b", 1)
    history.final(*kept)
    result = history.results()["run"]
    assert (result.verdict == "unknown") == is_gap
    assert any("which real servers do not show" in str(note) for note in result.notes) == is_gap


@pytest.mark.parametrize(("kept", "is_gap"), [("ab", True), ("b", False)])
def test_an_expected_failure_is_a_gap_only_without_violations(kept: str, is_gap: bool) -> None:
    history = ClientHistory(expects_failure=True)
    history.produce("a", 0)
    history.produce("b", 1)
    history.final(*kept)
    assert (history.results()["run"].verdict == "unknown") == is_gap


def test_a_simulation_without_a_verdict_is_an_objection(tmp_path: Path) -> None:
    write = {"at": "1s", "client": 0, "f": "produce", "topic": "missing", "partition": 0}
    schedule = {"duration": "2s", "faults": [], "workload": [write | {"count": 1, "acks": -1, "idempotent": False}]}
    (path := tmp_path / "schedule.json").write_text(json.dumps(schedule))
    (objection,) = rehearse(spec_of(path)).objections
    assert objection.startswith("the simulation of this release is UNKNOWN: ")


def test_all_times_are_stretched_alike() -> None:
    pace = Pace(spec_of(MARKER, broker_property=("transaction.version=1",)))
    settings = pace.server_settings()
    assert (settings["broker.session.timeout.ms"], settings["transaction.state.log.num.partitions"]) == ("3600", "1")
    assert settings["log.flush.scheduler.interval.ms"] == str(2**63 - 1)
    assert not [name for name in settings if name.startswith("fencepost.")]
    assert pace.config().producer.transaction_timeout_us == 24_000_000
    assert pace.features() == {"transaction.version": 1}
    creation = Op("create-topic", configs={"retention.ms": "200", "retention.bytes": "200", "segment.ms": "-1"})
    assert pace.operation(creation).configs == {"retention.ms": "800", "retention.bytes": "200", "segment.ms": "-1"}


@pytest.mark.parametrize(("release", "ending"), [("3.9.1", ".RangeAssignor"), ("4.4.0", "uniform,range")])
def test_assignors_are_named_as_the_release_takes_them(release: str, ending: str) -> None:
    assert Pace(RunSpec(seed=1).with_release(release)).server_settings()["group.consumer.assignors"].endswith(ending)


def test_kafkas_own_timeouts_are_not_stretched() -> None:
    assert Pace(RunSpec(seed=1, profile="kafka-defaults").with_release("4.4.0")).factor == 1


def test_a_re_created_topic_has_facts_of_its_own() -> None:
    metadata = MetadataFacts()
    for topic_id, leader in (("old", 1), ("new", 2)):
        metadata.take("TopicRecord", {"name": "payments", "topic_id": topic_id})
        placed = {"topic_id": topic_id, "partition": 0, "leader": leader, "isr": [2, 1], "replicas": [leader, 3]}
        metadata.take("PartitionRecord", placed)
        if topic_id == "old":
            metadata.take("RemoveTopicRecord", {"topic_id": topic_id})
    assert (metadata.facts[LEADERS], metadata.facts[Fact(Aspect.LIVES, "payments")]) == ((2,), 3)


@pytest.mark.parametrize(
    ("real", "is_over"), [((1,), False), ((1, 2), False), ((1, 3), False), ((1, 3, 1), True), ((1, 2, 1, 3), True)]
)
def test_a_wait_ends_once_the_leaders_cannot_become_those_of_the_simulation(real: tuple[int], is_over: bool) -> None:
    assert is_in_vain(LEADERS, real, (1, 2, 1)) == is_over


def test_a_controller_keeps_its_real_node_once_a_fault_has_hit_it() -> None:
    ids = ControllerIds(Shape())
    assert ids.match(101, 103)
    assert [ids.real(node) for node in (101, 102, 103, 1)] == [103, 102, 101, 1]
    ids.fix([101])
    assert not ids.match(102, 103)
    assert not ControllerIds(Shape(combined=True)).match(1, 2)


@pytest.mark.parametrize(
    ("leaders", "gaps"),
    [
        ((1,), []),
        (
            (1, -1, 1),
            [
                "the real run left the simulation's path: before the final reads at 0.000 s, it differed in the "
                "leaders of payments-0: 1 then none then 1, but 1 in the simulation"
            ],
        ),
    ],
)
def test_a_detour_of_the_real_cluster_is_a_gap(leaders: tuple[int, ...], gaps: list[str]) -> None:
    pytest.importorskip("confluent_kafka")
    from fencepost.harness.tools.real_time.kafka.written.conductor import Conductor

    cluster: Any = SimpleNamespace(
        client_ids=(),
        controllers=(),
        gaps=[],
        clock=SimpleNamespace(now_us=0),
        recorder=SimpleNamespace(events=[]),
        connector=SimpleNamespace(patient=lambda: None),
        facts=lambda: {LEADERS: leaders},
    )
    written = spec_of(MARKER)
    spec = RealRunSpec("kafka", "kraft", "", 1, 1, [], written=written)
    conductor = Conductor(cluster, spec, Rehearsal([Finish(needs={LEADERS: (1,)})], []), Pace(written))
    conductor.start()
    assert conductor.happens(lambda: conductor.taken, 10)
    assert cluster.gaps == gaps
    assert conductor.stop(10) == ["client 0 failed: StepFailed: the run has ended before its final reads"]
