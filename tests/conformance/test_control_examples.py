"""The JUnit and Go examples pass: the Java client and franz-go work through a failover over SASL_SSL."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from suite.locations import ROOT
from suite.prerequisites import require_program

pytestmark = pytest.mark.conformance


@pytest.mark.parametrize(
    ("example", "command", "passed"),
    [
        ("junit", ["mvn", "-B", "--strict-checksums", "test"], "Tests run: 1, Failures: 0, Errors: 0, Skipped: 0"),
        ("go_test", ["go", "test", "-count=1", "-v"], "--- PASS"),
    ],
    ids=["junit", "go"],
)
def test_the_example_passes(example: str, command: list[str], passed: str, tmp_path: Path) -> None:
    require_program(command[0])
    folder = shutil.copytree(ROOT / "examples" / example, tmp_path / example)
    environment = {**os.environ, "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=900)
    assert (done.returncode, passed in done.stdout) == (0, True), done.stdout[-4000:] + done.stderr[-4000:]
    assert list(folder.glob("store/cluster-*/recording.gz"))
