"""StaleLeaderBoundedTime, with violating histories and valid ones."""

import pytest
from written.written_history import FETCH_TIMEOUT_US, WrittenHistory

MS = 1_000
RULE = "StaleLeaderBoundedTime"


def fetch(history: WrittenHistory, leader: int, replica: int, at_us: int, epoch: int = 5) -> None:
    history.observe("raft-fetch", leader, {"replica": replica}, at_us=at_us, leader_epoch=epoch)


def led_alone_for(duration_us: int, voters: int = 3, **header: object) -> WrittenHistory:
    """Voter 1 leads epoch 5 from time 0, gets fetches only at the start, and finally resigns."""
    history = WrittenHistory(voters, **header)
    history.state(1, "leader", 5, at_us=0)
    for replica in range(2, voters // 2 + 2):
        fetch(history, 1, replica, 0)
    history.state(1, "resigned", 5, leader=1, at_us=duration_us)
    return history


def test_a_leader_without_fetches():
    (violation,) = led_alone_for(500 * MS).violations(RULE)
    assert violation.node == 1
    assert "by 0.450 s. It has had no fetches from a majority of the voters since 0.000 s" in violation.message


def test_a_leader_that_resigns_in_time_is_valid():
    assert led_alone_for(400 * MS).rules() == []


def test_a_leader_that_leads_on_to_the_end():
    history = WrittenHistory()
    history.state(1, "leader", 5, at_us=0)
    history.fault("heal", {"quiet_us": 0}, at_us=500 * MS)
    assert history.rules() == [RULE]


@pytest.mark.parametrize(("resigned_us", "expected"), [(1_650 * MS, []), (2_200 * MS, [RULE])])
def test_a_leader_waits_for_the_fsync_that_was_begun_before_the_heal(resigned_us: int, expected: list[str]) -> None:
    """Every fsync of leader 1 takes 0.7 s longer, until the heal at 1 s; the last one ends at 1.7 s."""
    history = WrittenHistory()
    history.state(1, "leader", 5, at_us=0)
    history.fault("slow-fsync", {"nodes": [1], "duration_us": 5_000 * MS, "delay_us": 700 * MS}, at_us=100 * MS)
    history.fault("heal", {"quiet_us": 0}, at_us=1_000 * MS)
    history.state(1, "resigned", 5, leader=1, at_us=resigned_us)
    assert history.rules() == expected


def test_four_voters_have_two_windows():
    assert led_alone_for(700 * MS, voters=4).rules() == []
    assert led_alone_for(800 * MS, voters=4).rules() == [RULE]


def test_a_single_voter_is_exempt():
    assert led_alone_for(10_000 * MS, voters=1).rules() == []


def test_half_of_the_others_is_a_majority_with_the_leader():
    history = WrittenHistory(voters=5)
    history.state(1, "leader", 5, at_us=0)
    for time_us in range(0, 2_000 * MS, 100 * MS):
        fetch(history, 1, 2, time_us)
        fetch(history, 1, 3, time_us)
    assert history.rules() == []


def test_fetches_of_too_few_voters_do_not_help():
    history = WrittenHistory(voters=5)
    history.state(1, "leader", 5, at_us=0)
    for time_us in range(0, 2_000 * MS, 100 * MS):
        fetch(history, 1, 2, time_us)
    assert history.rules() == [RULE]


def test_fetches_of_an_earlier_leadership_do_not_help():
    history = WrittenHistory()
    history.state(1, "leader", 5, at_us=0)
    for time_us in range(0, 600 * MS, 100 * MS):
        fetch(history, 1, 2, time_us, epoch=4)
    assert history.rules() == [RULE]


def test_a_pause_restarts_the_time_limit():
    history = WrittenHistory()
    history.state(1, "leader", 5, at_us=0)
    history.observe("node-paused", 1, at_us=100 * MS)
    history.observe("node-resumed", 1, at_us=5_000 * MS)
    history.state(1, "resigned", 5, leader=1, at_us=5_400 * MS)
    assert history.rules() == []


def test_the_time_limit_applies_again_after_a_pause():
    history = WrittenHistory()
    history.state(1, "leader", 5, at_us=0)
    history.observe("node-paused", 1, at_us=100 * MS)
    history.observe("node-resumed", 1, at_us=5_000 * MS)
    history.state(1, "resigned", 5, leader=1, at_us=5_500 * MS)
    assert history.rules() == [RULE]


@pytest.mark.parametrize(("resigned_ms", "rules"), [(2_400, []), (2_700, [RULE])])
def test_a_disk_stall_counts_as_a_pause(resigned_ms, rules):
    history = WrittenHistory()
    history.state(1, "leader", 5, at_us=0)
    history.fault("stalled-disk", {"nodes": [1], "duration_us": 2_000 * MS}, at_us=100 * MS)
    history.state(1, "resigned", 5, leader=1, at_us=resigned_ms * MS)
    assert history.rules() == rules


def test_a_node_whose_clock_was_moved_is_exempt():
    history = WrittenHistory()
    history.state(1, "leader", 5, at_us=0)
    history.fault("clock-jump", {"nodes": [1]}, at_us=100 * MS)
    history.state(1, "resigned", 5, leader=1, at_us=5_000 * MS)
    assert history.rules() == []


def test_a_moved_clock_exempts_no_other_node():
    history = WrittenHistory()
    history.state(1, "leader", 5, at_us=0)
    history.fault("clock-jump", {"nodes": [2]}, at_us=100 * MS)
    history.state(1, "resigned", 5, leader=1, at_us=5_000 * MS)
    assert history.rules() == [RULE]


def test_a_stopped_leader_has_no_deadline():
    history = WrittenHistory()
    history.state(1, "leader", 5, at_us=0)
    history.observe("node-stopped", 1, {"how": "kill"}, at_us=100 * MS)
    history.observe("node-started", 1, at_us=5_000 * MS)
    history.state(1, "resigned", 5, leader=1, at_us=5_001 * MS)
    assert history.rules() == []


def test_the_fetch_timeout_comes_from_the_header():
    timing = {"controller_quorum_fetch_timeout_us": 10 * FETCH_TIMEOUT_US}
    assert led_alone_for(1_000 * MS, timing=timing).rules() == []


@pytest.mark.parametrize(("ended", "rules"), [(0, [RULE]), (1, [])])
def test_a_disk_stall_that_has_ended_early_exempts_no_longer(ended, rules):
    history = WrittenHistory()
    history.state(1, "leader", 5, at_us=0)
    history.fault("stalled-disk", {"fault": 0, "nodes": [1], "duration_us": 2_000 * MS}, at_us=100 * MS)
    history.fault("ended-early", {"ended": ended}, at_us=500 * MS)
    history.state(1, "resigned", 5, leader=1, at_us=1_500 * MS)
    assert history.rules() == rules
