"""What an install must give: the package's names, its typing marker, one version, walls and generated pages."""

import os
import re
import shutil
import subprocess
import sys
import tarfile
import tomllib
import zipfile
from typing import Literal, get_origin

import pytest
import yaml
from click.testing import CliRunner
from suite.locations import ROOT

import fencepost
from docs.generate import __main__ as reference
from docs.generate import history_format
from fencepost.checkers.linearizability import compiled
from fencepost.harness.cli.entry import cli
from fencepost.histories.event import Event

FOLDERS = ("checkers", "harness", "histories", "model", "nemesis")


@pytest.mark.parametrize("name", fencepost.__all__)
def test_public_names_are_there(name):
    public = getattr(fencepost, name)
    assert public.__module__.startswith("fencepost.") or get_origin(public) is Literal


def test_other_names_are_not():
    with pytest.raises(AttributeError, match="module 'fencepost' has no attribute 'runn'"):
        fencepost.runn  # noqa: B018


def test_importing_the_package_imports_nothing_else():
    code = "import sys, fencepost; print([name for name in sys.modules if name.startswith('fencepost.')])"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"


def test_the_module_runs_as_a_command():
    done = subprocess.run([sys.executable, "-m", "fencepost", "--version"], capture_output=True, text=True, check=True)
    assert done.stdout.splitlines()[0] == f"fencepost, version {fencepost.__version__}"


@pytest.mark.parametrize(
    ("extension", "pure", "state"),
    [
        (object(), "", "installed"),
        (object(), "1", "installed, but FENCEPOST_PURE turns it off"),
        (None, "", "not installed; reinstall with a C compiler"),
    ],
)
def test_the_version_says_whether_the_engine_in_c_is_installed(monkeypatch, extension, pure, state):
    monkeypatch.setattr(compiled, "_search", extension)
    monkeypatch.setenv("FENCEPOST_PURE", pure)
    assert CliRunner().invoke(cli, ["--version"]).output.splitlines()[1] == f"linearizability engine in C: {state}"


def test_the_changelog_begins_with_this_version_or_the_next():
    sections = re.findall(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text(encoding="utf-8"), re.MULTILINE)
    assert fencepost.__version__ in sections[:2]
    assert sections == sorted(sections, key=lambda name: [*map(int, name.split("."))], reverse=True)


def test_what_tries_a_running_cluster_can_be_imported_without_linux():
    code = "import sys; sys.modules['fcntl'] = None; import fencepost.harness.tools.real_time.kafka.existing.cluster"
    subprocess.run([sys.executable, "-c", code], check=True)


def test_every_folder_is_linked_into_the_package():
    for folder in FOLDERS:
        link = ROOT / "src" / "fencepost" / folder
        assert link.is_symlink()
        assert link.resolve() == ROOT / folder


@pytest.mark.soak
@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="it compares with what git tracks")
def test_the_sdist_has_every_file_of_the_checkout(tmp_path):
    """So `make test` has in it all that it needs."""
    listed = subprocess.run(["git", "ls-files"], cwd=ROOT, capture_output=True, text=True, check=True).stdout
    tracked = {name for name in listed.splitlines() if (ROOT / name).is_file()}
    for name in tracked:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    with tarfile.open(_build("sdist", tmp_path)) as sdist:
        assert tracked - {name.partition("/")[2] for name in sdist.getnames()} == set()


def test_the_workflow_runs_every_supported_python():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    supported = [one.rpartition(" ")[2] for one in project["classifiers"] if " Python :: 3." in one]
    (job,) = yaml.safe_load((ROOT / ".github" / "workflows" / "ci.yml").read_text(encoding="utf-8"))["jobs"].values()
    assert (job["strategy"]["matrix"]["python"], job["steps"][-1]["run"]) == (supported, ".ci/run")
    assert project["requires-python"] == f">={supported[0]}"


@pytest.mark.soak
@pytest.mark.parametrize("links", [True, False])
def test_a_checkout_gives_the_whole_package_by_way_of_an_sdist(tmp_path, links):
    """Git on Windows writes small text files instead of the links."""
    checkout = tmp_path / "checkout"
    shutil.copytree(ROOT / "src" / "fencepost", checkout / "src" / "fencepost", symlinks=True, ignore=_made)
    for folder in FOLDERS:
        shutil.copytree(ROOT / folder, checkout / folder, ignore=_made)
        if not links:
            (checkout / "src" / "fencepost" / folder).unlink()
            (checkout / "src" / "fencepost" / folder).write_text(f"../../{folder}")
    for name in ("pyproject.toml", "setup.py", "MANIFEST.in", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, checkout)
    wanted = {path.relative_to(checkout).as_posix() for folder in FOLDERS for path in (checkout / folder).rglob("*.*")}
    native = {name for name in wanted if name.endswith((".c", ".h"))}

    with tarfile.open(_build("sdist", checkout)) as sdist:
        sdist.extractall(tmp_path)
    unpacked = tmp_path / f"fencepost-{fencepost.__version__}"
    assert native
    assert all((unpacked / name).is_file() for name in wanted)
    assert not any((unpacked / "src" / "fencepost" / folder).is_dir() for folder in FOLDERS)

    with zipfile.ZipFile(_build("wheel", unpacked)) as wheel:
        names = wheel.namelist()
    assert {f"fencepost/{name}" for name in wanted - native} | {"fencepost/py.typed"} <= set(names)
    assert not [name for name in names if name.endswith((".c", ".h"))]


def _made(folder, names):
    """What is not part of a checkout."""
    return {name for name in names if name == "__pycache__" or name.endswith(".so")}


def _build(kind, checkout):
    """Build as pip does, but for the C extensions, which take long and may be missing."""
    code = f"from setuptools import build_meta; build_meta.build_{kind}('dist')"
    subprocess.run(
        [sys.executable, "-c", code], cwd=checkout, env={**os.environ, "CC": "false"}, capture_output=True, check=True
    )
    (built,) = (checkout / "dist").iterdir()
    return built


def test_the_history_page_has_every_field():
    page = history_format.render()
    for field in Event._fields:
        assert f"\n- `{field}`: " in page


def test_the_generated_pages_are_current():
    assert reference.stale_pages(ROOT / "docs" / "reference") == []


def test_a_stale_page_is_found(tmp_path):
    assert reference.main([str(tmp_path)]) == 0
    (tmp_path / "schedules.md").write_text("old")
    assert reference.stale_pages(tmp_path) == [tmp_path / "schedules.md"]
    assert reference.main(["--check", str(tmp_path)]) == 1


def test_links_between_documents_lead_somewhere():
    for page in [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]:
        for target in _links(page.read_text(encoding="utf-8")):
            assert (page.parent / target).exists(), f"{page.name} links to {target}"


def _links(text: str) -> list[str]:
    parts = text.split("](")[1:]
    targets = [part.partition(")")[0].partition("#")[0] for part in parts]
    return [target for target in targets if target and "://" not in target]
