"""A listed end offset lies between the writes before it and those after it."""

import pytest
from tolerances.tolerance_pairs.records import Log
from written.checked_history import results_of
from written.real_history import KEY, ClientHistory
from written.tolerated_history import OFFSETS, STATES

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.specification.explanations import Explanations
from fencepost.checkers.kafka.specification.logs import KeptLogs
from fencepost.histories.event import OK


@pytest.mark.parametrize(("listed", "is_wrong"), [(0, True), (1, False), (2, True)])
def test_the_end_offset_is_that_of_the_next_record(listed: int, is_wrong: bool) -> None:
    history = ClientHistory(virtual_time=True, clients=[1001], observations=None)
    history.produce("a", 0)
    history.ask("list-offsets", KEY, {"timestamp": "latest"}, {"offset": listed})
    history.produce("b", 1)
    assert [one.rule for one in history.results()["kept-logs"].violations] == ["LatestOffsetCommitted"] * is_wrong


@pytest.mark.parametrize(
    ("kept", "after_us", "since"), [(1, 0, "log-append"), (1, -1, "leader-start"), (2, 0, "leader-start")]
)
def test_a_transaction_is_open_since_its_batch_only_once_a_new_leader_lacks_its_marker(
    kept: int, after_us: int, since: str
) -> None:
    history, spans = Log(transactions=True, scheduled_operations=1, recovery_us={"brokers": 1}), []
    history.commit(history.change((1, 2)))
    first, own = len(history.events), {"producer": [7, 0, 0], "transactional": True}
    for number, (record, kind) in enumerate([("a", own), ("COMMIT 7/0", {**own, "marker": ["COMMIT", 0]}), ("b", {})]):
        for node in (1, 2, 3) if number < kept else (1, 2):
            batch = {"base_offset": 2 + number, "records": [record], "role": "leader" if node == 1 else "follower"}
            history.about("log-append", node, {**batch, **kind}, leader_epoch=0)
            history.ends[node] += 1
    history.reaches(1, 0, 5, (1, 2))
    history.elects(3, 1)
    read_us = after_us + next(event.time_us for event in history.events[first:] if event.f == "leader-start")

    class Watching(KeptLogs):
        def finish(self) -> Result:
            spans.extend(Explanations(self.header, self.state).open_transactions(KEY, read_us))
            return super().finish()

    results_of(history.header, history.events, Watching)
    expected = next(event for event in history.events[first:] if event.f == since)
    assert {span.from_us for span in spans} == {expected.time_us}


@pytest.mark.parametrize(
    ("lost", "is_earlier", "is_wrong"), [(STATES, True, False), (STATES, False, True), (OFFSETS, True, True)]
)
def test_a_transaction_gets_an_old_offset_only_after_its_coordinator_has_lost_its_epoch(
    lost: str, is_earlier: bool, is_wrong: bool
) -> None:
    history = Log(transactions=True, scheduled_operations=1, recovery_us={"brokers": 1})
    history.header["observations"] = ["leader-start", "log-append", "high-watermark", "metadata-applied"]
    history.asks("list-offsets", KEY, {}, OK, {"offset": 2}, leader_epoch=0)
    if is_earlier:
        history.lose(lost, "app=Empty", is_requested=True)
    history.asks("txn", "app", {"producer": "p"}, OK, {"producer": "p", "end": "commit", "sends": [[KEY, "x", 1]]})
    if not is_earlier:
        history.lose(lost, "app=Empty", is_requested=True)
    (result,) = results_of(history.header, history.events, KeptLogs)
    assert [one.rule for one in result.violations] == ["LatestOffsetCommitted"] * is_wrong
