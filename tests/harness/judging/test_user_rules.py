"""A user's own rule on the command line: it is checked as Fencepost's are, and never passes without a comparison."""

import io
import json
import sys
from functools import cache
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost import RunResult, RunSpec, Shape, open_run, run, user_rule
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.settlement import conclude
from fencepost.harness.results.debugger.what_if import with_setting
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.spec.plugins.plugin import load_plugins
from fencepost.histories.errors import InputError
from fencepost.histories.recorder import digest

HEAD = "import sys\nfrom fencepost import user_rule\n@user_rule\n"
ONE_LEADER = '''class OneLeader:
    """No partition changes its leader."""
    def __init__(self):
        self.first = {}
    def on_event(self, event, check):
        if event.f == "leader-start":
            first = self.first.setdefault(event.key, event)
            check(event.node == first.node, event, f"{event.key} has moved.", [first])
'''
SMALL = ("--controllers", 1, "--clients", 1, "--duration", "3s")
OPTION = ("--plugin", "rules.py")


@pytest.fixture
def fencepost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    Path("rules.py").write_text(HEAD + ONE_LEADER)
    Path("kill.json").write_text('[{"kind": "kill", "at": "1s", "duration": "2s", "target": "leader orders-0"}]')
    return in_process(monkeypatch, capsys)


@cache
def valid_run() -> RunResult:
    return run(RunSpec(1, shape=Shape(1, 1, 1), duration_us=2_000_000, faults=[]))


@pytest.mark.usefixtures("fencepost")
@pytest.mark.parametrize(
    ("body", "verdict", "reason"),
    [
        ("check(True, events[0])", "valid", ""),
        ("check(True, events[0]); events[-1].value.clear(); events.clear()", "valid", ""),
        ("check(False, events[0])", "invalid", ""),
        ("check(False, events[0]); 1 / 0", "invalid", "ZeroDivisionError"),
        ("pass", "unknown", "compared nothing"),
        ("check(True, events[0]); 1 / 0", "unknown", "raised ZeroDivisionError at rules.py:4"),
        ("check(True, events[0]); sys.exit(0)", "unknown", "raised SystemExit"),
        ("check(True, events[0]); assert False", "unknown", "call check"),
        ("check(True, events[0]); return False", "unknown", "returned a bool"),
        ("yield check(False, events[0])", "unknown", "returned a generator"),
        ("check(events[0], False)", "unknown", "takes a bool and an event"),
    ],
)
def test_the_verdict_follows_from_what_the_rule_compared(body: str, verdict: str, reason: str) -> None:
    Path("rules.py").write_text(f"{HEAD}def mine(events, check): {body}\n")
    result = valid_run()
    before = result.digest
    results = run_checkers(result.header, result.events, (), load_plugins(["rules.py"], "test")[0].rules)
    conclusion = conclude(result.header, result.events, [*result.results, *results])
    assert conclusion.verdict == verdict
    assert reason in " ".join(gap.message for gap in conclusion.gaps)
    assert digest(result.events) == before


def test_the_end_of_a_stopped_run_is_not_blamed() -> None:
    @user_rule
    class Never:
        def on_event(self, event, check):
            self.last = event

        def on_end(self, check):
            check(False, self.last)

    result = valid_run()
    assert run_checkers(result.header, result.events, (), [Never])[0].verdict == "invalid"
    assert run_checkers(result.header, result.events[:50], (), [Never])[0].verdict == "unknown"


@pytest.mark.parametrize(
    ("source", "words"),
    [
        ("def mine(events, check): pass", "has no rule"),
        ("def mine(", "SyntaxError"),
        ("raise SystemExit(0)", "SystemExit at rules.py:1"),
        (HEAD + "class Mine: pass", "with the method on_event"),
        (HEAD + ONE_LEADER + "    def on_finish(self, check): pass", "on_finish is never called"),
        (HEAD + "def ElectionSafety(events, check): pass", "rename yours"),
        (HEAD + ONE_LEADER + "first = OneLeader\n" + HEAD + ONE_LEADER, "two rules have the name"),
    ],
)
def test_a_wrong_file_is_refused_in_one_line(fencepost: Command, source: str, words: str) -> None:
    Path("rules.py").write_text(source)
    code, _, error = fencepost("run", *OPTION)
    assert (code, error.count("\n")) == (254, 1)
    assert words in error


def test_a_stored_run_names_its_rule_and_never_loads_it(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    code, printed, _ = fencepost("run", *SMALL, "--schedule", "kill.json", *OPTION, "--json")
    directory = json.loads(printed)["run_directory"]
    assert code == 1
    assert Path(directory, "report.html").is_file()
    assert fencepost("check", *OPTION)[0] == 1
    monkeypatch.setattr(sys, "stdin", io.StringIO("goto 0.5s\nwhat-if min.insync.replicas=1\n"))
    assert "changed   INVALID  OneLeader" in fencepost("debug", *OPTION)[1]
    Path("rules.py").write_text("open('loaded', 'w').close()")
    for command, expected in (("check", 2), ("replay", 0), ("shrink", 254), (f"run --schedule {directory}", 254)):
        code, printed, error = fencepost(*command.split())
        assert code == expected
        assert "--plugin rules.py" in " ".join((printed + error).split())
    with pytest.raises(InputError, match="--plugin"):
        with_setting(open_run(directory), 0, "min.insync.replicas", "1", NO_PROGRESS)
    assert not Path("loaded").exists()


@pytest.mark.soak
def test_a_campaign_shrinks_the_failure_in_its_workers(fencepost: Command) -> None:
    code, printed, _ = fencepost("campaign", *SMALL, "--schedule", "kill.json", "--runs", 2, "--jobs", 2, *OPTION)
    assert code == 1
    assert "OneLeader" in printed
    assert fencepost("check", "store/kraft-0-shrunk", *OPTION)[0] == 1
    assert fencepost("shrink", "store/kraft-1", "--jobs", 1, *OPTION)[0] == 0


@pytest.mark.soak
@pytest.mark.parametrize(
    ("body", "expected", "words"), [("pass", 2, "compared nothing"), ("check(True, events[0])", 0, "held in 2 comp")]
)
def test_a_campaign_with_branches_needs_comparisons(fencepost: Command, body: str, expected: int, words: str) -> None:
    Path("rules.py").write_text(f"{HEAD}def mine(events, check): {body}\n")
    code, printed, _ = fencepost("campaign", "--duration", "5s", "--runs", 2, "--jobs", 1, "--branches", 2, *OPTION)
    assert code == expected
    assert words in " ".join(printed.split())
