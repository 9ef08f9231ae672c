"""A write with an old producer epoch or generation is caught, even if the node reports nothing itself."""

import pytest
from written.checked_history import broken_rules
from written.partition_history import KEY, PartitionHistory

from fencepost.checkers.kafka.metadata.client_epochs import ClientEpochs

STALE = ["NoStaleAuthority"]


def _append(history, offset, producer, role="leader", **more):
    batch = {"base_offset": offset, "records": [f"r{offset}"], "role": role, "producer": producer, **more}
    history.about("log-append", 1, batch, leader_epoch=0)


@pytest.mark.parametrize(("producer", "rules"), [([7, 1, 0], STALE), ([7, 2, 1], []), ([8, 1, 0], [])])
def test_a_leader_obeys_the_producer_epoch_that_it_copied_as_a_follower(producer, rules):
    history = PartitionHistory()
    _append(history, 0, [7, 2, 0], "follower")
    _append(history, 1, producer)
    assert broken_rules(history.header, history.events, ClientEpochs) == rules


@pytest.mark.parametrize(("expired", "rules"), [(7, []), (8, STALE)])
def test_only_an_expired_producer_begins_again(expired, rules):
    history = PartitionHistory()
    _append(history, 0, [7, 2, 0])
    history.about("producers-expired", 1, {"producer_ids": [expired]})
    _append(history, 1, [7, 1, 0])
    assert broken_rules(history.header, history.events, ClientEpochs) == rules


@pytest.mark.parametrize(("coordinator_epoch", "rules"), [(3, STALE), (4, [])])
def test_a_marker_of_a_replaced_coordinator(coordinator_epoch, rules):
    history = PartitionHistory()
    _append(history, 0, [7, 2, -1], marker=["COMMIT", 4])
    _append(history, 1, [7, 2, -1], marker=["ABORT", coordinator_epoch])
    assert broken_rules(history.header, history.events, ClientEpochs) == rules


@pytest.mark.parametrize(
    ("age_us", "is_open", "is_tapped", "rules"),
    [
        (2_000_000, False, True, []),
        (1_999_999, False, True, STALE),
        (2_000_000, True, True, STALE),
        (2_000_000, False, False, STALE),
    ],
)
def test_a_real_leader_may_have_forgotten_an_idle_producer(age_us, is_open, is_tapped, rules):
    real = {"target": "kafka", "observations": ["log-append", "metadata-applied"]} if is_tapped else {}
    history = PartitionHistory(properties={"producer.id.expiration.ms": "2000"}, **real)
    _append(history, 0, [7, 2, -1], marker=["COMMIT", 4])
    if is_open:
        _append(history, 1, [7, 2, 0], transactional=True)
    _append(history, 1 + is_open, [7, 2, -1], marker=["COMMIT", 3])
    history.events[-1] = history.events[-1]._replace(time_us=history.events[-2].time_us + age_us)
    assert broken_rules(history.header, history.events, ClientEpochs) == rules


@pytest.mark.parametrize(("generation", "rules"), [(2, STALE), (3, []), (-1, [])])
@pytest.mark.parametrize("write", ["offset-commit-accepted", "txn-offsets-accepted", "group-assignment"])
def test_a_coordinator_stores_nothing_of_an_old_generation(write, generation, rules):
    history = PartitionHistory()
    history.observe("group-generation", 1, "g", {"members": {}, "leader": None}, coordinator_epoch=1, generation=3)
    history.observe(write, 1, "g", {"offsets": {KEY: 1}}, coordinator_epoch=1, generation=generation)
    assert broken_rules(history.header, history.events, ClientEpochs) == rules


@pytest.mark.parametrize(("epoch", "is_reloaded", "rules"), [(2, False, STALE), (3, False, []), (2, True, [])])
def test_a_transaction_coordinator_obeys_no_older_producer_epoch_than_it_has_given_out(epoch, is_reloaded, rules):
    history = PartitionHistory()
    history.observe("txn-request", 1, "t", {"request": 1, "api": "init", "producer": [-1, -1]})
    history.observe("txn-response", 1, "t", {"request": 1, "producer": [7, 3]})
    if is_reloaded:
        history.observe("txn-coordinator-loaded", 1, KEY, {}, coordinator_epoch=2)
    history.observe("txn-request", 1, "t", {"request": 2, "api": "commit", "producer": [7, epoch]})
    written = {"state": "PrepareCommit", "why": "end", "partitions": [], "partition": KEY, "record_offset": 0}
    history.observe("txn-state-written", 1, "t", written, producer_id=7, producer_epoch=3, coordinator_epoch=2)
    history.events[-1] = history.events[-1]._replace(time_us=history.events[-2].time_us)
    assert broken_rules(history.header, history.events, ClientEpochs) == rules


@pytest.mark.parametrize(("expired", "rules"), [("t", []), ("another", STALE)])
def test_an_expiry_frees_also_the_earlier_producer_ids_of_its_transactional_id(expired, rules):
    def write(key, why, producer_id):
        value = {"state": "Empty", "why": why, "partitions": [], "partition": KEY, "record_offset": 0}
        epochs = {"producer_id": producer_id, "producer_epoch": 0, "coordinator_epoch": 2}
        history.observe("txn-state-written", 1, key, value, **epochs)

    history = PartitionHistory()
    history.observe("txn-request", 1, "t", {"request": 1, "api": "init", "producer": [-1, -1]})
    write("t", "init", 7)
    history.observe("txn-response", 1, "t", {"request": 1, "producer": [7, 3]})
    write(expired, "expired", 8)
    history.observe("txn-request", 1, "t", {"request": 2, "api": "init", "producer": [7, 1]})
    write("t", "bump", 9)
    history.events[-1] = history.events[-1]._replace(time_us=history.events[-2].time_us)
    assert broken_rules(history.header, history.events, ClientEpochs) == rules
