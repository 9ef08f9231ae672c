"""An application is told when its records expire unread."""

from typing import Any

from written.application_history import Run

from fencepost.checkers.core.claims import Count
from fencepost.checkers.core.findings import Result

DAY_US = 86_400_000_000


def expires(run: Run, partition: str, start_offset: int, why: str = "time") -> Run:
    end_offset = run.ends[partition]
    facts = {"topic_id": "t", "why": why, "log_start_offset": start_offset, "age_us": 9 * DAY_US, "kept_bytes": 0}
    facts |= {"end_offset": end_offset, "high_watermark": end_offset}
    run.recorder.observe(run.now_us, "log-start", 1, partition, facts, None, {"leader_epoch": 0})
    return run


def late_reader(why: str = "time") -> Run:
    """Return a run whose application fetches the third input, when the first two have expired."""
    run = expires(Run().produce("ab", to="in-0").produce("c", to="in-0").end_setup(), "in-0", 2, why)
    return run.ask("app-fetch", "in-0", offset=2, read_committed=False, batches=[["b2", 2, 1]])


def checked(run: Run, **facts: Any) -> Result:
    return run.check({"log_start_offset": 2}, **facts)


def test_a_pipeline_whose_inputs_expire_unread_skips_them() -> None:
    (violation,) = checked(late_reader().produce("c").commit(3)).violations
    assert violation.rule == "NoSkippedInput"
    assert "A setting is at fault: retention deleted them before any consumer had fetched them" in violation.message
    assert "9 days old, which is beyond retention.ms. Raise retention.ms" in violation.message


def test_inputs_that_expire_after_they_were_handled_are_no_loss() -> None:
    run = Run().produce("abc", to="in-0").end_setup().fetch().produce("abc").commit(3)
    result = checked(expires(run, "in-0", 2))
    assert not result.violations
    assert not [text for text in (*result.gaps, *result.notes) if "retention" in str(text)]


def test_a_consumer_whose_records_expire_unread_has_a_gap() -> None:
    result = checked(late_reader("size").commit(3), pipelines=[])
    assert not result.violations
    assert [gap for gap in result.gaps if "2 records of in that no consumer had fetched" in str(gap)]
    assert [gap for gap in result.gaps if "Raise retention.bytes" in str(gap)]


def test_expired_output_is_noted_and_counted_by_itself() -> None:
    result = checked(expires(Run().produce("ab").produce("c"), "out-0", 2))
    assert not result.violations
    assert [note for note in result.notes if "retention deleted 2 records of out" in str(note)]
    counts = [claim.counts for claim in result.claims if claim.counts[Count.ACKNOWLEDGED]]
    assert [(one[Count.ACKNOWLEDGED], one[Count.READ_BACK], one[Count.EXPIRED]) for one in counts] == [(3, 1, 2)]
