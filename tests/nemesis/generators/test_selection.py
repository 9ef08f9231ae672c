"""The value of `--faults` selects the kinds of a schedule."""

import json
from collections import Counter
from functools import cache
from typing import Any

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.generators.registry import SEQUENCES
from fencepost.nemesis.generators.selection import core_kinds, generate_schedule, selected_kinds
from fencepost.nemesis.schedule.reading import fault_from_data, kinds_of, schedule_from_data

SEEDS = range(60)
TIMINGS = {
    mode: FaultTiming(
        2_000_000, 28_000_000, 200_000, 900_000, 3_000_000, 3_000_000, ("orders-0", "__consumer_offsets-0"), quorum
    )
    for mode, quorum in (("kraft", "controllers"), ("zk", "zookeepers"))
}


@cache
def generated(mode: str, selection: str, seeds: int = len(SEEDS)) -> list[list[Fault]]:
    return [
        generate_schedule(lambda name, seed=seed: Stream(seed, name), TIMINGS[mode], selection, seed)
        for seed in range(seeds)
    ]


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_no_default_schedule_depends_only_on_points(mode: str) -> None:
    assert all(any(fault.at_us is not None for fault in faults) for faults in generated(mode, "all"))


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_three_default_seeds_in_five_are_general(mode: str) -> None:
    alike = [one == other for one, other in zip(generated(mode, "all"), generated(mode, "general"), strict=True)]
    assert alike == [True, False, True, False, True] * (len(SEEDS) // 5)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_general_faults_last_from_a_millisecond_to_the_whole_fault_period(mode: str) -> None:
    durations_us = [fault.duration_us for faults in generated(mode, "general") for fault in faults if fault.duration_us]
    assert min(durations_us) < 2_000
    assert max(durations_us) >= TIMINGS[mode].end_us


@pytest.mark.parametrize("quorum", ["zookeepers", "controllers"])
@pytest.mark.parametrize("scales", [(200_000, 9_000_000, 3_000_000), (200_000, 100_000, 10_000), (1, 1, 1)])
def test_schedules_are_generated_for_any_timeouts(quorum: str, scales: tuple[int, int, int]) -> None:
    timing = FaultTiming(200_000, 2_000_000, *scales, 3_000_000, ("orders-0",), quorum)
    for seed in range(10):
        faults = generate_schedule(lambda name, seed=seed: Stream(seed, name), timing, "all", seed)
        assert schedule_from_data([fault.to_data() for fault in faults], "here") == faults


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_some_seeds_remove_a_server_or_one_of_each_role_permanently(mode: str) -> None:
    remaining = [[fault for fault in faults if fault.remains] for faults in generated(mode, "all", 200)]
    assert 0 < sum(map(bool, remaining)) < len(remaining) // 3
    roles = {
        tuple(fault.target["role"] for fault in sorted(faults, key=lambda fault: fault.target["role"]))
        for faults in remaining
        if faults
    }
    quorum = "zookeeper" if mode == "zk" else "controller"
    assert {one for one in roles if len(one) > 1} <= {("broker", quorum)}
    assert roles - {("broker",), (quorum,), ("broker", quorum)}, "the last fault of an episode may remain too"
    assert {fault.kind for faults in remaining for fault in faults} <= {"isolate", "kill", "pause", "power-loss"}
    core = [fault for faults in generated(mode, "core", 20) for fault in faults]
    assert all(fault.kind in core_kinds(mode) and not fault.remains for fault in core)


def test_after_a_disturbed_start_a_server_is_removed_only_once_the_topics_are_used() -> None:
    disturbed = [faults for faults in generated("kraft", "all", 300) if faults[0].begin_us < TIMINGS["kraft"].begin_us]
    points = {fault.at_point and fault.at_point.point for faults in disturbed for fault in faults if fault.remains}
    assert points == {"sent:FetchRequest"}


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_general_reaches_most_kinds_and_leaves_each_off_in_some_seeds(mode: str) -> None:
    using = Counter(kind for faults in generated(mode, "general") for kind in {fault.kind for fault in faults})
    assert set(using) <= set(kinds_of(mode))
    assert len(using) > len(kinds_of(mode)) * 3 // 4
    del using["pause"]  # a tiny one also names a node for later faults
    assert max(using.values()) <= len(SEEDS) * 19 // 20  # A seed has up to three series, each with its own subset.


@pytest.mark.parametrize("mode", ["kraft", "zk"])
@pytest.mark.parametrize(
    "selection", ["all", "general", "core, kill", "flap,clock-jump", "kill", "link, slow ,one-way"]
)
def test_generated_schedules_round_trip(mode: str, selection: str) -> None:
    for faults in generated(mode, selection, 20):
        data = json.loads(json.dumps([fault.to_data() for fault in faults]))
        assert schedule_from_data(data, "here") == faults
        assert {fault.kind for fault in faults} <= set(selected_kinds(selection, mode))
        assert not any(fault.others == ("controllers" if mode == "zk" else "zookeepers") for fault in faults)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_every_kind_can_be_asked_for_alone(mode: str) -> None:
    for kind in kinds_of(mode):
        faults = [fault for faults in generated(mode, kind, 3) for fault in faults]
        assert {fault.kind for fault in faults} == {kind}
        assert all(fault_from_data(fault.to_data(), "here") == fault for fault in faults)


def test_kinds_can_be_added_to_all() -> None:
    for plain, more in zip(
        generated("kraft", "all", 20), generated("kraft", "all,add-controller,remove-controller", 20), strict=True
    ):
        named = [fault for fault in more if fault.kind in ("add-controller", "remove-controller")]
        assert named
        assert [fault for fault in more if fault not in named] == plain


def test_opt_in_kinds_are_generated_only_if_named() -> None:
    assert "controller-exception" not in {fault.kind for faults in generated("kraft", "all") for fault in faults}
    assert {fault.kind for faults in generated("kraft", "controller-exception", 20) for fault in faults} == {
        "controller-exception"
    }


@pytest.mark.parametrize(
    ("selection", "mode", "message"),
    [
        ("earthquake", "kraft", "unknown kind of fault 'earthquake'; `fencepost faults` lists them all"),
        ("kill,", "zk", "unknown kind of fault ''"),
        ("pause,kil", "zk", "unknown kind of fault 'kil'; did you mean kill?"),
        ("expire-session", "kraft", "expire-session is a kind of fault of --mode zk only"),
    ],
)
def test_a_kind_that_the_mode_does_not_know_is_refused(selection: str, mode: str, message: str) -> None:
    with pytest.raises(FaultError, match=message):
        selected_kinds(selection, mode)


@pytest.mark.parametrize("arguments", [("--faults", "earthquake"), ("--faults", "core", "--schedule", "kip-101")])
def test_the_command_refuses_it_in_one_line(fencepost: Command, arguments: tuple[str, ...]) -> None:
    code, _, errors = fencepost("run", "--seed", 1, *arguments)
    assert code == 254
    assert "--faults" in errors
    assert errors.count("\n") == 1


@pytest.mark.soak
def test_a_run_of_chosen_kinds_stores_its_schedule_and_replays(fencepost: Command, tmp_path: Any) -> None:
    code, output, _ = fencepost(
        "run", "--seed", 1, "--faults", "flap", "--duration", "4s", "--store", tmp_path, "--json"
    )
    assert code == 0
    struck = json.loads(output)["coverage"]["faults"]
    assert list(struck) == ["flap"]
    assert fencepost("replay", tmp_path / "kraft-1")[0] == 0


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_a_hundred_and_fifty_consecutive_seeds_repeat_every_sequence_that_has_a_turn(mode: str) -> None:
    schedules = {
        repr(generate_schedule(lambda name: Stream(1, name), TIMINGS[mode], "all", seed)) for seed in range(503, 653, 5)
    }
    assert len(schedules) == sum(mode in entry.modes and entry.turns > 0 for entry in SEQUENCES)


def test_a_schedule_has_each_kind_that_is_named() -> None:
    kinds = {"kill", "add-controller", "remove-controller"}
    for seed in range(5):
        spec = Execution(RunSpec(seed, draw_from=",".join(sorted(kinds)))).spec
        assert {fault["kind"] for fault in spec.faults} >= kinds
