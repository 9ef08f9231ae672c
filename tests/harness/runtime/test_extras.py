"""A hint about a missing package fits the installation, and does not fetch Fencepost from an index."""

import shlex
import sys
from importlib import metadata

import pytest

from fencepost.harness.runtime.extras import install_hint


@pytest.mark.parametrize(("installer", "program"), [("pip", sys.executable), ("uv", "uv"), ("pipx", "pipx")])
def test_the_hint_names_the_installer_and_only_the_packages_of_the_extra(installer, program, tmp_path, monkeypatch):
    requirements = ["rich", 'kazoo>=2; extra == "real"', 'ruff; extra == "dev"']
    (tmp_path / "METADATA").write_text("".join(f"Requires-Dist: {line}\n" for line in requirements))
    (tmp_path / ("pipx_metadata.json" if installer == "pipx" else "INSTALLER")).write_text(installer)
    monkeypatch.setattr(metadata, "distribution", lambda _: metadata.Distribution.at(tmp_path))
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    command = shlex.split(install_hint("real"))
    assert (command[0], command[-1]) == (program, "kazoo>=2")
    assert "rich" not in command
