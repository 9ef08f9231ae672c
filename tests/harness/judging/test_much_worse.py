"""A suspicion of much worse service ends only with the figures of another timing."""

from types import SimpleNamespace

import pytest

from fencepost.checkers.core.findings import Result, Violation
from fencepost.harness.judging.questions import baseline, much_worse
from fencepost.harness.results.analysis.baseline.measures import Measure
from fencepost.harness.results.runs.extra_run import ExtraRun
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.header import Header

LOSS = "NoAckedRecordLost"


@pytest.mark.parametrize(("figures", "gaps"), [({}, 1), ({Measure.FAILED_CALLS: 0}, 0)])
def test_a_timing_without_figures_clears_no_change(figures, gaps, monkeypatch):
    monkeypatch.setattr(much_worse, "measured", lambda *_: {Measure.FAILED_CALLS: 50})
    spec, left_open = RunSpec(1), []
    run = SimpleNamespace(spec=spec, header=None, events=(), results=[], is_finished=True)
    run.leave_open = lambda _, why: left_open.append(why)
    usual = ExtraRun(spec, is_whole=True, measures={Measure.FAILED_CALLS: 0})
    extra_runs = SimpleNamespace(of=lambda other, is_measured: ExtraRun(other, measures=figures))
    much_worse.ask_whether_much_worse(run, usual, extra_runs)
    assert len(left_open) == gaps


def results_with(*rules):
    return [Result("checker", [Violation(rule, "", (), 0) for rule in rules])]


@pytest.mark.parametrize(
    ("usual_rules", "own_rules", "is_compared"),
    [([LOSS], [], False), ([LOSS], [LOSS], True), (["StrongIsr"], [], True)],
)
def test_a_baseline_that_serves_by_losing_records_sets_no_limit_for_downtime(
    usual_rules, own_rules, is_compared, monkeypatch
):
    slow, fast = ({Measure.WRITE_DOWNTIME: time_us, Measure.REPEATED_DELIVERIES: 0} for time_us in (9_000_000, 0))
    for module in (much_worse, baseline):
        monkeypatch.setattr(module, "measured", lambda *_: slow)
    spec, results = RunSpec(1), results_with(*own_rules)
    violations = violations_of(results_with(*usual_rules))
    usual = ExtraRun(RunSpec(100), is_whole=True, violations=violations, measures=fast)
    changed = ExtraRun(spec, violations=violations_of(results), measures=slow)
    run = SimpleNamespace(spec=spec, header=Header(), events=(), results=results, is_finished=True)
    extra_runs = SimpleNamespace(of=lambda other, is_measured: usual if other.seed >= usual.spec.seed else changed)
    much_worse.ask_whether_much_worse(run, usual, extra_runs)
    assert list(run.header.much_worse) == ["NoMoreDowntime"] * is_compared

    result = RunResult(spec, Header(), [], results, "valid")
    baseline.add_baseline(result, usual)
    assert (Measure.WRITE_DOWNTIME in result.figures) == is_compared
    assert Measure.REPEATED_DELIVERIES in result.figures
