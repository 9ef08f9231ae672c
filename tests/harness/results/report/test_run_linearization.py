"""Linearizability in the results of simulated runs: its line, and the drawing of a violation."""

import pytest
from suite.browser import tab
from suite.command_line import in_process

from fencepost.harness.judging.run import run
from fencepost.harness.results.terminal.guarantees import linearizability
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction

BUG = "ZK-LOST-SETTING"
DRAWN = """new Promise(done => setInterval(() => {
  const inner = document.querySelector("#linearization iframe")?.contentDocument;
  if (inner?.documentElement.dataset.ready || performance.now() > 60000) done(inner?.body.innerText);
}, 50))"""


def test_the_linearizability_line_is_held_only_after_a_search_without_a_violation():
    reproduction = bug_reproduction(BUG)
    assert linearizability([])[0] == "not tried"
    assert linearizability(run(reproduction.run).claims)[0] == "violated"
    status, evidence = linearizability(run(reproduction.run_without_bug).claims)
    assert (status, " operations on " in evidence) == ("held", True)


@pytest.mark.soak
def test_the_report_of_a_run_draws_the_entry_that_is_not_linearizable(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    in_process(monkeypatch, capsys)("bugs", "replay", BUG)
    with tab(tmp_path / "profile") as page:
        page.open(next(tmp_path.glob("store/*/report.html")).as_uri(), 1280)
        assert "no request has made this change" in page.value(DRAWN)
        assert not page.errors
