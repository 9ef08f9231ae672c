"""A new leader comes from the ISR, unless an unclean election was allowed."""

import pytest
from written.checked_history import broken_rules
from written.partition_history import KEY, TOPIC, TOPIC_ID, PartitionHistory

from fencepost.checkers.kafka.replication.elections import Elections
from fencepost.histories.event import FAIL, INFO, OK

BROKEN = ["ElectionIsClean"]
SETTING = "unclean.leader.election.enable"


def after_electing(history: PartitionHistory, broker: int, **change: object) -> list[str]:
    history.elects_uncleanly(broker, **change)
    return broken_rules(history.header, history.events, Elections)


@pytest.mark.parametrize(
    ("before", "broken"),
    [
        ({"isr": (1, 2)}, []),
        ({"isr": (1, 3)}, BROKEN),
        ({"isr": (), "eligible_leader_replicas": [2]}, []),
        ({"isr": (), "last_known_elr": [2]}, []),
        ({"isr": (), "last_known_elr": [2], "eligible_leader_replicas": [3]}, BROKEN),
    ],
)
def test_only_a_candidate_is_elected(before, broken):
    history = PartitionHistory()
    history.commit(history.change(**before))
    assert after_electing(history, 2) == broken


def test_the_last_known_leader_is_elected_as_the_last_candidate_returns_from_a_crash():
    history = PartitionHistory()
    history.commit(history.change((), last_known_elr=[2], eligible_leader_replicas=[3]))
    history.commit(history.change((2,), leader=2), history.registration(3))
    assert broken_rules(history.header, history.events, Elections) == []


@pytest.mark.parametrize(("outcome", "broken"), [(INFO, []), (OK, BROKEN), (FAIL, BROKEN)])
def test_a_request_allows_an_unclean_election_until_it_is_answered(outcome, broken):
    history = PartitionHistory(isr=(1,))
    history.add("invoke", "elect-leader", process=7, key=KEY, value={"election_type": "unclean"})
    history.add(outcome, "elect-leader", process=7, key=KEY, value={"election_type": "unclean"})
    assert after_electing(history, 2) == broken


def test_an_unanswered_request_allows_only_one_election():
    history = PartitionHistory(isr=(1,), observations=["metadata-applied", "forward-unanswered"])
    history.asks("elect-leader", KEY, {"election_type": "unclean"}, INFO, {"election_type": "unclean"})
    assert after_electing(history, 2) == []
    assert after_electing(history, 3) == BROKEN


def test_a_kraft_controller_knows_at_once_that_the_setting_is_off():
    history = PartitionHistory(isr=(1,), properties={SETTING: "true"})
    history.configures(f"topic:{TOPIC}", {SETTING: "false"})
    assert after_electing(history, 2) == BROKEN


def test_the_setting_covers_only_the_first_change_after_it_is_switched_off():
    history = PartitionHistory(isr=(1,), zookeepers=[201], properties={SETTING: "true"})
    assert after_electing(history, 2) == []
    off = {"resource_type": "topic", "resource_name": TOPIC, "name": SETTING, "value": "false"}
    history.commit(("ConfigRecord", off))
    assert after_electing(history, 3) == []
    assert after_electing(history, 1) == BROKEN


@pytest.mark.parametrize(
    ("topic_id", "partition_epoch", "broken"), [(TOPIC_ID, 1, []), (TOPIC_ID, 0, BROKEN), ("deleted", 1, BROKEN)]
)
def test_a_replica_may_be_elected_as_it_joins_the_isr(topic_id, partition_epoch, broken):
    history = PartitionHistory(isr=(1,))
    history.commit(history.change(removing_replicas=[1, 3]))
    proposal = {"topic_id": topic_id, "isr": [1, 2], "maximal": [1, 2]}
    history.about("isr-proposed", 1, proposal, leader_epoch=0, partition_epoch=partition_epoch)
    assert after_electing(history, 2, replicas=[2]) == broken


@pytest.mark.parametrize("allowed_by", ["request", "setting"])
@pytest.mark.parametrize("before", [{"isr": (1,)}, {"isr": (), "eligible_leader_replicas": [1]}])
@pytest.mark.parametrize(("is_fenced", "broken"), [(True, []), (False, BROKEN)])
def test_nothing_allows_an_unclean_election_beside_a_clean_candidate(allowed_by, before, is_fenced, broken):
    history = PartitionHistory(properties={SETTING: str(allowed_by == "setting").lower()})
    history.commit(history.change(**before))
    if allowed_by == "request":
        history.add("invoke", "elect-leader", process=7, key=KEY, value={"election_type": "unclean"})
    history.commit(history.change((2,), leader=2), history.unfence(1, fenced=is_fenced))
    assert broken_rules(history.header, history.events, Elections) == broken
