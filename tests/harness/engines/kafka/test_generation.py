"""What the simulation's generators give a seed in virtual time. No server starts."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.cli.commands.real.virtual_time import BUSY_LOGS
from fencepost.harness.engines.kafka import generated_settings, generation
from fencepost.harness.engines.kafka.clients import longest_transaction_us, must_begin
from fencepost.harness.engines.kafka.generated_settings import with_cluster_of_seed, with_default_settings
from fencepost.harness.engines.kafka.generation import completed
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import CampaignConfig
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import uses_share_groups
from fencepost.harness.spec.features import Feature, features_of
from fencepost.harness.spec.generators.fitting import fitted_faults, fitted_operations
from fencepost.harness.spec.generators.generation import complete
from fencepost.harness.spec.generators.invalid_requests import about_missing_nodes
from fencepost.harness.spec.obstacles.virtual_obstacles import (
    operation_obstacles,
    virtual_obstacles,
    within_range,
)
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import recovery_period_us
from fencepost.harness.spec.validation import check_spec
from fencepost.harness.spec.whole_kafka import WholeKafka
from fencepost.histories.modes import Mode
from fencepost.histories.workload import JAVA_CALLS, Op
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.themes import Theme
from fencepost.nemesis.schedule.reading import parse_fault


def spec_in(mode: Mode, seed: int, release: str = "3.9.1") -> RunSpec:
    return RunSpec(seed, mode, draws_cluster=True).on_whole_kafka(release)


@pytest.mark.parametrize(("mode", "release"), [("kraft", "4.4.0"), ("zk", "3.9.1")])
def test_seeds_have_points_and_held_messages_but_no_obstacle(mode: Mode, release: str) -> None:
    specs = [completed(spec_in(mode, seed, release)) for seed in range(8)]
    faults = [fault for spec in specs for fault in spec.schedule]
    assert any(fault.at_point for fault in faults)
    assert {"hold-message", "wiped-disk"} & {fault.kind for fault in faults} == {"hold-message"}
    assert not [name for spec in specs for name in virtual_obstacles(spec)]
    assert not [name for spec in specs for one in spec.operations for name in operation_obstacles(one)]


def test_a_third_of_the_seeds_have_a_few_calls_that_only_javas_clients_have() -> None:
    specs = [completed(spec_in("kraft", seed, "4.4.0")) for seed in range(21)]
    # Each seed with share groups has asynchronous acknowledgements.
    workloads = ([operation for operation in spec.operations if operation.f != "share-acknowledge"] for spec in specs)
    calls = [{name for operation in workload for name in operation.java_calls} for workload in workloads]
    drawn = {(operation.f, operation.asynchronous) for spec in specs for operation in spec.operations}
    assert {"alter-share-offsets", "list-groups", "describe-transactions"} <= {f for f, _ in drawn}
    assert ("share-acknowledge", True) in drawn
    assert set().union(*calls) == set(JAVA_CALLS)
    assert 5 <= sum(map(bool, calls)) <= 7
    assert max(map(len, calls)) <= 5
    pausing = next(spec for spec, names in zip(specs, calls, strict=True) if "paused" in names)
    stored = spec_from_data(json.loads(json.dumps(pausing.to_data(), default=list)), "spec.json")
    assert [operation.paused for operation in stored.operations] == [
        operation.paused for operation in pausing.operations
    ]
    assert not any(operation.membership for operation in completed(spec_in("kraft", 11, "4.0.0")).operations)


def test_a_generated_fault_waits_only_for_a_point_that_kafka_shows() -> None:
    points = "transaction.log-read", "transaction.loading", "synced:log"
    kill = {"kind": "kill", "target": "here", "duration": "1s"}
    faults = [parse_fault({**kill, "at_point": {"point": point}}, "the test") for point in points]
    assert fitted_faults(faults, spec_in("kraft", 1, "4.4.0")) == faults[1:]


@pytest.fixture
def _at_the_models_pace(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(generated_settings, "with_slow_polls", lambda chosen, _: chosen)
    monkeypatch.setattr(generated_settings, "_ROUNDS", 1)
    monkeypatch.setattr(generation, "with_java_calls", lambda spec, *_, **__: spec)


@pytest.mark.usefixtures("_at_the_models_pace")
def test_a_seed_has_the_cluster_and_the_operations_that_it_has_on_the_model() -> None:
    spec = spec_in("kraft", Theme.LEADER.value, "4.4.0")
    whole, model = completed(spec), Execution(replace(spec, whole_kafka=None)).spec
    assert whole.shape == model.shape
    assert model.consumer_properties.items() <= whole.consumer_properties.items()
    writes = [one for one in model.operations if one.f == "produce" and one.at_us < 1_500_000]
    assert writes
    assert all(one in whole.operations for one in writes)


def test_a_short_seed_waits_less_for_a_lost_join_and_for_a_stuck_cluster() -> None:
    drawn = spec_in("kraft", 7, "4.4.0")
    short, written = (VirtualSetup(completed(spec)) for spec in (drawn, replace(drawn, faults=[])))
    assert short.config.client.max_poll_interval_us <= 12_000_000 < written.config.client.max_poll_interval_us
    assert 2 * recovery_period_us("kraft", short.config) == short.recovery_us < 60_000_000
    assert written.recovery_us > 120_000_000
    moved = short.spec.with_schedule([Fault("kill", 1_000, at_us=1, target={"role": "broker"}, new_address=True)])
    assert VirtualSetup(moved).recovery_us // 2 > 30_000_000 + short.recovery_us // 2
    assert short.servers()["request.timeout.ms"] == str(short.config.kafka.request_timeout_us // 1_000) != "30000"
    own = replace(drawn, consumer_properties={"session.timeout.ms": "200000"})
    assert "max.poll.interval.ms" not in with_cluster_of_seed(own).consumer_properties


@pytest.mark.parametrize("theme", list(Theme))
def test_each_theme_fits_in_kraft_mode(theme: Theme) -> None:
    spec = spec_in("kraft", theme.value, "4.4.0")
    steps = [fault.part_of for fault in Execution(replace(spec, whole_kafka=None)).spec.schedule if fault.part_of]
    assert [fault.part_of for fault in completed(spec).schedule if fault.part_of] == steps


def test_most_seeds_poll_slowly_and_some_fast() -> None:
    specs = (with_cluster_of_seed(spec_in("kraft", seed, "4.4.0")) for seed in range(90))
    setups = [VirtualSetup(spec) for spec in specs if spec.profile == "campaign"]
    fetch_timeouts = [int(setup.properties["controller.quorum.fetch.timeout.ms"]) for setup in setups]
    backoffs = [int(setup.checked_consumer["retry.backoff.ms"]) for setup in setups]
    for slow in ([ms >= 700 for ms in fetch_timeouts], [ms >= 100 for ms in backoffs]):
        assert len(setups) * 2 // 3 < sum(slow) < len(setups) - 3


def test_slow_polls_are_stored_and_leave_the_users_settings() -> None:
    drawn = spec_in("kraft", Theme.PARTITIONS.value, "4.4.0")
    stored = VirtualSetup(spec_from_data(json.loads(json.dumps(completed(drawn).to_data(), default=list)), "spec.json"))
    assert stored.properties["controller.quorum.fetch.timeout.ms"] == "700"
    assert (stored.checked_producer["retry.backoff.ms"], stored.checked_consumer["fetch.max.wait.ms"]) == ("100", "400")
    own = {"replica.fetch.wait.max.ms": "30", "broker.session.timeout.ms": "500"}
    chosen = with_cluster_of_seed(replace(drawn, properties=drawn.properties | own))
    assert own.items() <= chosen.properties.items()


@pytest.mark.parametrize("seed", [113, 118, 128])
def test_a_seed_with_one_long_sequence_gets_a_last_round_of_faults(seed: int) -> None:
    spec = completed(spec_in("kraft", seed, "4.4.0"))
    early = [fault for fault in spec.schedule if fault.begin_us < spec.duration_us * 2 // 3]
    assert len(early) < 10 < 15 < len(spec.schedule)


def test_only_named_kinds_are_generated() -> None:
    spec = completed(replace(spec_in("kraft", Theme.LEADER.value), draw_from="kill,hold"))
    assert {fault.kind for fault in spec.schedule} == {"kill", "hold"}


def test_a_seed_of_an_older_release_has_no_feature_that_it_lacks() -> None:
    specs = (with_cluster_of_seed(spec_in("kraft", seed)) for seed in range(1, 16))
    assert not any(config_of(spec).client.uses_consumer_protocol for spec in specs)


@pytest.mark.parametrize(("release", "has_share_groups"), [("4.1.0", False), ("4.2.0", True), ("4.4.0", True)])
def test_a_default_seed_has_share_groups_from_kafka_4_2_on(release: str, has_share_groups: bool) -> None:
    seed = next(seed for seed in range(16) if Feature.SHARE_GROUPS in features_of("kraft", seed))
    assert uses_share_groups(completed(spec_in("kraft", seed, release))) is has_share_groups


@pytest.mark.usefixtures("_at_the_models_pace")
def test_a_seed_with_small_limits_has_the_polls_that_it_has_on_the_model() -> None:
    seed = next(seed for seed in range(16) if Feature.SMALL_LIMITS in features_of("kraft", seed))
    spec = spec_in("kraft", seed, "4.4.0")
    whole, model = completed(spec), Execution(replace(spec, whole_kafka=None)).spec
    limited = [one.without("max_bytes") for one in model.operations if one.max_bytes and one.at_us < 5_000_000]
    assert limited
    assert all(one in whole.operations for one in limited)


def test_some_seeds_have_kafkas_own_timeouts_unless_the_duration_is_given() -> None:
    specs = [with_cluster_of_seed(spec_in("kraft", seed, "4.4.0")) for seed in range(80)]
    long = [spec for spec in specs if spec.duration_us == 60_000_000]
    assert 2 <= len(long) <= 5
    for spec in long:
        config = config_of(spec)
        assert (config.kafka.broker_session_timeout_us, config.kafka.replica_lag_time_max_us) == (9_000_000, 30_000_000)
        given = spec_in("kraft", spec.seed).on_whole_kafka(WholeKafka("4.4.0", has_given_duration=True))
        assert with_cluster_of_seed(given).duration_us == 15_000_000


def test_a_migration_gets_no_topic_on_a_broker_that_does_not_exist(monkeypatch: pytest.MonkeyPatch) -> None:
    invalid = [one | Op(at_us=1, client=0) for one in about_missing_nodes(1)]
    monkeypatch.setattr(generation, "complete", lambda *parts: complete(*parts).with_operations(invalid))
    assert [one.assignments for one in completed(spec_in("migration", 1)).operations if one.assignments] == [[[1, 1]]]


def test_the_seeds_of_a_migration_share_a_jvm() -> None:
    assert not any(VirtualSetup(with_cluster_of_seed(spec_in("migration", seed))).shared_by_jvm for seed in range(12))


def test_a_seed_with_kafkas_own_timeouts_has_zookeepers_too() -> None:
    specs = (with_cluster_of_seed(spec_in("zk", seed)) for seed in range(80))
    drawn = {name for spec in specs if spec.duration_us == 60_000_000 for name in spec.zookeeper_properties}
    assert drawn
    assert not any(name.startswith("fastleader.") for name in drawn)


@pytest.mark.parametrize(("mode", "release"), [("kraft", "4.4.0"), ("kraft", "3.9.1"), ("zk", "3.9.1")])
@pytest.mark.parametrize("seed", [1, 2, 3, 6])
def test_a_stored_seed_has_the_same_cluster_faults_and_operations(mode: Mode, release: str, seed: int) -> None:
    spec = completed(spec_in(mode, seed, release))
    stored = completed(spec_from_data(json.loads(json.dumps(spec.to_data(), default=list)), "spec.json"))
    check_spec(stored, "spec.json")
    assert (stored.schedule, stored.operations, stored.nodes) == (spec.schedule, spec.operations, spec.nodes)
    assert VirtualSetup(stored).servers(1) == VirtualSetup(spec).servers(1)


def test_no_default_of_fencepost_overrides_the_users_time_for_a_segment() -> None:
    spec = RunSpec(1, profile="kafka-timeouts").on_whole_kafka("3.9.1")
    own = with_default_settings(spec, {"log.roll.hours": "1"})
    assert "log.roll.ms" in VirtualSetup(with_default_settings(spec, BUSY_LOGS)).servers()
    assert "log.roll.ms" not in VirtualSetup(with_default_settings(own, BUSY_LOGS)).servers()


def test_a_seed_has_a_share_session_for_each_member_of_a_group() -> None:
    specs = (replace(spec_in("kraft", seed, "4.4.0"), workload_kind="share") for seed in range(60))
    chosen = [with_cluster_of_seed(spec).properties for spec in specs]
    pairs = [(one.get("group.share.max.size", 200), one.get("group.share.max.share.sessions", 2000)) for one in chosen]
    assert [pair for pair in pairs if int(pair[1]) < int(pair[0])] == []
    assert any(int(sessions) < 200 for _, sessions in pairs)


def test_a_generated_reboot_takes_at_least_a_second() -> None:
    specs = (replace(spec_in("kraft", seed), draw_from="power-loss", duration_us=20_000_000) for seed in (1, 2, 3))
    losses = [one for spec in specs for one in completed(spec).schedule if one.kind == "power-loss" and not one.remains]
    assert min(min(one.duration_us, 20_000_000 - (one.at_us or 0)) for one in losses) == 1_000_000


@pytest.mark.parametrize(("text", "fitted"), [("172", "1048576"), ("2000000", "2000000"), ("-5", "-5")])
def test_a_generated_segment_holds_a_real_batch_on_every_release(text: str, fitted: str) -> None:
    assert within_range("segment.bytes", text, spec_in("zk", 1)) == fitted
    change = Op("alter-broker-config", at_us=0, client=0, key="1", name="log.segment.bytes", value=text)
    assert [one.value for one in fitted_operations([change], spec_in("zk", 1))] == [fitted]


@pytest.mark.parametrize(
    ("is_generated", "quiet", "remains", "is_needed"),
    [
        (True, "service", False, True),
        (True, "load", False, False),
        (True, "service", True, False),
        (False, "load", True, True),
    ],
)
def test_a_run_needs_its_written_operations_and_its_tests_of_recovery(
    is_generated: bool, quiet: str, remains: bool, is_needed: bool
) -> None:
    spec = RunSpec(1).on_whole_kafka(WholeKafka("4.4.0", has_generated_load=is_generated))
    spec = spec.with_schedule([Fault("kill", at_us=1_000_000, target={"role": "broker"}, remains=True)] * remains)
    assert must_begin(Op("poll", quiet=quiet), spec) is is_needed


@pytest.mark.parametrize("excess_us", [0, 1_000])
def test_a_final_read_does_not_wait_for_a_timeout_that_the_brokers_refuse(excess_us: int) -> None:
    config = config_of(RunSpec(1))
    timeout_us = config.kafka.transaction_max_timeout_us + excess_us
    waited_us = longest_transaction_us([Op("txn", timeout_us=timeout_us)], config)
    assert waited_us == (config.producer.transaction_timeout_us if excess_us else timeout_us)


def test_a_campaign_sets_aside_an_idle_workload_only_in_a_generated_cluster_of_a_release() -> None:
    drawn = spec_in("kraft", 0, "4.4.0")
    own = drawn.on_whole_kafka(WholeKafka("4.4.0", is_local_build=True))
    for spec, is_set_aside in ((drawn, True), (replace(drawn, draws_cluster=False), False), (own, False)):
        config = CampaignConfig(SimulatedSeeds(spec), 0, 1, 1, Path("store"))
        assert config.sets_aside(SeedOutcome(0, "unknown", gaps=[Gap(GapKind.IDLE_WORKLOAD, "")])) == is_set_aside
