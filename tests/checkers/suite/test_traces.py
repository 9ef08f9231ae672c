"""Events that cannot happen without others. `test_omissions.py` drops each kind from whole runs."""

import pytest
from written.application_history import Run

from fencepost.checkers.suite.accounts import by_kind
from fencepost.checkers.suite.traces import missing_traces
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder


@pytest.mark.parametrize(("why", "is_missing"), [("downgrade", False), ("heartbeat", True)])
def test_a_classic_leader_needs_a_rebalance_or_a_downgrade(why: str, is_missing: bool) -> None:
    recorder = Recorder()
    recorder.observe(1, "consumer-group-changed", 1, "billing", {"why": why}, None, None)
    recorder.observe(2, "group-response", 1, "billing", {"request": 1, "subscriptions": {"m": ["orders"]}}, None, None)
    missing = missing_traces(Header.of({"mode": "kraft"}), by_kind(recorder.events))
    assert any("no group-generation" in words for words in missing) == is_missing


@pytest.mark.parametrize(("partitions", "is_missing"), [(["orders-0"], True), ([], False)])
def test_only_a_consumers_assignment_needs_a_join(partitions: list[str], is_missing: bool) -> None:
    """A worker of Kafka Connect is assigned tasks, and its join is not recorded."""
    run = Run().ask("app-assignment", "workers", partitions=partitions)
    missing = missing_traces(Header.of({"mode": "kraft", "application": {}}), by_kind(run.recorder.events))
    assert any("no app-join" in words for words in missing) == is_missing
