"""`make quick` names its tests in `tests/quick.txt`, so a test that is renamed or marked `soak` could drop out."""

import subprocess
import sys

from suite.locations import ROOT
from suite.slow_tests import quick_tests


def test_each_line_selects_a_test() -> None:
    listed = quick_tests(ROOT)
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-m", "not slow", *listed]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert [name for name in listed if name not in done.stdout] == []
