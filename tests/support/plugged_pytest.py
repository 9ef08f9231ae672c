"""Running pytest in a folder of its own, with the plugin as an install registers it."""

import os
import subprocess
import sys
import tomllib
from pathlib import Path

from locations import ROOT

#: `python -m pytest`, with as few collections as in `conftest.py`.
_PYTEST = "import gc; gc.set_threshold(50_000, 20, 200); import pytest; raise SystemExit(pytest.main())"


def run_pytest(folder: Path, source: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Write the source as a test module into the folder and run pytest there; warnings are errors.

    The one about calls that never overlapped is not, because with threads it depends on the operating system.

    As in continuous integration, Hypothesis draws the same whenever it is asked, and no machine is too slow for it.
    """
    (folder / "test_kafka.py").write_text(source, encoding="utf-8")
    path = os.pathsep.join([str(ROOT / "src"), str(_installed(folder))])
    environment = {**os.environ, "PYTHONPATH": path, "COLUMNS": "160", "CI": "true"}
    # Hypothesis collects the constants of all imported sources, which takes seconds without its cache.
    environment["HYPOTHESIS_STORAGE_DIRECTORY"] = str(ROOT / ".hypothesis")
    environment.pop("PYTEST_ADDOPTS", None)
    return subprocess.run(
        [sys.executable, "-c", _PYTEST, "--strict-markers", "-W", "error", "-W", "default:no two calls", *arguments],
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
