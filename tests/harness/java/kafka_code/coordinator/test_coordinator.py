"""Runs in which Kafka's own classes are each broker's group coordinator."""

import json
import re
import runpy
from dataclasses import replace
from pathlib import Path

import pytest
from mistakes.kafka_patches import build
from suite.command_line import in_process
from suite.prerequisites import providing

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.java.kafka_code import jvm
from fencepost.harness.java.kafka_code.choice import Part
from fencepost.harness.java.kafka_code.coordinator.part import COORDINATOR_PART
from fencepost.harness.java.kafka_code.measurement import Measurement
from fencepost.harness.judging.run import run
from fencepost.harness.results.debugger.checkpoints import Checkpoints
from fencepost.harness.spec.contents import uses_share_groups
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.released import flaws_of

pytestmark = pytest.mark.needs("java", "maven")
RELEASES = "4.0.0", "4.1.1", "4.2.0", "4.3.0", "4.4.0"
#: The first two have no schedule, and the fix of the third is in the broker's partitions.
NOT_SHOWN = "KAFKA-19862", "KAFKA-20601", "KAFKA-20634"
FLAWS = {
    flaw.bug.bug_id: flaw.bug
    for release in RELEASES
    for flaw in flaws_of(release, "kraft")
    if flaw.bug.bug_id not in NOT_SHOWN and any(issubclass(one, COORDINATOR_PART.replaced) for one in flaw.bug.patches)
}
PATCH = "--kafka-code=classes", "--kafka-version=4.3.0"
ACCEPTING = "--accept=known", "--runs=1", "--jobs=1", "--no-shrink"
OF_GROUPS = {"package": "coordinator/group", "module": "group-coordinator"}


def with_coordinator(spec, release="4.3.0"):
    with providing("kafka"):
        kafka_artifacts(release)
    return spec.with_kafka_code(release, parts="coordinator")


def schedule_of(flaw):
    Path("flaw.json").write_text(json.dumps(bug_reproduction(flaw).run_without_bug.to_data()))
    return "--schedule=flaw.json"


@pytest.fixture
def fencepost(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    call = in_process(monkeypatch, capsys)

    def in_one_line(*arguments):
        code, out, error = call(*arguments)
        return code, " ".join((out + error).split())

    yield in_one_line
    for running in jvm._RUNNING.values():
        running.close()


@pytest.mark.parametrize(
    "release", [pytest.param(one, marks=() if one == "4.3.0" else pytest.mark.conformance) for one in RELEASES]
)
@pytest.mark.parametrize(("seed", "protocol"), [(1, "classic"), (2, "consumer")])
def test_a_seed_with_transactions_fails_only_by_known_flaws(release, seed, protocol):
    spec = RunSpec(
        seed, duration_us=5_000_000, workload_kind="transactions", consumer_properties={"group.protocol": protocol}
    )
    result = run(with_coordinator(spec, release))
    assert result.verdict != "unknown"
    assert all(result.controller_flaws.values())
    kinds = {event.f for event in result.events}
    assert {"offset-commit-accepted", "txn-offsets-accepted", "coordinator-loaded"} <= kinds
    assert ("group-assignment" if protocol == "classic" else "member-epoch-sent") in kinds


@pytest.mark.conformance
@pytest.mark.parametrize(
    "release",
    [pytest.param(one, marks=() if one in ("4.0.0", "4.4.0") else pytest.mark.exhaustive) for one in RELEASES],
)
@pytest.mark.parametrize("flaw", FLAWS)
def test_each_flaw_shows_with_exactly_the_releases_that_the_catalogue_names(flaw, release):
    result = run(with_coordinator(bug_reproduction(flaw).run_without_bug, release))
    assert result.verdict != "unknown"
    assert all(result.controller_flaws.values())
    shows = any(rule in FLAWS[flaw].rules and flaw in flaws for (rule, _), flaws in result.controller_flaws.items())
    assert shows == FLAWS[flaw].releases.includes(release)


def test_a_failure_has_its_exception_and_can_be_replayed_and_converted(fencepost):
    with_coordinator(RunSpec(1))
    code, out = fencepost("bugs", "replay", "UPGRADE-BEFORE-PROTOCOL", "--kafka-code=4.3.0", "--verbose")
    assert code == 1
    assert re.search(
        r"failed after ConsumerGroupHeartbeat of group audit.* fromClassicGroup \(ConsumerGroup.java:", out
    )
    assert "generated workloads leave out share groups" in out
    assert fencepost("replay")[0] == 0
    assert fencepost("convert", "store/kraft-1", "--to=pytest", "--output=test_it.py")[0] == 0
    with pytest.raises(AssertionError, match="NoFalseRefusal"):
        runpy.run_path("test_it.py")["test_the_run_breaks_no_rule"]()


@pytest.mark.parametrize(
    ("option", "words"), [("--bug=KAFKA-9346", "make as the group coordinator"), ("--workload=share", "share groups")]
)
def test_what_only_the_model_can_do_is_refused(fencepost, option, words):
    with_coordinator(RunSpec(1))
    code, out = fencepost("run", "--kafka-code=4.3.0", "--kafka-parts=coordinator", option)
    assert (code, words in out) == (254, True), out


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ("KAFKA-1211 --kafka-code=4.3.0", "is in no part"),
        ("KAFKA-19233 --kafka-code=classes", "give a release"),
        ("KAFKA-19233 --kafka-code=4.3.0 --without", "cannot switch a bug off"),
    ],
)
def test_a_reproduction_needs_a_release_and_a_part_with_its_bug(fencepost, arguments, words):
    code, out = fencepost("bugs", "replay", *arguments.split())
    assert (code, words in out) == (254, True), out


def test_a_seed_that_would_choose_share_groups_does_not():
    spec = next(spec for seed in range(100) if uses_share_groups(spec := RunSpec(seed, draws_cluster=True)))
    assert not uses_share_groups(with_coordinator(spec))


def test_a_copy_of_a_run_goes_on_as_the_original():
    spec = with_coordinator(bug_reproduction("DOWNGRADE-FORGETS-REBALANCE").run_without_bug)
    execution, checkpoints = CheckedExecution(spec).execution, Checkpoints()
    execution.run_until(3_000_000)
    checkpoints.offer(execution)
    execution.run_to_end()
    copy = checkpoints.run_before(3_000_000, execution.recorder.events)
    copy.run_to_end()
    assert copy.recorder.events == execution.recorder.events


@pytest.mark.conformance
def test_each_jvm_gives_the_same_history():
    spec, digests = (
        with_coordinator(RunSpec(2, duration_us=5_000_000, consumer_properties={"group.protocol": "consumer"})),
        set(),
    )
    for _ in range(3):
        digests.add(run(spec).digest)
        Measurement(spec.kafka_code).own.jvm.close()
    assert len(digests) == 1


@pytest.mark.conformance
def test_the_proposed_fix_of_elected_twice_is_valid(fencepost):
    build(
        ("CoordinatorRuntime", 572, "loader", "var loaded = coordinator; loader"),
        ("CoordinatorRuntime", 576, r"\) \{", " || context.coordinator != loaded) {"),
        package="coordinator/common/runtime",
        module="coordinator-common",
    )
    code, out = fencepost("run", schedule_of("GROUP-ELECTED-TWICE"), *PATCH)
    assert code == 0, out
    assert re.search(r"fixed fails only with the baseline[^:]*: [\w, ]*CommittedOffsetReadable", out)


def test_a_patch_adds_this_part_and_is_blamed_although_a_known_flaw_breaks_the_same_rule(fencepost):
    build(("GroupMetadataManager", 1617, "if .*", ""), **OF_GROUPS)  # as before KAFKA-19233
    code, out = fencepost("campaign", schedule_of("KAFKA-19233"), *ACCEPTING, *PATCH, "--verbose")
    assert code == 1, out
    assert re.search(r"first different decision.* ConsumerGroupHeartbeat of group billing.*FENCED_MEMBER_EPOCH", out)
    spec = RunSpec(1).with_kafka_code("classes", "4.3.0")
    assert spec.kafka_code.parts == (Part.COORDINATOR,)
    assert CheckedExecution(replace(spec, workload_kind="share")).spec.kafka_code.parts == (Part.CONTROLLER,)


def test_a_clock_that_goes_back_to_before_the_run_causes_no_exception(fencepost):
    with_coordinator(RunSpec(1))
    skew = "--fault=clock-skew brokers 1,2,3 by -10s at 2s for 3s"
    code, out = fencepost("run", "--duration=6s", "--kafka-code=4.3.0", "--kafka-parts=coordinator", skew, "--verbose")
    assert (code, "Exception" in out) == (0, False), out


def test_a_setting_that_kafka_refuses_gets_one_line(fencepost):
    with_coordinator(RunSpec(1))
    setting = "--broker-property=group.consumer.assignors=com.example.Own,uniform"
    code, out = fencepost("run", "--duration=3s", "--kafka-code=4.3.0", "--kafka-parts=coordinator", setting)
    assert (code, "refuses a setting" in out) == (2, True), out


@pytest.mark.conformance
def test_a_renamed_timer_is_unknown(fencepost):
    build(("GroupMetadataManager", 6227, '"session-timeout-"', '"member-session-"'), **OF_GROUPS)
    protocol, pause = "--consumer-property=group.protocol=consumer", "--fault=pause clients at 1500ms for 4s"
    code, out = fencepost("run", "--duration=6s", protocol, pause, *PATCH)
    assert (code, "the unknown timer member-session-" in out) == (2, True), out
