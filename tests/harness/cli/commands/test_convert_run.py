"""A stored run as readable text and as a regression test, and the same run without its bug."""

import io
import json
import runpy
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.results.report.regression_test import write_regression_test
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError

RUN = "store/zk-ZOMBIE-CTRL-1"


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    command = in_process(monkeypatch, capsys)
    assert command("run", "--schedule", "zombie-controller", "--bug", "ZOMBIE-CTRL")[0] == 1
    return command


def test_the_text_has_a_line_for_each_selected_event(fencepost: Command) -> None:
    whole = fencepost("convert", RUN, "--to", "text")[1].splitlines()
    part = fencepost("convert", RUN, "--to", "text", "--from", "2s", "--node", 2, "--key", "orders")[1].splitlines()
    assert set() < set(part) < set(whole)
    assert all(float(line.split()[0]) >= 2 and " broker 2 " in line and " orders" in line for line in part)
    assert "no event matches" in fencepost("convert", RUN, "--to", "text", "--key", "order")[2]
    assert "are for --to text" in fencepost("convert", RUN, "--to", "edn", "--node", 2)[2]


def test_the_debugger_lists_the_same_lines(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    whole = fencepost("convert", RUN, "--to", "text")[1].splitlines()
    monkeypatch.setattr("sys.stdin", io.StringIO("goto #100\nevents 1\n"))
    before, here, after = fencepost("debug", RUN)[1].splitlines()[-3:]
    assert here.startswith(f">     100  {whole[100][:80]}")
    assert (before.split()[0], after.split()[0]) == ("99", "101")


def test_the_generated_test_fails_with_the_bug_only(fencepost: Command) -> None:
    assert fencepost("convert", RUN, "--to", "pytest", "-o", "generated.py")[0] == 0
    with pytest.raises(AssertionError, match="EpochFencing"):
        runpy.run_path("generated.py")["test_the_run_breaks_no_rule"]()
    Path("fixed.py").write_text(Path("generated.py").read_text().replace("BUGS = ('ZOMBIE-CTRL',)", "BUGS = ()"))
    runpy.run_path("fixed.py")["test_the_run_breaks_no_rule"]()


def test_the_generated_test_reads_back_what_a_shrunk_run_does_not(fencepost: Command) -> None:
    spec = json.loads(Path(RUN, "spec.json").read_text())
    spec["workload"] = [operation for operation in spec["workload"] if operation["f"] != "final-read"]
    Path("shrunk.json").write_text(json.dumps(spec))
    fencepost("run", "--schedule", "shrunk.json", "--store", "shrunk")
    assert "final read" in fencepost("convert", "--store", "shrunk", "--to", "pytest", "-o", "generated.py")[2]
    assert any(operation["f"] == "final-read" for operation in runpy.run_path("generated.py")["RUN"]["workload"])


def test_a_stored_run_without_its_bug(fencepost: Command) -> None:
    assert fencepost("run", "--schedule", RUN, "--bug", "none")[0] == 0
    assert "cannot be combined" in fencepost("run", "--schedule", RUN, "--bug", "none", "--bug", "ZOMBIE-CTRL")[2]


def test_names_stay_data(tmp_path: Path) -> None:
    name = '\'"""\n{bugs}\\ \u202e'
    with (tmp_path / "generated.py").open("w") as file:
        write_regression_test(RunSpec(1, topic_config={name: name}, bugs=(name,)), file)
    generated = runpy.run_path(str(tmp_path / "generated.py"))
    assert (generated["BUGS"], generated["RUN"]["topic_config"]) == ((name,), {name: name})


def test_bug_none_says_that_it_keeps_the_flaws_of_a_release(fencepost: Command) -> None:
    fencepost("run", "--schedule", RUN, "--as-released", "--store", "released")
    again = ("run", "--schedule", "released/zk-ZOMBIE-CTRL-1", "--bug", "none")
    assert "--repaired takes them out" in fencepost(*again)[2]
    assert "takes them out" not in fencepost(*again, "--repaired")[2]


def test_the_generated_test_does_not_pass_without_a_rule_of_the_run(tmp_path: Path) -> None:
    plugin, test = tmp_path / "rules.py", tmp_path / "generated.py"
    plugin.write_text("from fencepost import user_rule\n@user_rule\ndef mine(history, check):\n    'Mine.'\n")
    with test.open("w") as file:
        write_regression_test(RunSpec(1, duration_us=2_000_000, plugins=[plugin]), file)
    test.write_text(test.read_text().replace(".with_plugins(PLUGINS)", ""))
    with pytest.raises((InputError, AssertionError), match=r"(?i)mine"):
        runpy.run_path(str(test))["test_the_run_breaks_no_rule"]()
