"""A missing server or browser skips its tests on a laptop, and fails the job in a workflow."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from suite.locations import ROOT
from suite.prerequisites import FETCHED, PREREQUISITES, VARIABLE

CONFTEST = """
from suite import prerequisites
prerequisites.PREREQUISITES.update(redis=lambda: "no such program", go=lambda: None)
def pytest_configure(config):
    config.pluginmanager.register(prerequisites.MissingPrerequisites())
"""
TESTS = """
import pytest
from suite.prerequisites import require
@pytest.fixture(scope="module")
def server(): raise RuntimeError("the marker must come first")
@pytest.mark.needs("redis")
def test_marked(server): pass
def test_calling(): require("go", "redis")
@pytest.mark.needs("go")
def test_provided(): pass
"""


def run_pytest(folder: Path, required: str, *options: str) -> subprocess.CompletedProcess[str]:
    (folder / "conftest.py").write_text(CONFTEST)
    (folder / "test_it.py").write_text(TESTS)
    variables = {VARIABLE: required, "PYTHONPATH": str(ROOT / "tests/support"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-q", "-rs", *options]
    return subprocess.run(command, cwd=folder, env=os.environ | variables, capture_output=True, text=True)


def test_pytest_ends_with_what_its_workers_missed(tmp_path: Path) -> None:
    done = run_pytest(tmp_path, "go", "-p", "xdist", "-n", "1")
    *_, missing, totals = done.stdout.splitlines()
    assert (done.returncode, missing) == (0, "redis: no such program (2 tests skipped)")
    assert totals.startswith("1 passed, 2 skipped")


def test_a_missing_prerequisite_fails_its_tests_if_it_is_required(tmp_path: Path) -> None:
    done = run_pytest(tmp_path, "go redis")
    assert (done.returncode, done.stdout.count(f"{VARIABLE} names redis, but it is missing")) == (1, 2)


def test_a_bare_machine_has_no_prerequisite_and_no_fetched_jars() -> None:
    program = """
from suite.prerequisites import PREREQUISITES
from fencepost.harness.java.cache import cache
print(*(name for name, why_missing in PREREQUISITES.items() if not why_missing()), *cache().glob("*"), end="none")
"""
    command = [sys.executable, "bare_machine.py", sys.executable, "-c", program]
    assert subprocess.check_output(command, cwd=ROOT / "tests/support", text=True) == "none"


@pytest.mark.slow
def test_what_was_skipped_on_a_bare_machine_runs_with_the_slow_tests(tmp_path: Path) -> None:
    shutil.copy(ROOT / "tests/conftest.py", tmp_path)
    (tmp_path / "tests").mkdir()
    for name in ("slow.txt", "quick.txt"):
        (tmp_path / "tests" / name).touch()
    (tmp_path / "test_it.py").write_text(
        "import os, pytest\ndef test_plain(): pass\n"
        "@pytest.mark.skipif(not os.path.exists('program'), reason='')\ndef test_program(): pass"
    )

    def passed(*options: str) -> list[str]:
        variables = os.environ | {"PYTHONPATH": str(ROOT / "tests/support")}
        command = [sys.executable, "-m", "pytest", "-q", "-rp", *options]
        output = subprocess.check_output(command, cwd=tmp_path, env=variables, text=True)
        return [line.partition("::")[2] for line in output.splitlines() if line.startswith("PASSED")]

    assert passed("-m", "not slow", "--write-skipped=list", "-n", "1") == ["test_plain"]
    (tmp_path / "program").touch()
    assert passed("-m", "slow", "--with-skipped=list") == ["test_program"]


def test_a_misspelt_prerequisite_is_refused(tmp_path: Path) -> None:
    assert "reddis is unknown" in run_pytest(tmp_path, "reddis").stderr


def test_each_workflow_with_servers_requires_them_and_each_prerequisite_is_required() -> None:
    workflows = [yaml.safe_load(path.read_text()) for path in (ROOT / ".github/workflows").iterdir()]
    steps = [step for workflow in workflows for job in workflow["jobs"].values() for step in job["steps"]]
    required = [step["env"][VARIABLE].split() for step in steps if step.get("run", "").startswith(".ci/run")]
    assert {name for names in required for name in names} == {*PREREQUISITES, *FETCHED}
    assert all(f"\n    {name}) " in (ROOT / ".ci/run").read_text() for name in (*PREREQUISITES, *FETCHED))


@pytest.mark.parametrize(
    ("user", "apt_code", "required", "code", "call"),
    [
        (0, 0, "go", 0, "apt-get"),
        (1000, 0, "go", 0, "sudo"),
        (1000, 100, "go", 1, "sudo"),
        (0, 100, "", 0, "apt-get"),
    ],
)
def test_the_ci_script_uses_sudo_unless_it_is_root_and_fails_only_without_what_is_required(
    tmp_path: Path, user: int, apt_code: int, required: str, code: int, call: str
) -> None:
    """The script gets a PATH on which nothing is installed, and on which apt-get only notes its calls."""
    (tmp_path / ".ci").mkdir()
    (tmp_path / ".venv/bin").mkdir(parents=True)
    shutil.copy(ROOT / ".ci/run", tmp_path / ".ci")
    for program in ("dirname", "env", "tail"):
        (tmp_path / program).symlink_to(shutil.which(program))
    for program, script in {
        ".ci/fetch-zookeeper": "true",
        "id": f"echo {user}",
        "sudo": 'echo sudo >>calls; exec "$@"',
        "apt-get": f"echo apt-get >>calls; exit {apt_code}",
        "make": "echo made $1",
        ".venv/bin/python": 'echo "$1"; shift; exec "$@"',
    }.items():
        (tmp_path / program).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / program).chmod(0o755)
    variables = {"PATH": str(tmp_path), "HOME": str(tmp_path), VARIABLE: required}
    done = subprocess.run([shutil.which("bash"), tmp_path / ".ci/run"], env=variables, capture_output=True, text=True)
    steps = "made .venv/.installed-dev\ntests/support/bare_machine.py\nmade test\nmade test-slow\n"
    assert (done.returncode, done.stdout) == (code, "" if code else steps)
    assert (tmp_path / "calls").read_text().split()[0] == call
    done = subprocess.run([*done.args, "soak"], env=variables, capture_output=True, text=True)
    assert done.stdout == ("" if code else "made soak\n")
