"""The model's fingerprint covers every file that determines a run, and nothing that differs between installations."""

import subprocess
import sys
from pathlib import Path

import pytest

import fencepost
from fencepost.harness.results.runs.fingerprint import fingerprint, hashed_files, written_by

PACKAGE = Path(fencepost.__file__).parent

#: Runs every mode and workload, a known bug and a user's settings. Prints each module and data file that was loaded.
_RUNS = """
import gc, sys
gc.disable()
opened = set()
sys.addaudithook(lambda event, arguments: opened.add(str(arguments[0])) if event == "open" else None)

import importlib, pkgutil
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec

for fields in (
    {"mode": "kraft", "bugs": ("KAFKA-14616",), "properties": {"min.insync.replicas": "2"}},
    {"mode": "kraft", "workload_kind": "transactions"},
    {"mode": "zk"},
    {"mode": "migration"},
):
    Execution(RunSpec(seed=1, duration_us=3_000_000, draws_cluster=True, **fields)).run_to_end()
import fencepost.harness.wire as wire
for module in pkgutil.walk_packages(wire.__path__, "fencepost.harness.wire."):
    importlib.import_module(module.name)

modules = {getattr(module, "__file__", None) or "" for module in list(sys.modules.values())}
print(*modules, *(path for path in opened if "__pycache__" not in path), sep="\\n")
"""


def test_it_covers_every_file_that_runs_load() -> None:
    done = subprocess.run([sys.executable, "-c", _RUNS], capture_output=True, text=True, check=True)
    paths = map(Path, done.stdout.splitlines())
    loaded = {path.relative_to(PACKAGE).as_posix() for path in paths if path.is_relative_to(PACKAGE)}
    assert {"histories/group_partitions.py", "model/configuration/kafka_properties.tsv"} <= loaded
    # These two hold the version, the public names and docstrings.
    assert loaded - set(hashed_files(PACKAGE)) == {"__init__.py", "harness/__init__.py"}


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """A copy of the hashed files with the line endings of Windows."""
    for name in hashed_files(PACKAGE):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes((PACKAGE / name).read_bytes().replace(b"\n", b"\r\n"))
    return tmp_path


def test_it_is_the_same_in_other_checkouts(checkout: Path) -> None:
    (checkout / "model" / "notes.txt").write_text("not a source")
    assert fingerprint(checkout) == written_by().model


@pytest.mark.parametrize("name", ["model/kernel/node.py", "model/configuration/kafka_properties.tsv", "model/new.py"])
def test_a_changed_or_new_file_changes_it(checkout: Path, name: str) -> None:
    (checkout / name).write_text("changed")
    assert fingerprint(checkout) != written_by().model
