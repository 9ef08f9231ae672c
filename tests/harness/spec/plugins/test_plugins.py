"""A user's changes, targets, faults and workloads take effect, are named in results, and never pass untested."""

import gc
import io
import json
import shutil
import sys
from operator import attrgetter
from pathlib import Path

import pytest
from small_runs.plugin_runs import (
    ELECTS,
    EXAMPLES,
    IDLE,
    KILL,
    LAST,
    MINE,
    ONE_RUN,
    SMALL,
    WAITS,
    WRITE,
    in_directory,
    run_with,
    write,
)
from suite.command_line import Command
from suite.locations import ROOT

from fencepost import RunSpec, open_run, plugin
from fencepost.checkers.core.plugin_claims import waived_words
from fencepost.harness.property.session import SessionSummary
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.plugin_use import without_changes
from fencepost.harness.spec.plugins.decisions import ARGUMENTS, DECISIONS
from fencepost.histories.errors import InputError


@pytest.fixture(autouse=True)
def fencepost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_directory(tmp_path, monkeypatch, capsys)


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("class Mine(Partition): pass", "Mine overrides nothing"),
        ("class Mine(Partition):\n def _help(self): pass", "Mine overrides nothing"),
        (WAITS + "pass\n def is_insync(self, follower): pass", "did you mean is_in_sync?"),
        ("class Mine(Partition):\n def is_in_sync(self): pass", "must take the arguments (self, follower)"),
        ("class Mine(Partition, LeaderElection): pass", "two components"),
        (WAITS + "return True\n" + WAITS.replace("Mine", "Other") + "return False", "contradict each other"),
        (WAITS + "pass\n waives = ['NoAckedRecordLost']", "only a mechanism, or a rule of timing or recovery"),
        (WAITS + "pass\n def __init__(self, *a): self.pending = []", "Mine.pending is an attribute of the model too"),
        (WAITS + "pass\n _manager = None", "Mine._manager is an attribute of the model too"),
        ("Partition.is_in_sync = lambda *_: True", "override a method in a subclass"),
        ("from fencepost.model.broker import record_deletion as it\nit._CHECK_US = 1", "record_deletion._CHECK_US in"),
        ("class Mine(RaftReplica):\n def __init__(self, *_): 1 / 0", "ZeroDivisionError at mine.py:3"),
        ("@fault\ndef kill(run): pass", "Fencepost has a fault kill too"),
        ("@fault\ndef mine(): pass", "with one argument"),
        ("@fault\ndef mine(run): pass", "returned None"),
        ("@fault\ndef mine(run): return ['kill broker 9 for 1s']", "there is no broker 9"),
        ("@fault\ndef mine(run): return ['kill plugin other for 1s']", "has the target 'other'"),
        ("@fault\ndef mine(run): return itertools.repeat('kill broker')", "more than 100,000"),
        ("@fault\ndef mine(run, n=itertools.count(1)): yield f'kill broker for {next(n)}s'", "not deterministic"),
        ("@workload\ndef mine(run): pass", "choose it with --workload"),
        ("@target\ndef mine(state): pass", "name it in a fault"),
    ],
)
def test_a_wrong_plugin_is_refused_in_one_line(fencepost: Command, source: str, message: str) -> None:
    write(source)
    code, _, error = fencepost("run", *SMALL, *MINE)
    assert message in error
    assert (code, error.count("\n")) == (254, 1)
    assert "is_in_sync" not in vars(plugin.Partition)


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        (IDLE, "the change Mine never ran"),
        ("class Mine(Partition):\n def __init__(s, *a): super().__init__(*a)\n def restore(*a): pass", "never ran"),
        (WAITS + "sys.exit(0)", "the plugin raised SystemExit at mine.py:3"),
        (WAITS + "pass", "returned None"),
        (ELECTS + "return 9", "choose_leader returned 9"),
        (WAITS + "return super().has_enough_replicas()", "the change Mine never decided differently from Kafka"),
        (WAITS + "self._manager = 0; return True", "the plugin assigns to Mine._manager, an attribute of the model"),
        (
            LAST + "\nclass Other(Partition):\n def is_lagging(s, f): return super().is_lagging(f)",
            "Other never decided",
        ),
    ],
)
def test_a_change_that_has_shown_nothing_is_unknown(source: str, reason: str) -> None:
    result = run_with(source)
    assert reason in result.gaps[0].message
    assert result.verdict == "unknown"


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_one_change_chooses_the_leader_in_both_modes(mode: str) -> None:
    def successor(choice: str) -> int:
        result = run_with(f"{ELECTS}return {choice}(election.candidates, default=None)", mode=mode)
        assert not any(part.violations for part in result.results)
        return [event.node for event in result.events if event.f == "leader-start" and event.key == "orders-0"][1]

    assert successor("min") < successor("max")


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_the_choice_of_a_replica_outside_the_isr_is_refuted(mode: str) -> None:
    cut = {"kind": "link", "at": "1s", "duration": "3s", "target": "broker 2", "other": "leader orders-0"}
    choice = "return min(election.live, key=lambda replica: replica in election.isr, default=None)"
    result = run_with(
        ELECTS + choice,
        mode=mode,
        faults=[cut, {**KILL[0], "at": "3.9s", "duration": "3s"}],
        duration_us=7_000_000,
        properties={"replica.lag.time.max.ms": "1000"},
    )
    assert result.verdict == "invalid"
    assert result.rules_without_change == []


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_asking_the_overridden_decisions_leaves_the_history_as_it_is(mode: str) -> None:
    lines = []
    for component, decisions in DECISIONS.items():
        methods = [f" def {name}(self, *a, **k): return super().{name}(*a, **k)" for name in decisions.methods.split()]
        lines += [f"class My{component.__name__}({component.__name__}):", *methods] if methods else []
    write("\n".join(lines))
    changed = Execution(RunSpec(1, mode, duration_us=4_000_000, plugins=["mine.py"]))
    baseline = Execution(without_changes(changed.spec))
    for execution in (changed, baseline):
        execution.run_until(4_000_000)
    assert sum(map(bool, changed.header.calls_of_changes.values())) > 12
    assert changed.recorder.events == baseline.recorder.events


def test_the_summary_of_pytest_says_that_the_model_was_changed() -> None:
    summary, result = SessionSummary(), run_with(LAST)
    summary.add(result.verdict, result.claims)
    assert "model changed" in summary.words(None).splitlines()[0]
    assert "Mine.choose_leader ran" in summary.words(None)


def test_a_waiver_is_named_and_covers_no_guarantee() -> None:
    source = Path("repaired.py").read_text()
    faults = [{"kind": "pause", "at": "800ms", "duration": "1s", "target": "follower orders-0"}]
    waived = run_with(source, faults=faults)
    assert (waived.verdict, waived_words(waived.claims)) == ("valid", "; waived by the change: NoEarlyTimeout")
    assert run_with(source.replace("waives", "_unused"), faults=faults).verdict == "invalid"
    rule = "@user_rule\ndef never(events, check): check(False, events[0])"
    assert run_with(f"{rule}\n{LAST}\n waives = ['never']").verdict == "invalid"


@pytest.mark.explains
def test_a_failure_names_its_plugin_and_replay_tries_a_fix(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    shutil.copy("proposal.py", "mine.py")
    Path("kill.json").write_text(json.dumps([{**KILL[0], "target": "follower orders-0"}]))
    code, printed, _ = fencepost(*ONE_RUN, *MINE)
    assert code == 1
    assert "(model changed by FastCommit)" in printed.splitlines()[0]
    assert "without the change, the same run breaks no rule" in printed
    assert "fencepost debug store/kraft-1 --plugin mine.py" in printed
    assert "mine.py:7 answered False where Kafka answers True" in printed
    monkeypatch.setattr(sys, "stdin", io.StringIO("goto 3s\ngoto 2s\n"))
    for command, expected in (("replay", 0), ("debug", 0), ("check", 1)):
        code, printed, _ = fencepost(command, *MINE)
        assert code == expected
        assert "model changed by FastCommit" in printed.splitlines()[0]
    assert open_run("store/kraft-1", plugins=["mine.py"]).at("2s").controller == 101

    Path("mine.py").write_text(Path("proposal.py").read_text() + "# edited")
    assert "has been edited since this run was stored: the failure remains" in fencepost("replay", *MINE)[1]
    shutil.copy("repaired.py", "mine.py")
    code, printed, _ = fencepost("replay", *MINE, "--json")
    assert code == 2
    assert json.loads(printed)["failure_remains"] is False
    assert "has been edited" in fencepost("debug", *MINE)[2]
    # Shrinking removes final reads. A failure is not called gone without them.
    spec = json.loads((stored := Path("store/kraft-1/spec.json")).read_text())
    assert "final read" not in fencepost("replay", *MINE)[2]
    stored.write_text(json.dumps(spec | {"workload": [op for op in spec["workload"] if op["f"] != "final-read"]}))
    _, printed, error = fencepost("replay", *MINE)
    assert ("the failure is gone" in printed, "final read" in error) == (True, True)

    write("open('loaded', 'w').close()")
    for command in ("replay", "debug", "shrink", "run --schedule store/kraft-1"):
        code, _, error = fencepost(*command.split())
        assert code == 254
        assert "add --plugin mine.py" in error
    assert not Path("loaded").exists()


def test_replay_does_not_pass_if_an_added_rule_fails_on_the_same_history(fencepost: Command) -> None:
    assert fencepost(*ONE_RUN)[0] == 0
    rule = 'def never(events, check):\n    """Nothing happens."""\n    check(False, next(iter(events)), "It did.")'
    Path("mine.py").write_text(f"from fencepost import user_rule\n@user_rule\n{rule}")
    code, output, _ = fencepost("replay", *MINE)
    assert (code, "identical" in output) == (2, True)
    Path("mine.py").write_text(Path("mine.py").read_text().replace("False", "1 / 0"))
    code, output, _ = fencepost("replay", *MINE, "--json")
    assert (code, json.loads(output)["verdict"], json.loads(output)["identical"]) == (2, "unknown", True)


def test_replay_does_not_take_a_waiver_for_a_fix(fencepost: Command) -> None:
    Path("mine.py").write_text(Path("repaired.py").read_text().replace("waives", "_unused"))
    pause = {"kind": "pause", "at": "800ms", "duration": "2s", "target": "follower orders-0"}
    Path("kill.json").write_text(json.dumps([pause]))
    assert fencepost(*ONE_RUN, *MINE)[0] == 1
    shutil.copy("repaired.py", "mine.py")
    assert "may remain, because the plugin waives NoEarlyTimeout" in " ".join(fencepost("replay", *MINE)[1].split())


def test_a_failure_that_needs_no_change_says_so(fencepost: Command) -> None:
    rule = "@user_rule\ndef never(events, check): check(False, events[0])"
    write(f"{rule}\nclass Mine(Partition):\n def flush_messages(self): print('hello'); return 1")
    _, printed, error = fencepost(*ONE_RUN, *MINE, "--json")
    assert json.loads(printed)["violations"][0]["without_change"] == ["never"]
    assert json.loads(printed)["violations"][0]["in_baseline"]["time_us"] == 0
    assert "Mine.flush_messages overrides a private method" in error


def test_check_cannot_pass_a_change_that_the_run_did_not_have(fencepost: Command) -> None:
    assert fencepost(*ONE_RUN)[0] == 0
    assert fencepost("check", "--plugin", "proposal.py")[0] == 2


def test_a_campaign_in_which_the_change_never_ran_is_unknown(fencepost: Command) -> None:
    write(IDLE)
    code, printed, _ = fencepost("campaign", *ONE_RUN[1:], *MINE, "--runs", 1, "--jobs", 1, "--keep", "all")
    assert code == 2
    assert "the change Mine never ran" in printed
    assert fencepost("check", "store/kraft-0")[0] == 2


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("return max(state.partition('orders-0').isr)", None),
        ("return state.partition('order-0').leader", "never injected with all its parts"),
        ("return 'broker'", "it must return ids of nodes"),
        ("state.cluster.kill(1)", "only for looking"),
    ],
)
def test_a_generated_fault_asks_its_target(body: str, reason: str | None) -> None:
    fault = "@fault\ndef mine(run): return ['pause chosen for 50ms', 'isolate broker 1 for 5ms']"
    result = run_with(f"@target\ndef chosen(state): {body}\n{fault}", faults=None, draw_from="mine")
    assert result.verdict == ("unknown" if reason else "valid")
    if reason:
        assert reason in result.gaps[0].message
    else:
        assert {event.node for event in result.events if event.f == "node-paused"} == {3}


def test_a_schedule_names_a_plugins_fault_and_target(fencepost: Command) -> None:
    faults = [{**KILL[0], "target": "shortest_log", "duration": "10ms"}, {"kind": "lag-then-crash", "at": "2s"}]
    Path("kill.json").write_text(json.dumps(faults))
    assert "lag_then_crash was injected 1 time" in fencepost(*ONE_RUN, "--plugin", "faults.py")[1]
    assert fencepost("replay", "--plugin", "faults.py")[0] == 0
    assert "add --plugin faults.py" in fencepost("replay")[2]


def test_generated_faults_include_the_plugins_and_aim_at_the_users_topic() -> None:
    write(f"@workload\ndef mine(run): yield {WRITE | {'topic': 'ledger'}}")
    spec = Execution(RunSpec(1, plugins=["mine.py", "faults.py"], workload_kind="mine")).spec
    assert {fault.plugin_fault for fault in spec.schedule} == {"", "lag_then_crash"}
    assert {operation.topic for operation in spec.operations if operation.f == "produce"} == {"ledger"}
    assert "orders" not in str([fault.target for fault in spec.schedule if not fault.part_of])
    with pytest.raises(InputError, match="did you mean mine"):
        Execution(RunSpec(1, plugins=["mine.py"], workload_kind="mien"))


def test_the_documented_members_exist() -> None:
    executions = [Execution(RunSpec(1, mode, duration_us=2_000_000, faults=[])) for mode in ("kraft", "zk")]
    for execution in executions:
        execution.run_until(1_500_000)
    instances = {type(instance): instance for instance in gc.get_objects()}
    instances |= {
        base: one
        for cls, one in instances.items()
        for base in cls.__mro__
        if base in DECISIONS and base not in instances
    }
    for component, decisions in DECISIONS.items():
        assert getattr(plugin, component.__name__) is component
        for member in ("host.node_id", *decisions.methods.split(), *decisions.members.split()):
            attrgetter(member.partition("(")[0])(instances[component])
    for name, members in ARGUMENTS.items():
        attrgetter(*members.split())(instances.get(getattr(plugin, name), getattr(plugin, name)))


def test_the_tutorial_shows_the_example_files() -> None:
    page = (ROOT / "docs" / "protocol" / "test-a-proposal.md").read_text("utf-8")
    linked = [path.name for path in EXAMPLES.glob("*.py") if path.read_text().partition("\n\n")[2] not in page]
    assert linked == ["unclean_recovery.py"]


@pytest.mark.soak
@pytest.mark.parametrize("workers", [(), ("--dask", "local")])
def test_workers_get_the_plugins_and_a_failure_shrinks(fencepost: Command, workers: tuple[str, ...]) -> None:
    Path("tuning.py").write_text("NAME = 'node-paused'")
    write("import tuning\n@user_rule\ndef never(events, check):\n for e in events: check(e.f != tuning.NAME, e)")
    options = (*MINE, "--plugin", "fix.py", "--plugin", "faults.py", "--workload", "hot_partition", *workers)
    code, printed, _ = fencepost("campaign", *SMALL, *options, "--faults", "lag_then_crash", "--runs", 2, "--jobs", 2)
    assert code == 1
    assert "store/kraft-0-shrunk --plugin mine.py --plugin fix.py --plugin faults.py" in printed
    (fault,) = json.loads(Path("store/kraft-0-shrunk/spec.json").read_text())["faults"]
    assert fault["part_of"].startswith("lag_then_crash")


@pytest.mark.soak
def test_a_soak_keeps_the_totals_of_a_changed_model_apart(fencepost: Command) -> None:
    soak = ("soak", "--runs", 1, "--jobs", 1, "--duration", "5s", "--workload", "writes.json")
    fencepost(*soak)
    *_, plain, changed = fencepost(*soak, "--plugin", "repaired.py")[1].splitlines()
    assert "FastCommit" in changed
    assert "FastCommit" not in plain
