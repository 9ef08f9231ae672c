"""Each main path of a simulation, from its command to its verdict."""

import json
from pathlib import Path

import pytest
from suite.command_line import Command, in_process
from suite.plugged_pytest import failures

PROPERTY_TESTS = """
import pytest
from hypothesis import Phase, given, settings
from fencepost.strategies import faults_and_workloads

@pytest.mark.fencepost(mode="kraft", brokers=3)
@settings(max_examples=3, phases=[Phase.generate])
@given(case=faults_and_workloads(kinds=["kill"]))
def test_crashes(cluster, case):
    cluster.run(*case).assert_valid()
"""


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


@pytest.mark.parametrize("mode", ["kraft", "zk", "migration"])
def test_a_campaign_is_valid(fencepost: Command, mode: str) -> None:
    code, out, _ = fencepost("campaign", "--mode", mode, "--runs", 1, "--jobs", 1, "--duration", "5s")
    assert (code, out.startswith("VALID: 1 run with ")) == (0, True), out


@pytest.mark.parametrize(
    ("invariant", "bug"),
    [
        ("single-controller", "KAFKA-1096"),
        ("epoch-fencing", "ZOMBIE-CTRL"),
        ("acknowledged-records", "KAFKA-1211"),
        ("committed-offsets", "KAFKA-14505"),
        ("metadata-consistency", "KAFKA-13114"),
    ],
)
def test_a_planted_bug_violates_its_invariant(fencepost: Command, invariant: str, bug: str) -> None:
    code, out, _ = fencepost("bugs", "replay", bug, "--json")
    statuses = {claim["kind"]: claim["status"] for claim in json.loads(out)["claims"]}
    assert (code, statuses[invariant]) == (1, "violated")


def test_a_property_test_passes(tmp_path: Path) -> None:
    assert failures(tmp_path, PROPERTY_TESTS) == {"test_crashes[seed0]": ""}
