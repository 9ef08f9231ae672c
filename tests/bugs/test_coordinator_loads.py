"""Loads that outlive their roles, in the repaired model and with the flaws of releases."""

from dataclasses import replace
from itertools import pairwise

import pytest
from model_parts.group_broker import A_WHILE_US, CONFIG, ORDERS, GroupBroker, group_broker
from model_parts.live_cluster import MS, SECOND, LiveCluster
from model_parts.transactional_cluster import STATE_PARTITION, TransactionalCluster

from fencepost.harness.judging.attribution import name_flaws
from fencepost.harness.judging.run import run
from fencepost.harness.judging.variants import without_flaws
from fencepost.harness.spec.as_released import as_released
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.histories.group_partitions import SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.model.broker.coordinator_loads import Unloading
from fencepost.model.broker.groups.records import OffsetKey, OffsetValue
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.protocol import errors
from fencepost.model.protocol.share_group import ShareKey


def patches_of(bug_id: str | None) -> tuple[type, ...]:
    return all_entries()[bug_id].patches if bug_id else ()


def elected_twice(bug_id: str | None) -> GroupBroker:
    """Return a broker that was elected, resigned and was elected again, as soon as it serves the partition."""
    broker = group_broker(replace(CONFIG, offsets_load_buffer_size=1), patches_of(bug_id))
    broker.log.write(*((OffsetKey("g", ORDERS), OffsetValue(offset, -1, "", -1, 0)) for offset in range(1, 1001)))
    broker.log.high_watermark = 1000
    broker.log.lead(1)
    while not broker.seen("coordinator-loading"):
        broker.run(MS)
    broker.coordinator._resigned(0, 2, Unloading.RESIGNATION)  # all within one step of the load
    broker.log.lead(3)
    while not broker.seen("coordinator-loaded"):
        broker.run(MS)
    return broker


@pytest.mark.parametrize(("bug_id", "offset"), [(None, 1000), ("GROUP-ELECTED-TWICE", -1)])
def test_the_end_of_an_earlier_load_activates_nothing(bug_id: str | None, offset: int) -> None:
    broker = elected_twice(bug_id)
    assert broker.fetch_offset(stable=False).only.offsets[0][1] == offset
    broker.run(2 * A_WHILE_US)
    assert broker.committed() == 1000, "the second load has filled the state that is served"


def test_a_write_to_a_state_that_is_behind_its_log_fails_and_causes_another_load() -> None:
    broker = elected_twice("GROUP-ELECTED-TWICE")
    assert broker.commit_offset(7).error == errors.NOT_COORDINATOR
    broker.run(MS)
    assert len(broker.seen("coordinator-loading")) == 3


def test_a_coordinator_loads_one_partition_after_the_other() -> None:
    live = TransactionalCluster(transaction_state_log_num_partitions="12")
    for node in live.cluster.brokers:
        times_us = [event.time_us for event in live.events("txn-coordinator-loaded") if event.node == node]
        assert len(times_us) == 4
        assert min(later - earlier for earlier, later in pairwise(times_us)) >= MS


def loading_transactions(*bugs: str):
    """Return a cluster, and the transaction coordinator and replica of a broker that has begun to load ten records."""
    live = TransactionalCluster(1, bugs, transaction_state_log_load_buffer_size="1")
    for _ in range(10):
        live.init()
    node = live.coordinator()
    coordinator, replica = live.cluster.nodes[node].broker.transactions, live.replica(node, STATE_PARTITION)
    coordinator.on_become_leader(TRANSACTIONS_TOPIC, 0, replica.leader_epoch)
    live.run(5 * MS)
    return live, coordinator, replica


@pytest.mark.parametrize(
    ("bugs", "is_told_first", "is_installed"),
    [
        ((), True, False),
        ((), False, False),
        (("TXN-PARTIAL-LOAD",), True, False),
        (("TXN-PARTIAL-LOAD",), False, True),
        (("KAFKA-18137",), True, True),
    ],
)
def test_a_load_that_loses_its_leadership_is_installed_only_by_a_flaw(
    bugs: tuple[str, ...], is_told_first: bool, is_installed: bool
) -> None:
    """From 4.0 on it takes a step of the load between the replica's demotion and the coordinator's resignation."""
    live, coordinator, replica = loading_transactions(*bugs)
    before = len(live.events("txn-coordinator-loaded"))
    replica.role = None
    live.run(0 if is_told_first else 2 * MS)
    coordinator._resigned(0, replica.leader_epoch + 1, Unloading.RESIGNATION)
    live.run(5 * MS)
    loads = live.events("txn-coordinator-loaded")[before:]
    assert [0 < load.loaded_to < 10 for load in loads] == [True] * is_installed


def test_a_replica_is_demoted_before_its_coordinator_is_told() -> None:
    live = TransactionalCluster()
    node = live.coordinator()
    live.cluster.shut_down(node)
    live.run(3 * SECOND)
    demoted = next(one for one in live.events("follower-start") if (one.node, one.key) == (node, STATE_PARTITION))
    (unloaded,) = [one for one in live.events("txn-coordinator-unloaded") if one.node == node]
    assert demoted.time_us < unloaded.time_us < demoted.time_us + MS


@pytest.mark.parametrize(("bugs", "loaded_to"), [((), 3), (("SHARE-ELECTED-TWICE",), 0)])
def test_a_share_coordinator_that_is_elected_twice(bugs: tuple[str, ...], loaded_to: int) -> None:
    live = LiveCluster(bugs, share_coordinator_load_buffer_size="1")
    live.create_topic(SHARE_TOPIC)
    node = live.leader(f"{SHARE_TOPIC}-0")
    coordinator = live.cluster.nodes[node].broker.share.coordinator
    (shard,) = coordinator._shards.values()
    for index in range(3):
        coordinator.append(shard, ShareKey("workers", "orders@1", index), None)
    coordinator.on_become_leader(SHARE_TOPIC, 0, shard.epoch)
    live.run(MS // 2)
    coordinator.on_resign(SHARE_TOPIC, 0, shard.epoch)
    coordinator.on_become_leader(SHARE_TOPIC, 0, shard.epoch)
    live.run(50 * MS)
    assert [load.end_offset for load in live.events("share-states-loaded")] == [0, loaded_to]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bug_id", "flawed", "other"),
    [
        ("KAFKA-18137", "3.9.1", "4.4.0"),
        ("GROUP-ELECTED-TWICE", "4.4.0", "3.9.1"),
        ("UPGRADE-BEFORE-PROTOCOL", "4.4.0", ""),
    ],
)
def test_a_run_as_released_names_the_flaw_of_the_load_and_no_other(bug_id: str, flawed: str, other: str) -> None:
    spec = bug_reproduction(bug_id).run_without_bug
    result = run(as_released(spec.with_release(flawed)))
    name_flaws(result)
    assert set(result.flaws_by_rule.values()) == {(bug_id,)}
    assert not any("KAFKA-17754" in one.message for checker in result.results for one in checker.violations)
    if other:  # In some timings, 4.4 meets its own race here.
        races = ("TXN-PARTIAL-LOAD", "TXN-SECOND-LOAD")
        assert run(without_flaws(as_released(spec.with_release(other)), races)).verdict == "valid"
