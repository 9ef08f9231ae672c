"""A plugin and its siblings are one unit, whose state nodes must not share, and which can be interrupted."""

import os
import pickle
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from small_runs.plugin_runs import ELECTS, LAST, MINE, ONE_RUN, WAITS, in_directory, run_with, write
from suite.command_line import Command

from fencepost.harness.spec.plugins.plugin import load_plugins


@pytest.fixture(autouse=True)
def fencepost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_directory(tmp_path, monkeypatch, capsys)


def plugin_with_sibling(directory: str, limit: int) -> str:
    Path(directory, "shared").mkdir(parents=True, exist_ok=True)
    Path(directory, "shared", "__init__.py").write_text("from .limits import LIMIT")
    Path(directory, "shared", "limits.py").write_text(f"LIMIT = {limit}")
    Path(directory, "tuning.py").write_text("from shared import LIMIT")
    source = "from fencepost.plugin import *\n@target\ndef mine(state):\n import tuning\n return tuning.LIMIT"
    Path(directory, "change.py").write_text(source)
    return f"{directory}/change.py"


def test_two_plugins_have_their_own_siblings_and_digests() -> None:
    plugins = [load_plugins([plugin_with_sibling(name, n)], "plugins")[0] for name, n in (("a", 1), ("b", 2))]
    assert [plugin.contents.functions["target", "mine"](None) for plugin in plugins] == [1, 2]
    assert plugins[0].digest != plugins[1].digest
    assert "tuning" not in sys.modules


def test_a_worker_needs_no_file_of_a_plugin() -> None:
    (plugin,) = load_plugins([plugin_with_sibling("a", 7)], "plugins")
    Path("a").rename("gone")
    worker = "import pickle, sys; print(pickle.load(sys.stdin.buffer).contents.functions['target', 'mine'](None))"
    done = subprocess.run([sys.executable, "-c", worker], input=pickle.dumps(plugin), capture_output=True, check=True)
    assert done.stdout.strip() == b"7"


def test_an_error_in_a_sibling_names_its_line(fencepost: Command) -> None:
    Path("tuning.py").write_text("\n1 / 0")
    write("import tuning")
    assert "ZeroDivisionError at tuning.py:2" in fencepost("run", *MINE)[2]


@pytest.mark.parametrize(
    ("before", "statement", "variable"),
    [
        ("", "Mine.seen[self.name] = 1", "Mine.seen"),
        ("", "type(self).total = 1", "Mine.total"),
        ("total = 0", "global total; total += 1", "total"),
        ("import tuning", "tuning.SEEN.append(1)", "SEEN"),
        ("", "Mine.seen.update(a=1) if self.host.now_us < 2_000_000 else Mine.seen.clear()", "Mine.seen"),
    ],
)
def test_state_that_nodes_share_prevents_valid(before: str, statement: str, variable: str) -> None:
    Path("tuning.py").write_text("SEEN = []")
    result = run_with(f"{before}\n{WAITS}\n  {statement}\n  return self.host.now_us > 1_000_000\n seen = {{}}")
    assert result.verdict == "unknown"
    assert any(f"mine.py has changed {variable}, which all nodes share" in gap.message for gap in result.gaps)


def test_constants_in_a_module_or_class_are_no_shared_state() -> None:
    assert (
        run_with(f"import enum\nclass Kind(enum.Enum): A = 1\nLIMITS = {{'a': [1]}}\n{LAST}\n waives = []").verdict
        == "valid"
    )


def test_a_change_that_is_not_deterministic_is_unknown_also_when_checked_again(fencepost: Command) -> None:
    once = "os.path.isdir('x') or os.mkdir('x')"
    write(f"import os\n{ELECTS}return max(election.candidates, default=None) if {once} else None")
    code, printed, _ = fencepost(*ONE_RUN, *MINE)
    assert (code, "is not deterministic" in printed) == (2, True)
    assert fencepost("check")[0] == 2


def test_only_the_first_run_stops_at_a_breakpoint(monkeypatch: pytest.MonkeyPatch) -> None:
    stops: list[None] = []
    monkeypatch.setattr(sys, "breakpointhook", lambda: stops.append(None))
    result = run_with(LAST.replace("return", "breakpoint(); return"))
    assert result.verdict == "valid"
    assert len(stops) == result.header.calls_of_changes["Mine.choose_leader"]


@pytest.mark.soak
@pytest.mark.parametrize("command", [("run",), ("campaign", "--runs", "1", "--jobs", "1")])
def test_interrupting_a_hung_plugin_prints_its_line(command: tuple[str, ...]) -> None:
    write(WAITS + "\n  open('hangs', 'w').close()\n  while True: sum(range(9))")
    arguments = [sys.executable, "-m", "fencepost", *command, *map(str, ONE_RUN[1:]), *MINE]
    with subprocess.Popen(
        arguments, stderr=subprocess.PIPE, text=True, start_new_session=True, preexec_fn=_take_interrupts
    ) as process:
        while not Path("hangs").exists() and process.poll() is None:
            time.sleep(0.2)
        time.sleep(0.2)
        os.killpg(process.pid, signal.SIGINT)
        assert "the plugin was at mine.py:5, in has_enough_replicas" in process.communicate(timeout=120)[1]


def _take_interrupts() -> None:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # a background job ignores them
