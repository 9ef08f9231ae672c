"""A written fault does what it says, and the result says what it did."""

import json
import shlex
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from suite.command_line import Command, in_process

from fencepost.harness.judging.run import run
from fencepost.harness.property.strategies.faults import schedules
from fencepost.harness.results.analysis.fault_effects import fault_effects
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.fault_times import long_enough
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import schedule_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.fault_families import family_of
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.kind import FOR_APPLICATIONS


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def events_of(line: str, kind: type, until_s: int = 3) -> list[Any]:
    execution = Execution(RunSpec(1, faults=[line], workload=[]))
    execution.run_until(until_s * 1_000_000)
    return [event for event in execution.recorder.events if isinstance(event, kind)]


def result_of(fencepost: Command, duration: str, *lines: str) -> tuple[int, str]:
    code, out, _ = fencepost("run", "--duration", duration, *(f"--fault={line}" for line in lines))
    return code, " ".join(out.split())


@pytest.mark.parametrize(
    ("line", "links"),
    [
        ("partition broker 1 from controllers", {(1, 101), (1, 102), (1, 103), (101, 1), (102, 1), (103, 1)}),
        ("drop from controllers to broker 2", {(101, 2), (102, 2), (103, 2)}),
        ("delay from broker 1 to broker 2 by 300ms", {(1, 2)}),
        ("partition brokers 1,2 from a broker", {(1, 3), (3, 1), (2, 3), (3, 2)}),
        ("partition brokers 1,2 from brokers", {(1, 3), (3, 1), (2, 3), (3, 2)}),
        ("drop from 2 brokers to broker 1", {(2, 1), (3, 1)}),
        ("drop from 2 brokers to broker 2", {(1, 2), (3, 2)}),
        ("delay between brokers by 1ms", {(1, 2), (2, 1), (1, 3), (3, 1), (2, 3), (3, 2)}),
    ],
)
def test_a_line_hits_exactly_its_links(line: str, links: set[tuple[int, int]]) -> None:
    (fault,) = events_of(line, ev.Injected)
    assert sorted(map(tuple, fault.links)) == sorted(links)


@pytest.mark.parametrize(
    ("nodes", "brokers", "controllers"),
    [
        ("2 controllers", 0, 2),
        ("a majority of brokers", 2, 0),
        ("a minority of controllers", 0, 1),
        ("all", 3, 3),
        ("2 brokers and broker 1 and active-controller", 3, 1),
    ],
)
def test_a_line_kills_each_node_of_its_set(nodes: str, brokers: int, controllers: int) -> None:
    stopped = [stop.node for stop in events_of(f"kill {nodes}", ev.NodeStopped)]
    assert (sum(node < 100 for node in stopped), sum(node > 100 for node in stopped)) == (brokers, controllers)


def test_each_repetition_finds_its_target_again() -> None:
    first, second = events_of("pause active-controller for 2s every 5s", ev.NodePaused, 8)
    assert (first.time_us, second.time_us) == (2_000_000, 7_000_000)
    assert first.node != second.node


@pytest.mark.parametrize(
    ("line", "seconds"),
    [
        ("rolling-restart others=brokers period=30s", 79),
        ("rolling-restart 2 brokers every 30s", 49),
        ("kill broker at 5s..20s for 1s..30s", 52),
        ("kill broker for 1s every 20s 3 times", 45),
        ("restart-loop broker every 40s", 82),
    ],
)
def test_the_run_is_long_enough_for_every_part(line: str, seconds: int) -> None:
    schedule = schedule_of([line], "test", ready="2s")
    assert (
        long_enough(RunSpec(1, faults=schedule.stored), schedule.written, False, "").duration_us == seconds * 1_000_000
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lines", "code", "words"),
    [
        (["rolling-restart brokers for 3s"], 0, "of brokers 1, 2, 3 every 1 s at 2 s for 3 s"),
        (["rolling-restart brokers every 1s"], 0, "of brokers 1, 2, 3 every 1 s at 2 s for 3 s"),
        (["rolling-restart brokers every 2s for 3s"], 2, "it ended before the turn of node"),
        (["kill 1 at 1s", "rolling-restart brokers for 3s"], 2, "rolling-restart of brokers 2, 3 "),
        (["kill 1 at 1s", "pause brokers for 1s"], 2, "reached only some of its nodes"),
        (["kill 3 followers of orders-0"], 2, "too few nodes fit"),
        (["bridge controller 101 for 3s"], 0, "partitions had a new leader after 1."),
        (["kill controllers for 1s"], 0, "was the new controller after 1."),
        (["elect-leader orders-0"], 2, "its request got ELECTION_NOT_NEEDED, and had no effect"),
        (["reassign orders-0 to 3,2,1"], 0, "its request was accepted, only to reorder the replicas"),
    ],
)
def test_a_line_is_confirmed_by_its_effects(fencepost: Command, lines: list[str], code: int, words: str) -> None:
    status, out = result_of(fencepost, "6s", *lines)
    assert words in out
    assert status == code


@pytest.mark.slow
def test_a_move_of_the_workload_is_not_reported_as_a_faults(fencepost: Command) -> None:
    topic = {"partitions": -1, "replication_factor": -1, "assignments": [[1, 2]], "configs": {}, "retry": True}
    workload = [{"at": "500ms", "client": 0, "f": "create-topic", "key": name, **topic} for name in ("a", "b")]
    workload += [{"at": "4s", "client": 0, "f": "reassign", "key": key, "replicas": [3]} for key in ("a-0", "b-0")]
    Path("moves.json").write_text(json.dumps(workload))

    def followed(line: str) -> list[str]:
        out = fencepost("run", "--workload=moves.json", "--duration=8s", "--json", f"--fault={line}")[1]
        (effect,) = json.loads(out)["fault_effects"]
        return effect["followed"]

    assert followed("reassign a-0 to 1,3") == []
    assert followed("reassign a-0 to 2,3")[0].startswith("broker 2 led a-0")


@pytest.mark.slow
def test_a_stored_rolling_restart_only_reports_the_nodes_that_it_reached() -> None:
    fault = Fault("rolling-restart", at="2s", duration="1s", others="brokers", period="5s", asked=True)
    result = run(RunSpec(1, duration_us=4_000_000).with_schedule([fault]))
    (effect,) = fault_effects(result.header, result.events, 4_000_000)
    assert (result.verdict, len(effect.nodes)) == ("valid", 1)


@pytest.mark.parametrize("line", ["kill 4 controllers", "kill brokers 1,9", "kill zookeeper", "kill broker but first"])
def test_a_line_that_does_not_fit_the_cluster_is_shown_one_that_does(fencepost: Command, line: str) -> None:
    code, _, err = fencepost("run", "--fault", line)
    assert code == 254
    assert KINDS["kill"].example in err


def test_faults_lists_effects_and_examples(fencepost: Command) -> None:
    out = fencepost("faults")[1]
    assert "io-error - Writes fail with EIO." in out
    assert all(f'"{kind.example}"' in out for kind in KINDS.values())


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [name for name, kind in KINDS.items() if kind.example_options not in (FOR_APPLICATIONS, "--real-kafka")]
)
def test_the_example_of_a_kind_runs(fencepost: Command, name: str) -> None:
    options = (*shlex.split(KINDS[name].example_options), "--duration", "10s", "--json")
    result = json.loads(fencepost("run", "--fault", KINDS[name].example, *options)[1])
    assert result["verdict"] == "valid"
    assert name in [effect["kind"] for effect in result["fault_effects"]]


@pytest.mark.slow
@pytest.mark.parametrize("selection", ["all,-disk,-clock,-crash", "no-disk,no-clock,no-crashes", "process,-crash"])
def test_an_excluded_family_is_never_generated(selection: str) -> None:
    for seed in range(15):
        kinds = {
            fault.kind for fault in Execution(RunSpec(seed, draw_from=selection, draws_cluster=True)).spec.schedule
        }
        assert kinds
        assert not [kind for kind in kinds if KINDS[kind].plane in ("disk", "clock") or family_of(kind) == "crash"]


@pytest.mark.parametrize(("selection", "words"), [("all,-dsk", "did you mean disk"), ("kill,-crash", "both named")])
def test_a_wrong_exclusion_is_refused(fencepost: Command, selection: str, words: str) -> None:
    code, _, err = fencepost("run", "--faults", selection)
    assert (code, words in err) == (254, True)


@settings(max_examples=15, deadline=None)
@given(schedules(kinds=["partitions", "gc-pause", "-isolate"]))
def test_kinds_takes_the_words_of_faults(schedule: list[Fault]) -> None:
    assert all(family_of(fault.kind) in ("partition", "pause") and fault.kind != "isolate" for fault in schedule)


def test_kafka_timeouts_changes_only_times() -> None:
    short, full, defaults = (
        config_of(replace(RunSpec(1), profile=name)).properties
        for name in ("campaign", "kafka-timeouts", "kafka-defaults")
    )
    changed = {name: value for name, value in full.items() if value != short[name]}
    assert changed.items() <= defaults.items()
    assert all(name.endswith((".ms", ".seconds", ".minutes")) for name in changed)
    assert changed["broker.session.timeout.ms"] == "9000"
    assert (full["default.replication.factor"], defaults["default.replication.factor"]) == ("3", "1")
