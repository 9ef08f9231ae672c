"""A suspicion of much worse service ends only with the figures of another timing."""

from types import SimpleNamespace

import pytest

from fencepost.harness.judging.questions import much_worse
from fencepost.harness.results.analysis.baseline.measures import Measure
from fencepost.harness.results.runs.extra_run import ExtraRun
from fencepost.harness.spec.run_spec import RunSpec


@pytest.mark.parametrize(("figures", "gaps"), [({}, 1), ({Measure.FAILED_CALLS: 0}, 0)])
def test_a_timing_without_figures_clears_no_change(figures, gaps, monkeypatch):
    monkeypatch.setattr(much_worse, "measured", lambda *_: {Measure.FAILED_CALLS: 50})
    spec, left_open = RunSpec(1), []
    run = SimpleNamespace(spec=spec, header=None, events=(), is_finished=True)
    run.leave_open = lambda _, why: left_open.append(why)
    baseline = ExtraRun(spec, is_whole=True, measures={Measure.FAILED_CALLS: 0})
    extra_runs = SimpleNamespace(of=lambda other, is_measured: ExtraRun(other, measures=figures))
    much_worse.ask_whether_much_worse(run, baseline, extra_runs)
    assert len(left_open) == gaps
