"""Faults as lines of text and as families, wherever faults are given."""

import json
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import check_events
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.applications.deployment.planned_faults import planned_fault
from fencepost.histories.fault_families import INVARIANT_FAULTS, family_of
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.selection import selected_kinds
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.lines import fault_line, typed_fault
from fencepost.nemesis.schedule.reading import parse_fault


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def test_a_line_pauses_the_active_controller_and_the_result_says_what_followed(fencepost: Command) -> None:
    code, out, _ = fencepost("run", "--fault", "pause active-controller for 2s", "--duration", "5s")
    assert code == 0
    assert "(the active controller) at 2 s for 2 s; node " in out
    assert " was the new controller after " in out
    assert "a tenth of Kafka's" in out
    assert "--profile kafka-timeouts" in out


def test_an_ambiguous_target_keeps_its_meaning_and_gets_a_hint(fencepost: Command) -> None:
    Path("own.json").write_text('["pause controller for 1s"]')
    _, out, _ = fencepost("run", "--schedule", "own.json", "--duration", "4s")
    assert "(a standby controller) at 2 s for 1 s; no leader or controller changed while it lasted" in out
    assert "write `active-controller`" in out


def test_the_line_of_an_instant_fault_covers_the_rest_of_the_fault_phase(fencepost: Command) -> None:
    _, out, _ = fencepost("run", "--fault", "clock-jump broker 1 offset=1ms", "--duration", "3s")
    assert "at 2 s; no leader or controller changed\n" in out


def test_the_run_is_long_enough_for_its_lines(fencepost: Command) -> None:
    _, out, _ = fencepost("run", "--fault", "kill broker 2 at 31s for 1s", "--clients", "1", "--json")
    result = json.loads(out)
    assert json.loads(Path(result["run_directory"], "spec.json").read_text())["duration_us"] == 34_000_000
    assert [(one["nodes"], one["time_us"]) for one in result["fault_effects"]] == [([2], 31_000_000)]


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("--fault", "pause broker 2 for 20s", "--duration", "5s"), "needs 22 s"),
        (("--fault", "pause broker 2 at 5s", "--duration", "5s"), "needs more than 5 s"),
        (("--fault", "kill broker 101"), "101"),
        (("--fault", "pause broker 2 for"), "with a time"),
        (("--fault", "kill broker 2 for 1s duration=3s"), "duration twice"),
        (("--fault", "kill broker 2 target=active-controller"), "target twice"),
        (("--fault", "slow broker 2 latency=1s latency=1ms"), "latency twice"),
        (("--fault", "paws broker 2"), "did you mean pause?"),
        (("--fault", "kill broker 2", "--faults", "kill"), "--fault"),
        (("--fault", "kill broker 2", "--faults", "all"), "--faults: cannot be used"),
        (("--fault", "kill broker 1 for 24h", "--duration", "10s"), "needs 86402 s"),
        (("--fault", "kill broker 1 for 24h"), "at most 24h"),
        (("--fault", "kill coordinator biling"), "did you mean billing?"),
        (("--fault", "kill broker 2 at 100h"), "at most 24h"),
        (("--fault", "slow-controller broker 1 delay=5ms for 1s"), "needs a controller"),
        (("--duration", "1000000h"), "at most 24h"),
    ],
)
def test_a_wrong_line_is_refused_at_once(fencepost: Command, arguments: tuple[str, ...], words: str) -> None:
    code, out, err = fencepost("run", *arguments)
    assert (code, out, err.count("\n")) == (254, "", 1)
    assert words in err


def test_a_kraft_controller_can_be_slowed(fencepost: Command) -> None:
    assert fencepost("run", "--fault", "slow-controller active-controller delay=5ms for 1s", "--duration", "3s")[0] == 0


@pytest.mark.parametrize(
    ("line", "same"),
    [
        ("gc-pause the active controller for 2 s", "pause active-controller for 2s"),
        ("crash leader of orders-0 for 1s at 3s", "kill leader orders-0 at 3s for 1s"),
        ("partition zk-leader", "isolate zookeeper-leader"),
    ],
)
def test_the_usual_words_mean_the_same(line: str, same: str) -> None:
    assert parse_fault(typed_fault(line), "") == parse_fault(typed_fault(same), "")
    assert planned_fault(line, "") == planned_fault(same, "")


@pytest.mark.parametrize(
    "line",
    [
        "kill leader orders-0 at 1.25s for 300ms",
        "link node 1 other=2 at 0s for 1s",
        "reassign-partition partition=orders-0 replicas=1,2 at 2s",
        "isolate broker remains=true at 2s",
    ],
)
def test_a_fault_is_printed_as_the_line_that_gives_it(line: str) -> None:
    assert fault_line(parse_fault(typed_fault(line), "").to_data() | {"draws": 3}) == line


def test_a_fault_with_a_trigger_has_no_line() -> None:
    assert (
        fault_line(Fault("kill", duration="1s", at_point={"point": "broker.appended"}, target="here").to_data()) is None
    )


def test_a_family_means_its_default_kinds_in_this_mode() -> None:
    kinds = selected_kinds("partitions,crash", "kraft")
    assert {family_of(kind) for kind in kinds} == {"partition", "crash"}
    assert {"isolate", "halves", "kill", "power-loss"} <= set(kinds)
    assert "store-outage" not in kinds
    assert selected_kinds("gc-pause", "zk") == ("pause",)
    assert ["expire-session" in selected_kinds("fencing", mode) for mode in ("kraft", "zk")] == [False, True]
    assert {kind for kinds in INVARIANT_FAULTS.values() for kind in kinds} <= set(KINDS)


def test_one_injected_member_satisfies_a_family(fencepost: Command) -> None:
    arguments = ("--faults", "partition,crash", "--duration", "3s", "--workload", "plain", "--brokers", "3", "--json")
    for command in (("run",), ("campaign", "--runs", "1", "--jobs", "1")):
        result = json.loads(fencepost(*command, *arguments)[1])
        assert result["verdict"] == "valid"
        assert {family_of(kind) for kind in result["coverage"]["faults"]} == {"partition", "crash"}


def test_a_family_without_an_injected_member_is_unknown() -> None:
    result = run(RunSpec(1, duration_us=2_000_000, draw_from="crash"))
    header = result.header
    header["named_faults"] = ["crash", "delay"]
    results = check_events(header, result.events, NO_PROGRESS)
    gaps = [gap.message for checker in results for claim in checker.claims for gap in claim.gaps]
    assert [gap.partition(",")[0] for gap in gaps] == ["--faults names delay"]


def test_a_test_gives_a_line_to_its_cluster(cluster) -> None:
    result = cluster.run(["pause active-controller for 3s"]).assert_valid().result
    assert result.spec.duration_us == 7_000_000
    assert result.coverage.fault_roles == {"pause": {"active controller": 1}}


def test_the_seed_of_a_dead_worker_is_tried_again_and_then_resumed(fencepost: Command) -> None:
    Path("dies.py").write_text(
        "import os, pathlib, signal\nfrom fencepost import user_rule\n\n@user_rule\ndef dies(events, check):\n"
        '    """Ends its worker while lives are left."""\n'
        f"    for life in pathlib.Path({str(Path.cwd())!r}).glob('life-*'):\n"
        "        life.unlink()\n        os.kill(os.getpid(), signal.SIGKILL)\n    check(True, events[0])\n"
    )
    command = ("campaign", "--plugin", "dies.py", "--runs", "2", "--jobs", "1", "--duration", "3s", "--fault", "kill 1")
    Path("life-1").touch()
    code, out, _ = fencepost(*command)
    assert (code, "1 worker died; new ones took over, and tried seed 0 again" in out) == (0, True)
    Path("life-1").touch()
    Path("life-2").touch()
    code, out, _ = fencepost(*command)
    assert (code, "--resume" in out) == (2, True)
    resumed = json.loads(fencepost(*command, "--resume", "--json")[1])
    assert (resumed["verdict"], resumed["resumed"]) == ("valid", 1)
