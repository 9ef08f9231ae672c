"""The pytest plugin, loaded through its entry point."""

import re
import shlex
from pathlib import Path

import pytest
from suite.command_line import in_process
from suite.plugged_pytest import run_pytest

SCRIPTED = """\
import pytest
from fencepost.strategies import Fault

FAULTS = [Fault("kill", 1_000_000, at_us=2_000_000, target={"role": "leader", "partition": "orders-0"})]
WRITES = [
    {"at_us": 1_500_000 + place * 20_000, "client": 0, "f": "produce", "topic": "orders", "partition": 0, "count": 1,
     "acks": -1, "idempotent": False} for place in range(50)]


@pytest.mark.fencepost(mode="kraft", seeds=2BUG)
def test_scripted(cluster):
    cluster.run(FAULTS, WRITES).assert_valid()
"""
MARKED = "import pytest\n\n\n@pytest.mark.fencepost(ARGUMENTS)\ndef test_marked(cluster):\n    pass\n"


def test_a_valid_run_passes_for_each_seed(tmp_path: Path) -> None:
    done = run_pytest(tmp_path, SCRIPTED.replace("BUG", ""), "-v")
    assert done.returncode == 0, done.stdout
    assert "test_scripted[seed0] PASSED" in done.stdout
    assert "test_scripted[seed1] PASSED" in done.stdout
    assert not (tmp_path / ".fencepost").exists()


def test_a_failure_shows_what_happened_and_how_to_see_it_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    source = SCRIPTED.replace("BUG", ", bug='KAFKA-1211'")
    done = run_pytest(tmp_path, source, "--fencepost-seed", "5", "--fencepost-store", "kept")
    assert done.returncode == 1
    assert "INVALID  LeaderCandidateCompleteness" in done.stdout
    assert "because" in done.stdout
    assert re.search(r"fault +kill .*at 2s for 1s", done.stdout)
    assert "1 failed" in done.stdout
    line = next(line for line in done.stdout.splitlines() if " replay   fencepost replay " in line)
    command = line.partition("fencepost replay ")[2].partition("  ")[0]
    monkeypatch.chdir(tmp_path)
    code, output, _ = in_process(monkeypatch, capsys)("replay", *shlex.split(command))
    assert (code, "seed5" in command, output != "") == (0, True, True)


#: Invalid marker arguments and their error messages.
WRONG = [
    ("broker=3", "unknown argument broker; it takes mode, seeds, brokers"),
    ("brokers=0", "brokers=0: must be a whole number from 1 to 100"),
    ("bug='KAFKA-1'", "there is no such bug; did you mean"),
    ("duration='soon'", "'soon' is not a duration"),
    ("mode='raft'", "mode='raft': must be kraft or zk"),
    ("profile='fast'", "profile='fast': must be "),
    ("clients=True", "clients=True: must be a whole number"),
    ("properties='min.insync.replicas=2'", "must be a dict of Kafka's names and their values"),
    ("bug=3", "bug=3: must be the id of a known bug"),
    ("mode='zk', bug='KIP-996'", '@pytest.mark.fencepost: bug KIP-996: this bug needs mode="kraft", not zk'),
    ("seeds=-1", "seeds=-1: must be the number of seeds"),
    ("3", "takes arguments by name only"),
]


def test_an_invalid_marker_gives_a_one_line_error(tmp_path: Path) -> None:
    first, *others = WRONG
    for number, (arguments, _) in enumerate(others):
        (tmp_path / f"test_wrong_{number}.py").write_text(MARKED.replace("ARGUMENTS", arguments))
    done = run_pytest(tmp_path, MARKED.replace("ARGUMENTS", first[0]), "-q")
    assert (done.returncode, f"{len(WRONG)} errors" in done.stdout) == (2, True), done.stdout
    assert [said for _, said in WRONG if said not in done.stdout] == []
    assert "Traceback" not in done.stdout


@pytest.mark.soak
def test_an_invalid_seed_is_refused(tmp_path: Path) -> None:
    done = run_pytest(tmp_path, MARKED.replace("ARGUMENTS", ""), "--fencepost-seed", "-1")
    assert (done.returncode, "must be a whole number from 0" in done.stderr) == (4, True)


def test_unrelated_tests_are_unaffected(tmp_path: Path) -> None:
    source = (
        "import sys\n\nimport pytest\n\n\n@pytest.fixture\ndef cluster():\n    return 'ours'\n\n\n"
        "def test_ours(cluster):\n    assert cluster == 'ours'\n"
        "    heavy = [name for name in sys.modules if name.startswith(('fencepost.', 'hypothesis.str', 'networkx'))]\n"
        "    assert {name for name in heavy if 'plugin' not in name and 'frameworks' not in name} =="
        " {'fencepost.harness', 'fencepost.harness.runtime',"
        " 'fencepost.harness.property', 'fencepost.harness.property.context'}\n"
    )
    done = run_pytest(tmp_path, source, "-q", "-p", "no:hypothesispytest")
    assert done.returncode == 0, done.stdout


MISMATCHED = """\
import pytest


@pytest.mark.live_cluster(pipelines=["orders:invoices"])
def test_own_marker(virtual_cluster):
    pass


@pytest.mark.virtual_cluster(brokers=1)
class TestMixed:
    def test_only_the_marker_of_the_class(self, cluster):
        pass

    @pytest.mark.fencepost(brokers=1)
    def test_its_own_marker_too(self, cluster):
        pass

    def test_no_fixture(self):
        pass
"""


@pytest.mark.soak
def test_the_marker_of_another_fixture_is_not_ignored(tmp_path: Path) -> None:
    out = run_pytest(tmp_path, MISMATCHED, "-q", "-W", "default:@pytest.mark").stdout
    assert "3 passed, 1 warning, 1 error" in out, out
    assert "@pytest.mark.live_cluster has no effect on virtual_cluster; use @pytest.mark.virtual_cluster" in out
    assert "FencepostWarning: @pytest.mark.virtual_cluster has no effect on cluster" in out


@pytest.mark.soak
def test_a_test_that_never_uses_its_virtual_cluster_fails(tmp_path: Path) -> None:
    done = run_pytest(tmp_path, "def test_nothing(virtual_cluster):\n    pass\n", "-q")
    assert (done.returncode, "the test never called virtual_cluster.run" in done.stdout) == (1, True), done.stdout
