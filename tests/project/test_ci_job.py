"""The CI job that the manual offers for copying runs in a new project, with only its own requirements installed.

The steps that use GitHub's actions are replaced: by a copy of the checkout, and by a new virtual environment.
This needs a package index.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml
from suite.documents import DOCS
from suite.locations import ROOT

from docs.transcripts import follow

PAGE = DOCS / "applications" / "ci.md"
(WORKFLOW,) = re.findall(r"^```yaml\n(.*?)^```", PAGE.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)
STEPS = yaml.safe_load(WORKFLOW)["jobs"]["faults"]["steps"]
# A further command of the job fails here, until it has a test.
INSTALL, PUSH, NIGHT, RELEASE = (step["run"] for step in STEPS if "run" in step)
(ARTEFACTS,) = (step["with"]["path"].split() for step in STEPS if step.get("if") == "failure()")


def run_step(command: str, project: Path, code: int = 0) -> str:
    """Run a step as a runner does, demand this exit code, and return its output."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "PYTEST"))}
    variables["PATH"] = os.pathsep.join([str(project.parent / "venv" / "bin"), os.environ["PATH"]])
    done = subprocess.run(
        ["bash", "-ec", command], cwd=project, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


def write_files(project: Path, section: str = "") -> None:
    """Write the files of the page, or of one section, without running its commands."""
    list(follow(PAGE, project, lambda _command, _folder: (0, ""), section))


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("runner") / "shop"
    generated = shutil.ignore_patterns(".*", "__pycache__", "*.so", "*.egg-info", "build", "node_modules")
    shutil.copytree(ROOT, folder / "vendor" / "fencepost", symlinks=True, ignore=generated)
    subprocess.run([sys.executable, "-m", "venv", folder.parent / "venv"], check=True)
    write_files(folder)
    run_step(INSTALL, folder)
    assert run_step("command -v fencepost", folder).startswith(str(folder.parent))
    return folder


@pytest.mark.soak
def test_a_push_with_the_mistake_fails_and_keeps_its_reports(project: Path) -> None:
    write_files(project, "Describe the service")
    assert "NoSkippedInput" in run_step(PUSH, project, code=1)
    junit, store = (project / name for name in ARTEFACTS)
    assert ElementTree.parse(junit).findall(".//failure")
    assert list(store.glob("*/report.html"))


@pytest.mark.soak
@pytest.mark.parametrize("command", [PUSH, NIGHT], ids=["push", "night"])
def test_the_corrected_service_passes(project: Path, command: str) -> None:
    write_files(project)
    assert run_step(command, project).startswith("VALID")


@pytest.mark.conformance
@pytest.mark.needs("namespaces")
@pytest.mark.parametrize("scenario", ["lost-ack", pytest.param("all", marks=pytest.mark.exhaustive)])
def test_a_release_passes_on_real_brokers(project: Path, scenario: str) -> None:
    write_files(project)
    assert "--schedule all" in RELEASE
    assert run_step(RELEASE.replace("--schedule all", f"--schedule {scenario}"), project).startswith("VALID")
