"""Each seed of a campaign has its own cluster, unless the user describes the cluster."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generated_cluster import GENERATED, with_generated_cluster
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.setting_ranges import MINOR_RANGES, PRODUCER_RANGES, SERVER_RANGES
from fencepost.harness.spec.validation import check_spec
from fencepost.model.configuration.known import KAFKA_VERSION
from fencepost.model.configuration.releases import NEWEST, TABLE

SEEDS = range(200)


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_clusters_differ_in_size_and_settings(mode: str) -> None:
    generated = [with_generated_cluster(RunSpec(seed, mode=mode, draws_cluster=True)) for seed in SEEDS]
    assert {spec.shape.brokers for spec in generated} == {3, 4, 5, 6}
    assert {spec.shape.combined for spec in generated} == ({False, True} if mode == "kraft" else {False})
    assert {name for spec in generated for name in spec.properties} >= {*SERVER_RANGES[mode], *MINOR_RANGES[mode]}
    assert {name for spec in generated for name in spec.producer_properties} == set(PRODUCER_RANGES)
    for spec in generated:
        check_spec(spec, "generated")
        assert spec.sources == dict.fromkeys(
            (*spec.properties, *spec.consumer_properties, *spec.producer_properties, *spec.zookeeper_properties),
            GENERATED,
        )
        assert config_of(spec).kafka.default_replication_factor <= spec.shape.brokers


def test_generated_producer_settings_leave_the_acks_to_the_workload_and_yield_to_the_users() -> None:
    seed = next(
        seed
        for seed in SEEDS
        if "delivery.timeout.ms" in with_generated_cluster(RunSpec(seed, draws_cluster=True)).producer_properties
    )
    generated = Execution(RunSpec(seed, draws_cluster=True))
    delivery_us = int(generated.spec.producer_properties["delivery.timeout.ms"]) * 100
    assert generated.cluster.clients[0].producer_config.delivery_timeout_us == delivery_us
    assert {one["acks"] for one in generated.spec.workload if one["f"] == "produce"} == {-1, 0, 1}
    assert not generated.header.producer_properties
    given = Execution(RunSpec(seed, draws_cluster=True, producer_properties={"acks": "1"}))
    assert given.spec.producer_properties == given.header["producer_properties"] == {"acks": "1"}


def test_combined_nodes_keep_their_registration_timeout() -> None:
    generated = [with_generated_cluster(RunSpec(seed, draws_cluster=True)) for seed in SEEDS]
    assert {
        spec.shape.combined for spec in generated if "initial.broker.registration.timeout.ms" in spec.properties
    } == {False}


def test_at_least_half_of_the_kraft_seeds_have_the_newest_release() -> None:
    specs = [with_generated_cluster(RunSpec(seed, draws_cluster=True)) for seed in SEEDS]
    is_newest = [spec.release is NEWEST for spec in specs]
    assert all(is_newest[seed] or is_newest[seed + 1] for seed in SEEDS[::2])
    assert is_newest.count(False) > len(SEEDS) // 4
    assert [config_of(spec).kafka.eligible_leader_replicas_enable for spec in specs] == is_newest
    assert [spec.sources.get(KAFKA_VERSION) == GENERATED for spec in specs] == is_newest
    assert NEWEST is list(TABLE.values())[-1]


@pytest.mark.parametrize(
    "given", [{"properties": {KAFKA_VERSION: "4.2"}}, {"flaws": ()}, {"faults": []}, {"mode": "zk"}]
)
def test_a_seed_keeps_a_release_that_is_decided(given: dict[str, object]) -> None:
    specs = [RunSpec(seed, draws_cluster=True, **given) for seed in range(10)]
    assert all(with_generated_cluster(spec).release is spec.release for spec in specs)


def test_a_setting_that_a_bug_needs_is_not_varied() -> None:
    def generated(*bugs: str) -> bool:
        """Return whether any seed varies the setting that KIP-966 needs."""
        return any(
            "eligible.leader.replicas.enable"
            in with_generated_cluster(RunSpec(seed, bugs=bugs, draws_cluster=True), keeps_release=True).properties
            for seed in SEEDS
        )

    assert generated()
    assert not generated("KIP-966")


def test_the_stored_spec_has_the_generated_settings_and_gives_the_same_run() -> None:
    seed = next(seed for seed in SEEDS if with_generated_cluster(RunSpec(seed, draws_cluster=True)).properties)
    first = Execution(RunSpec(seed, duration_us=2_000_000, draws_cluster=True))
    again = Execution(spec_from_data(json.loads(json.dumps(first.spec.to_data())), "spec.json"))
    assert again.spec.to_data() == first.spec.to_data()
    assert again.header == first.header
    assert first.spec.properties


def test_the_cluster_is_not_varied_unless_that_is_requested() -> None:
    spec = RunSpec(3, mode="migration")
    assert with_generated_cluster(spec) == spec
    assert with_generated_cluster(replace(spec, draws_cluster=True)).properties


@pytest.mark.parametrize(
    ("options", "generated"),
    [
        ((), True),
        (("--faults", "kill"), True),
        (("--bug", "KAFKA-1211"), True),
        (("--brokers", "3"), False),
        (("--combined",), False),
        (("--topic-config", "min.insync.replicas=1"), False),
        (("--profile", "campaign"), False),
    ],
)
def test_any_cluster_option_turns_the_variation_off(
    fencepost: Command, tmp_path: Path, options: tuple[str, ...], generated: bool
) -> None:
    _, out, _ = fencepost("run", "--seed", 3, "--duration", "1s", "--store", tmp_path, "--json", *options)
    varied = json.loads(out)["judged"]["drawn"]
    assert bool(varied) == generated


@pytest.mark.soak
def test_a_failure_of_a_campaign_names_its_release_and_generated_settings(fencepost: Command, tmp_path: Path) -> None:
    options = "--branches=0 --bug=KAFKA-13959 --runs=8 --duration=1s --no-shrink --jobs=1"
    fencepost("campaign", *options.split(), "--store", tmp_path)
    releases = set()
    for report in tmp_path.glob("*/report.html"):
        page, settings = report.read_text(), json.loads(report.with_name("spec.json").read_text())["properties"]
        release = settings.get(KAFKA_VERSION, "4.0")
        releases.add(release)
        assert f"Kafka {release} (" in page
        generated = settings.keys() & SERVER_RANGES["kraft"]
        assert generated
        assert all(f"{name}={settings[name]}" in page for name in generated)
    assert releases == {"4.0", NEWEST.name}
