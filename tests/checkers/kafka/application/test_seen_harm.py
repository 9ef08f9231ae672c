"""Only harm that was seen is a violation: not a retry behind other keys, nor input that is late."""

from typing import Any

import pytest
from written.application_history import Run, consumer, pipeline

from fencepost.checkers.core.story import Act
from fencepost.histories.event import FAIL, INFO

RELAY = {"pipelines": [["", "out"]], "input_ids": list("abc"), "held_ids": ["b"], "was_stopped": True}
SERVICE = {"was_stopped": True, "is_service": True}


def retried(key: str | None, later_keys: list[Any], retry: str = "A", error: str | None = None) -> Run:
    return (
        Run()
        .produce("a", FAIL, None, keys=[key], error=error)
        .produce("bc", keys=later_keys)
        .produce(retry, keys=[key])
    )


def test_a_retry_must_keep_the_order_of_its_key() -> None:
    (violation,) = retried("k", ["l", "k"]).check().violations
    assert violation.rule == "NoReorderedWrite"
    assert "before the record at offset 1" in violation.message
    assert "a later one with the same key" in violation.message


@pytest.mark.parametrize(
    ("key", "later_keys", "is_tried"), [("k", ["l", "m"], False), ("k", ["l", "l"], True), (None, [None, None], False)]
)
def test_a_retry_behind_other_keys_is_a_note_unless_strict(
    key: str | None, later_keys: list[Any], is_tried: bool
) -> None:
    result = retried(key, later_keys).check()
    assert result.verdict == "valid"
    assert [note.kind for note in result.notes] == (["overtaken"] if is_tried else ["overtaken", "unique-keys"])
    assert retried(key, later_keys).check(is_strict=True).verdict == "invalid"


@pytest.mark.parametrize(
    ("error", "verdict"), [("TOPIC_AUTHORIZATION_FAILED", "valid"), ("NOT_ENOUGH_REPLICAS", "invalid")]
)
def test_with_one_timestamp_the_error_shows_who_has_retried(error: str, verdict: str) -> None:
    assert retried("k", ["l", "m"], "a", error).check().verdict == verdict


def test_unknown_keys_are_not_taken_for_different_ones() -> None:
    assert retried("k", []).check().verdict == "invalid"


@pytest.mark.parametrize(
    ("waited_s", "facts", "verdict"),
    [
        (3599, {}, "unknown"),
        (3601, {}, "invalid"),
        (59, {"recover_within_us": 60_000_000}, "unknown"),
        (61, {"recover_within_us": 60_000_000}, "invalid"),
        (60, {"held_ids": ["a"]}, "invalid"),
        (60, {"was_stopped": False}, "invalid"),
    ],
)
def test_a_row_that_the_outbox_holds_is_late_until_its_limit(
    waited_s: int, facts: dict[str, Any], verdict: str
) -> None:
    result = Run().kill().produce("ac").wait(waited_s).check(**RELAY | facts)
    assert result.verdict == verdict
    assert ["--recover-within" in gap for gap in result.gaps] == ([True] if verdict == "unknown" else [])


def test_a_row_whose_record_was_acknowledged_is_not_late() -> None:
    run = Run().produce("b", state=None, acks=1).fault().produce("ac").wait(60)
    assert "NoSkippedInput" in run.check(**RELAY).counts


@pytest.mark.parametrize(("waited_s", "verdict"), [(60, "unknown"), (3601, "invalid")])
def test_a_relay_may_pause_after_its_last_row_has_failed(waited_s: int, verdict: str) -> None:
    assert Run().produce("ac").fault().produce("b", FAIL, None).wait(waited_s).check(**RELAY).verdict == verdict


@pytest.mark.parametrize(
    ("reading", "waited_s", "verdict"), [(["in-0"], 11, "invalid"), (["in-0"], 9, "unknown"), ([], 11, "unknown")]
)
def test_a_reader_without_a_group_owes_progress(reading: list[str], waited_s: int, verdict: str) -> None:
    result = Run().produce("ab", to="in-0").end_setup().fault().wait(waited_s).check(reading=reading, **SERVICE)
    assert (result.verdict, "ConsumerProgress" in result.counts) == (verdict, verdict == "invalid")


def test_a_reader_that_has_fetched_all_owes_nothing() -> None:
    assert pipeline().fault().produce("abc").wait(60).check(reading=["in-0"], **SERVICE).verdict == "valid"


@pytest.mark.parametrize("bad", ["b", "?"])
@pytest.mark.parametrize(
    ("is_retried", "is_owed", "verdict"), [(False, True, "invalid"), (True, True, "valid"), (False, False, "valid")]
)
def test_a_fault_must_not_lose_a_dead_letter(bad: str, is_retried: bool, is_owed: bool, verdict: str) -> None:
    run = consumer(f"a{bad}c").produce(bad, FAIL, None, to="dead-0")
    if is_retried:
        run.produce(bad, to="dead-0")
    facts = {"droppable": [None if bad == "?" else bad], "dead_letters": {"in:out": ["dead"]}}
    assert run.produce("ac").commit(3).check(dead_letter=["", "dead"] if is_owed else [], **facts).verdict == verdict


@pytest.mark.parametrize(
    ("records", "transactional", "options", "verdict"),
    [
        ("b", False, {}, "valid"),
        ("b", True, {}, "invalid"),
        ("ab", False, {}, "invalid"),
        ("b", False, {"is_strict": True}, "invalid"),
        ("b", False, {"dead_letter": ["", "other"]}, "invalid"),
    ],
)
def test_a_restart_may_repeat_only_the_dead_letter_of_the_unusual_input(
    records: str, transactional: bool, options: dict[str, Any], verdict: str
) -> None:
    def dead_letter(run: Run) -> Run:
        run.produce(records, to="dead-0", transactional=transactional)
        return run.end(commit=True) if transactional else run

    run = dead_letter(dead_letter(consumer("ab")).kill()).commit(2)
    result = run.check(**{"pipelines": [], "dead_letter": ["", "dead"]} | options)
    assert (result.verdict, "NoDuplicateWrite" in result.counts) == (verdict, verdict == "invalid")
    assert any("written again after a restart" in note for note in result.notes) == (verdict == "valid")


def test_a_missing_dead_letter_whose_input_is_not_known_is_no_pass() -> None:
    assert consumer("ab").produce("a").commit(2).check(pipelines=[], dead_letter=["", "dead"]).verdict == "unknown"


def test_a_skip_is_explained_by_the_process_that_committed() -> None:
    run = consumer("abc").produce("a", FAIL, None)
    exits = [[0, len(run.recorder.events)]]
    (violation,) = run.fetch().produce("bc").commit(3).check(exits=exits).violations
    assert "a new process fetched the record again" in violation.message
    assert [step.act for step in violation.story] == [Act.FETCH, Act.WRITE, Act.OTHER, Act.FETCH, Act.COMMIT]


def test_a_stall_does_not_deny_the_fetch_in_its_story() -> None:
    run = consumer("ab").commit(1).fault().produce("cd", to="in-0").wait(31)
    (violation,) = run.check(pipelines=[], **SERVICE).violations
    assert violation.story[0].act is Act.FETCH
    assert "it fetched that record" in violation.message


def test_a_commit_that_the_broker_stored_is_no_failed_step() -> None:
    run = consumer("abc").ask("app-commit", "g", INFO, offsets={"in-0": 1}, producer=None)
    run.recorder.observe(run.now_us, "offset-commit-accepted", 1, "g", {"offsets": {"in-0": 1}}, None, None)
    (violation,) = run.kill().produce("bc").commit(3).check().violations
    assert [(step.act, step.has_failed) for step in violation.story] == [
        (Act.FETCH, False),
        (Act.COMMIT, False),
        (Act.FAULT, False),
    ]
