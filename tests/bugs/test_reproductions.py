"""The story of each known bug: its schedule shows it, and nothing breaks without the bug."""

import json
from pathlib import Path

import pytest
from command_line import Command, in_process
from locations import ROOT

from fencepost.harness.runs.run import RunResult, run
from fencepost.harness.schedules.bug_reproductions import FOLDER, bug_reproduction
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.bugs.guards import guards_of

#: Their runs take several seconds each.
_LONG = ("KAFKA-16171", "MIG-LOST-ANSWER")


def broken(result: RunResult) -> set[str]:
    return {violation.rule for one in result.results for violation in one.violations}


def test_every_bug_has_its_story() -> None:
    assert sorted(path.stem for path in FOLDER.glob("*.json")) == sorted(all_bugs())


@pytest.mark.parametrize("bug_id", [
    pytest.param(bug_id, marks=[pytest.mark.soak] if bug_id in _LONG else []) for bug_id in all_bugs()])
def test_the_rule_breaks_with_the_bug_and_nothing_without(bug_id: str) -> None:
    story = bug_reproduction(bug_id)
    assert all((story.trigger, story.versions, story.fix))
    assert broken(run(story.run)) & set(all_bugs()[bug_id].rules)
    sound = run(story.run_without_bug)
    assert broken(sound) == set()
    if bug_id == "DUAL-COMMIT":
        # Its only fault waits for a failpoint between two commits, and a consumer without the bug commits once.
        assert ["never triggered" in reason for reason in sound.evidence.reasons] == [True]
    else:
        assert sound.verdict == "valid"


@pytest.mark.parametrize("bug_id", all_bugs())
def test_the_guard_is_where_the_story_says(bug_id: str) -> None:
    bug = all_bugs()[bug_id]
    assert guards_of(bug) or bug.consumer_config or bug.kafka_config
    for guard in guards_of(bug):
        assert f"    def {guard.method.partition('.')[2]}(" in (ROOT / guard.file).read_text()
        assert guard.decides.endswith(".")


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


def test_a_story_is_told_in_words_and_as_data(fencepost: Command) -> None:
    code, out, _ = fencepost("bugs", "show", "kafka-7128")
    assert code == 0
    for words in ("KAFKA-7128", "2.1.0", "PartitionIsr.is_in_sync in model/broker/partition_isr.py",
                  "OnlyInSyncReplicasJoin", "70c51633f2f", "bugs replay KAFKA-7128"):
        assert words in out
    code, out, _ = fencepost("bugs", "show", "KAFKA-7128", "--json")
    data = json.loads(out)
    assert data["replay"] == "fencepost bugs replay KAFKA-7128"
    assert all(data[name] for name in ("versions", "trigger", "fix", "guards", "rules", "source"))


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
