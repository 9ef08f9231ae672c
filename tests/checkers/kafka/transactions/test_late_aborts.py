"""How long a transaction may stay open."""

import pytest
from written.checked_history import broken_rules, result_of
from written.partition_history import KEY
from written.producer_history import HOME, ProducerHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.transactions.progress import TransactionProgress
from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts


def aborted_at(abort_ms: int, replicated_by: int) -> Result:
    """Broker 1 begins a transaction with a timeout of 1 s, adds a partition at 0.9 s, and aborts it."""
    history, log = ProducerHistory(), {"topic_id": "state", "role": "leader"}
    history.writes_state("Ongoing", "add", 1_000_000)
    history.observe("high-watermark", 1, HOME, {**log, "high_watermark": 2}, leader_epoch=0)
    added = len(history.events)
    history.writes_state("Ongoing", "add", 1_000_000)
    copy = {**log, "role": "follower", "base_offset": 0, "records": ["r0", "r1", "r2"]}
    history.observe("log-append", 2, HOME, copy, leader_epoch=0)
    history.observe("high-watermark", replicated_by, HOME, {**log, "high_watermark": 3}, leader_epoch=replicated_by - 1)
    aborted = len(history.events)
    history.writes_state("PrepareAbort", "timeout", 1_000_000)
    events = [
        *history.events[:added],
        *(event._replace(time_us=900_000) for event in history.events[added:aborted]),
        *(event._replace(time_us=abort_ms * 1000) for event in history.events[aborted:]),
    ]
    return result_of(history.header, events, TransactionTimeouts)


@pytest.mark.parametrize(
    ("abort_ms", "replicated_by", "is_late"), [(1100, 1, False), (1950, 1, True), (1950, 2, False), (2050, 2, True)]
)
def test_only_a_deposed_coordinator_waits_for_the_timeout_of_its_append(abort_ms, replicated_by, is_late):
    rules = [violation.rule for violation in aborted_at(abort_ms, replicated_by).violations]
    assert rules == ["NoHangingTransaction"] * is_late


def test_only_an_abort_that_was_postponed_is_counted():
    assert aborted_at(1100, 1).unchecked == {}
    assert aborted_at(1950, 2).unchecked == {("NoHangingTransaction", "postponed-by-fault"): 1}


@pytest.mark.parametrize(("is_late", "unchecked"), [(False, {}), (True, {("NoHangingTransaction", "not-observed"): 1})])
def test_a_late_abort_is_counted_if_the_coordinator_may_not_have_had_the_transaction(is_late, unchecked):
    history = ProducerHistory()
    history.writes_state("Ongoing", "add", 1_000_000)
    history.writes_state("PrepareAbort", "timeout", 1_000_000)
    events = [*history.events[:-1], history.events[-1]._replace(time_us=2_000_000 if is_late else 1_050_000)]
    assert result_of(history.header, events, TransactionTimeouts).unchecked == unchecked


@pytest.mark.parametrize(("has_written", "broken"), [(True, []), (False, ["NoHangingTransaction"])])
def test_an_open_transaction_blocks_only_a_partition_that_it_has_written_to(has_written, broken):
    history = ProducerHistory()
    history.add("fault", "heal", value={"quiet_us": 0})
    history.begin()
    if has_written:
        history.batch()
    final = {"records": [], "stable_offset": 0, "end_offset": 1}
    history.asks("final-read", KEY, {"isolation_level": "read_committed"}, result=final, process=1)
    assert broken_rules(history.header, history.events, TransactionProgress) == broken
