"""What the simulation's generators give a seed in virtual time. No server starts."""

from dataclasses import replace

import pytest

from fencepost.harness.engines.kafka.features import with_features
from fencepost.harness.engines.kafka.generation import DURATION_US, THEME_DURATION_US, generated
from fencepost.harness.engines.kafka.setup import TRANSACTIONS, VirtualSetup
from fencepost.harness.engines.kafka.target import VirtualTarget
from fencepost.harness.real.kafka.servers import settings_for
from fencepost.harness.simulation.schedules.virtual_obstacles import fault_obstacles, operation_obstacles
from fencepost.histories.modes import Mode
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.generators.themes import Theme


def setup_in(mode: Mode) -> VirtualSetup:
    servers = settings_for(Shape(), {}, is_quick=False)
    return VirtualSetup(mode, Shape(), "3.9.1", False, servers, {}, {}, workload=TRANSACTIONS)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_seeds_have_points_and_bursts_but_no_obstacle(mode: Mode) -> None:
    setup = setup_in(mode)
    seeds = [generated(setup, seed, DURATION_US, "all") for seed in (1, 2, 3, 4, 6, 7)]
    faults, bursts = [one for seed in seeds for one in seed.faults], [one for seed in seeds for one in seed.bursts]
    assert any(fault.at_point for fault in faults)
    assert not [name for fault in faults for name in fault_obstacles(fault, mode)]
    assert not {"hold", "hold-message", "wiped-disk"} & {fault.kind for fault in faults}
    assert bursts
    assert not [name for operation in bursts for name in operation_obstacles(operation)]


@pytest.mark.parametrize("theme", list(Theme))
def test_each_theme_fits_in_kraft_mode(theme: Theme) -> None:
    faults, opening, _ = generated(setup_in("kraft"), theme.value, THEME_DURATION_US, "all")
    assert opening is not None
    assert {fault.name for fault in opening.faults} <= {fault.name for fault in faults}


def test_a_theme_is_left_out_as_a_whole_and_only_named_kinds_are_generated() -> None:
    assert generated(setup_in("zk"), Theme.BROKER.value, THEME_DURATION_US, "all").theme is None  # it ends a session
    faults, opening, _ = generated(setup_in("kraft"), Theme.LEADER.value, THEME_DURATION_US, "kill,hold")
    assert (opening, {fault.kind for fault in faults}) == (None, {"kill", "hold"})


def test_seeds_choose_features_with_their_faults() -> None:
    setups = {seed: with_features(replace(setup_in("kraft"), release="4.4.0"), seed) for seed in range(1, 16)}
    kinds = {
        seed: {one.kind for one in generated(setup, seed, DURATION_US, "all").faults} for seed, setup in setups.items()
    }
    changing = [seed for seed in setups if kinds[seed] & {"add-controller", "remove-controller"}]
    failing = [seed for seed in setups if "log-directory-failure" in kinds[seed]]
    assert {setups[seed].config.kafka.quorum_dynamic for seed in changing} == {True}
    assert {setups[seed].config.kafka.log_directories for seed in failing} == {2}
    assert {setup.consumer.get("group.protocol") for setup in setups.values()} == {"consumer", None}
    without_theme = set().union(*(kinds[seed] for seed in (1, 2, 3, 4, 6, 7, 8, 13, 15)))
    assert not {"hold", "hold-message", "wiped-disk"} & without_theme


def test_a_seed_of_an_older_release_has_no_feature_that_it_lacks() -> None:
    assert not any("group.protocol" in with_features(setup_in("kraft"), seed).consumer for seed in range(1, 16))


def test_the_features_of_a_seed_are_stored() -> None:
    setup = with_features(replace(setup_in("kraft"), operations=[], draws_cluster=True), 6)
    assert setup.seed_features
    assert VirtualSetup.from_data(setup.to_data(), "spec.json") == setup


def test_a_campaign_names_no_cluster_that_its_seeds_replace(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fencepost.harness.engines.kafka.target.with_programs", str)
    target = VirtualTarget(replace(setup_in("kraft"), draws_cluster=True), "", {})
    assert target.nodes.startswith("each seed's own cluster")
    target.choose_cluster(6)
    assert target.nodes.startswith("5 controllers, 4 brokers")


def test_no_default_of_fencepost_overrides_the_users_time_for_a_segment() -> None:
    assert "log.roll.ms" in settings_for(Shape(), {})
    assert "log.roll.ms" not in settings_for(Shape(), {"log.roll.hours": "1"})
