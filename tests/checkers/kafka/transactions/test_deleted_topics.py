"""The deletion of a topic explains only what happens to that topic, and only until its successor is in use."""

import pytest
from written.checked_history import broken_rules, result_of
from written.partition_history import KEY, TOPIC_ID, PartitionHistory
from written.producer_history import ProducerHistory

from fencepost.checkers.kafka.transactions.markers import Markers
from fencepost.checkers.kafka.transactions.reads import TransactionReads
from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts

COMMITTED = {"isolation_level": "read_committed"}


class Steps(ProducerHistory):
    """Takes the steps that a string names."""

    def __init__(self, steps: str, partition: str = KEY) -> None:
        super().__init__()
        self._partition = partition
        for step in steps.split():
            getattr(self, step)()

    def learns(self) -> None:
        self.observe("metadata-applied", 1, None, {"end_offset": self.offset, "digest": "", "role": "broker"})

    def adds(self) -> None:
        self.writes_state("Ongoing", "add", partitions=(self._partition,))

    def commits(self) -> None:
        self.reaches(1, 0, 1, (1, 2))

    def starts(self) -> None:
        self.leads(1, 0, (1, 2))

    def new_batch(self) -> None:
        batch = {"topic_id": "new", "base_offset": 0, "records": ["n"], "producer": [7, 0, 0], "transactional": True}
        self.observe("log-append", 1, KEY, {**batch, "role": "leader"}, leader_epoch=0)


@pytest.mark.parametrize(
    ("steps", "partition", "is_needed"),
    [
        ("learns adds recreates", KEY, False),
        ("learns recreates adds", KEY, False),
        ("learns adds recreates", "audit-0", True),
        ("recreates learns adds", KEY, True),
    ],
)
def test_a_marker_is_needed_unless_the_coordinator_may_have_seen_its_topic_deleted(steps, partition, is_needed):
    history = Steps(steps, partition)
    history.writes_state("PrepareAbort", "end", partitions=(partition,))
    history.writes_state("CompleteAbort", "markers")
    result = result_of(history.header, history.events, Markers)
    assert [violation.rule for violation in result.violations] == ["DecisionIsFinal"] * is_needed
    assert (("DecisionIsFinal", "deleted-topic") in result.unchecked) is not is_needed


@pytest.mark.parametrize(
    ("steps", "is_spurious"),
    [
        ("begin recreates", False),
        ("batch marker recreates begin", False),
        ("recreates begin", True),
        ("batch marker recreates new_batch begin", True),
    ],
)
def test_a_deletion_explains_a_wrong_sequence_until_the_new_topic_has_accepted_a_batch(steps, is_spurious):
    history = Steps(steps)
    history.fails("OUT_OF_ORDER_SEQUENCE_NUMBER")
    assert ("NoSpuriousFatalError" in broken_rules(history.header, history.events, TransactionTimeouts)) == is_spurious


def commit(history: PartitionHistory, topic_id: str, *records: str) -> None:
    """A transaction fills the log of that topic id, and a consumer reads it."""
    batch = {"topic_id": topic_id, "base_offset": 0, "records": list(records), "role": "leader"}
    history.observe("log-append", 1, KEY, batch, leader_epoch=0)
    sends = [[KEY, record, offset] for offset, record in enumerate(records)]
    history.asks("txn", "app", {"producer": "p"}, result={"producer": "p", "sends": sends})
    history.asks("poll", None, COMMITTED, result={"records": {KEY: list(enumerate(records))}})


@pytest.mark.parametrize(
    ("read", "broken"),
    [({0: "x", 1: "y", 2: "z"}, []), ({0: "x", 2: "z"}, ["NoCommittedRecordSkipped", "TxnAtomicity"])],
)
def test_a_read_is_compared_with_the_records_of_its_own_topic(read, broken):
    history = PartitionHistory(transactions=True)
    commit(history, TOPIC_ID, "a", "b", "c", "d")
    history.recreates()
    commit(history, "new", "x", "y", "z")
    final = {"records": [*read.items()], "log_start_offset": 0, "stable_offset": 4, "end_offset": 4}
    history.asks("final-read", KEY, COMMITTED, result=final)
    result = result_of(history.header, history.events, TransactionReads)
    assert [violation.rule for violation in result.violations] == broken
    assert result.unchecked == {("TxnAtomicity", "deleted-topic"): 4}


@pytest.mark.parametrize("has_log", [False, True])
def test_an_offsets_partition_needs_a_marker_once_it_has_a_log(has_log):
    partition = "__consumer_offsets-7"
    history = Steps("learns adds", partition)
    if has_log:
        empty = {"topic_id": "o", "log_start_offset": 0, "end_offset": 0, "high_watermark": 0}
        history.observe("log-opened", 2, partition, empty)
    history.writes_state("PrepareAbort", "end", partitions=(partition,))
    history.writes_state("CompleteAbort", "markers")
    violations = result_of(history.header, history.events, Markers).violations
    assert [violation.rule for violation in violations] == ["DecisionIsFinal"] * has_log


@pytest.mark.parametrize(
    ("steps", "broken"), [("starts batch commits recreates", []), ("starts batch commits", ["NoHangingTransaction"])]
)
def test_a_transaction_stays_open_only_in_a_deleted_topic(steps, broken):
    history = Steps(steps)
    history.observe("quiet-end", None, None, {})
    assert broken_rules(history.header, history.events, TransactionTimeouts) == broken
