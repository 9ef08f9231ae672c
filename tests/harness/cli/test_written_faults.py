"""A written fault means the same as a line, as JSON and in pytest, and nothing of it is dropped in silence."""

import json
import random
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.judging.run import run
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import plan_run
from fencepost.harness.property.cluster.run_spec import spec_of_run
from fencepost.harness.property.defaults import SHAPE, ClusterSettings
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.grammar import parser
from fencepost.nemesis.core.spellings import short_form
from fencepost.nemesis.schedule.lines import typed_fault

_KINDS = ("kill", "pause", "restart", "partition", "drop", "delay", "hold", "reset", "clock-skew", "slow-disk")
#: Words for the terminals of the grammar that are patterns.
_WORDS = {
    "AMOUNT": ("1s", "2 seconds", "1500ms", "1s..2s", "30%"),
    "ROLE": ("broker", "brokers", "controller", "controllers", "active controller", "standby", "client"),
    "ROLE_OF_PARTITION": ("leader", "follower", "followers", "coordinator"),
    "WORD": ("orders-0", "billing"),
    "NUMBER": ("1", "2"),
    "SPAN": ("1-2",),
    "NUMBERED_ROLE": ("broker3", "controller-102"),
    "NUMERAL": ("one", "two"),
    "SHARE": ("all", "majority", "minority"),
    "EVERYONE": ("the rest",),
    "ANY": ("a", "any"),
    "TIMES": ("2 times",),
    "TRAFFIC": ("packets",),
    "DIRECTION": ("back", "forward"),
    "FIELD": ("name=first",),
    "ROLE_OF_NAME": ("struck",),
    "NAME": ("first",),
    "_NOUN": ("partition",),
    "_TOGETHER": ("at once",),
    "_IN_TURN": ("one by one",),
    "_COMMA": (",",),
}
_DURATION_US = 6_000_000


def derived(symbol: str, rng: random.Random, depth: int = 0) -> list[str]:
    """Return the words of a random derivation in the grammar. It prefers short rules, so that it ends."""
    rules = [rule for rule in parser("on_nodes").rules if rule.origin.name == symbol]
    if not rules:
        return [rng.choice(_WORDS.get(symbol, (symbol.strip("_").lower(),)))]
    weights = [1 / (1 + len(rule.expansion)) ** (depth / 2) for rule in rules]
    (rule,) = rng.choices(rules, weights)
    return [word for part in rule.expansion for word in derived(part.name, rng, depth + 1)]


def of_command(**options: object) -> RunSpec:
    return plan_run(1, SimulationOptions(duration=_DURATION_US, clients=2, **options)).spec


def injected(spec: RunSpec) -> list[tuple[object, ...]]:
    execution = Execution(spec)
    execution.run_until(_DURATION_US)
    faults = [event for event in execution.recorder.events if isinstance(event, ev.Injected)]
    return [(one.f, one.time_us, one.duration_us, one.nodes, one.links, one.error) for one in faults]


@pytest.mark.sample(12)
@pytest.mark.parametrize("seed", range(100))
def test_a_line_of_the_grammar_hits_the_same_as_json_and_in_pytest(seed: int, tmp_path: Path) -> None:
    rng = random.Random(seed)
    while True:
        line = " ".join([rng.choice(_KINDS), *derived("on_nodes", rng)])
        try:
            as_line = of_command(fault=(line,))
            break
        except InputError:
            continue  # the grammar allows more than has a meaning
    written = typed_fault(line, "2s")
    (tmp_path / "faults.json").write_text(json.dumps([short_form(written)]))
    marked = ClusterSettings(RunSpec(1, duration_us=_DURATION_US, shape=as_line.shape), frozenset({"duration"}))
    in_pytest = [spec_of_run(marked, [fault], None, "test") for fault in (line, Fault(**written))]
    expected = injected(as_line)
    assert expected
    assert [injected(spec) for spec in (of_command(schedule=tmp_path / "faults.json"), *in_pytest)] == [expected] * 3


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def spec_with(schedule: object, tmp_path: Path, **options: object) -> tuple[RunSpec, tuple[str, ...]]:
    (tmp_path / "own.json").write_text(json.dumps(schedule))
    built = plan_run(1, SimulationOptions(schedule=tmp_path / "own.json", **options))
    return built.spec, built.notes


OUTAGE = {"kind": "isolate", "at": "10s", "duration": "2m", "target": "broker 1", "name": "first"}


@pytest.mark.parametrize(
    ("faults", "duration_s"),
    [
        ([OUTAGE], 132),
        ([OUTAGE, {"kind": "halves", "duration": "9s", "at_point": {"point": "fault:ended", "after": "first"}}], 141),
        ([OUTAGE | {"duration": "20s"}], 30),
        ([OUTAGE | {"duration": "until-healed"}], 30),
        ([OUTAGE | {"until": {"point": "broker.appended"}}], 30),
        ([{"kind": "halves", "at_us": 0, "duration_us": 86_400_000_000, "asked": True}], 30),
    ],
)
def test_a_run_without_a_duration_is_long_enough_for_objects(faults: list, duration_s: int, tmp_path: Path) -> None:
    assert spec_with(faults, tmp_path)[0].duration_us == duration_s * 1_000_000


@pytest.mark.parametrize(("duration", "is_cut"), [("1001ms", True), ("1s", False), ("until-healed", False)])
def test_the_result_says_that_the_heal_has_cut_an_object_short(fencepost: Command, duration: str, is_cut: bool) -> None:
    Path("own.json").write_text(json.dumps([OUTAGE | {"at": "2s", "duration": duration}]))
    code, out, _ = fencepost("run", "--schedule", "own.json", "--duration", "3s", "--clients", "1")
    assert (code, "fault 0, isolate, was cut short: it lasted 1 s of 1.001 s" in " ".join(out.split())) == (0, is_cut)
    assert ("cut short" in out) == is_cut


def test_a_key_without_an_effect_gets_a_note_or_is_refused(tmp_path: Path) -> None:
    halves = {"kind": "halves", "at": "2s", "duration": "1s", "target": "broker 1"}
    _, (note,) = spec_with({"about": "", "faults": [halves]}, tmp_path)
    assert "fault 0: halves chooses its nodes" in note
    with pytest.raises(InputError, match="unknown field 'repeat'"):
        spec_with({"repeat": 3, "faults": [halves]}, tmp_path)
    with pytest.raises(InputError, match="give --seed"):
        spec_with({"seed": 3, "faults": []}, tmp_path)


def test_a_set_with_a_node_that_does_not_exist_yet_is_skipped() -> None:
    faults = ["add-controller at 2s for 500ms", "pause active-controller and node 104 at 1s for 300ms"]
    result = run(plan_run(1, SimulationOptions(fault=tuple(faults), duration=3_000_000, clients=1)).spec)
    assert (result.verdict, result.crash) == ("unknown", None)


FILE = "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@a:9093,2@b:9093,3@c:9093\n"
FILE += "controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://a:9092,CONTROLLER://a:9093\n"


@pytest.mark.parametrize(
    ("duration_us", "at_s"), [(None, 20), (40_000_000, 10), (8_000_000, 5), (5_000_000, 3), (4_000_000, 2)]
)
def test_written_faults_get_the_timeouts_of_the_files(duration_us: int | None, at_s: int, tmp_path: Path) -> None:
    (tmp_path / "server.properties").write_text(FILE)
    options = {"cluster_file": (tmp_path / "server.properties",), "duration": duration_us}
    generated = plan_run(1, SimulationOptions(**options)).spec
    marked = ClusterSettings(generated, frozenset({"controllers", *["duration"] * bool(duration_us)}))
    for spec in (
        spec_with(["pause broker 1 for 2s"], tmp_path, **options)[0],
        spec_of_run(marked, "pause broker 1 for 2s", None, "test"),
    ):
        header = Execution(spec).header
        assert (header.timing["broker_session_timeout_us"], header.times_divided_by) == (9_000_000, 1)
        assert spec.schedule[0].at_us == at_s * 1_000_000
    assert Execution(generated).header.times_divided_by == 10


@pytest.mark.parametrize(
    ("fault", "given", "controllers"),
    [
        ("pause the controller for 1s", (), 3),
        ("kill controller 102 for 1s", (), 3),
        ("rolling-restart controllers", (), 3),
        ("kill a minority of servers for 1s", (), 3),
        ("kill broker 1 for 1s", (), 1),
        ("pause the controller for 1s", ("controllers",), 1),
    ],
)
def test_in_pytest_a_fault_on_a_controller_gets_a_quorum(fault: str, given: tuple[str, ...], controllers: int) -> None:
    marked = ClusterSettings(RunSpec(1, shape=SHAPE, duration_us=4_000_000), frozenset(given))
    assert spec_of_run(marked, fault, None, "test").shape.controllers == controllers


def test_replay_names_the_command_that_takes_a_bug_out(fencepost: Command) -> None:
    code, _, err = fencepost("replay", "--bug", "none")
    assert (code, "run --schedule RUN_DIR --bug" in err) == (254, True)
