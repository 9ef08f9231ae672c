"""A trigger explains only the violations that follow it on its object."""

from types import SimpleNamespace

import pytest
from written.partition_history import INFO, PartitionHistory

from fencepost.harness.java.kafka_code.part import Act
from fencepost.harness.judging.questions import kafka_code as question
from fencepost.harness.judging.triggers import explained_by
from fencepost.harness.results.runs.extra_run import ExtraRun
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.header import Header

FLAW, RULE = "STATIC-SELF-FENCE", "NoSpuriousMemberFencing"
TRIGGER = Act(100, FLAW, "billing", until_us=200)


def violation(time_us, group="billing", rule=RULE):
    return ReportedViolation(rule, "checker", "message", time_us, key=group)


@pytest.mark.parametrize("time_us", [100, 200])
def test_a_known_harm_after_the_trigger_is_explained(time_us):
    assert explained_by([TRIGGER], [violation(time_us)], []) == {(RULE, "billing"): (FLAW,)}


@pytest.mark.parametrize(
    "violations",
    [
        [violation(99)],
        [violation(201)],
        [violation(150, "audit")],
        [violation(150, rule="CommittedOffsetReadable")],
        [violation(150), violation(201)],
    ],
    ids=["before", "too late", "another group", "another rule", "one of two"],
)
def test_anything_else_is_not(violations):
    assert explained_by([TRIGGER], violations, []) == {}


@pytest.mark.parametrize(("group", "is_explained"), [("billing", True), ("audit", False)])
def test_a_poll_belongs_to_its_group(group, is_explained):
    history = PartitionHistory()
    poll = history.add(INFO, "poll", value={"group": group})
    failure = ReportedViolation(RULE, "checker", "message", 100, events=(poll.index,))
    assert bool(explained_by([TRIGGER], [failure], history.events)) == is_explained


def test_a_known_harm_brings_only_the_flaws_consequences_on_its_group_with_it():
    others = [violation(160, group, rule) for group in ("billing", "audit") for rule in ("NoFalseRefusal", "StrongIsr")]
    assert list(explained_by([TRIGGER], [violation(150), *others], [])) == [
        (RULE, "billing"),
        ("NoFalseRefusal", "billing"),
    ]
    assert explained_by([TRIGGER], others, []) == {}


@pytest.mark.parametrize(
    ("fitting", "other"),
    [
        ({"node": 1}, {"node": 2}),
        ({"rules": (RULE,)}, {"rules": ("NoFalseRefusal",)}),
        ({"events": range(7, 8)}, {"events": range(8, 20)}),
    ],
)
def test_a_trigger_can_be_limited_to_a_node_to_rules_or_to_events(fitting, other):
    failure = ReportedViolation(RULE, "checker", "message", 150, node=1, key="billing", events=(3, 7))
    assert [bool(explained_by([TRIGGER._replace(**one)], [failure], [])) for one in (fitting, other)] == [True, False]


@pytest.mark.parametrize(("harmed", "is_explained"), [("offsets-1", True), ("offsets-0", False), ("audit", True)])
def test_a_known_harm_of_a_partition_brings_violations_of_its_groups_with_it(harmed, is_explained):
    flaw = "GROUP-ELECTED-TWICE"
    acts = [Act(100, flaw, partition) for partition in ("offsets-0", "offsets-1")]
    acts += [Act(100, flaw, group, through="offsets-1") for group in ("billing", "audit")]
    violations = [violation(100, harmed, "GroupStateMatchesLog"), violation(110, "billing", "EpochsMonotone")]
    assert (("EpochsMonotone", "billing") in explained_by(acts, violations, [])) == is_explained


@pytest.mark.parametrize(
    ("differences", "of_last_timing", "found"),
    [
        (0, {}, (FLAW,)),
        (1, {}, None),
        (1, {(RULE, "billing"): (FLAW,)}, (FLAW,)),
        (1, {(RULE, "billing"): ("KAFKA-19233",)}, None),
        (1, {(RULE, "audit"): (FLAW,)}, None),
        (1, {("AtMostOnceOwner", "billing"): (FLAW,)}, None),
    ],
)
def test_with_a_patch_the_baseline_must_fail_in_the_same_way(monkeypatch, differences, of_last_timing, found):
    monkeypatch.setattr(question, "triggered_flaws", lambda *_: {(RULE, "billing"): (FLAW,)})
    header = Header(different_decisions=differences)
    run = SimpleNamespace(spec=RunSpec(1), results=[], header=header, events=[])
    extra_runs = SimpleNamespace(of=lambda spec: ExtraRun(spec, triggered=of_last_timing if spec.seed == 4 else {}))
    assert question._by_triggers(run, extra_runs) == {(RULE, "billing"): found}
