"""What the seeds of the default campaign generate. Nothing is run."""

from functools import cache, partial

import pytest

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import uses_transactions
from fencepost.harness.spec.features import Feature, features_of
from fencepost.harness.spec.generated_cluster import with_generated_cluster
from fencepost.harness.spec.generators.generation import complete, fault_timing_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.generator import in_time
from fencepost.nemesis.generators.selection import plan_of


@cache
def cluster(seed: int) -> RunSpec:
    return with_generated_cluster(RunSpec(seed=seed, draws_cluster=True))


def completed(spec: RunSpec) -> RunSpec:
    config = config_of(spec)
    return complete(spec, config, phases(spec.mode, spec.duration_us, config))


def quiet_us(spec: RunSpec) -> int | None:
    config = config_of(spec)
    timing = fault_timing_of(spec, config, phases(spec.mode, spec.duration_us, config))
    return plan_of(partial(Stream, spec.seed), timing, spec.draw_from, spec.seed).quiet_us


def test_many_default_seeds_have_transactions_of_each_version_and_each_group_protocol() -> None:
    specs = [cluster(seed) for seed in range(100)]
    assert sum(map(uses_transactions, specs)) >= 25
    assert sum(spec.properties.get("transaction.version") == "1" for spec in specs) >= 4
    assert sum("group.protocol" in spec.consumer_properties for spec in specs) >= 25
    assert sum("partition.assignment.strategy" in spec.consumer_properties for spec in specs) >= 12


def test_each_seed_with_transactions_on_zookeeper_has_chosen_version_1() -> None:
    seeds = (RunSpec(seed=seed, mode="zk", draws_cluster=True, keeps_theme=True) for seed in range(30))
    specs = filter(uses_transactions, map(with_generated_cluster, seeds))
    assert {spec.sources.get("transaction.version") for spec in specs} == {"drawn from the seed"}


def test_only_a_version_1_that_the_seed_chose_gets_a_new_producer_for_each_transaction() -> None:
    chosen = next(cluster(seed) for seed in range(100) if "transaction.version" in cluster(seed).properties)
    asked = RunSpec(seed=chosen.seed, draws_cluster=True, properties={"transaction.version": "1"})
    counts = [
        [sum(one["f"] == f for one in completed(spec).workload or ()) for f in ("init-transactions", "txn")]
        for spec in (chosen, with_generated_cluster(asked))
    ]
    assert counts[0][0] >= counts[0][1]
    assert counts[1][0] < counts[1][1] // 2


def test_after_a_seed_has_fallen_quiet_nothing_changes_a_group_or_a_producer() -> None:
    # The episodes of other features may outlast the quiet time.
    plain = (cluster(seed) for seed in range(1000) if features_of("kraft", seed) == [Feature.TRANSACTIONS])
    spec = next(filter(quiet_us, plain))
    from_us, whole = quiet_us(spec), completed(spec)
    assert all(fault.get("at_us", fault.get("at_point", {}).get("from_us")) < from_us for fault in whole.faults)
    later = [one for one in whole.workload if one["at_us"] >= from_us and one.get("quiet") != "service"]
    assert {"produce", "poll"} <= {one["f"] for one in later}
    assert not [one for one in later if one["f"] in ("txn", "subscribe", "unsubscribe") or "restart" in one]


def test_a_fault_that_could_only_begin_after_the_heal_is_left_out() -> None:
    first = Fault("kill", 600, 500, name="first")
    during, after = (Fault("kill", 1, None, Trigger(f"fault:{when}", after="first")) for when in ("began", "ended"))
    assert in_time([first, during, after, Fault("kill", 1, 1000)], 1000, 0) == [first, during]


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 16, 31])
def test_a_longer_run_has_proportionally_more_scattered_faults(seed):
    usual, long = (completed(RunSpec(seed, duration_us=time_us)) for time_us in (15_000_000, 150_000_000))
    assert len(long.schedule) > 5 * len(usual.schedule)


@pytest.mark.slow
def test_more_clients_make_proportionally_more_operations():
    usual, many = (completed(RunSpec(1, shape=Shape(clients=clients), faults=[])) for clients in (6, 60))
    assert len(many.operations) > 8 * len(usual.operations)
