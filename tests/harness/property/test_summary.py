"""The summary of a passing session, and the share of examples that may test nothing."""

import os
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest
from suite.plugged_pytest import assert_only_these_fail, failures, run_pytest
from suite.soak_cases import soak_after

from fencepost.harness.property.cluster.fixture import ClusterUnderTest
from fencepost.harness.property.session import SessionSummary
from fencepost.strategies import Fault

TWO_RUNS = """
import pytest

@pytest.mark.fencepost(seeds=2, duration="2s")
def test_it(cluster):
    cluster.run(faults=[]).assert_valid()
"""
EXAMPLES = """
import itertools
import pytest
from hypothesis import given, settings, strategies as st
from fencepost.harness.property.examples import defer, note_tested

@pytest.mark.parametrize(("examples", "one_in"), [(2, 5), (100, 3), (100, 50)])
def test_it(examples, one_in):
    numbers = itertools.count(1)

    @settings(max_examples=examples)
    @given(st.integers())
    def example(_):
        defer("faults", "no fault") if next(numbers) % one_in else note_tested("faults")

    example()
"""


@pytest.mark.parametrize("workers", soak_after(1, ["0", "2"]))
def test_a_passing_session_prints_its_claims_once(tmp_path: Path, workers: str) -> None:
    printed = run_pytest(tmp_path, TWO_RUNS, "-n", workers, "-W", "ignore::UserWarning").stdout
    assert printed.count("VALID: 2 runs without any fault") == 1, printed
    assert "single controller      not tried" in printed


@pytest.mark.soak
def test_only_a_share_of_the_examples_may_test_nothing(tmp_path: Path) -> None:
    assert_only_these_fail(failures(tmp_path, EXAMPLES), {"test_it[100-50]": "only 2 of 100 examples"})


@pytest.mark.parametrize(
    ("cluster", "length", "words"),
    [
        ({"controllers": 1}, "1s", "not tried: one controller; use controllers=3"),
        ({"mode": "zk", "brokers": 1}, "3s", "not tried: one broker; use brokers=3"),
        ({"controllers": 3}, None, "not tried: no failover\n"),
        ({"controllers": 3}, "1s", "held through 1 failover"),
    ],
    indirect=["cluster"],
)
def test_a_single_controller_is_tried_only_by_a_rival(
    cluster: ClusterUnderTest, length: str | None, words: str
) -> None:
    faults = [Fault("kill", at="1s", duration=length, target="active-controller")] if length else []
    result = cluster.run(faults, []).result
    summary = SessionSummary()
    summary.add(result.verdict, result.claims)
    from_worker = SessionSummary()
    from_worker.add_json(summary.to_json())
    assert f"single controller      {words}" in from_worker.words(None)


SET_ASIDE = """
import itertools
import pytest
from hypothesis import given, settings, strategies as st
from fencepost.harness.property import progress
from fencepost.strategies import Fault

progress.FIRST_S = progress.NEXT_S = 0
pytestmark = pytest.mark.fencepost(duration="2s")
NEVER = Fault("kill", 1, at_point={"point": "broker.appended", "count": 10**6}, target="broker", draws=0)
faults = itertools.cycle([Fault("pause", at="1s", duration="1ms", target="broker"), NEVER])

@settings(max_examples=3, deadline=None)
@given(st.integers())
def test_examples(cluster, _):
    cluster.run([next(faults)], []).assert_valid()

def test_expected(cluster):
    assert cluster.run([NEVER], []).verdict == cluster.run([NEVER], []).verdict == "unknown"
"""


@pytest.mark.soak
def test_examples_that_were_set_aside_are_not_called_failures_and_a_pipe_has_no_progress(tmp_path: Path) -> None:
    done = run_pytest(tmp_path, SET_ASIDE, "-W", "ignore::UserWarning")
    assert "VALID: 2 runs with 2 faults\n" in done.stdout
    assert "1 more example that tested nothing by chance" in done.stdout
    assert "2 more runs, as the tests expect" in done.stdout
    assert "fencepost: example" not in done.stdout + done.stderr


@pytest.mark.soak
def test_a_terminal_shows_the_examples_and_erases_them_before_the_result(tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(SET_ASIDE)
    reader, terminal = os.openpty()
    command, printed = [sys.executable, "-m", "pytest", "--color=no", "-k", "examples"], b""
    with subprocess.Popen(command, cwd=tmp_path, stdout=terminal, env={**os.environ, "TERM": "xterm"}):
        os.close(terminal)
        with suppress(OSError), open(reader, "rb", buffering=0) as output:  # Linux reports the end as an error
            while chunk := output.read(4096):
                printed += chunk
    assert b"\x1b[J." in printed.partition(b"fencepost: example 3 of 3")[2], printed
