"""The period of the flusher is the default of flush.ms, so it alone exposes a log to UNSYNCED-TIME-INDEX."""

import pytest
from advising.advice_clusters import cluster
from written.named_flaws import triggered_flaws
from written.partition_history import KEY, PartitionHistory

from fencepost.checkers.state.settings import FLUSH_PERIOD
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.tools.advice.cluster.flaws import _is_flushed
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject


@pytest.mark.parametrize(("period", "is_exposed"), [("500", True), (str(2**63 - 1), False)])
def test_the_flushers_period_exposes_a_log(period: str, is_exposed: bool) -> None:
    history = PartitionHistory(properties={FLUSH_PERIOD: period})
    history.writes(1, 0, "r0")
    history.writes(1, 0, "r1")
    history.observe("disk-lost", 1, f"data/{KEY}/{0:020}.timeindex", {"lost": "the bytes from 2 on"})
    history.about("log-start", 1, {"log_start_offset": 1})
    failure = ReportedViolation("OnlyExpiredPrefixDeleted", "", "", history.events[-1].time_us, node=1, key=KEY)
    assert bool(triggered_flaws(["UNSYNCED-TIME-INDEX"], [failure], history.header, history.events)) == is_exposed
    assert _is_flushed(AdviceSubject(cluster(log_flush_scheduler_interval_ms=period))) == is_exposed
