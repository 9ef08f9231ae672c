"""A node acts only on what a majority has decided."""

import pytest
from written.checked_history import broken_rules, result_of
from written.partition_history import PartitionHistory
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.promises.decisions import Decisions

ENSEMBLE = {"mode": "zk", "zookeepers": [201, 202, 203]}
MAJORITY_OR_NOT = pytest.mark.parametrize(("agreeing", "is_wrong"), [(2, False), (1, True)])


def broken(history: WrittenHistory) -> list[str]:
    return broken_rules(history.header, history.recorder.events, Decisions)


@MAJORITY_OR_NOT
def test_a_leader_of_the_quorum_has_the_votes(agreeing: int, is_wrong: bool) -> None:
    history = WrittenHistory()
    history.vote(3, 1, 4)
    for voter in range(1, 1 + agreeing):
        history.vote(voter, 1, 5)
    history.state(1, "leader", 5)
    assert broken(history) == ["DecidedBeforeUsed"] * is_wrong


@MAJORITY_OR_NOT
def test_a_zookeeper_leader_has_a_majority_in_its_epoch(agreeing: int, is_wrong: bool) -> None:
    history = WrittenHistory(**ENSEMBLE)
    for server in range(201, 201 + agreeing):
        history.observe("promise", server, {"what": "current epoch", "promised": 2, "durable": 2})
    history.observe("zk-state", 201, {"state": "leading"}, current_epoch=2)
    assert broken(history) == ["DecidedBeforeUsed"] * is_wrong


@MAJORITY_OR_NOT
def test_a_majority_has_logged_an_applied_transaction(agreeing: int, is_wrong: bool) -> None:
    history, zxid = WrittenHistory(**ENSEMBLE), 2 << 32 | 1
    for server in range(201, 201 + agreeing):
        history.observe("zk-append", server, {"base_offset": 0, "entries": [[zxid, "d", "Create", 1, 1]]})
    history.observe("zk-apply", 201, {"zxid": zxid}, current_epoch=2)
    assert broken(history) == ["DecidedBeforeUsed"] * is_wrong


@pytest.mark.parametrize(("end", "is_wrong"), [(1000, False), (2000, True)])
def test_producer_ids_are_committed_first(end: int, is_wrong: bool) -> None:
    history = WrittenHistory()
    history.applied(1, 1, "d", (0, "ProducerIdsRecord", {"next_producer_id": 1000}))
    history.observe("promise", 11, {"what": "producer id block", "promised": [end - 1000, end]})
    assert broken(history) == ["DecidedBeforeUsed"] * is_wrong


@pytest.mark.parametrize(("epoch", "is_wrong"), [(1, False), (2, True)])
def test_a_broker_gets_only_committed_epochs(epoch: int, is_wrong: bool) -> None:
    history = PartitionHistory(**ENSEMBLE)
    history.commit(history.change(isr=(1, 2), leader=1))
    history.leads(1, epoch, (1, 2))
    history.about(
        "isr-changed", 1, {"isr": [1], "maximal_isr": [1], "why": "answer"}, leader_epoch=epoch, partition_epoch=epoch
    )
    assert broken_rules(history.header, history.events, Decisions) == ["DecidedBeforeUsed"] * 2 * is_wrong


@pytest.mark.parametrize(("epoch", "is_wrong"), [(2, False), (3, True)])
def test_forgotten_records_explain_only_as_many_epochs_as_they_began(epoch: int, is_wrong: bool) -> None:
    history = PartitionHistory()
    history.commit(history.change(isr=(1, 2)))
    history.offset -= 1
    history.commit(history.change(isr=(1,)))
    history.events[-1].value["digest"] = "of another branch"
    history.about("isr-changed", 1, {"isr": [1], "maximal_isr": [1], "why": "answer"}, partition_epoch=epoch)
    result = result_of(history.header, history.events, Decisions)
    assert (bool(result.counts), bool(result.unchecked)) == (is_wrong, not is_wrong)
