"""`bugs hunt`: whether a bug is found, after how many runs, and the table."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest
from reports.reported import reported
from suite.command_line import in_process
from workers import pool_tasks

from fencepost.harness.cli.commands.bugs import output as bug_output
from fencepost.harness.judging.shrinking.shrinker import Shrunk, Size
from fencepost.harness.search import hunt as hunts
from fencepost.harness.search.campaign import run_campaign
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign
from fencepost.harness.search.shrinking import shrink_failures
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.model.bugs.catalogue import all_bugs


@pytest.fixture
def fencepost(monkeypatch, capsys):
    return in_process(monkeypatch, capsys)


@pytest.mark.soak
def test_a_bug_is_found_and_its_failure_shrunk(fencepost, monkeypatch, tmp_path):
    """Shrinking gets almost no time here."""
    monkeypatch.setattr(hunts, "shrink_failures", lambda campaign, _, *more: shrink_failures(campaign, 0, *more))
    code, out, _ = fencepost(
        "bugs", "hunt", "KAFKA-15489", "--time-limit", "10m", "--jobs", 1, "--store", tmp_path, "--json"
    )
    assert code == 0
    data = json.loads(out)
    (found,) = data["bugs"]
    assert found["rule"] in all_bugs()["KAFKA-15489"].rules
    assert found["runs"] >= 1
    assert found["shrunk"]["after"]["faults"] <= found["shrunk"]["before"]["faults"]
    assert data["medians"]["runs"] == found["runs"]


def test_a_bug_is_not_found_when_the_time_runs_out(fencepost, monkeypatch, tmp_path):
    monkeypatch.setattr("fencepost.harness.search.campaign.run_case", pool_tasks.fake_seed)  # its first seed is valid
    code, out, _ = fencepost("bugs", "hunt", "KAFKA-10661", "--time-limit", "0s", "--jobs", 1, "--store", tmp_path)
    assert code == 2
    assert "not found" in out
    assert "median" not in out


def test_an_unknown_bug_is_refused(fencepost):
    code, _, err = fencepost("bugs", "hunt", "KAFKA-1548")
    assert code == 254
    assert "did you mean KAFKA-15489" in err


def test_options_of_the_list_are_refused_before_hunt(fencepost):
    code, _, err = fencepost("bugs", "--json", "hunt", "KAFKA-15489")
    assert code == 254
    assert "--json: put it after hunt" in err


def test_there_is_no_median_if_no_bug_is_found():
    bug = all_bugs()["KAFKA-15489"]
    assert hunts.medians([hunts.BugSearchResult(bug, "kraft", 7, 1.0, None, None)]) is None


# --- interrupts -------------------------------------------------------------------------------------------------------

HUNTED = ("KAFKA-15489", "KAFKA-1211", "KAFKA-10661")


@pytest.fixture
def hunt(fencepost, monkeypatch, tmp_path):
    """Hunt three bugs, each found by its first seed by default. Return the exit code, stdout and stderr."""

    def shrunk(campaign, *_):
        rule = campaign.config.sought[0]
        return {
            rule: Shrunk(
                rule, SimpleNamespace(run_directory=None), Size(9, 800, 6, 30), Size(1, 20, 4, 5), 50, 1.0, True
            )
        }

    def call(*more, search=lambda bug_id: None, shrinks=shrunk):
        def campaign(order, *_, **__):
            search(order.spec.bugs[0])
            violation = reported({"rule": order.sought[0]})
            return Campaign(order, [SeedOutcome(0, "invalid", violations=[violation], run_directory="run")])

        monkeypatch.setattr(hunts, "run_campaign", campaign)
        monkeypatch.setattr(hunts, "shrink_failures", shrinks)
        monkeypatch.setattr(Shrunk, "to_data", lambda self: {"rule": self.rule})
        return fencepost("bugs", "hunt", *HUNTED, "--jobs", 1, "--store", tmp_path, *more)

    call.shrunk = shrunk
    return call


def test_a_hunt_to_its_end(hunt):
    code, out, _ = hunt()
    assert code == 0
    assert "interrupted" not in out
    assert "ended early" not in out


def test_ctrl_c_at_any_moment_shows_what_was_found(hunt):
    def search(bug_id):
        if bug_id == HUNTED[1]:
            raise KeyboardInterrupt

    code, out, err = hunt(search=search)
    assert (code, err) == (2, "")
    assert HUNTED[0] in out
    assert HUNTED[1] not in out
    assert "ended early: interrupted at 1 of 3 bugs\n" in out
    _, out, _ = hunt("--json", search=search)
    data = json.loads(out)
    assert ([one["bug"] for one in data["bugs"]], data["interrupted"]) == ([HUNTED[0]], True)


def test_ctrl_c_while_shrinking_ends_the_hunt(hunt):
    def stopped(campaign, *_):
        ((rule, shrunk),) = hunt.shrunk(campaign).items()
        return {rule: replace(shrunk, finished=False, interrupted=True)}

    for shrinks in (stopped, lambda *_: {}):
        code, out, _ = hunt("--json", shrinks=shrinks)
        data = json.loads(out)
        assert code == 2
        assert data["interrupted"]
        assert [(one["bug"], one["found"]) for one in data["bugs"]] == [(HUNTED[0], True)]


def test_an_interrupted_search_is_not_reported_as_not_found(capsys):
    bug = all_bugs()["KAFKA-15489"]
    hunted = hunts.BugSearchResult(bug, "kraft", 7, 1.0, None, None, interrupted=True)
    bug_output.print_hunted([hunted], 3, True, as_json=False)
    out = capsys.readouterr().out
    assert "not found" not in out
    assert out.splitlines()[1].split() == ["KAFKA-15489", "kraft", "interrupted", "7", "1"]


def test_the_table_says_what_was_added_to_the_default_campaign(capsys):
    bugs = [all_bugs()[bug_id] for bug_id in ("KAFKA-15489", "KAFKA-13959", "KAFKA-13104")]
    bug_output.print_hunted([hunts.BugSearchResult(bug, "kraft", 7, 1.0, None, None) for bug in bugs], 3, False, False)
    assert [line for line in capsys.readouterr().out.splitlines() if "added" in line] == [
        "KAFKA-13959: added to the default campaign: metadata.max.idle.interval.ms=50",
        "KAFKA-13104: added to the default campaign: controller-exception",
    ]


RULE = "AVeryLongNameOfARuleThatWouldNotFitIntoTheRestOfTheLine"


def print_one(rule):
    shrunk = Shrunk(rule, None, Size(31, 1_580, 6, 30), Size(1, 23, 4, 5), 50, 1.0, True)
    bug_output.print_hunted(
        [hunts.BugSearchResult(all_bugs()["KAFKA-15489"], "kraft", 7, 1.0, rule, shrunk)], 1, False, False
    )


def test_the_table_is_not_wrapped_in_a_pipe(capsys, monkeypatch):
    monkeypatch.delenv("COLUMNS", raising=False)
    print_one(RULE)
    head, row, *_ = capsys.readouterr().out.splitlines()
    assert head.split("  ")[0] == "bug"
    assert head.endswith("nodes")
    assert " ".join(row.split()) == f"KAFKA-15489 kraft {RULE} 7 1 31 to 1 1580 to 23 6 to 4"


def test_a_table_that_is_too_wide_becomes_paragraphs(capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "50")
    print_one("WeakIsr")
    assert capsys.readouterr().out.splitlines()[:4] == [
        "KAFKA-15489",
        "  mode kraft, rule WeakIsr, runs to find 7, CPU s",
        "    1, faults 31 to 1, operations 1580 to 23,",
        "    nodes 6 to 4",
    ]


@pytest.mark.soak
def test_several_first_seeds_give_the_median_search(fencepost, tmp_path):
    """The bug needs an opt-in kind of fault."""
    firsts = [word for first in ("0", "100", "200") for word in ("--seed", first)]
    code, out, _ = fencepost(
        "bugs", "hunt", "KAFKA-13104", *firsts, "--no-shrink", "--jobs", "1", "--json", "--store", str(tmp_path)
    )
    (hunted,) = json.loads(out)["bugs"]
    assert (code, hunted["shrunk"], len(hunted["searches"])) == (0, None, 3)
    assert hunted["runs"] == sorted(hunted["searches"])[1]


def test_a_search_is_given_up_after_so_many_runs(fencepost, monkeypatch, tmp_path):
    def without_faults(config, *more, **named):
        return run_campaign(
            replace(config, subject=SimulatedSeeds(replace(config.spec, faults=[], workload=[]))), *more, **named
        )

    monkeypatch.setattr(hunts, "run_campaign", without_faults)
    code, out, _ = fencepost("bugs", "hunt", "ZK-STARTED-BROKER", "--runs", "2", "--json", "--store", str(tmp_path))
    (hunted,) = json.loads(out)["bugs"]
    assert (code, hunted["runs"], hunted["searches"]) == (2, 2, [None])
