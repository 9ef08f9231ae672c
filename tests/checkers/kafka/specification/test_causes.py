"""Each failed request needs a cause that can reach its object, and each cause ends. `ServedHistory` has the limits."""

import pytest
from written.served_history import KEY, WRITE, ServedHistory

from fencepost.checkers.core.claims import Count
from fencepost.checkers.kafka.specification.failures import Failures
from fencepost.checkers.kafka.specification.services import SERVICE_OF
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL

LASTING = ["NoLastingFailure"]
POLL = "poll", None, {"group": "billing", "records": {}}


@pytest.mark.parametrize(("second", "expected"), [(13, []), (13.2, LASTING), (40, LASTING)])
def test_a_written_pause_explains_failures_only_until_the_cluster_has_settled(second, expected):
    history = ServedHistory().at(10).suffers("pause", 2, 0.1)
    assert history.at(second).fails().broken(Failures) == expected


def test_one_failure_between_successes_is_a_violation():
    history = ServedHistory().at(10).asks("produce", KEY, WRITE).fails().asks("produce", KEY, WRITE)
    assert history.broken(Failures) == LASTING


@pytest.mark.parametrize(("seconds", "expected"), [(2.1, []), (2.3, LASTING)])
def test_a_request_that_succeeds_may_not_wait_for_long(seconds, expected):
    assert ServedHistory().at(10).asks("list-offsets", KEY, {}, seconds=seconds).broken(Failures) == expected


@pytest.mark.parametrize(("cut_s", "second", "expected"), [(0.1, 14.1, []), (0.1, 14.4, LASTING), (5, 20.1, LASTING)])
def test_tcp_can_stay_silent_after_a_cut_for_as_long_again_but_not_beyond_its_timeout(cut_s, second, expected):
    history = ServedHistory().at(10).suffers("link", 11, cut_s, links=[[11, 12]])
    assert history.at(second).fails().broken(Failures) == expected


@pytest.mark.parametrize(
    ("replicas", "dead", "expected"),
    [
        ((11, 12, 13), [11], LASTING),
        ((11, 12), [11], []),
        ((12, 13), [11], LASTING),
        ((11, 12, 13), [11, 12], []),
        ((11, 12, 13), [11, 1], LASTING),
        ((11, 12, 13), [1, 2], []),
    ],
)
def test_dead_servers_explain_failures_only_while_they_cannot_be_replaced(replicas, dead, expected):
    history = ServedHistory(replicas).at(10)
    for node in dead:
        history.suffers("kill", node, 60)
    assert history.at(30).fails().broken(Failures) == expected


@pytest.mark.parametrize(("isr", "expected"), [([11], []), ([11, 12], LASTING)])
def test_a_dead_broker_explains_failures_while_only_it_may_be_elected(isr, expected):
    history = ServedHistory().at(5)
    history.change(isr=isr)
    assert history.at(10).suffers("kill", 11, 60).at(30).fails().broken(Failures) == expected


@pytest.mark.parametrize(("second", "expected"), [(22.9, []), (23.2, LASTING), (72.9, []), (73.2, LASTING)])
def test_a_dead_broker_is_replaced_again_after_a_further_fault_and_may_disturb_at_its_return(second, expected):
    history = ServedHistory().at(10).suffers("kill", 11, 60).at(19).suffers("pause", 1, 1)
    assert history.at(second).fails().broken(Failures) == expected


@pytest.mark.parametrize(("minimum", "dead", "expected"), [("2", [], LASTING), ("3", [], LASTING), ("3", [12], [])])
def test_the_minimum_isr_of_a_partition_is_at_most_its_replicas(minimum, dead, expected):
    history = ServedHistory((11, 12), properties={"min.insync.replicas": minimum}).at(10)
    for node in dead:
        history.suffers("kill", node, 60)
    assert history.at(30).fails().broken(Failures) == expected


@pytest.mark.parametrize(("restarts", "expected"), [(False, []), (True, LASTING)])
def test_a_failed_log_directory_stays_offline_until_its_broker_restarts(restarts, expected):
    history = ServedHistory((11, 12)).at(10).suffers("log-directory-failure", 12, 1, partitions=[KEY])
    if restarts:
        history.at(11).observe("node-started", 12)
    assert history.at(30).fails().broken(Failures) == expected


@pytest.mark.parametrize(
    ("error", "times", "expected"),
    [("TIMED_OUT", 2, []), ("TIMED_OUT", 3, LASTING), ("NOT_ENOUGH_REPLICAS", 1, LASTING)],
)
def test_a_silent_broker_explains_timeouts_until_a_client_has_given_up_on_it(error, times, expected):
    history = ServedHistory().at(10).suffers("pause", 13, 60).at(30)
    for _ in range(times):
        history.fails(error, 2)
    assert history.broken(Failures) == expected


@pytest.mark.parametrize(
    ("client", "error", "expected"),
    [(1001, "TIMED_OUT", []), (1002, "TIMED_OUT", LASTING), (1001, "NOT_ENOUGH_REPLICAS", LASTING)],
)
def test_a_fault_on_a_client_explains_only_its_own_timeouts(client, error, expected):
    assert ServedHistory().at(10).suffers("pause", client, 2).at(11).fails(error).broken(Failures) == expected


@pytest.mark.parametrize(("kind", "expected"), [("io-error", []), ("pause", LASTING)])
def test_only_a_disk_fault_explains_a_storage_error(kind, expected):
    history = ServedHistory().at(10).suffers(kind, 11, 2)
    assert history.at(11).fails("KAFKA_STORAGE_ERROR").broken(Failures) == expected


@pytest.mark.parametrize(("leader", "expected"), [(11, []), (12, LASTING)])
def test_the_election_of_a_preferred_leader_explains_an_error_without_any_fault(leader, expected):
    history = ServedHistory().at(5)
    history.change(leader=13)
    history.at(9).asks("produce", KEY, WRITE).at(10).change(leader=leader)
    assert history.at(20).fails("NOT_LEADER_OR_FOLLOWER").broken(Failures) == expected


@pytest.mark.parametrize(("times", "expected"), [(2, []), (4, LASTING)])
def test_a_members_polls_may_time_out_until_the_deadline_of_a_rebalance(times, expected):
    history = ServedHistory().at(10).asks(*POLL).at(20).asks(*POLL, client=1)
    for _ in range(times):
        history.asks(*POLL, "TIMED_OUT", 2)
    assert history.broken(Failures) == expected


@pytest.mark.parametrize(("member", "times", "expected"), [("a", 3, []), ("a", 4, LASTING), ("", 4, [])])
def test_a_members_commits_may_be_stale_until_the_deadline_of_a_rebalance(member, times, expected):
    history = ServedHistory().at(10).asks(*POLL).at(20)
    for second in range(20, 20 + 2 * times, 2):
        history.at(second).asks("commit-offsets", "billing", {"member": member, "offsets": {}}, "UNKNOWN_MEMBER_ID")
    assert history.broken(Failures) == expected


@pytest.mark.parametrize(("busy_s", "expected"), [(4, []), (1, LASTING)])
def test_a_busy_member_holds_up_the_others_only_while_it_is_busy(busy_s, expected):
    history = ServedHistory().at(10).asks(*POLL).at(20)
    history.asks("poll", None, {**POLL[2], "busy_us": busy_s * 1_000_000}, client=1)
    for _ in range(5):
        history.asks(*POLL, "TIMED_OUT", 2)
    assert history.broken(Failures) == expected


@pytest.mark.parametrize(("second", "expected"), [(12, []), (30, LASTING)])
def test_an_abandoned_transaction_explains_unstable_offsets_until_it_has_timed_out(second, expected):
    properties = {"transaction.abort.timed.out.transaction.cleanup.interval.ms": "500"}
    history = ServedHistory(properties=properties).at(9)
    history.asks("init-transactions", "app", {"producer": "p", "timeout_us": 5_000_000}, client=1)
    history.asks("txn", "app", {"producer": "p", "group": "billing", "sends": []}, "CRASHED", client=1)
    history.at(second).asks("fetch-offsets", "billing", {"partitions": [KEY]}, "UNSTABLE_OFFSET_COMMIT")
    assert history.broken(Failures) == expected


@pytest.mark.parametrize(("fetch_wait_ms", "expected"), [("1800", LASTING), ("1900", [])])
def test_a_deletion_of_records_may_wait_for_one_fetch_of_the_followers(fetch_wait_ms, expected):
    history = ServedHistory(properties={"replica.fetch.wait.max.ms": fetch_wait_ms}).at(10)
    assert history.asks("delete-records", KEY, {"offset": 1}, "REQUEST_TIMED_OUT", 2).broken(Failures) == expected


@pytest.mark.parametrize(("node", "expected"), [(12, []), (1, []), (13, LASTING)])
def test_only_a_fault_on_its_replicas_or_the_quorum_explains_a_small_isr(node, expected):
    assert ServedHistory((11, 12)).at(10).suffers("clock-skew", node, 20).at(20).fails().broken(Failures) == expected


@pytest.mark.parametrize(("error", "expected"), [("TIMED_OUT", []), ("NOT_LEADER_OR_FOLLOWER", LASTING)])
def test_a_silent_broker_explains_no_error_that_another_has_sent(error, expected):
    history = ServedHistory().at(10).suffers("pause", 13, 60).at(30).asks("produce", KEY, WRITE)
    assert history.fails(error).broken(Failures) == expected


@pytest.mark.parametrize(("second", "seconds", "expected"), [(40, 1, []), (38, 1, LASTING), (34, 7, LASTING)])
def test_a_request_that_the_end_of_the_run_cuts_off_is_judged_by_its_wait(second, seconds, expected):
    history = ServedHistory(target="kafka", virtual_time=True).at(10)
    history.fault("heal", {"quiet_us": 30_000_000})
    assert history.at(second).fails("TIMED_OUT", seconds).broken(Failures) == expected


def knowing_the_leader(replicas=(11, 12), keeps_producers=True):
    return ServedHistory(replicas, keeps_producers=keeps_producers).at(9).asks("produce", KEY, WRITE).at(10)


@pytest.mark.parametrize(("nodes", "expected"), [([12], []), ([13], LASTING), ([1], LASTING), ([1, 2, 3], LASTING)])
def test_a_producer_that_knows_its_leader_needs_only_the_replicas(nodes, expected):
    history = knowing_the_leader()
    for node in nodes:
        history.suffers("pause", node, 5)
    assert history.at(11).fails("TIMED_OUT").broken(Failures) == expected


@pytest.mark.parametrize("lookup", ["first write", "new producer", "failure", "change", "fault on a replica"])
def test_any_server_can_delay_a_producer_that_may_have_to_look_up_its_leader(lookup):
    history = ServedHistory((11, 12), keeps_producers=True).at(10)
    if lookup != "first write":
        history = knowing_the_leader(keeps_producers=lookup != "new producer")
    history.suffers("clock-skew", 13, 20).at(11)
    if lookup == "failure":
        history.fails("MESSAGE_TOO_LARGE")
    elif lookup == "change":
        history.change(leader=12)
    elif lookup == "fault on a replica":
        history.suffers("pause", 12, 0.1).at(20).asks("produce", KEY, WRITE)
    assert history.at(25).fails("TIMED_OUT").broken(Failures) == []


@pytest.mark.parametrize(("is_served", "expected"), [(False, []), (True, LASTING)])
def test_a_silent_replica_delays_a_producer_only_until_it_has_been_served(is_served, expected):
    history = knowing_the_leader((11, 12, 13)).suffers("pause", 13, 60).at(20)
    if is_served:
        history.asks("produce", KEY, WRITE)
    assert history.at(30).asks("produce", KEY, WRITE, seconds=3).broken(Failures) == expected


@pytest.mark.parametrize(("asked_s", "expected"), [(16.9, []), (16.7, LASTING)])
def test_a_transaction_may_pause_but_its_commit_may_not_wait_for_long(asked_s, expected):
    done = {"producer": "p", "sends": [], "end": "commit", "end_us": round(asked_s * 1_000_000)}
    assert ServedHistory().at(10).asks("txn", "app", done, seconds=10).broken(Failures) == expected


def test_the_result_counts_the_attempts_that_no_disturbance_excused():
    history = ServedHistory().at(10).suffers("kill", 1, 1).fails().at(20).asks("produce", KEY, WRITE)
    history.client("invoke", "produce", KEY, WRITE)
    history.client(FAIL, "produce", KEY, WRITE, error="TOPIC_AUTHORIZATION_FAILED")
    ((claim,),) = (result.claims for result in history.checked(Failures))
    kinds = Count.ATTEMPTS, Count.STRICT_ATTEMPTS, Count.FAILED_ATTEMPTS, Count.STRICT_FAILED_ATTEMPTS
    assert [claim.counts[kind] for kind in kinds] == [4, 2, 2, 1]


@pytest.mark.parametrize("storms", [[], [[1001, "FindCoordinator", 3, 600, 900]]])
def test_a_storm_of_requests_is_a_note_and_no_violation(storms):
    (result,) = ServedHistory(storms=storms).checked(Failures)
    assert result.violations == []
    assert ["node 1001 sent up to 600 FindCoordinator requests" in note for note in result.notes] == [True] * len(
        storms
    )


def test_every_operation_has_a_service_and_so_a_rule_on_its_failures():
    assert sorted(kind.F for kind in SERVICE_OF) == sorted(ev.OPERATIONS)
