"""Some default seeds use the opt-in features."""

from dataclasses import replace

import pytest

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.generated_cluster import with_generated_cluster
from fencepost.harness.simulation.spec import RunSpec, uses_transactions
from fencepost.harness.simulation.spec_reading import spec_from_data
from fencepost.histories.errors import InputError


@pytest.mark.parametrize(
    ("mode", "seed", "kinds"),
    [
        ("kraft", 12, {"add-controller", "remove-controller", "move-controller"}),
        ("kraft", 14, {"controller-exception", "late-timers", "full-queue", "log-directory-failure"}),
        ("zk", 14, {"late-timers", "full-queue", "log-directory-failure"}),
    ],
)
def test_a_seed_adds_opt_in_faults_only_to_the_default(mode, seed, kinds):
    spec = RunSpec(seed, mode, draws_cluster=True)
    execution = Execution(spec)
    assert kinds <= {fault["kind"] for fault in execution.spec.faults}
    assert not execution.header.named_faults, "the user has not asked for them, so the run need not inject each"
    assert Execution(spec_from_data(execution.spec.to_data(), "spec.json")).header == execution.header
    for other in (replace(spec, draw_from="core"), replace(spec, draws_cluster=False), replace(spec, seed=10)):
        assert kinds.isdisjoint(fault["kind"] for fault in Execution(other).spec.faults)


def test_some_zookeeper_seeds_have_transactions_and_others_keep_offsets_there():
    specs = [with_generated_cluster(RunSpec(seed, "zk", draws_cluster=True)) for seed in range(25)]
    assert [spec.seed for spec in specs if uses_transactions(spec)] == [12, 19, 22]
    assert [spec.seed for spec in specs if spec.consumer_config.get("offsets.storage") == "zookeeper"] == [15]


def test_some_migrations_have_transactions():
    specs = [RunSpec(seed, "migration", draws_cluster=True) for seed in range(25)]
    assert [spec.seed for spec in specs if uses_transactions(spec)] == [12, 19, 22]


def test_a_feature_yields_to_the_consumers_that_a_bug_or_the_workload_needs():
    assert not uses_transactions(RunSpec(12, "zk", bugs=("ZK-OFFSETS",), draws_cluster=True))
    for needs in ({"bugs": ("ZK-OFFSETS",)}, {"workload_kind": "transactions"}):
        assert not with_generated_cluster(RunSpec(15, "zk", draws_cluster=True, **needs)).consumer_config


@pytest.mark.parametrize("mode", ["zk", "migration"])
def test_the_fencing_checks_of_the_consumer_protocol_cannot_refuse_on_zookeeper(mode):
    """Kafka 3.9 has that protocol only in KRaft mode, so no seed can reach `broker.groups.consumer`."""
    with pytest.raises(InputError, match=r"group\.protocol"):
        Execution(RunSpec(0, mode, consumer_properties={"group.protocol": "consumer"}))
