"""Tiered topics in the model. Each run also passes all rules."""

import pytest
from oracles.declared_fields import differences
from small_runs.tiered_runs import fault, named, tiered_run, violated, writes

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.judging.run import run as run_spec
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import uses_tiered_topics
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError


def correct_run(*arguments, **fields):
    run = tiered_run(*arguments, **fields)
    assert violated(run_checkers(run.header, run.recorder.events)) == set()
    assert differences(run.recorder.events) == []
    return run


def test_the_final_read_goes_through_the_store():
    run = correct_run(writes(1000, 1100, 1200))
    asked, read = named(run, "final-read")[-2:]
    assert [offset for offset, _ in read.records][:6] == list(range(6))
    assert [event.start_offset for event in named(run, "remote-read") if event.index > asked.index][:3] == [0, 2, 4]


def test_nothing_leaves_the_brokers_while_the_store_is_cut_off():
    run = correct_run(writes(1000, 1100), [fault("store-outage", 900, 3000)])
    assert named(run, "local-log-start")[0].time_us > 3_900_000


def test_a_write_without_an_answer_is_deleted_and_repeated_with_a_new_id():
    run = correct_run(writes(1000), [fault("lose-store-answers", 900, 1500)])
    *failed, kept = [event.segment for event in named(run, "segment-stored") if event.start_offset == 0]
    assert failed == [event.segment for event in named(run, "segment-deleted")] != []
    assert named(run, "remote-read")[0].segment == kept


def test_a_slow_store_delays_the_copy():
    run = correct_run(writes(1000), [fault("slow-store", 900, 3000, latency="300ms")])
    assert named(run, "segment-stored")[0].time_us - named(run, "segment-copying")[0].time_us > 300_000


def test_a_follower_gets_its_producers_from_the_store():
    run = correct_run(writes(1000, 1100), [fault("wiped-disk", 2500, 500, node=3)])
    (reset,) = named(run, "log-reset")
    assert (reset.node, reset.log_start_offset, reset.local_start_offset) == (3, 0, 4)
    assert next(event for event in named(run, "derived-state") if event.index > reset.index).producers


@pytest.mark.parametrize(("configs", "start"), [({"retention.bytes": "256"}, 4), ({"retention.ms": "2000"}, 8)])
def test_retention_covers_both_tiers(configs, start):
    run = correct_run(writes(1000, 1100, 1200, 1300), configs=configs)
    assert max(event.log_start_offset for event in named(run, "log-start") if event.time_us < 6_000_000) == start
    assert start in [event.end_offset for event in named(run, "segment-deleted")]


def test_the_segments_of_a_deleted_topic_are_deleted():
    run = correct_run([*writes(1000), {"at": "3s", "client": 0, "f": "delete-topic", "key": "orders"}])
    assert len(named(run, "segment-deleted")) == len(named(run, "segment-stored")) == 1


@pytest.mark.parametrize(
    ("name", "value"), [("cleanup.policy", "compact"), ("retention.ms", "99"), ("remote.storage.enable", "false")]
)
def test_a_change_that_does_not_suit_a_tiered_topic_is_refused(name, value):
    change = {"at": "2s", "client": 0, "f": "alter-config", "key": "orders", "name": name, "value": value}
    run = correct_run([*writes(1000), change])
    assert "INVALID_CONFIG" in [event.error for event in run.recorder.events if event.f == "alter-config"]


def test_only_some_default_seeds_have_a_store():
    specs = [RunSpec(seed, draws_cluster=True) for seed in range(50)]
    tiered = [spec for spec in specs if uses_tiered_topics(spec)]
    assert 2 <= len(tiered) <= 6
    assert Execution(tiered[0]).cluster.stores
    assert not Execution(next(spec for spec in specs if spec not in tiered)).cluster.stores


def test_zookeeper_mode_refuses_the_workload():
    with pytest.raises(InputError, match="only in KRaft mode"):
        config_of(RunSpec(1, mode="zk", workload_kind="tiered"))


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(1, 9))
def test_a_generated_run_is_valid(seed):
    assert run_spec(RunSpec(seed, draws_cluster=True, workload_kind="tiered"), is_one_of_many=True)
