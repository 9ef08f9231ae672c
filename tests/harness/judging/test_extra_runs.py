"""One executor makes the extra runs, each once, and a crash in one of them is never a pass."""

import gc
import json
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest
from mistakes.source_edits import Edit
from small_runs.plugin_runs import LAST, in_directory, run_with, write
from suite.command_line import Command

from fencepost import RunResult, RunSpec, run
from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.engines.model import checked_execution, engine
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging import examination
from fencepost.harness.judging.acceptance import acceptance_of, accepted_flaws
from fencepost.harness.judging.attribution import name_flaws
from fencepost.harness.judging.explanation import explain
from fencepost.harness.judging.extra_runs import ExtraRuns, fewest
from fencepost.harness.judging.run import judge
from fencepost.harness.property.cluster.fixture import run_for_test
from fencepost.harness.results.analysis.flaw_lines import flaw_lines
from fencepost.harness.results.runs.extra_run import Answer, ExtraRun
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.results.violations.order import lowest_first
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.seed import simulate_seed
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.as_released import as_released
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_entries

DOUBTED = "ZK-NEW-TOPIC-SETTINGS"
STUCK, ENDS = "REASSIGNMENT-STUCK", "ReassignmentEnds"
RAISES_AS_RELEASED = f"""{LAST}
class Assumes(Partition):
 waives = ["NoMoreDowntime"]
 def counts_for_high_watermark(self, replica):
  assert not self.metadata_replaces_isr(self.partition_epoch)
  return True"""
_BROKEN = ExtraRun(
    RunSpec(1), "invalid", None, True, [ReportedViolation("A", "", "", 0, key="x")], {"A": 1}, frozenset("AB")
)


@pytest.fixture(autouse=True)
def fencepost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_directory(tmp_path, monkeypatch, capsys)


def stuck() -> RunSpec:
    return as_released(bug_reproduction(STUCK).run_without_bug)


def in_campaign(spec: RunSpec, accepted: tuple[str, ...] = ()) -> Campaign:
    campaign = Campaign(CampaignConfig(SimulatedSeeds(spec), spec.seed, 1, 1, Path("store"), accepted=accepted))
    campaign.add(simulate_seed(campaign.config, spec.seed))
    return campaign


@pytest.mark.parametrize(
    ("fields", "about", "answer"),
    [
        ({}, "A", Answer.BROKE),
        ({}, ("A", "x"), Answer.BROKE),
        ({}, ("A", "y"), Answer.HELD),
        ({"counts": {"A": 2}}, ("A", "y"), Answer.OPEN),
        ({}, "B", Answer.HELD),
        ({"is_whole": False}, "A", Answer.BROKE),
        ({"is_whole": False}, "B", Answer.OPEN),
        ({"crash": "boom"}, "A", Answer.OPEN),
        ({"crash": "boom"}, "B", Answer.OPEN),
        ({"verdict": "unknown"}, "B", Answer.HELD),
        ({"verdict": "unknown"}, "never compared", Answer.OPEN),
    ],
)
def test_a_rule_has_held_only_in_a_whole_run_that_could_have_shown_it(fields: dict, about: str, answer: Answer) -> None:
    assert replace(_BROKEN, **fields).answer(about) is answer


def test_a_spec_that_cannot_start_is_open() -> None:
    assert ExtraRuns([]).answer(RunSpec(1, bugs=("NO-SUCH-BUG",)), ENDS) is Answer.OPEN


@pytest.mark.parametrize(("causes", "found"), [(["c"], "c"), (["be"], "be"), (["a", "g"], "a")])
def test_the_fewest_flaws_are_the_earliest_that_suffice(causes: list[str], found: str) -> None:
    assert fewest("abcdefg", lambda some: any(set(cause) <= set(some) for cause in causes)) == tuple(found)


@pytest.mark.slow
def test_a_change_that_raises_only_as_released_is_unknown_everywhere() -> None:
    result = run_with(RAISES_AS_RELEASED)
    assert result.crash is None
    assert any("a run as released failed" in gap.message and "AssertionError" in gap.message for gap in result.gaps)
    others = in_campaign(result.spec), run_for_test(result.spec, "test").result
    assert [one.verdict for one in (result, *others)] == ["unknown"] * 3


@pytest.mark.slow
def test_a_doubted_flaw_is_unknown_everywhere_unless_it_is_accepted() -> None:
    spec = as_released(bug_reproduction(DOUBTED).run_without_bug, doubts_model=True)
    assert [one.verdict for one in (run(spec), in_campaign(spec), run_for_test(spec, "test").result)] == ["unknown"] * 3
    assert [in_campaign(spec, (flaw,)).series.accepted_flaws for flaw in (DOUBTED, STUCK)] == [1, 0]


@pytest.mark.slow
@pytest.mark.parametrize(("position", "is_repeated"), [(0, True), (1, False), (8, True)])
def test_a_campaign_checks_determinism_in_a_sample(position: int, is_repeated: bool) -> None:
    source = "import time\nclass Mine(Partition):\n def on_isr_committed(self):\n"
    spec = run_with(f"{source}  self.host.set_timer(time.time_ns() % 99_991 + 1, self.observe_derived_state)").spec
    gaps = judge(CheckedExecution(spec, is_search=True), position).gaps
    assert any(gap.kind is GapKind.NOT_DETERMINISTIC for gap in gaps) == is_repeated


@pytest.mark.slow
def test_a_failure_repeats_only_its_own_run_and_keeps_no_other_history(monkeypatch: pytest.MonkeyPatch) -> None:
    specs = []

    def recorded(spec: RunSpec, *others: object) -> Execution:
        specs.append(json.dumps(spec.to_data()))
        return Execution(spec, *others)

    for module in (checked_execution, engine):
        monkeypatch.setattr(module, "Execution", recorded)
    write(
        "class Mine(Partition):\n def on_isr_committed(self): self.observe_derived_state(); super().on_isr_committed()"
    )
    spec = Execution(stuck().with_plugins(["mine.py"])).spec
    name_flaws(result := run(spec, is_one_of_many=True))
    explain(result)
    assert acceptance_of(result, accepted_flaws(["known"], spec))[-1].kind is GapKind.ACCEPTED_FLAW
    own, *others = Counter(specs).values()
    assert (own, set(others)) == (2, {1})
    gc.collect()
    assert [one for one in gc.get_objects() if type(one) is RunResult and one.spec.plugins == spec.plugins] == [result]


@pytest.mark.slow
def test_a_crash_of_the_repaired_model_leaves_the_cause_open(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(examination, "flaws_to_recognise", lambda _: [])
    result = run(stuck())
    with Edit("controller.partition_change:PartitionChangeBuilder._complete_reassignment", "", "1 / 0").applied():
        name_flaws(result)
    assert (result.flaws_by_subject, result.flaws_by_rule) == ({(ENDS, "orders-0"): None}, {})
    assert not acceptance_of(result, [STUCK])


@pytest.mark.slow
@pytest.mark.explains
@pytest.mark.parametrize("topic", ["audit", "refunds"], ids=["before", "after"])
def test_a_flaw_explains_only_its_own_violation_and_the_other_leads(topic: str) -> None:
    spec = stuck()
    own = [one | {"key": one["key"].replace("orders", topic)} for one in spec.workload[:3]]
    spec = replace(spec, workload=sorted([*spec.workload, *own], key=lambda one: one["at_us"]))
    never_ends = f"if self._topic == {topic!r} and 2 in self.target_adding: return"
    with Edit("controller.partition_change:PartitionChangeBuilder._complete_reassignment", "", never_ends).applied():
        name_flaws(result := run(spec))
        explain(result)
        assert not acceptance_of(result, accepted_flaws(["known"], spec))
        campaign = in_campaign(spec)
    assert result.flaws_by_subject == {(ENDS, "orders-0"): (STUCK,), (ENDS, f"{topic}-0"): ()}
    assert result.flaws_by_rule == {ENDS: ()}
    first, second = violations = lowest_first(report_of(result).violations)
    assert (first.key, first.flaws, first.explanation.experiments is None) == (f"{topic}-0", [], False)
    assert [flaw["id"] for flaw in second.flaws] == [STUCK]
    assert flaw_lines(violations)[0] == f"no known flaw of this release explains {ENDS} on {topic}-0"
    assert [one.flaw_ids for one in campaign.broken.worst_first()] == [(), (STUCK,)]


@pytest.mark.slow
def test_a_violation_of_a_change_leads_before_one_that_the_baseline_has_too() -> None:
    write(
        """class Mine(Partition):
 def is_in_sync(self, follower): return False
@user_rule
def as_kafka(events, check):
 check(all(event.f != "change-decided" for event in events), events[-1])"""
    )
    violations = lowest_first(report_of(run(stuck().with_plugins(["mine.py"]))).violations)
    order = [one.rule for one in violations]
    assert order.index("as_kafka") < order.index(ENDS)
    assert violations[order.index(ENDS)].in_baseline.key == "orders-0"


@pytest.mark.slow
def test_a_recognised_flaw_covers_its_rule_on_no_other_object() -> None:
    late = "KAFKA-17754"
    spec = bug_reproduction(late).run_without_bug
    properties = dict(all_entries()[late].kafka_config) | spec.properties
    name_flaws(result := run(replace(spec, properties=properties, flaws=())))
    assert acceptance_of(result, [late])[-1].kind is GapKind.ACCEPTED_FLAW
    checker = next(one for one in result.results if one.violations)
    checker.violations.append(other := replace(checker.violations[0], key="other-0", flaw=""))
    result.flaws_by_subject, result.flaws_by_rule = {}, {}
    name_flaws(result)
    assert result.flaws_by_subject[other.rule, other.key] == ()
    assert not acceptance_of(result, [late])


@pytest.mark.slow
def test_a_change_that_another_needs_has_made_a_difference() -> None:
    result = run_with(
        """class Gives(Partition):
 def __init__(self, *arguments):
  self._given = True
  super().__init__(*arguments)
class Needs(Partition):
 def on_isr_committed(self):
  assert self._given
  self.observe_derived_state()
  super().on_isr_committed()"""
    )
    assert (result.verdict, result.header.history_changed_by) == ("valid", ["Gives", "Needs"])


def test_a_flaws_own_schedule_as_released_names_that_flaw(fencepost: Command) -> None:
    _, out, _ = fencepost("run", "--as-released", "--schedule", "RAFT-UNSYNCED-START", "--json")
    assert {flaw["id"] for one in json.loads(out)["violations"] for flaw in one["flaws"]} == {"RAFT-UNSYNCED-START"}
