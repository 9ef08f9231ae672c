"""The rules about the quorum's elections, each with a violating history and a similar valid one."""

import pytest
from written.written_history import WrittenHistory


def test_two_leaders_of_one_epoch():
    history = WrittenHistory()
    history.state(1, "leader", 5)
    history.state(3, "leader", 5)
    (violation,) = history.violations("ElectionSafety")
    assert violation.node == 3
    assert violation.events == (0, 1)
    assert "voter 3 became leader of epoch 5, which voter 1 leads already" in violation.message


def test_two_leaders_of_two_epochs_are_valid():
    history = WrittenHistory()
    history.state(1, "leader", 5)
    history.state(3, "leader", 6)
    history.state(1, "follower", 6, leader=3)
    assert history.rules() == []


def test_replicas_that_name_two_leaders_of_one_epoch():
    history = WrittenHistory()
    history.state(1, "follower", 5, leader=2)
    history.state(3, "follower", 5, leader=1)
    assert history.rules() == ["SingleLeader"]


def test_a_replica_that_does_not_know_the_leader_yet_is_valid():
    history = WrittenHistory()
    history.state(1, "follower", 5, leader=2)
    history.state(3, "unattached", 5)
    history.state(3, "follower", 5, leader=2)
    history.state(2, "resigned", 5, leader=2)
    assert history.rules() == []


def test_a_second_vote_in_an_epoch_after_a_power_loss():
    history = WrittenHistory()
    history.vote(2, 1, 5)
    history.lose_power(2, "quorum-state", lost="1 in 5", kept="none in 5")
    history.vote(2, 3, 5)
    (violation,) = history.violations("VoteOncePerEpoch")
    assert violation.events == (0, 4)
    assert "granted candidate 3 its vote of epoch 5, which it had given to candidate 1" in violation.message


def test_the_same_vote_twice_and_one_in_the_next_epoch_are_valid():
    history = WrittenHistory()
    history.vote(2, 1, 5)
    history.vote(2, 1, 5)
    history.vote(2, 3, 6)
    history.vote(3, 3, 5)
    assert history.rules() == []


def test_an_epoch_that_falls_over_a_restart():
    history = WrittenHistory()
    history.state(2, "candidate", 5)
    history.lose_power(2, "quorum-state", lost="5", kept="4")
    history.state(2, "unattached", 4)
    assert history.rules() == ["MonotonicEpoch", "NoStaleAuthority"]


def test_an_epoch_that_stays_over_a_restart_is_valid():
    history = WrittenHistory()
    history.state(2, "candidate", 5)
    history.start(2)
    history.state(2, "candidate", 5)
    assert history.rules() == []


@pytest.mark.parametrize("fatal", ["raft-fatal", "controller-fatal"])
def test_a_replica_or_controller_that_exits_in_an_impossible_state(fatal):
    history = WrittenHistory()
    history.observe(fatal, 2, {"reason": "the log would be cut"}, leader_epoch=5)
    assert history.rules() == ["NoIllegalState"]


# --- wiped disks ------------------------------------------------------------------------------------------------------


def _two_leaders_after_wiping(*wiped: int) -> WrittenHistory:
    """Voters 1 and 2 elect 1; the wiped ones forget it and elect 3 in the same epoch."""
    history = WrittenHistory()
    for voter in (1, 2):
        history.state(voter, "unattached", 5)
        history.vote(voter, 1, 5)
    history.state(1, "leader", 5)
    for voter in wiped:
        history.lose_power(voter, "quorum-state", lost="5", kept="0", wiped=True)
    for voter in (2, 3):
        history.vote(voter, 3, 5)
    history.state(3, "leader", 5)
    return history


def test_a_second_vote_after_a_wiped_disk_is_expected():
    history = _two_leaders_after_wiping(2)
    assert history.rules() == []
    assert history.excuses() == ["wiped-disk"]


def test_a_wiped_disk_does_not_explain_the_votes_of_others():
    assert _two_leaders_after_wiping(3).rules() == ["ElectionSafety", "SingleLeader", "VoteOncePerEpoch"]


def test_a_second_leader_is_a_violation_if_enough_voters_remember_their_vote():
    history = WrittenHistory(voters=5)
    for voter in (1, 2, 4, 5):
        history.state(voter, "unattached", 5)
        history.vote(voter, 1, 5)
    history.state(1, "leader", 5)
    history.lose_power(2, "quorum-state", lost="5", kept="0", wiped=True)
    history.vote(2, 3, 5)
    history.state(3, "leader", 5)
    # Three of five still know that they voted for 1, so that 3 cannot have won fairly.
    assert history.rules() == ["ElectionSafety", "SingleLeader"]
    assert history.excuses() == ["wiped-disk"]


def test_a_wiped_replica_may_begin_again_at_an_earlier_epoch():
    history = WrittenHistory()
    history.state(2, "follower", 5, leader=1)
    history.lose_power(2, "quorum-state", lost="5", kept="0", wiped=True)
    history.state(2, "unattached", 0)
    assert history.rules() == []


@pytest.mark.parametrize("before", [True, False])
def test_a_wiped_disk_explains_one_new_vote_and_only_after_an_earlier_vote(before: bool) -> None:
    """Voter 2 votes for 1, and later for 3; its disk was wiped before both, or between them and before it votes for 1
    once more."""
    history = WrittenHistory()
    history.state(2, "unattached", 5)
    if not before:
        history.vote(2, 1, 5)
    history.lose_power(2, "quorum-state", lost="5", kept="0", wiped=True)
    if before:
        history.vote(2, 1, 5)
        history.vote(2, 3, 5)
        assert history.excuses() == []
    else:
        history.vote(2, 3, 5)
        history.vote(2, 1, 5)
        assert history.excuses() == ["wiped-disk"]
    assert history.rules() == ["VoteOncePerEpoch"]


def test_a_wiped_log_does_not_explain_a_second_vote() -> None:
    history = WrittenHistory()
    history.state(2, "unattached", 5)
    history.vote(2, 1, 5)
    history.lose_power(2, "__cluster_metadata-0", from_offset=0, end_offset=9, wiped=True)
    history.vote(2, 3, 5)
    assert history.rules() == ["VoteOncePerEpoch"]


@pytest.mark.parametrize(("wiped", "excused"), [((), False), ((3,), False), ((1, 2), True)])
def test_an_impossible_state_is_expected_only_if_committed_metadata_could_be_lost(
    wiped: tuple[int, ...], excused: bool
) -> None:
    history = WrittenHistory()
    history.commit(3)
    for voter in wiped:
        history.lose_power(voter, "__cluster_metadata-0", from_offset=0, end_offset=3, wiped=True)
    history.observe("raft-fatal", 3, {"reason": "the log would be cut"}, leader_epoch=5)
    assert ("NoIllegalState" not in history.rules()) is excused
