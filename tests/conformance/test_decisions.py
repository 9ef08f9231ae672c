"""The simulated controller, as released, must decide as the classes of that release do."""

import os
import signal
from collections import Counter
from dataclasses import replace

import pytest
from comparisons.decisions import RELEASES, compared, execution_with, new_comparison, seed_of
from hypothesis import HealthCheck, settings
from hypothesis.stateful import run_state_machine_as_test
from sequences.decisions import KNOWN_FAULTS, DecisionSequence
from sequences.settings import LONG, few_or_all
from suite.command_line import spec_of
from suite.locations import ROOT

from fencepost.harness.java.kafka_code import jvm
from fencepost.harness.java.kafka_code.controller.comparison import Listed
from fencepost.harness.java.kafka_code.controller.decisions import KINDS, KafkaDecisions
from fencepost.harness.java.kafka_code.measurement import MeasuredJvm
from fencepost.harness.spec.as_released import as_released
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.harness.spec.schedules.schedule_file import examples, own_mode
from fencepost.histories.errors import InputError
from fencepost.histories.store import read_json
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.controller.decisions import DecisionSource, ModelDecisions
from fencepost.model.controller.topic_control import TopicControl

NEWEST = RELEASES[-1]
needs_java = pytest.mark.needs("java", "maven")


def assert_same(spec: RunSpec) -> Counter[str]:
    comparison = compared(spec)
    assert comparison.difference is None, str(comparison.difference)
    assert comparison.decisions
    return comparison.writing


def reproduction(bug_id: str, version: str) -> RunSpec:
    return as_released(bug_reproduction(bug_id).run_without_bug.with_release(version))


@needs_java
@pytest.mark.parametrize("seed", range(3))
def test_a_few_seeds_of_the_newest_release(seed: int) -> None:
    assert {"register", "heartbeat", "create-topic"} <= set(+assert_same(seed_of(NEWEST, seed)))


@pytest.mark.conformance
@needs_java
@pytest.mark.parametrize("seed", range(3, 103 if LONG else 13))
@pytest.mark.parametrize("version", RELEASES)
def test_seeds(version: str, seed: int) -> None:
    assert_same(seed_of(version, seed))


@pytest.mark.conformance
@needs_java
@pytest.mark.parametrize(
    "name", [name for name, path in examples().items() if own_mode(read_json(path)) in (None, "kraft")]
)
@pytest.mark.parametrize("version", RELEASES)
def test_scenarios(version: str, name: str) -> None:
    assert_same(spec_of("--schedule", name, "--kafka-version", version, "--as-released").spec)


@pytest.mark.conformance
@needs_java
@pytest.mark.parametrize("bug_id", [bug.bug_id for bug in all_bugs().values() if bug.mode == "kraft"])
def test_the_schedules_of_known_bugs(bug_id: str) -> None:
    assert_same(reproduction(bug_id, NEWEST))


@needs_java
@pytest.mark.parametrize(
    ("flaw", "version"),
    [
        *((flaw, NEWEST) for flaw in ("ELR-PARTITION-ZERO", "ELR-STALE-INDEX", "FAILED-DIRECTORY-ELECTED")),
        pytest.param("LAST-KNOWN-LEADER", "4.1.0", marks=pytest.mark.conformance),
    ],
)
def test_a_repair_that_kafka_lacks_is_noticed(flaw: str, version: str) -> None:
    spec = reproduction(flaw, version)
    assert_same(spec)
    assert compared(replace(spec, flaws=tuple(other for other in spec.flaws if other != flaw))).difference


@needs_java
@pytest.mark.parametrize("bug_id", ["KIP-903", "KIP-841", "KAFKA-16952", "KAFKA-18106"])
def test_a_planted_mistake_is_noticed(bug_id: str) -> None:
    assert compared(replace(reproduction(bug_id, NEWEST), bugs=(bug_id,))).difference


# --- sequences --------------------------------------------------------------------------------------------------------


@pytest.mark.conformance
@needs_java
@pytest.mark.parametrize("version", RELEASES)
def test_sequences(version: str) -> None:
    totals = Counter[str]()
    long = settings(few_or_all(40), stateful_step_count=200, suppress_health_check=list(HealthCheck))
    run_state_machine_as_test(lambda: DecisionSequence(version, totals), settings=long)
    assert set(KINDS) <= set(totals)


def started(totals: Counter[str] | None = None) -> DecisionSequence:
    sequence = DecisionSequence(NEWEST, Counter() if totals is None else totals)
    sequence.bootstrap(lacks_elr=False, has_directories=False, replicas=[1, 2], minimum="2")
    sequence.expire([2], is_unnoticed=False)
    return sequence


@needs_java
def test_a_fault_and_a_difference_after_a_snapshot_are_findings(monkeypatch: pytest.MonkeyPatch) -> None:
    sequence = started(totals := Counter[str]())
    sequence.set_minimum("orders", "1")
    sequence.delete_topic("orders")
    sequence.snapshot(stays_loaded=False)
    sequence.register(2, is_clean=False, is_retry=False)
    assert list(totals) == ["a fault by ELR-STALE-INDEX", "a difference after a snapshot by ELR-STALE-INDEX"]
    monkeypatch.delitem(KNOWN_FAULTS, "generateLeaderAndIsrUpdates")
    with pytest.raises(AssertionError, match=r"a new finding: .* handleBrokerShutdown"):
        sequence.register(2, is_clean=False, is_retry=False)


@needs_java
def test_a_leader_outside_its_isr_shuts_down_at_once() -> None:
    sequence = DecisionSequence(NEWEST, Counter())
    sequence.bootstrap(lacks_elr=False, has_directories=True, replicas=[2, 4], minimum="2")
    sequence.allow_unclean_elections("", "true")
    sequence.reassign(0, [4, 1, 2])
    sequence.expire([1], is_unnoticed=False)
    sequence.expire([1, 2, 3, 4], is_unnoticed=False)
    sequence.reassign(0, [3])
    sequence.cancel(0)
    sequence.fail_directory(1, 0, stop=False)
    assert (1, ()) in [(one.leader, one.isr) for one in sequence._image.partitions.values()]
    sequence.heartbeat(1, epoch=0, lag=0, fence=False, stop=True, late=False)
    assert sequence._image.brokers[1].fenced


@needs_java
def test_a_failed_directory_does_not_count_for_a_removed_replica() -> None:
    sequence = DecisionSequence(NEWEST, Counter())
    sequence.bootstrap(lacks_elr=False, has_directories=True, replicas=[4, 2, 1], minimum="2")
    sequence.fail_directory(4, 1, stop=False)
    sequence.change_isr(1, [4])
    sequence.reassign(1, [2])
    sequence.unregister(2)
    sequence.reassign(1, [4])  # refused because of ELR-REMOVED-REPLICA
    assert (2,) in [one.replicas for one in sequence._image.partitions.values()]


@needs_java
def test_a_placement_that_kafka_could_not_choose_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(TopicControl, "_stripe", lambda *_: [(1, 2)])  # broker 2 is fenced, and others are not
    with pytest.raises(AssertionError, match="create-topic"):
        started().create_topic("payments", 1, [1, 2], is_placed=True, minimum=None)


# --- the bridge -------------------------------------------------------------------------------------------------------


@needs_java
def test_kafkas_classes_can_decide_alone_and_repeat_themselves() -> None:
    comparison = new_comparison(NEWEST)

    class ByKafka(DecisionSource):
        def decisions(self, model: ModelDecisions) -> KafkaDecisions:
            return KafkaDecisions(model, MeasuredJvm(comparison.jvm), comparison.release)

    spec = reproduction("ELR-PARTITION-ZERO", NEWEST)
    first, second = (list(execution_with(spec, {DecisionSource: ByKafka}).recorder.events) for _ in range(2))
    assert first == second
    assert any((event.f, event.type) == ("produce", "ok") for event in first)


@needs_java
@pytest.mark.parametrize(
    ("signal_number", "words"), [(signal.SIGKILL, "has ended"), (signal.SIGSTOP, "has not answered")]
)
def test_a_jvm_that_dies_or_hangs_is_an_error(monkeypatch: pytest.MonkeyPatch, signal_number: int, words: str) -> None:
    process = new_comparison(NEWEST).jvm.process
    os.kill(process.pid, signal_number)
    if signal_number == signal.SIGSTOP:
        monkeypatch.setattr(jvm, "ANSWER_TIMEOUT_S", 0.1)
    with pytest.raises(jvm.BridgeError, match=words):
        started()
    assert process.returncode is not None


@pytest.mark.conformance
@needs_java
def test_a_release_that_the_bridge_does_not_fit_gets_one_line() -> None:
    with pytest.raises(InputError, match=r"(?s)\Athe bridge does not compile with Kafka 3\.9\.1; .*\n.*: error: "):
        new_comparison("3.9.1")


@pytest.mark.parametrize("difference", Listed)
def test_the_manual_gives_the_reason_for_a_listed_difference(difference: Listed) -> None:
    assert f"\n| {difference} | " in (ROOT / "docs" / "development" / "conformance.md").read_text()
