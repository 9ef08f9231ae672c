"""`.ci/check-wheel` passes a whole build, and fails if a part in C is there but does not load."""

import subprocess
import sys
from pathlib import Path

import pytest
from suite.compiler import installed_with_compiler
from suite.locations import ROOT

pytestmark = installed_with_compiler

CHECK = ROOT / ".ci" / "check-wheel"
PARTS = ["_reader", "_search", "_kernel", *(["_preload", "_hosts", "_clock"] if sys.platform == "linux" else [])]
WITH_DAMAGED_PART = """
import importlib.util, runpy, sys
check, part, damaged = sys.argv[1:]

class Finder:
    def find_spec(name, path, target=None):
        if name.startswith("fencepost.") and name.endswith("." + part):
            return importlib.util.spec_from_file_location(name, damaged)

sys.meta_path.insert(0, Finder)
runpy.run_path(check)
"""


@pytest.mark.slow
def test_a_whole_build_passes() -> None:
    done = subprocess.run([sys.executable, CHECK], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("part", PARTS)
@pytest.mark.slow
def test_a_damaged_part_is_named(part: str, tmp_path: Path) -> None:
    damaged = tmp_path / "damaged.so"
    damaged.write_bytes(b"no library")
    command = [sys.executable, "-c", WITH_DAMAGED_PART, CHECK, part, damaged]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 1
    assert f"the wheel is broken: {part} " in done.stderr
