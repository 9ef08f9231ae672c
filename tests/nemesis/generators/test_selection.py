"""The value of `--faults` selects the kinds of a schedule, and the core schedule stays stable."""

import json
from dataclasses import replace
from functools import cache
from typing import Any

import pytest
from command_line import Command, in_process

from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.generators.core_faults import core_kinds, generate_core_faults
from fencepost.nemesis.generators.selection import generate_schedule, selected_kinds
from fencepost.nemesis.generators.single_sequence import SINGLE_SEQUENCES
from fencepost.nemesis.schedule.reading import fault_from_data, kinds_of, schedule_from_data
from fencepost.nemesis.sequences.handovers import failed_first_elections
from fencepost.nemesis.sequences.interrupted_changes import INTERRUPTED_CHANGES
from fencepost.nemesis.sequences.kraft import generate_sequences
from fencepost.nemesis.sequences.stale_senders import STALE_SENDERS
from fencepost.nemesis.sequences.stale_state import STALE_STATE, ZK_STALE_STATE
from fencepost.nemesis.sequences.zombies import generate_zombies

SEEDS = range(300)
TIMINGS = {
    mode: FaultTiming(2_000_000, 28_000_000, 200_000, 900_000, 3_000_000, 3_000_000, ("orders-0",
        "__consumer_offsets-0"),
                 quorum)
    for mode, quorum in (("kraft", "controllers"), ("zk", "zookeepers"))}


@cache
def generated(mode: str, selection: str, seeds: int = len(SEEDS)) -> list[list[Fault]]:
    return [generate_schedule(lambda name, seed=seed: Stream(seed, name), TIMINGS[mode], selection)
            for seed in SEEDS[:seeds]]


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_the_core_schedule_is_unchanged(mode: str) -> None:
    for seed, faults in zip(SEEDS, generated(mode, "core"), strict=True):
        alone = generate_core_faults(Stream(seed, "schedule"), TIMINGS[mode])
        assert [fault.to_data() for fault in faults] == [
            {**fault.to_data(), "draws": place} for place, fault in enumerate(alone)]


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_all_keeps_the_core_schedule_of_many_seeds_and_adds_to_the_others(mode: str) -> None:
    core, wide = generated(mode, "core"), generated(mode, "all")
    alike = sum(one == other for one, other in zip(core, wide, strict=True))
    assert len(SEEDS) // (20 if mode == "zk" else 10) < alike < len(SEEDS) * 3 // 10
    for seed, one, other in zip(SEEDS, core, wide, strict=True):
        sequences = [
            *generate_zombies(Stream(seed, "zombies"), TIMINGS[mode].normalized()),
            *generate_sequences(Stream(seed, "birth"), TIMINGS[mode].normalized(), (failed_first_elections,), 1, 16),
            *generate_sequences(Stream(seed, "stale senders"), TIMINGS[mode].normalized(), STALE_SENDERS, 3),
            *generate_sequences(Stream(seed, "interrupted changes"), TIMINGS[mode].normalized(),
                                INTERRUPTED_CHANGES, 2),
            *generate_sequences(Stream(seed, "old knowledge"), TIMINGS[mode].normalized(),
                          ZK_STALE_STATE if mode == "zk" else STALE_STATE, 3, 3)]
        added = [fault for fault in other if fault not in one and replace(fault, draws=None) not in sequences]
        assert [fault for fault in other if fault in one] == one
        assert not {fault.kind for fault in added if not fault.remains} & set(core_kinds(mode))
        assert sorted(fault.draws or 0 for fault in other) == list(range(len(other)))


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_some_seeds_remove_a_server_or_one_of_each_role_permanently(mode: str) -> None:
    remaining = [[fault for fault in faults if fault.remains] for faults in generated(mode, "all")]
    assert len(SEEDS) // 10 < sum(map(bool, remaining)) < len(SEEDS) * 3 // 10
    roles = {tuple(fault.target["role"] for fault in sorted(faults, key=lambda fault: fault.target["role"]))
             for faults in remaining if faults}
    quorum = "zookeeper" if mode == "zk" else "controller"
    assert roles == {("broker",), (quorum,), ("broker", quorum)}
    assert {fault.kind for faults in remaining for fault in faults} == {"isolate", "kill", "pause", "power-loss"}
    assert not any(fault.remains for faults in generated(mode, "core") for fault in faults)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_all_reaches_every_kind_and_leaves_each_off_in_many_seeds(mode: str) -> None:
    for kind in set(kinds_of(mode)) - set(core_kinds(mode)):
        using = sum(any(fault.kind == kind for fault in faults) for faults in generated(mode, "all"))
        assert 0 < using < len(SEEDS) * 3 // 4, f"{kind} is in {using} of {len(SEEDS)} schedules"


@pytest.mark.parametrize("mode", ["kraft", "zk"])
@pytest.mark.parametrize("selection", ["all", "core, kill", "flap,clock-jump", "kill", "link, slow ,one-way"])
def test_generated_schedules_round_trip(mode: str, selection: str) -> None:
    for faults in generated(mode, selection):
        data = json.loads(json.dumps([fault.to_data() for fault in faults]))
        assert schedule_from_data(data, "here") == faults
        assert {fault.kind for fault in faults} <= set(selected_kinds(selection, mode))
        assert not any(fault.others == ("controllers" if mode == "zk" else "zookeepers") for fault in faults)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_every_kind_can_be_asked_for_alone(mode: str) -> None:
    for kind in kinds_of(mode):
        faults = [fault for faults in generated(mode, kind, 20) for fault in faults]
        assert {fault.kind for fault in faults} == {kind}
        assert all(fault_from_data(fault.to_data(), "here") == fault for fault in faults)


def test_kinds_can_be_added_to_all() -> None:
    for plain, more in zip(
            generated("kraft", "all"), generated("kraft", "all,add-controller,remove-controller"), strict=True):
        named = [fault for fault in more if fault.kind in ("add-controller", "remove-controller")]
        assert named
        assert [fault for fault in more if fault not in named] == plain


def test_opt_in_kinds_are_generated_only_if_named() -> None:
    assert "controller-exception" not in {fault.kind for faults in generated("kraft", "all") for fault in faults}
    assert {fault.kind for faults in generated("kraft", "controller-exception", 20) for fault in faults} == {
        "controller-exception"}


@pytest.mark.parametrize(("selection", "mode", "message"), [
    ("earthquake", "kraft", "unknown kind of fault 'earthquake'; `fencepost faults` lists them all"),
    ("kill,", "zk", "unknown kind of fault ''"),
    ("kill,crash", "zk", "unknown kind of fault 'crash'; did you mean kill?"),
    ("expire-session", "kraft", "expire-session is a kind of fault of --mode zk only"),
])
def test_a_kind_that_the_mode_does_not_know_is_refused(selection: str, mode: str, message: str) -> None:
    with pytest.raises(FaultError, match=message):
        selected_kinds(selection, mode)


@pytest.mark.parametrize("arguments", [("--faults", "earthquake"), ("--faults", "core", "--schedule", "kip-101")])
def test_the_command_refuses_it_in_one_line(fencepost: Command, arguments: tuple[str, ...]) -> None:
    code, _, errors = fencepost("run", "--seed", 1, *arguments)
    assert code == 254
    assert "--faults" in errors
    assert errors.count("\n") == 1


def test_a_run_of_chosen_kinds_stores_its_schedule_and_replays(fencepost: Command, tmp_path: Any) -> None:
    code, output, _ = fencepost(
        "run", "--seed", 1, "--faults", "flap", "--duration", "4s", "--store", tmp_path, "--json")
    assert code == 0
    struck = json.loads(output)["coverage"]["faults"]
    assert list(struck) == ["flap"]
    assert fencepost("replay", tmp_path / "kraft-1")[0] == 0


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_a_hundred_consecutive_seeds_have_every_single_sequence(mode: str) -> None:
    timing = TIMINGS[mode]
    schedules = [generate_schedule(lambda name: Stream(1, name), timing, "all", seed) for seed in range(500, 600)]
    assert len({repr(faults) for faults in schedules}) == 1 + len(SINGLE_SEQUENCES[timing.quorum])
    assert all(schedule_from_data([fault.to_data() for fault in faults], "drawn") == faults for faults in schedules)
