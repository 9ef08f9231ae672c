"""The upgrade of whole Kafka, and its share groups. Each repeats in a fresh JVM."""

import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from suite.command_line import in_process
from suite.prerequisites import providing
from written.partition_history import PartitionHistory

from fencepost.harness.engines.choice import engine_of
from fencepost.harness.engines.kafka import jvms
from fencepost.harness.engines.kafka.generation import completed
from fencepost.harness.engines.kafka.upgrade import raised_levels, uncommitted_levels
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.abilities import NOT_IN_UPGRADES
from fencepost.harness.spec.run_spec import SHARE, RunSpec
from fencepost.harness.spec.schedules.flaw_steps import flaw_schedule
from fencepost.harness.spec.whole_kafka import Inspection, WholeKafka
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK

UPGRADE = WholeKafka("3.9.1", upgrade_to="4.4.0", rate=0)
SHORT = RunSpec(1, duration_us=4_000_000, faults=[])


@pytest.fixture(autouse=True)
def _no_kept_jvm() -> Iterator[None]:
    yield
    jvms.close_kept_jvm()


def repeated(spec: RunSpec) -> RunResult:
    """Return the result of a run, which must be the same in a fresh JVM."""
    assert spec.whole_kafka is not None
    for release in filter(None, (spec.whole_kafka.release, spec.whole_kafka.upgrade_to)):
        with providing("kafka"):
            kafka_artifacts(release)
    result = engine_of(spec).begin(spec).concluded()
    assert list(engine_of(spec).repeat(spec).events) == list(result.events)
    return result


def test_only_the_levels_rise_that_the_new_release_has_raised() -> None:
    assert next(iter(raised_levels("3.9.1", "4.0.0", {}).items())) == ("metadata.version", 25)
    assert raised_levels("4.0.0", "4.1.0", {}) == {"metadata.version": 27, "eligible.leader.replicas.version": 1}
    assert raised_levels("3.9.0", "3.9.1", {}) == {}


def test_a_level_rises_from_that_of_the_format() -> None:
    formatted = {"transaction.version": 1, "eligible.leader.replicas.version": 1}
    assert raised_levels("4.0.0", "4.1.0", formatted) == {"metadata.version": 27, "transaction.version": 2}


@pytest.mark.parametrize(("committed", "gaps"), [([21, 25], 0), ([21], 1), ([25, 21], 1), ([], 1)])
def test_a_confirmed_level_must_be_in_the_committed_metadata(committed: list[int], gaps: int) -> None:
    history = PartitionHistory()
    for level in committed:
        history.commit(("FeatureLevelRecord", {"name": "metadata.version", "level": level}))
    assert len(uncommitted_levels({"metadata.version": 25}, history.events)) == gaps


def test_a_stored_upgrade_keeps_its_target() -> None:
    assert WholeKafka.from_data(UPGRADE.to_data(), "spec.json") == UPGRADE


@pytest.mark.parametrize("seed", range(1, 5))
def test_no_generated_fault_keeps_the_operator_from_finishing(seed: int) -> None:
    spec = completed(RunSpec(seed, draws_cluster=True).on_whole_kafka(UPGRADE))
    assert not [fault for fault in spec.schedule if fault.remains or fault.kind in NOT_IN_UPGRADES]


@pytest.mark.needs("java")
@pytest.mark.conformance
def test_each_node_gets_the_new_release_and_then_the_levels_rise() -> None:
    result = repeated(SHORT.on_whole_kafka(replace(UPGRADE, inspection=Inspection(("AppInfoParser=INFO",)))))
    assert result.verdict == "valid"
    restarted = [event.node for event in result.events if isinstance(event, ev.UpgradeRestart)]
    assert restarted == [*result.header.controllers, *result.header.brokers]
    for node in restarted:
        log = result.logs[f"{node}.log"]
        assert log.index("Kafka version: 3.9.1") < log.index("Kafka version: 4.4.0")
    raised = [event.key for event in result.events if isinstance(event, ev.UpdateFeature) and event.type == OK]
    assert raised == list(raised_levels("3.9.1", "4.4.0", {}))


@pytest.mark.needs("java")
@pytest.mark.conformance
def test_share_groups_are_served_and_drained() -> None:
    result = repeated(replace(SHORT, workload_kind=SHARE).on_whole_kafka(WholeKafka("4.4.0", rate=0)))
    assert result.verdict == "valid"
    assert any(isinstance(event, ev.ShareFetched) for event in result.events)
    assert {event.key for event in result.events if isinstance(event, ev.SharePoll) and event.final} == {
        "workers",
        "auditors",
    }


@pytest.mark.needs("java")
@pytest.mark.conformance
@pytest.mark.parametrize(
    ("crash", "flaws"), [("14200ms for 4s", {"ELR-ENABLED-OFFLINE"}), ("17500ms for 2400ms", set())]
)
def test_a_partition_that_is_offline_when_eligible_replicas_are_enabled_stays_so(
    crash: str, flaws: set[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    for release in ("3.9.1", "4.4.0"):
        with providing("kafka"):
            kafka_artifacts(release)
    schedule = flaw_schedule("ELR-ENABLED-OFFLINE")
    Path("schedule.json").write_text(schedule.replace("14200ms for 4s", crash))
    options = "--kafka-version 3.9.1 --upgrade-to 4.4.0 --seed 1 --schedule schedule.json --json"
    _, out, _ = in_process(monkeypatch, capsys)("run", "--real-kafka", *options.split())
    report = json.loads(out)
    named = {flaw["id"] for violation in report["violations"] for flaw in violation["flaws"]}
    assert (report["verdict"], named) == ("invalid" if flaws else "valid", flaws)
    assert "assumed for 3.9.1" not in out
