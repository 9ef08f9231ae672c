"""LeaderStability, with violating histories and valid ones."""

from written.written_history import WrittenHistory


def following_leader_1(**header: object) -> WrittenHistory:
    """Voter 1 leads epoch 4; voter 2 has fetched from it."""
    history = WrittenHistory(**header)
    history.state(1, "leader", 4)
    history.state(2, "follower", 4, leader=1)
    history.state(3, "follower", 4, leader=1)
    history.high_watermark(2, 1, 4, "follower")
    return history


def test_a_voter_that_starts_an_election_while_a_majority_follows_the_leader():
    history = following_leader_1()
    history.state(3, "candidate", 5)
    (violation,) = history.violations("LeaderStability")
    assert violation.node == 3
    assert "although voters 1, 2 still supported their leader" in violation.message


def test_a_loyal_majority_that_granted_a_pre_vote():
    history = following_leader_1()
    history.state(3, "prospective", 4, leader=1)
    history.state(3, "candidate", 5)
    assert history.rules() == ["LeaderStability"]


def test_the_followers_of_a_resigned_leader_may_grant_a_pre_vote():
    for resigned_epoch, rules in ((4, []), (3, ["LeaderStability"])):
        history = WrittenHistory()
        history.state(1, "resigned", resigned_epoch, leader=1)
        for voter in (2, 3):
            history.state(voter, "follower", 4, leader=1)
            history.high_watermark(voter, 1, 4, "follower")
        history.state(1, "candidate", 5)
        assert [violation.rule for violation in history.violations("LeaderStability")] == rules


def test_a_follower_that_had_not_fetched_yet_may_grant_a_pre_vote():
    history = WrittenHistory()
    history.state(1, "leader", 4)
    history.state(2, "follower", 4, leader=1)
    history.state(3, "prospective", 3)
    history.append(2, 4, (0, 4, "a"))
    history.state(3, "candidate", 5)
    assert history.rules() == []


def test_a_follower_that_lost_its_leader_or_restarted_may_grant_a_pre_vote():
    for lose in ("state", "restart"):
        history = following_leader_1()
        if lose == "state":
            history.state(2, "prospective", 4, leader=1)
        else:
            history.start(2)
        history.state(3, "prospective", 4)
        history.state(3, "candidate", 5)
        assert history.rules() == []


def test_a_restarted_candidate_is_valid():
    history = WrittenHistory()
    history.state(3, "candidate", 5)
    history.state(1, "leader", 4)
    history.state(2, "follower", 4, leader=1)
    history.high_watermark(2, 1, 4, "follower")
    history.start(3)
    history.state(3, "candidate", 5)
    assert history.rules() == []


def test_without_pre_vote_nothing_is_checked():
    history = following_leader_1(properties={"fencepost.raft.prevote": "false"})
    history.state(3, "candidate", 5)
    assert history.rules() == []
