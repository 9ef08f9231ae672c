"""What the simulation's generators give a seed in virtual time. No server starts."""

import json
from dataclasses import replace

import pytest

from fencepost.harness.engines.kafka.features import BUSY_LOGS, with_default_settings, with_features
from fencepost.harness.engines.kafka.generation import DURATION_US, Generated, completed, generated
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.simulation.schedules.virtual_obstacles import fault_obstacles, operation_obstacles
from fencepost.harness.simulation.spec.spec import TRANSACTIONS, RunSpec, config_of
from fencepost.harness.simulation.spec_reading import spec_from_data
from fencepost.harness.simulation.spec_validation import check_spec
from fencepost.histories.modes import Mode
from fencepost.nemesis.generators.themes import Theme


def spec_in(mode: Mode, seed: int, release: str = "3.9.1") -> RunSpec:
    spec = RunSpec(seed, mode, "kafka-timeouts", duration_us=DURATION_US, workload_kind=TRANSACTIONS)
    return spec.on_whole_kafka(release)


def themed(mode: Mode, theme: Theme, kinds: str = "all") -> Generated:
    return generated(replace(spec_in(mode, theme.value), duration_us=2 * DURATION_US, draw_from=kinds))


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_seeds_have_points_and_bursts_but_no_obstacle(mode: Mode) -> None:
    seeds = [generated(spec_in(mode, seed)) for seed in (1, 2, 3, 4, 6, 7)]
    faults, bursts = [one for seed in seeds for one in seed.faults], [one for seed in seeds for one in seed.bursts]
    assert any(fault.at_point for fault in faults)
    assert not [name for fault in faults for name in fault_obstacles(fault, mode)]
    assert not {"hold", "hold-message", "wiped-disk"} & {fault.kind for fault in faults}
    assert bursts
    assert not [name for operation in bursts for name in operation_obstacles(operation)]


@pytest.mark.parametrize("theme", list(Theme))
def test_each_theme_fits_in_kraft_mode(theme: Theme) -> None:
    faults, opening, _ = themed("kraft", theme)
    assert opening is not None
    assert {fault.name for fault in opening.faults} <= {fault.name for fault in faults}


def test_a_theme_is_left_out_as_a_whole_and_only_named_kinds_are_generated() -> None:
    assert themed("zk", Theme.BROKER).theme is None  # it ends a session
    faults, opening, _ = themed("kraft", Theme.LEADER, "kill,hold")
    assert (opening, {fault.kind for fault in faults}) == (None, {"kill", "hold"})


def test_seeds_choose_features_with_their_faults() -> None:
    specs = {seed: completed(replace(spec_in("kraft", seed, "4.4.0"), draws_cluster=True)) for seed in range(1, 16)}
    setups = {seed: VirtualSetup(spec) for seed, spec in specs.items()}
    kinds = {seed: {one.kind for one in spec.schedule} for seed, spec in specs.items()}
    changing = [seed for seed in setups if kinds[seed] & {"add-controller", "remove-controller"}]
    failing = [seed for seed in setups if "log-directory-failure" in kinds[seed]]
    assert {setups[seed].config.kafka.quorum_dynamic for seed in changing} == {True}
    assert {setups[seed].config.kafka.log_directories for seed in failing} == {2}
    assert {setup.consumer.get("group.protocol") for setup in setups.values()} == {"consumer", "classic"}
    without_theme = set().union(*(kinds[seed] for seed in (1, 2, 3, 4, 6, 7, 8, 13, 15)))
    assert not {"hold", "hold-message", "wiped-disk"} & without_theme


def test_a_seed_of_an_older_release_has_no_feature_that_it_lacks() -> None:
    specs = (with_features(replace(spec_in("kraft", seed), draws_cluster=True)) for seed in range(1, 16))
    assert not any(config_of(spec).client.uses_consumer_protocol for spec in specs)


@pytest.mark.parametrize(("mode", "release"), [("kraft", "4.4.0"), ("kraft", "3.9.1"), ("zk", "3.9.1")])
@pytest.mark.parametrize("seed", [1, 2, 3, 6])
def test_a_stored_seed_has_the_same_cluster_faults_and_operations(mode: Mode, release: str, seed: int) -> None:
    spec = completed(replace(spec_in(mode, seed, release), draws_cluster=True))
    stored = completed(spec_from_data(json.loads(json.dumps(spec.to_data(), default=list)), "spec.json"))
    check_spec(stored, "spec.json")
    assert (stored.schedule, stored.operations, stored.nodes) == (spec.schedule, spec.operations, spec.nodes)
    assert VirtualSetup(stored).servers(1) == VirtualSetup(spec).servers(1)


def test_no_default_of_fencepost_overrides_the_users_time_for_a_segment() -> None:
    spec = spec_in("kraft", 1)
    own = with_default_settings(spec, {"log.roll.hours": "1"})
    assert "log.roll.ms" in VirtualSetup(with_default_settings(spec, BUSY_LOGS)).servers()
    assert "log.roll.ms" not in VirtualSetup(with_default_settings(own, BUSY_LOGS)).servers()


def test_a_generated_reboot_takes_at_least_a_second() -> None:
    specs = (replace(spec_in("kraft", seed), draw_from="power-loss") for seed in (1, 2, 3))
    losses = [one for spec in specs for one in generated(spec).faults if one.kind == "power-loss" and not one.remains]
    assert min(min(one.duration_us, DURATION_US - (one.at_us or 0)) for one in losses) == 1_000_000
