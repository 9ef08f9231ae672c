"""The Spring Boot and Kafka Streams examples survive a crash, from their `fencepost.toml` and with default timeouts."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from suite.locations import ROOT

pytestmark = [pytest.mark.conformance, pytest.mark.needs("java", "maven")]


@pytest.mark.parametrize(
    ("example", "pipeline"), [("spring_boot", "orders:invoices"), ("kafka_streams", "payments:balances")]
)
def test_the_example_survives_a_crash(example: str, pipeline: str, tmp_path: Path) -> None:
    folder = shutil.copytree(ROOT / "examples" / example, tmp_path / example)
    subprocess.run(["mvn", "-B", "-q", "--strict-checksums", "package"], cwd=folder, check=True, timeout=900)
    command = [sys.executable, "-m", "fencepost", "exec", "--json", "--skip-waits", "--schedule", "crash-before-commit"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=1800)
    assert done.stdout, done.stderr
    result = json.loads(done.stdout)
    assert (result["violations"], result["gaps"], done.returncode) == ([], [], 0)
    about = result["application"]
    assert (about["restarts"], about["fetched"] >= 200) == (1, True)
    assert any(pipeline in phrase for phrase in about["checked"])
