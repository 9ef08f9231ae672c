"""Running pytest in a folder of its own, with the plugin as an install registers it."""

import os
import subprocess
import sys
import tomllib
from pathlib import Path
from xml.etree import ElementTree

from suite.locations import ROOT

#: `python -m pytest`, as lean as `conftest.py` makes it.
_PYTEST = f"""
import gc, runpy, sys
gc.set_threshold(50_000, 20, 200)
import pytest
class Lean:
    def pytest_collection_finish(self):
        if "hypothesis" in sys.modules:
            runpy.run_path({str(Path(__file__).with_name("no_local_constants.py"))!r})
raise SystemExit(pytest.main(plugins=[Lean()]))
"""


def run_pytest(folder: Path, source: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Write the source as a test module into the folder and run pytest there; warnings are errors.

    As in continuous integration, Hypothesis draws the same whenever it is asked, and no machine is too slow for it.
    """
    (folder / "test_kafka.py").write_text(source, encoding="utf-8")
    path = os.pathsep.join([str(ROOT / "src"), str(_installed(folder))])
    environment = {**os.environ, "PYTHONPATH": path, "COLUMNS": "160", "CI": "true"}
    # Hypothesis builds tables of Unicode, which takes seconds without its cache.
    environment["HYPOTHESIS_STORAGE_DIRECTORY"] = str(ROOT / ".hypothesis")
    environment.pop("PYTEST_ADDOPTS", None)
    return subprocess.run(
        [sys.executable, "-c", _PYTEST, "--strict-markers", "-W", "error", *arguments],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )


def draw_less(folder: Path, **changes: object) -> None:
    """Change Hypothesis's settings in that folder, where the source says nothing else. phases: by their names."""
    (folder / "conftest.py").write_text(
        f"""\
from hypothesis import Phase, settings

changes = {changes!r}
if "phases" in changes:
    changes["phases"] = [Phase[name] for name in changes["phases"]]
settings.register_profile("less", settings.get_profile("ci"), **changes)
settings.load_profile("less")
""",
        encoding="utf-8",
    )


def _installed(folder: Path) -> Path:
    """A distribution with the entry points of pyproject.toml."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    points = project["entry-points"]["pytest11"]
    site = folder / "site"
    metadata = site / "fencepost-0.dist-info"
    metadata.mkdir(parents=True, exist_ok=True)
    (metadata / "METADATA").write_text("Metadata-Version: 2.1\nName: fencepost\nVersion: 0\n")
    lines = [f"{name} = {module}" for name, module in points.items()]
    (metadata / "entry_points.txt").write_text("\n".join(["[pytest11]", *lines, ""]))
    return site


def failures(folder: Path, source: str, *arguments: str) -> dict[str, str]:
    """Run pytest. Return for each test, as `Class.name`, the text of its failures and errors; empty if it has none."""
    done = run_pytest(folder, source, "--junitxml=report.xml", "--tb=short", *arguments)
    assert done.returncode in (0, 1), done.stdout + done.stderr
    found: dict[str, str] = {}
    for case in ElementTree.parse(folder / "report.xml").iter("testcase"):
        name = ".".join([*case.attrib["classname"].split(".")[1:], case.attrib["name"]])
        found[name] = found.get(name, "") + "".join(one.text or "" for one in case if one.tag in ("failure", "error"))
    return found


def assert_only_these_fail(found: dict[str, str], expected: dict[str, str]) -> None:
    """expected: by test, a part of its message."""
    unexpected = [f"{name}: {text}" for name, text in found.items() if text and name not in expected]
    missing = [f"{name}: {found.get(name)}" for name, words in expected.items() if words not in found.get(name, "")]
    assert not unexpected + missing, "\n\n".join(unexpected + missing)
