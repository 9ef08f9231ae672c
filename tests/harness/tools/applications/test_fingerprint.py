"""What `--resume` takes for the same test of an application."""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from fencepost.harness.results.runs import program_files
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.config_file import read_config
from fencepost.harness.tools.applications.processes.stack_dumps import with_probe
from fencepost.harness.tools.applications.running import real_time
from fencepost.harness.tools.applications.running.fingerprint import Fingerprint, Reads, noting_reads
from fencepost.harness.tools.applications.running.plan import ApplicationPlan

FILES = {
    "app/fencepost.toml": """
topic = ["orders"]
setup = "cat rows/*.csv"
[feed.orders]
file = "orders.jsonl"
[service.billing]
command = "sh run.sh ../tools/billing.jar"
environment = { RULES = "../rules.dat" }
""",
    "app/orders.jsonl": '{"id": 1}',
    "app/rows/first.csv": "1",
    "app/run.sh": "node src/main.js $BILLING_MODE # 1",
    "app/src/main.js": "require('../../shared/retry'); read('limits.json'); write('state.db') // 1",
    "app/limits.json": "1",
    "app/config/application.yml": "1",
    "shared/retry.js": "1",
    "tools/billing.jar": "1",
    "rules.dat": "1",
}


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path / "app")


def fingerprint(reads: Reads | None = None) -> Fingerprint:
    deployment = describe({"topics": ["orders"], "setup": "cat rows/*.csv"}, read_config(Path("fencepost.toml")), [])
    return Fingerprint(ApplicationPlan(deployment, real_time.perform), reads or Reads())


@pytest.mark.parametrize("name", list(FILES)[1:])
def test_an_edit_of_the_program_or_its_input_changes_it(name: str) -> None:
    before = fingerprint().digest
    Path("..", name).write_text(FILES[name].replace("1", "2"))
    assert fingerprint().digest != before


def test_only_the_variables_that_the_program_names_count(monkeypatch: pytest.MonkeyPatch) -> None:
    before = fingerprint().digest
    monkeypatch.setenv("CI_JOB_ID", "7")
    assert fingerprint().digest == before
    monkeypatch.setenv("BILLING_MODE", "fast")
    assert fingerprint().digest != before


def test_results_and_what_the_program_writes_do_not_count() -> None:
    before, reads = fingerprint(), Reads()
    time.sleep(0.02)  # the times of files are coarse
    Path("store").mkdir()
    for name in ("state.db", "first.txt", "result.json", "junit.xml", "store/report.js"):
        Path(name).write_text("new")
    assert (fingerprint(reads).digest, before.files.has_changed()) == (before.digest, False)
    Path("run.sh").touch()
    assert (fingerprint(reads).digest, before.files.has_changed()) == (before.digest, True)


def test_a_module_counts_wherever_python_has_found_it(tmp_path: Path) -> None:
    (module := tmp_path / "far.py").write_text("RETRIES = 1")
    with noting_reads() as reads:
        subprocess.run([sys.executable, "-c", "import far"], cwd=tmp_path, env=with_probe(os.environ), check=True)
    before = fingerprint(reads).digest
    module.write_text("RETRIES = 0")
    assert fingerprint(reads).digest != before


def test_it_says_if_the_program_cannot_be_known(monkeypatch: pytest.MonkeyPatch) -> None:
    assert fingerprint().unknown is None
    monkeypatch.setattr(program_files, "MOST_FILES", 3)
    assert "more than" in fingerprint().unknown
    Path("fencepost.toml").write_text(FILES["app/fencepost.toml"].replace("sh run.sh", "docker run billing"))
    assert "billing runs in a container" in fingerprint().unknown
