"""The rules about ZooKeeper's log, each with a violating history and a valid one."""

import pytest
from written.written_zookeeper_history import E1, E2, ZooKeeperHistory

from fencepost.checkers.core.verdict import NOT_APPLICABLE


def test_histories_without_an_ensemble_are_not_checked():
    results = ZooKeeperHistory(zookeepers=[]).results()
    assert {result.verdict for result in results} == {NOT_APPLICABLE}


# --- epochs -----------------------------------------------------------------------------------------------------------


def test_two_leaders_of_one_epoch():
    history = ZooKeeperHistory()
    history.state(1, "leading", 5)
    history.state(3, "leading", 5)
    assert history.rules() == ["ZkOneLeaderPerEpoch"]


def test_followers_of_two_leaders_in_one_epoch():
    history = ZooKeeperHistory()
    history.state(1, "leading", 5)
    history.state(2, "following", 5, leader=3)
    assert history.rules() == ["ZkOneLeaderPerEpoch"]


@pytest.mark.parametrize(
    ("state", "how", "rules"),
    [("following", {}, ["ZkMonotonicEpoch"]), ("looking", {}, []), ("following", {"wiped": True}, [])],
)
def test_an_epoch_in_which_a_server_followed_survives_a_power_loss(
    state: str, how: dict[str, bool], rules: list[str]
) -> None:
    history = ZooKeeperHistory()
    history.state(2, "following", 4, leader=1)
    history.state(2, state, 5, leader=1)
    history.observe("disk-lost", 2, {"lost": "5", "kept": "4", **how}, key="zookeeper-accepted-epoch")
    assert history.rules() == rules


def test_two_leaders_of_two_epochs_are_valid():
    history = ZooKeeperHistory()
    history.state(1, "leading", 5)
    history.state(2, "following", 5, leader=1)
    history.state(3, "leading", 6)
    history.state(2, "following", 6, leader=3)
    assert history.rules() == []


def test_an_epoch_that_falls():
    history = ZooKeeperHistory()
    history.state(2, "looking", 4, accepted=5)
    history.state(2, "looking", 4, accepted=4)
    assert history.rules() == ["ZkMonotonicEpoch"]


def test_an_epoch_that_stays_over_a_restart_is_valid():
    history = ZooKeeperHistory()
    history.state(2, "looking", 4, accepted=5)
    history.observe("node-started", 2)
    history.state(2, "looking", 4, accepted=5)
    assert history.rules() == []


# --- the log ----------------------------------------------------------------------------------------------------------


def test_one_zxid_for_two_transactions():
    history = ZooKeeperHistory()
    history.append(1, 0, (E1 + 1, "a"))
    history.append(2, 0, (E1 + 1, "b"))
    assert history.rules() == ["ZkLogMatching"]


def test_one_zxid_behind_two_different_histories():
    history = ZooKeeperHistory()
    history.append(1, 0, (E1 + 1, "a"), (E1 + 2, "b"))
    history.append(2, 0, (E1 + 2, "b"))
    assert history.rules() == ["ZkLogMatching"]


def test_other_transactions_after_a_truncation_are_valid():
    history = ZooKeeperHistory()
    history.append(1, 0, (E1 + 1, "a"), (E1 + 2, "b"))
    history.append(2, 0, (E1 + 1, "a"))
    history.state(2, "leading", 2)
    history.append(2, 1, (E2 + 1, "c"))
    history.observe("zk-truncate", 1, {"end_offset": 1, "old_end_offset": 2, "zxid": E1 + 1})
    history.append(1, 1, (E2 + 1, "c"))
    assert history.rules() == []


def test_a_log_that_begins_behind_a_snapshot_is_valid():
    history = ZooKeeperHistory()
    history.append(1, 0, (E1 + 1, "a"), (E1 + 2, "b"))
    snapshot = {"zxid": E1 + 1, "digest": "t", "source": "received", "log_start_offset": 0, "base_zxid": E1 + 1}
    history.observe("zk-snapshot", 2, snapshot)
    history.append(2, 0, (E1 + 2, "b"))
    assert history.rules() == []


def test_trees_that_differ_after_one_zxid():
    history = ZooKeeperHistory()
    for node, digest in ((1, "t"), (2, "u")):
        history.apply(node, E1 + 1, digest)
    assert history.rules() == ["ZkTotalOrder"]


def test_transactions_out_of_order():
    history = ZooKeeperHistory()
    history.apply(1, E1 + 2)
    history.apply(1, E1 + 1)
    assert history.rules() == ["ZkTotalOrder"]


def test_applying_again_after_a_restart_is_valid():
    history = ZooKeeperHistory()
    history.apply(1, E1 + 1)
    history.observe("node-started", 1)
    history.apply(1, E1 + 1)
    history.apply(2, E1 + 1)
    assert history.rules() == []


# --- durability -------------------------------------------------------------------------------------------------------


def committed_and_lost(*wiped: int) -> ZooKeeperHistory:
    """Servers 1 and 2 have committed a transaction, 2 loses it, and 3, which never had it, leads."""
    history = ZooKeeperHistory()
    history.state(1, "leading", 1)
    for node in (1, 2):
        history.append(node, 0, (E1 + 1, "a"))
    history.apply(1, E1 + 1)
    history.lose_log(2, 0, **({"wiped": True} if 2 in wiped else {}))
    return history


def test_a_committed_transaction_that_a_later_leader_lacks():
    history = committed_and_lost()
    history.state(3, "leading", 2)
    assert history.rules() == ["ZkCommittedTxnDurable"]


def test_a_wiped_disk_explains_the_loss_of_its_transactions():
    history = committed_and_lost(2)
    history.state(3, "leading", 2)
    assert history.rules() == []
    assert history.excuses() == ["ZkCommittedTxnDurable"]


def test_a_wiped_disk_explains_no_loss_while_enough_others_had_the_transaction():
    history = ZooKeeperHistory()
    history.state(1, "leading", 1)
    for node in (1, 2, 3):
        history.append(node, 0, (E1 + 1, "a"))
    history.apply(1, E1 + 1)
    history.lose_log(2, 0, wiped=True)
    history.lose_log(3, 0)
    history.state(3, "leading", 2)
    assert history.rules() == ["ZkCommittedTxnDurable"]


def test_a_corrupt_record_explains_only_the_loss_of_the_logs_tail():
    history = ZooKeeperHistory()
    for node in (1, 2, 3):
        history.append(node, 0, (E1 + 1, "a"), (E1 + 2, "b"))
    history.lose_log(2, 1, wiped=True)
    history.append(2, 1, (E1 + 2, "b"))
    assert history.rules() == history.excuses() == []


def test_a_later_leader_that_has_it_is_valid():
    history = committed_and_lost()
    history.append(3, 0, (E1 + 1, "a"))
    history.state(3, "leading", 2)
    assert history.rules() == []


def test_a_later_leader_that_has_it_in_its_snapshot_is_valid():
    history = committed_and_lost()
    snapshot = {"zxid": E1 + 1, "digest": "t", "source": "received", "log_start_offset": 0, "base_zxid": E1 + 1}
    history.observe("zk-snapshot", 3, snapshot)
    history.state(3, "leading", 2)
    assert history.rules() == []


def test_the_log_of_an_established_leader_is_committed():
    history = ZooKeeperHistory()
    history.append(1, 0, (E1 + 1, "a"))
    history.state(1, "leading", 2)
    history.state(3, "leading", 3)
    assert history.rules() == ["ZkCommittedTxnDurable"]


def test_uncommitted_transactions_may_be_lost():
    history = ZooKeeperHistory()
    history.state(1, "leading", 1)
    history.append(1, 0, (E1 + 1, "a"))
    history.state(3, "leading", 2)
    assert history.rules() == []


def test_a_deposed_leader_that_commits_a_transaction_that_its_successor_lacks():
    history = ZooKeeperHistory()
    history.append(1, 0, (E1 + 1, "a"))
    history.state(3, "leading", 2)
    history.apply(1, E1 + 1)
    assert history.rules() == ["ZkCommittedTxnDurable"]


def test_a_server_that_exits_in_an_impossible_state():
    history = ZooKeeperHistory()
    history.observe("zk-fatal", 1, {"reason": "the log would be cut"}, current_epoch=1)
    assert history.rules() == ["ZkNoIllegalState"]
