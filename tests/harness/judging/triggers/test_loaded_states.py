"""A loaded state explains a coordinator's answer only while that state is above the high watermark."""

import pytest
from written.named_flaws import triggered_flaws
from written.written_history import WrittenHistory

from fencepost.harness.results.violations.reported import ReportedViolation

LOG = "__transaction_state-0"


@pytest.mark.parametrize(
    ("high_watermark", "loader", "error", "is_known"),
    [(3, 2, None, True), (4, 2, None, False), (3, 3, None, False), (3, 2, "PRODUCER_FENCED", False)],
    ids=["unreplicated", "replicated", "not loaded", "refused"],
)
def test_an_answer_from_a_loaded_state(high_watermark: int, loader: int, error: str | None, is_known: bool) -> None:
    history = WrittenHistory()
    state = {"state": "Ongoing", "why": "add", "partitions": ["t-0"], "partition": LOG, "record_offset": 3}
    history.observe("txn-state-written", 1, state, "app", producer_id=7, coordinator_epoch=5)
    history.observe("high-watermark", 1, {"high_watermark": high_watermark, "role": "leader"}, LOG)
    history.observe("txn-coordinator-loaded", loader, {"loaded_to": 4, "log_end_offset": 4}, LOG, coordinator_epoch=6)
    response = history.observe("txn-response", 2, {"request": 1}, "app")._replace(error=error)
    events = [*history.recorder.events[:-1], response]
    failure = ReportedViolation("TxnResponseIsTrue", "", "", response.time_us, key="app", events=(response.index,))
    assert bool(triggered_flaws(["TXN-UNREPLICATED-DECISION"], [failure], history.header, events)) == is_known
