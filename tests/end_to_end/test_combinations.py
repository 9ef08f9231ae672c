"""Each way to start a simulated run, with each option, and each reader of the stored run.

A cell plants a failure through its option. The run and all readers must show it, unless the cell is refused. Without
the option, the same start passes.
"""

import io
import json
import re
import sys
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from suite.command_line import in_process
from suite.plugged_pytest import run_pytest

CHANGE = """
from fencepost.plugin import Partition

class CommitsAlone(Partition):
    def counts_for_high_watermark(self, replica):
        return False
"""
#: With this flaw of ZooKeeper mode, one of two concurrent changes of a topic's settings is lost.
FLAW, LOST_SETTING = "ZK-LOST-SETTING", "(DeletionRequested|MetadataWritesLinearizable)"
WRITE = {"client": 1, "f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1, "idempotent": True}
OPERATIONS = [
    {"at_us": 1_500_000 + 50_000 * turn, **operation}
    for turn in range(6)
    for operation in (
        {"client": 0, "f": "alter-config", "key": "orders", "name": "retention.ms", "value": f"90000{turn}"},
        {"client": 1, "f": "alter-config", "key": "orders", "name": "segment.ms", "value": f"80000{turn}"},
        WRITE,
    )
]
#: Kafka's controller keeps a part of a reassignment that the next one overtakes.
MOVES = [
    {"at_us": 1_500_000 + 300_000 * turn, **operation}
    for turn in range(4)
    for operation in (
        *({"client": 0, "f": "reassign", "key": "orders-0", "replicas": ids} for ids in ([1, 2], [1, 3], [1, 2, 3])),
        WRITE,
    )
]
SAME_DECISIONS = """
from fencepost.plugin import LeaderElection

class ElectsNobody(LeaderElection):
    def choose_leader(self, election):
        return None
"""
KAFKA_CODE = {"kafka_code": "4.3.0", "mode": "kraft"}
RULE = """
from fencepost import user_rule

@user_rule
def nothing_is_planted(events, check):
    "Nobody writes to the topic planted."
    for event in events:
        if event.f == "produce" and event.type == "ok":
            check(event.key != "planted-0", event, "It was written.")
"""


@dataclass
class Plant:
    """A pattern of the broken rule, and the options that break it, by the names of the marker's arguments."""

    rule: str | None
    options: dict[str, object] = field(default_factory=dict)


PLANTS = {
    "bug": Plant(LOST_SETTING, {"bug": FLAW}),
    "as released": Plant(LOST_SETTING, {"as_released": True}),
    "plugin": Plant("LeaderCandidateCompleteness", {"plugin": "change.py"}),
    "workload file": Plant("nothing_is_planted", {"workload": "planted.json", "plugin": "rule.py"}),
    "Kafka's code": Plant("(AcknowledgedMetadataWrite|MetadataWritesLinearizable|Reassignment[A-Za-z]+)", KAFKA_CODE),
    "Kafka's code on ZooKeeper": Plant("", KAFKA_CODE | {"mode": "zk"}),
    "Kafka's code and a plugin": Plant("LeaderCandidateCompleteness", KAFKA_CODE | {"plugin": "change.py"}),
    "Kafka's code and its rival": Plant("", KAFKA_CODE | {"plugin": "rival.py"}),
    "nothing": Plant(None),
    "nothing in KRaft mode": Plant(None, {"mode": "kraft"}),
}
COMMANDS = {
    "seed": ["--seed=2", "--duration=8s"],
    "scenario": ["--schedule=zombie-controller"],
    "procedure": ["--schedule=steps.json"],
}
#: Its faults come at fixed times, so they also happen with another workload than its own.
KRAFT_SCENARIO = ["--schedule=late-registration"]
STEPS = """
import pytest
from hypothesis import Phase, settings
from hypothesis.stateful import initialize
from fencepost.testing import ClusterMachine

def take_steps(live):
    for operation in OPERATIONS:
        live.operate(**operation)
    live.wait("1s")
"""
TESTS = {
    "stepped test": """
def test_steps(cluster):
    live = cluster.start()
    take_steps(live)
    live.finish().assert_valid()
""",
    "state machine": """
class Machine(ClusterMachine):
    inject = None
    begin = initialize()(take_steps)

TestMachine = Machine.TestCase
TestMachine.settings = settings(max_examples=1, stateful_step_count=2, deadline=None, phases=[Phase.generate])
""",
}
REFUSED = {(start, "workload file"): "planted.json" for start in TESTS}
REFUSED |= {(start, "Kafka's code on ZooKeeper"): "run only with KRaft" for start in ("procedure", *TESTS)}
REFUSED |= {(start, "Kafka's code on ZooKeeper"): "use 3.9" for start in ("seed", "scenario")}  # as whole Kafka
REFUSED |= {(start, "Kafka's code and its rival"): "Kafka's classes make" for start in (*COMMANDS, *TESTS)}
SAMPLE = [("procedure", "as released"), ("seed", "plugin")]
CELLS = [
    pytest.param(
        start,
        plant,
        marks=[pytest.mark.soak] * ((start, plant) not in SAMPLE)
        + [pytest.mark.needs("java", "maven")] * ("kafka_code" in PLANTS[plant].options),
    )
    for start in (*COMMANDS, *TESTS)
    for plant in PLANTS
]


@pytest.fixture
def fencepost(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("rival.py").write_text(SAME_DECISIONS)
    Path("planted.json").write_text(json.dumps([*OPERATIONS, WRITE | {"at": "2s", "topic": "planted"}]))
    Path("change.py").write_text(CHANGE)
    Path("rule.py").write_text(RULE)
    return in_process(monkeypatch, capsys)


def flags(options):
    return [f"--{name.replace('_', '-')}" + ("" if value is True else f"={value}") for name, value in options.items()]


def failure_of(start, options, fencepost):
    """Start the run. Return what it printed, or nothing if it passed."""
    options = {"mode": "zk"} | options
    operations = OPERATIONS if options["mode"] == "zk" or "plugin" in options else MOVES
    steps = [{"do": "wait", "for": "2s"}, {"do": "restart", "node": 1}]
    Path("steps.json").write_text(json.dumps({"mode": options["mode"], "steps": steps}))
    Path("operations.json").write_text(json.dumps(operations))
    if start in TESTS:
        marker = f"OPERATIONS = {operations!r}\npytestmark = pytest.mark.fencepost(**{options!r})"
        done = run_pytest(Path.cwd(), STEPS + marker + TESTS[start], "--tb=short")
        return done.stdout if done.returncode else ""
    command = KRAFT_SCENARIO if (start, options["mode"]) == ("scenario", "kraft") else COMMANDS[start]
    code, out, error = fencepost("run", *command, *flags({"workload": "operations.json"} | options))
    return out + error if code else ""


@pytest.mark.parametrize(("start", "plant"), CELLS)
def test_a_planted_failure_shows_everywhere(start, plant, fencepost, monkeypatch):
    rule, options = PLANTS[plant].rule, PLANTS[plant].options
    failure = failure_of(start, options, fencepost)
    if rule is None:
        assert not failure
        return
    if (start, plant) in REFUSED:
        assert REFUSED[start, plant] in failure
        return
    broken = re.search(rule, failure)
    assert broken, failure
    directory = re.search(r"fencepost (?:replay|debug) (\S+)", failure)[1]
    plugin = flags({name: value for name, value in options.items() if name == "plugin"})

    for reader in (["check"], ["replay"], ["shrink", f"--rule={broken[0]}", "--budget=2s", "--jobs=1"]):
        _, out, error = fencepost(*reader, directory, *plugin)
        assert re.search(f"INVALID.*{rule}", out), (reader, out, error)

    page = Path(directory, "report.html")
    page.unlink(missing_ok=True)
    fencepost("report", directory)
    assert re.search(r'"verdict": ?"(\w+)"', page.read_text())[1] == "invalid"

    monkeypatch.setattr(sys, "stdin", io.StringIO("goto 0.9s\nwhat-if num.partitions=2\n"))
    _, out, error = fencepost("debug", directory, *plugin)
    assert re.search(f"changed +INVALID.*{rule}", out), out + error
