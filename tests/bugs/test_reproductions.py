"""The reproduction of each known bug: it violates one of the bug's rules, and no rule without the bug.

The explanation of each failure is checked too, because that needs the same run.
"""

import json
from pathlib import Path

import pytest
from oracles.declared_fields import differences
from oracles.explanations import assert_explained, assert_fits_screen
from oracles.stated_invariants import unreported_counterexamples
from oracles.violation_subjects import concerns
from suite.command_line import Command, in_process
from suite.locations import ROOT

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.results.runs.report import StoredAt
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.results.terminal.output import print_run, replay_line
from fencepost.harness.spec.schedules.bug_reproductions import FOLDER, bug_reproduction
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.bugs.registry import guards_of

#: Their runs take several seconds each.
_LONG = ("COMBINED-LOCKOUT", "KAFKA-16171", "MIG-LOST-ANSWER")


def broken(result: RunResult) -> set[str]:
    return {violation.rule for one in result.results for violation in one.violations}


def is_patch(class_: type) -> bool:
    return class_.__module__.startswith("fencepost.model.bugs.")


def test_every_bug_has_a_reproduction() -> None:
    assert sorted(path.stem for path in FOLDER.glob("*.json")) == sorted(all_bugs())


@pytest.mark.parametrize(
    "bug_id", [pytest.param(bug_id, marks=[pytest.mark.soak] if bug_id in _LONG else []) for bug_id in all_bugs()]
)
def test_the_rule_breaks_with_the_bug_and_nothing_without(
    bug_id: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    reproduction = bug_reproduction(bug_id)
    assert all((reproduction.trigger, reproduction.versions, reproduction.fix))
    with_bug = run(reproduction.run)
    assert broken(with_bug) & set(all_bugs()[bug_id].rules)
    violations = [violation for one in with_bug.results for violation in one.violations]
    assert [one for one in violations if not concerns(with_bug.events[one.events[-1]], one)] == []
    assert differences(with_bug.events) == []
    monkeypatch.setenv("COLUMNS", "100")
    report = report_of(with_bug)
    report.stored_at = StoredAt(directory := f"store/{with_bug.spec.name}", replay_line(directory))
    print_run(with_bug, report, cluster=cluster_under_test(with_bug.spec))
    assert_explained(report, with_bug.events)
    assert_fits_screen(report, capsys.readouterr().out)
    without_bug = run(reproduction.run_without_bug)
    assert broken(without_bug) == set()
    assert unreported_counterexamples(with_bug) + unreported_counterexamples(without_bug) == []
    if bug_id == "DUAL-COMMIT":
        # Its only fault waits for a failpoint between two commits, and a consumer without the bug commits once.
        assert ["never triggered" in reason for reason in without_bug.evidence.reasons] == [True]
    else:
        assert without_bug.verdict == "valid"


@pytest.mark.parametrize("bug_id", all_bugs())
def test_each_guard_is_in_the_file_that_bugs_show_names(bug_id: str) -> None:
    bug = all_bugs()[bug_id]
    assert guards_of(bug) or bug.consumer_config or bug.kafka_config
    for guard in guards_of(bug):
        assert f"    def {guard.method.partition('.')[2]}(" in (ROOT / guard.file).read_text()
        assert guard.decides.endswith(".")


def test_every_public_method_of_a_patch_overrides_a_method_of_the_model() -> None:
    """After a method of the model is renamed, its old override would silently switch nothing on."""
    patches = {base for bug in all_bugs().values() for patch in bug.patches for base in patch.__mro__ if is_patch(base)}
    stale = [
        f"{patch.__name__}.{name}"
        for patch in patches
        for name in vars(patch)
        if not name.startswith("_") and not any(name in vars(base) for base in patch.__mro__ if not is_patch(base))
    ]
    assert patches
    assert stale == []


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


def test_bugs_show_prints_text_and_json(fencepost: Command) -> None:
    code, out, _ = fencepost("bugs", "show", "kafka-7128")
    assert code == 0
    for words in (
        "KAFKA-7128",
        "2.1.0",
        "PartitionIsr.is_in_sync in model/broker/partition_isr.py",
        "OnlyInSyncReplicasJoin",
        "70c51633f2f",
        "bugs replay KAFKA-7128",
    ):
        assert words in out
    code, out, _ = fencepost("bugs", "show", "KAFKA-7128", "--json")
    data = json.loads(out)
    assert data["replay"] == "fencepost bugs replay KAFKA-7128"
    assert all(data[name] for name in ("versions", "trigger", "fix", "guards", "rules", "source"))


def test_show_names_the_faults_that_the_default_campaign_lacks(fencepost):
    assert "--faults all,controller-exception" in fencepost("bugs", "show", "KAFKA-13104")[1]
    assert "--faults" not in fencepost("bugs", "show", "KAFKA-7128")[1]


@pytest.mark.parametrize("command", ["show", "replay"])
def test_an_unknown_bug_is_refused_in_one_line_with_near_names(fencepost: Command, command: str) -> None:
    code, out, err = fencepost("bugs", command, "KAFKA-7182")
    assert (code, out, err.count("\n")) == (254, "", 1)
    assert "did you mean KAFKA-7128?" in err


@pytest.mark.parametrize(("more", "expected"), [((), (1, "invalid")), (("--without",), (0, "valid"))])
def test_a_bug_is_replayed_as_a_run_like_any_other(
    fencepost: Command, tmp_path: Path, more: tuple[str, ...], expected: tuple[int, str]
) -> None:
    code, out, _ = fencepost("bugs", "replay", "KAFKA-15489", "--store", tmp_path, "--json", *more)
    data = json.loads(out)
    assert (code, data["verdict"]) == expected
    assert Path(data["run_directory"]).parent == tmp_path
