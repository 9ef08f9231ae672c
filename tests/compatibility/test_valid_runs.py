"""`valid_runs/` has a VALID run of each older format. They must never be changed, and must stay VALID.

`kraft` and `zk` have format 1 of specs and histories, `application` that of recordings, and `virtual_time` that of
`command.json`. `procedure` has no events about its nodes' files and disks. `cleared_as_slow` has missed a deadline,
which its header lists. `whole_kafka` has the first format of runs in virtual time. The large files are compressed.
"""

import json
import lzma
import shutil
from pathlib import Path

import pytest
from suite.command_line import in_process

from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.results.runs.replay import stored_spec
from fencepost.harness.search.outcome import SeedOutcome


def unpacked(name: str, folder: Path) -> Path:
    run = shutil.copytree(Path(__file__).with_name("valid_runs") / name, folder / name)
    for packed in run.glob("*.xz"):
        packed.with_suffix("").write_bytes(lzma.decompress(packed.read_bytes()))
    return run


@pytest.mark.parametrize("name", sorted(run.name for run in Path(__file__).with_name("valid_runs").iterdir()))
def test_it_is_still_valid(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    run = unpacked(name, tmp_path)
    code, out, _ = in_process(monkeypatch, capsys)("check", run, "--json")
    report = json.loads(out)
    assert (code, report["gaps"]) == (0, [])
    held = {claim["kind"] for claim in report["claims"] if claim["status"] == "held"}
    assert held >= {"single-controller", "acknowledged-records"}


def test_an_earlier_run_of_whole_kafka_keeps_its_settings_faults_and_operations(tmp_path: Path) -> None:
    run = unpacked("whole_kafka", tmp_path)
    stored, setup = json.loads((run / "spec.json").read_text()), VirtualSetup(stored_spec(run))
    old = stored["virtual_time"]
    assert (setup.servers(1), setup.producer, setup.consumer) == (old["servers"], old["producer"], old["consumer"])
    assert (setup.kafka.release, setup.spec.faults, setup.zookeeper["tickTime"]) == ("3.9.1", stored["faults"], "500")
    assert [one.at_us for one in setup.spec.operations] == [one["at_us"] for one in old["operations"]]


def test_a_spec_of_format_2_is_read_whole(tmp_path: Path) -> None:
    text = lzma.decompress(Path(__file__).with_name("spec_2.json.xz").read_bytes())
    (tmp_path / "spec.json").write_bytes(text)
    stored, read = json.loads(text), stored_spec(tmp_path).to_data()
    assert stored["version"] == 2
    assert {name: read[name] for name in stored} == stored


def test_a_line_of_a_journal_of_format_1_is_read() -> None:
    line = {
        "seed": 3,
        "verdict": "unknown",
        "trouble": "the model crashed",
        "unchecked": [{"rule": "ConsistentRead", "reason": "lost-with-log", "count": 2}],
        "coverage": {},
        "away": [{}, []],
        "states": [],
    }
    outcome = SeedOutcome.from_data(line)
    assert (outcome.seed, outcome.reason) == (3, "the model crashed")
    assert outcome.claims[0].waived == {"lost-with-log": 2}


def test_a_line_of_a_journal_of_format_2_is_read() -> None:
    empty = {"coverage": {}, "away": [{}, []], "states": [], "gaps": [], "claims": []}
    line = {"seed": 3, "verdict": "invalid", "notes": ["allowed: 2 duplicates"], "details": ["output: Error: x"]}
    outcome = SeedOutcome.from_data(line | empty)
    assert (outcome.notes, outcome.details) == (["allowed: 2 duplicates"], [("output", "Error: x")])
    assert SeedOutcome.from_data(json.loads(outcome.to_json())) == outcome
