"""`make` installs the locked releases, whatever else the index has. The index is a folder of wheels here."""

import hashlib
import os
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
from suite.locations import ROOT

pytestmark = pytest.mark.skipif(shutil.which("make") is None, reason="it needs make")


def publish(index: Path, name: str, version: str, field: str) -> str:
    """Write an empty wheel with one more field of metadata, and return its line of a lock."""
    wheel, info = index / f"{name}-{version}-py3-none-any.whl", f"{name}-{version}.dist-info"
    with zipfile.ZipFile(wheel, "w") as archive:
        archive.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n{field}\n")
        archive.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        archive.writestr(f"{info}/RECORD", "")
    return f"{name}=={version} --hash=sha256:{hashlib.sha256(wheel.read_bytes()).hexdigest()}\n"


def install(folder: Path, lock: str) -> subprocess.CompletedProcess[str]:
    (folder / "requirements").mkdir(exist_ok=True)
    (folder / "requirements" / "site.txt").write_text(lock)
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "PIP_"))}
    return subprocess.run(
        ["make", "-f", ROOT / "Makefile", f"PYTHON={sys.executable}", ".venv/.installed-site"],
        cwd=folder,
        env=kept | {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(folder)},
        capture_output=True,
        text=True,
        check=False,
    )


def test_a_changed_wheel_is_refused_and_a_newer_release_is_ignored(tmp_path: Path) -> None:
    outer = publish(tmp_path, "outer", "1", "Requires-Dist: inner[more]>=1")
    replaced = publish(tmp_path, "inner", "1", "Summary: the wheel before it was changed")
    inner = publish(tmp_path, "inner", "1", "Provides-Extra: more")
    publish(tmp_path, "inner", "2", "Provides-Extra: more")

    refused = install(tmp_path, replaced + outer)
    assert refused.returncode != 0
    assert "DO NOT MATCH THE HASHES" in refused.stderr

    done = install(tmp_path, inner + outer)
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("Installing into .venv")
    assert "pip" not in done.stdout
    assert [path.name for path in tmp_path.glob(".venv/lib/*/site-packages/inner-*")] == ["inner-1.dist-info"]
