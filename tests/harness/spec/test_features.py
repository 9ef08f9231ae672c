"""Some default seeds use the opt-in features."""

from dataclasses import replace
from itertools import combinations

import pytest
from mistakes.source_edits import Edit

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.contents import uses_transactions
from fencepost.harness.spec.features import Feature, features_of
from fencepost.harness.spec.generated_cluster import expires_offsets, with_generated_cluster
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import InputError
from fencepost.histories.workload import Op
from fencepost.model.zk_broker.control_requests import ControlRequests


def seed_with(mode: str, feature: Feature) -> int:
    return next(seed for seed in range(100) if feature in features_of(mode, seed))


@pytest.mark.parametrize(
    ("mode", "feature", "kinds"),
    [
        ("kraft", Feature.VOTER_CHANGES, {"add-controller", "remove-controller", "move-controller"}),
        (
            "kraft",
            Feature.PARTIAL_FAILURES,
            {"controller-exception", "late-timers", "full-queue", "log-directory-failure"},
        ),
        ("zk", Feature.PARTIAL_FAILURES, {"late-timers", "full-queue", "log-directory-failure"}),
    ],
)
def test_a_seed_adds_opt_in_faults_only_to_the_default(mode, feature, kinds):
    spec = RunSpec(seed_with(mode, feature), mode, draws_cluster=True)
    execution = Execution(spec)
    assert kinds <= {fault["kind"] for fault in execution.spec.faults}
    assert not execution.header.named_faults, "the user has not asked for them, so the run need not inject each"
    assert Execution(spec_from_data(execution.spec.to_data(), "spec.json")).header == execution.header
    for other in (replace(spec, draw_from="core"), replace(spec, draws_cluster=False), replace(spec, seed=3)):
        assert kinds.isdisjoint(fault["kind"] for fault in Execution(other).spec.faults)


@pytest.mark.parametrize("mode", ["kraft", "zk", "migration"])
def test_the_first_seeds_have_every_feature_and_later_ones_every_pair(mode):
    chosen = [features_of(mode, seed) for seed in range(1000)]
    early = {feature for features in chosen[:15] for feature in features}
    pairs = {frozenset(pair) for features in chosen for pair in combinations(features, 2)}
    assert len(early) > 5
    assert pairs == set(map(frozenset, combinations(early, 2)))


def test_some_zookeeper_seeds_have_transactions_and_others_keep_offsets_there():
    specs = [with_generated_cluster(RunSpec(seed, "zk", draws_cluster=True)) for seed in range(15)]
    kinds = {(uses_transactions(spec), spec.consumer_config.get("offsets.storage")) for spec in specs}
    assert kinds == {(False, None), (True, None), (False, "zookeeper")}


def test_a_feature_yields_to_the_consumers_that_a_bug_or_the_workload_needs():
    assert not uses_transactions(
        RunSpec(seed_with("zk", Feature.TRANSACTIONS), "zk", bugs=("ZK-OFFSETS",), draws_cluster=True)
    )
    for needs in ({"bugs": ("ZK-OFFSETS",)}, {"workload_kind": "transactions"}):
        assert not with_generated_cluster(
            RunSpec(seed_with("zk", Feature.OFFSETS_IN_ZOOKEEPER), "zk", draws_cluster=True, **needs)
        ).consumer_config


@pytest.mark.parametrize("mode", ["zk", "migration"])
def test_the_fencing_checks_of_the_consumer_protocol_cannot_refuse_on_zookeeper(mode):
    """Kafka 3.9 has that protocol only in KRaft mode, so no seed can reach `broker.groups.consumer`."""
    with pytest.raises(InputError, match=r"group\.protocol"):
        Execution(RunSpec(0, mode, consumer_properties={"group.protocol": "consumer"}))


def test_some_seeds_outlast_the_retention_of_offsets():
    specs = (RunSpec(seed, "zk", draws_cluster=True) for seed in range(60))
    spec = Execution(next(filter(expires_offsets, specs))).spec
    first_broker = {"role": "node", "id": spec.shape.broker_ids()[0]}
    leaps_us = [
        fault["offset_us"] for fault in spec.faults if fault["kind"] == "clock-jump" and fault["target"] == first_broker
    ]
    assert sum(leaps_us) > int(spec.properties["offsets.retention.minutes"]) * 60_000_000


@pytest.mark.soak
def test_default_seeds_deliver_a_commit_after_its_member_has_lost_and_regained_the_partition():
    specs = [
        RunSpec(seed, draws_cluster=True) for seed in range(240) if Feature.LATE_REQUESTS in features_of("kraft", seed)
    ]
    specs = [spec for spec in specs if "group.protocol" in with_generated_cluster(spec).consumer_properties]
    with Edit("broker.groups.consumer.groups:ConsumerGroups.is_stale_epoch", " or later_epoch > epoch", "").applied():
        assert any(
            CheckedExecution(spec, ["CommittedOffsetNeverOverwrittenByStaleGeneration"]).breaks(
                "CommittedOffsetNeverOverwrittenByStaleGeneration"
            )
            for spec in specs
        )


@pytest.mark.parametrize(
    ("mode", "servers"),
    [("kraft", "controllers"), ("zk", "zookeepers"), ("migration", "controllers"), ("migration", "zookeepers")],
)
def test_default_seeds_draw_the_size_of_the_quorum(mode, servers):
    shapes = [with_generated_cluster(RunSpec(seed, mode, draws_cluster=True)).shape for seed in range(200)]
    assert {getattr(shape, servers) for shape in shapes} == {3, 4, 5}
    assert all(shape.controllers <= shape.brokers for shape in shapes if shape.combined)


def test_offsets_can_expire_in_a_seed_with_transactions_but_without_a_pipeline():
    both = {Feature.OFFSET_EXPIRY, Feature.TRANSACTIONS}
    seed = next(seed for seed in range(400) if both <= {*features_of("kraft", seed)})
    spec = Execution(RunSpec(seed, draws_cluster=True)).spec
    assert spec.properties["offsets.retention.minutes"] == "1"
    assert {bool(one.output) for one in spec.operations if one.f == "txn"} == {False}
    asked = Execution(RunSpec(seed, draws_cluster=True, workload_kind="transactions")).spec
    assert "offsets.retention.minutes" not in asked.properties
    assert any(one.output for one in asked.operations)


@pytest.mark.parametrize("has_them", [True, False])
def test_only_some_seeds_reset_hold_and_drop_rare_messages(has_them):
    seeds = [seed for seed in range(20) if (Feature.RARE_MESSAGES in features_of("zk", seed)) == has_them][:3]
    faults = [fault for seed in seeds for fault in Execution(RunSpec(seed, "zk", draws_cluster=True)).spec.schedule]
    kinds = {fault.kind for fault in faults if fault.at_point and fault.at_point.point == "sent:rare"}
    assert kinds == ({"reset-at-message", "hold-message", "link"} if has_them else set())


def test_a_seed_with_uneven_returns_cuts_the_power_of_a_broker_that_it_has_shut_down():
    seeds = (seed for seed in range(400) if features_of("kraft", seed)[-1:] == [Feature.UNEVEN_RETURNS])
    specs = (RunSpec(seed, draws_cluster=True) for seed in seeds)
    faults = Execution(next(spec for spec in specs if "all" in with_generated_cluster(spec).draw_from)).spec.schedule
    shut_down = {fault.name for fault in faults if fault.kind == "shutdown" and fault.name}
    assert faults[-1].kind == "power-loss"
    assert faults[-1].target["name"] in shut_down


def test_default_seeds_get_a_partition_reassigned_while_a_broker_is_down():
    seeds = (seed for seed in range(200) if Feature.MOVES_DURING_OUTAGE in features_of("kraft", seed))
    specs = (RunSpec(seed, draws_cluster=True) for seed in seeds)
    execution = Execution(next(spec for spec in specs if "all" in with_generated_cluster(spec).draw_from))
    down, accepted = set(), []
    execution.run_until(execution.phases.heal_us)
    for event in execution.recorder.events:
        if isinstance(event, ev.NodeStopped) and event.node in execution.header.brokers:
            down.add(event.node)
        elif isinstance(event, ev.NodeStarted):
            down.discard(event.node)
        elif isinstance(event, ev.Reassign) and event.type == "ok":
            accepted.append(len(down))
    assert max(accepted) >= 2


def test_a_seed_with_uneven_returns_sends_a_broker_its_new_epoch_before_zookeeper_does(monkeypatch):
    """KAFKA-9839 needs this: the broker refused an epoch that was newer than its own."""
    early, is_stale = [], ControlRequests.is_stale_broker_epoch

    def noting(broker, broker_epoch):
        early.append(broker_epoch > broker._broker_epoch())
        return is_stale(broker, broker_epoch)

    monkeypatch.setattr(ControlRequests, "is_stale_broker_epoch", noting)
    for seed in (seed for seed in range(1000, 1200) if Feature.UNEVEN_RETURNS in features_of("zk", seed)):
        execution = Execution(RunSpec(seed, "zk", draws_cluster=True))
        execution.run_until(execution.phases.heal_us)
        if any(early):
            break
    assert any(early)


def test_a_seed_with_regex_subscriptions_has_them_only_for_the_consumer_protocol():
    seed = next(seed for seed in range(100) if Feature.REGEX_SUBSCRIPTIONS in features_of("kraft", seed))
    spec = Execution(RunSpec(seed, draws_cluster=True, consumer_properties={"group.protocol": "consumer"})).spec
    check_spec(spec, "the seed")
    by_regex = next(one for one in spec.operations if one.by_regex)
    with pytest.raises(InputError, match="by_regex needs the consumer protocol"):
        check_spec(spec.with_operations([by_regex | Op(protocol="classic", assignor="range")]), "the schedule")
