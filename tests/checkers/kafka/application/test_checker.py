"""The rules about an application's writes and pipelines, on written histories."""

from typing import Any

import pytest
from written.application_history import Run, consumer, pipeline

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.histories.event import FAIL, INFO

ONE_KEY = {"keys": "kkk"}


@pytest.mark.parametrize(
    ("run", "rule", "words"),
    [
        (Run().produce("ab", state=None, acks=1).produce("c"), "NoLostWrite", "lost 2 acknowledged records"),
        (Run().produce("a", state=None, acks=0), "NoLostWrite", "A setting is at fault: with acks=0"),
        (Run().produce("a").produce("a", state=None), "NoLostWrite", "The cluster is at fault."),
        (Run().produce("a", state=None).elect(replicas=1), "NoLostWrite", "only one replica. Give it three"),
        (Run().produce("a", state=None).elect(min_isr=1), "NoLostWrite", "Set min.insync.replicas=2"),
        (Run().produce("a", state=None, acks=1).produce("a", acks=1), "NoLostWrite", "lost 1"),
        (
            Run().produce("a", producer=[1, 0, 0]).produce("b", state=None, producer=[1, 0, 0], offset=0),
            "NoLostWrite",
            "The client library is at fault: the producer 'app' of instance 0 sent different records under the "
            "sequence",
        ),
        (Run().produce("a", state=None, acks=1).delete().produce("b"), "NoLostWrite", "lost 1"),
        (Run().produce("a", state="aborted", transactional=True).end(True), "NoLostWrite", "lost 1"),
        (Run().produce("ab", INFO).produce("abc"), "NoDuplicateWrite", "Set enable.idempotence=true"),
        (Run().produce("a", INFO, producer=[1, 0, 0]).produce("a", producer=[1, 1, 0]), "NoDuplicateWrite", "library"),
        (Run().produce("a", INFO).produce("A"), "NoDuplicateWrite", "The application is at fault"),
        (Run().produce("a", INFO).produce("Ap").produce("P"), "NoDuplicateWrite", "1 record twice"),
        (Run().produce("p").produce("P", INFO).produce("P"), "NoDuplicateWrite", "A setting is at fault"),
        (Run().produce("a", INFO).produce("Ab", to="out-1"), "NoDuplicateWrite", "and offset 0 of out-1"),
        (Run().produce("a", INFO).produce("a").delete(), "NoDuplicateWrite", "twice"),
        (Run().produce("ab").kill().produce("ABc"), "NoDuplicateWrite", "--allow duplicates:out"),
        (
            Run().produce("a", transactional=True).end(True, INFO).produce("A", transactional=True).end(True),
            "NoDuplicateWrite",
            "whose commit was indeterminate",
        ),
        (Run().produce("a", FAIL, None).produce("b").produce("a"), "NoReorderedWrite", "A setting is at fault"),
        (
            Run().produce("a", FAIL, None).produce("b", connection=2).produce("a", connection=2),
            "NoReorderedWrite",
            "1 rec",
        ),
        (pipeline().produce("ac").commit(3), "NoSkippedInput", "to filter or to fan out, use --expect baseline"),
        (
            pipeline().produce("a").commit(2).kill().produce("c").commit(3),
            "NoSkippedInput",
            "Commit an offset only after",
        ),
        (pipeline().produce("ac"), "NoSkippedInput", "offset 1 of in-0"),
        (pipeline().produce("a").produce("bc", INFO, None).commit(3), "NoSkippedInput", "sent but not acknowledged"),
        (
            pipeline().produce("a", state="aborted", transactional=True).end(False).produce("bc").commit(3),
            "NoSkippedInput",
            "Seek to the committed",
        ),
        (
            Run().produce("ab", to="in-0").fetch(1).produce("b").commit(2),
            "NoSkippedInput",
            "auto.offset.reset=earliest",
        ),
        (pipeline().produce("a?").commit(3), "NoSkippedInput", "skipped"),
        (pipeline().produce("ab").fetch().produce("Bc").commit(3), "NoRepeatedInput", "was not committed before"),
        (pipeline().produce("ab").produce("Bc").commit(3), "NoRepeatedInput", "read the record once"),
        (pipeline(**ONE_KEY).produce("acb").commit(3), "NoReorderedOutput", "it sent them in that order"),
        (
            Run()
            .produce("a", to="in-0")
            .produce("b", to="in-1")
            .fetch()
            .produce("a")
            .ask("app-wait", "in-1", offset=1),
            "NoSkippedInput",
            "needs auto.offset.reset=earliest",
        ),
    ],
)
def test_damage_is_reported_with_its_cause(run: Run, rule: str, words: str) -> None:
    (violation,) = run.check().violations
    assert violation.rule == rule
    assert words in violation.message
    assert violation.records


@pytest.mark.parametrize(
    "run",
    [
        Run().produce("aa").produce("a"),
        Run().produce("a", INFO, None).produce("a").produce("b", INFO),
        Run()
        .produce("a", INFO, producer=[1, 0, 0])
        .produce("a", state=None, producer=[1, 0, 0], offset=0)
        .produce("a"),
        Run().produce("a", INFO, producer=[1, 0, 0]).produce("A", state=None, producer=[1, 0, 0], offset=0),
        Run().produce("a", producer=[1, 0, 0]).produce("A", state=None, producer=[1, 0, 0], offset=0),
        Run()
        .produce("b", FAIL, None, producer=[1, 0, 1])
        .produce("a", producer=[1, 0, 0])
        .produce("b", producer=[1, 0, 1]),
        Run().produce("a", FAIL, None).produce("b", connection=2).produce("a"),
        Run().produce("a", state="aborted", transactional=True).end(False).produce("a", transactional=True).end(True),
        Run().produce("a", state="aborted", transactional=True).end(True, INFO).produce("b"),
        Run().produce("ab").produce("A"),
        Run().produce("ab").kill().produce("c"),
        Run().produce("ab").end_setup().kill().produce("AB"),
        Run().produce("a").delete().produce("a"),
        Run()
        .produce("a", INFO, None, transactional=True)
        .produce("b", INFO, None, transactional=True)
        .end(False)
        .produce("b", transactional=True)
        .produce("a", transactional=True)
        .end(True),
        pipeline().produce("cab").commit(3),
        pipeline(keys="klk").produce("bac").commit(3),
        pipeline("aAb").produce("aAb").commit(3),
        pipeline()
        .produce("a", state="aborted", transactional=True)
        .commit(9, transactional=True)
        .end(False)
        .produce("abc"),
    ],
)
def test_correct_applications_are_valid(run: Run) -> None:
    assert run.check().verdict == "valid"


@pytest.mark.parametrize(
    ("run", "words"),
    [
        (Run(), "nothing to check"),
        (Run().produce("a", INFO), "nothing to check"),
        (Run().produce("a").end_setup(), "nothing to check"),
        (Run().produce("a", acks=0), "acks=0"),
        (Run().produce("a", state="aborted", transactional=True).end(False), "nothing to check"),
        (Run().produce("p").produce("p", INFO).produce("P"), "repeats some records on purpose"),
        (pipeline().produce("???").commit(3), "without an id"),
        (pipeline().produce("abx").commit(3), "check --key"),
        (pipeline().produce("abc", to="outs-0").commit(3), "never wrote to out, but it wrote to outs"),
        (pipeline().produce("ac").produce("b", to="dlq-0").commit(3), "--pipeline in:out,dlq"),
        (Run().produce("ab", to="in-0").ask("app-wait", "in-0", offset=2), "set auto.offset.reset=earliest"),
        (pipeline().produce("a").commit(1), "had not processed 2 records"),
        (pipeline().produce("a").commit(1).commit(3, "verifier"), "had not processed 2 records"),
        (pipeline().produce("xyz").commit(3), "check --key"),
        (pipeline("a?").produce("a").commit(2), "without an id"),
        (pipeline("aAb").produce("ab").commit(3), "have the same id"),
        (pipeline().produce("abcx").commit(3), "1 id of no committed record"),
    ],
)
def test_what_proves_nothing_is_unknown(run: Run, words: str) -> None:
    result = run.check()
    assert result.verdict == "unknown"
    assert words in " ".join(result.gaps)


def test_input_that_may_still_be_in_work_is_not_skipped() -> None:
    assert consumer("abc").produce("bc").check(was_stopped=True).verdict == "unknown"


@pytest.mark.parametrize(
    ("outputs", "was_stopped", "is_the_stop"), [("ab", True, True), ("ac", True, False), ("ab", False, False)]
)
def test_the_final_stop_explains_only_the_last_inputs(outputs: str, was_stopped: bool, is_the_stop: bool) -> None:
    (skip,) = consumer("abc").produce(outputs).commit(3).check(was_stopped=was_stopped).violations
    assert ("when it was stopped" in skip.message, "no crash" in skip.message) == (is_the_stop, not is_the_stop)


def test_several_outputs_share_the_inputs() -> None:
    def verdict(dead_letters: str) -> str:
        run = pipeline().produce("ac").produce(dead_letters, to="dlq-0").commit(3)
        return run.check(pipelines=[["in", "out,dlq"]]).verdict

    assert [verdict("b"), verdict("bc"), verdict("")] == ["valid", "invalid", "invalid"]


@pytest.mark.parametrize(
    ("ids", "verdict", "rules"),
    [
        ("cab", "valid", []),
        ("ac", "invalid", ["NoSkippedInput"]),
        ("abbc", "invalid", ["NoRepeatedInput"]),
        ("", "unknown", []),
        ("xyz", "unknown", []),
        (None, "unknown", []),
    ],
)
def test_the_ids_of_a_database_are_compared_like_a_topic(ids: str | None, verdict: str, rules: list[str]) -> None:
    result = pipeline().commit(3).check(pipelines=[["in", ""]], output_ids=ids if ids is None else list(ids))
    assert (result.verdict, list(result.counts)) == (verdict, rules)


@pytest.mark.parametrize(
    ("sent", "idle_s", "was_stopped", "verdict"),
    [
        ("abc", 0, False, "valid"),
        ("ab", 0, False, "invalid"),
        ("abcb", 0, False, "invalid"),
        ("ac", 0, True, "unknown"),
        ("ac", 6, True, "invalid"),
        ("ab", 6, True, "unknown"),
        ("ab", 11, True, "invalid"),
    ],
)
def test_an_outbox_is_compared_once_its_relay_is_done(sent: str, idle_s: int, was_stopped: bool, verdict: str) -> None:
    run = Run().produce(sent).wait(idle_s)
    assert run.check(pipelines=[["", "out"]], input_ids=list("abc"), was_stopped=was_stopped).verdict == verdict


@pytest.mark.parametrize(
    ("expect", "values", "committed", "verdict", "rules"),
    [
        ("baseline", "xy", 3, "valid", []),
        ("baseline", "x", 3, "invalid", ["NoSkippedInput"]),
        ("baseline", "x", 2, "unknown", []),
        ("baseline", "xxy", 3, "invalid", ["NoRepeatedInput"]),
        ("baseline", "yx", 3, "invalid", ["NoReorderedOutput"]),
        ("baseline", "xz", 3, "invalid", ["SameOutput"]),
        ("final", "zxy", 3, "valid", []),
        ("final", "yx", 3, "invalid", ["SameOutput"]),
        ("final", "x", 2, "unknown", []),
    ],
)
def test_outputs_are_compared_with_those_without_faults(
    expect: str, values: str, committed: int, verdict: str, rules: list[str]
) -> None:
    run = pipeline().produce(values, keys="k" * len(values)).commit(committed)
    result = run.check(expect=expect, baseline={"out": [["k", "x"], ["k", "y"]]})
    assert (result.verdict, list(result.counts)) == (verdict, rules)


@pytest.mark.parametrize(("values", "verdict"), [("xy", "valid"), ("x", "unknown")])
def test_without_commits_a_stopped_application_is_not_blamed_for_missing_output(values: str, verdict: str) -> None:
    result = (
        consumer()
        .produce(values, keys="k" * len(values))
        .check(expect="final", baseline={"out": [["k", "y"]]}, was_stopped=True, must_catch_up=True)
    )
    assert result.verdict == verdict


def _covered(result: Result) -> list[str]:
    return [phrase for claim in result.claims for phrase in claim.covers]


def _limits(result: Result) -> list[str]:
    return [phrase for claim in result.claims for phrase in claim.limits]


def test_a_partition_that_nobody_fetched_is_named() -> None:
    result = Run().produce("x", to="in-1").produce("a", to="in-0").end_setup().fetch().commit(1).check(pipelines=[])
    assert "records of in-1, which no consumer fetched" in _limits(result)


def test_the_order_of_a_key_is_checked_without_faults_too() -> None:
    assert list(pipeline(**ONE_KEY).produce("acb").commit(3).check(expect="baseline").counts) == ["NoReorderedOutput"]


def test_a_baseline_without_output_is_none() -> None:
    assert pipeline().produce("a", to="outs-0").commit(3).check(expect="baseline").verdict == "unknown"


@pytest.mark.parametrize(("code", "committed", "verdict"), [(0, 6, "valid"), (1, 6, "invalid"), (1, 2, "unknown")])
def test_the_verification_decides_once_the_application_is_done(code: int, committed: int, verdict: str) -> None:
    assert consumer().commit(committed).check(pipelines=[], verified=code, was_stopped=True).verdict == verdict


def test_a_new_process_may_write_its_state_again_to_a_compacted_topic() -> None:
    result = Run().produce("ab").kill().produce("ABc").check(compacted=["out"])
    assert result.verdict == "valid"
    assert "what a new process wrote again to out, which is compacted" in _limits(result)
    assert Run().produce("ab").kill().produce("ABc").check(compacted=["other"]).verdict == "invalid"
    assert Run().produce("ab", INFO).produce("abc").check(compacted=["out"]).verdict == "invalid"


@pytest.mark.parametrize("log", [{"start_offset": 1, "end_offset": 2}, {"is_compacted": True, "end_offset": 2}])
def test_deleted_and_compacted_records_are_not_lost(log: dict[str, Any]) -> None:
    result = Run().produce("a", state=None).check(log)
    assert result.verdict == "valid"
    assert "records of out that were deleted or compacted" in _limits(result)


@pytest.mark.parametrize(
    ("allow", "verdict"),
    [("duplicates", "valid"), ("duplicates:out", "valid"), ("duplicates:other", "invalid"), ("losses", "invalid")],
)
def test_allowed_damage_is_a_note_and_other_damage_still_counts(allow: str, verdict: str) -> None:
    result = Run().produce("a", INFO).produce("a").check(allow=[allow])
    assert (result.verdict, [note[:8] for note in result.notes]) == (
        verdict,
        {"duplicates:other": ["--allow "], "losses": []}.get(allow, ["allowed:"]),
    )


def test_records_that_the_producer_gave_up_are_a_note() -> None:
    result = Run().produce("ab", INFO, None).produce("Bc").check()
    assert (result.verdict, result.notes[0][:22]) == ("valid", "out lacks 1 record for")
    assert not Run().produce("a", INFO, None).produce("a").check().notes


def test_the_gaps_of_the_harness_are_kept() -> None:
    result = Run().produce("a").check(gaps=["it failed"], gap_kinds={"it failed": "command-failed"})
    assert [gap for claim in result.claims for gap in claim.gaps] == [(GapKind.COMMAND_FAILED, "it failed")]


def test_the_verdict_says_what_it_covers() -> None:
    run = consumer().produce("x", to="audit-0").fault().produce("a", INFO, None).produce("a").commit(6)
    result = run.check(pipelines=[])
    assert _covered(result) == ["writes to audit (1 record), out (1 record)", "progress of group g (caught up)"]
    assert [phrase.partition(" (")[0] for phrase in _limits(result)] == [
        "what became of the records read from in",
        "records for audit, out that were never sent",
        "writes to audit under a fault",
        "effects outside Kafka",
    ]


def test_an_application_that_has_failed_is_not_told_to_run_longer() -> None:
    gaps = " ".join(map(str, pipeline().join().produce("a").commit(1).check(has_failed=True).gaps))
    assert "--restarts would start it again" in gaps
    assert "--until-caught-up" not in gaps


@pytest.mark.parametrize(
    ("sent", "unsure", "verdict"),
    [
        ("ab", ["c"], "valid"),
        ("abc", ["c"], "valid"),
        ("abcc", ["c"], "invalid"),
        ("ac", ["c"], "invalid"),
        ("abx", ["c"], "unknown"),
        ("abx", [None], "valid"),
        ("abxy", [None], "unknown"),
        ("xy", [None, None], "unknown"),
    ],
)
def test_a_failed_request_may_have_one_output(sent: str, unsure: list[str | None], verdict: str) -> None:
    result = Run().produce(sent).check(pipelines=[["", "out"]], accepted_ids=list("ab"), unsure_ids=unsure)
    assert result.verdict == verdict


@pytest.mark.parametrize(("accepted", "unsure"), [("abb", ""), ("ab", "b")])
def test_one_output_does_not_stand_for_two_requests_with_one_id(accepted: str, unsure: str) -> None:
    facts = {"pipelines": [["", "out"]], "accepted_ids": list(accepted), "unsure_ids": list(unsure)}
    assert ["have the same id" in gap for gap in Run().produce("ab").check(**facts).gaps] == [True]
    assert Run().produce("a").check(**facts).verdict == "invalid"


@pytest.mark.parametrize(
    ("error", "written", "producer", "may_be_library"),
    [
        ("NOT_LEADER_OR_FOLLOWER", "bc", [7, 0, 1], True),
        ("NOT_LEADER_OR_FOLLOWER", "c", [7, 0, 1], False),
        ("NOT_LEADER_OR_FOLLOWER", "bc", [7, 1, 0], False),
        ("TOPIC_AUTHORIZATION_FAILED", "bc", [7, 0, 1], False),
    ],
)
def test_the_library_is_suspected_only_if_all_skipped_output_was_overtaken(
    error: str, written: str, producer: list[int], may_be_library: bool
) -> None:
    run = pipeline().produce("a", FAIL, None, producer=[7, 0, 0], error=error).produce(written, producer=producer)
    (violation,) = run.commit(3).check().violations
    assert ("client library" in violation.message) == may_be_library


@pytest.mark.parametrize(
    ("failed", "written", "key", "is_reordered"),
    [
        ("a", "xy A b", None, False),
        ("ab", "x A y B", None, False),
        ("a", "xy A b", "k", True),
        ("a", "xy a b", None, True),  # the library's retry
        ("a", "b xy A", None, True),
        ("a", "xby A", None, True),
        ("ab", "xy B A", None, True),
        ("a", "? xy A b", None, True),
        ("a", "z xy A b", None, True),
    ],
)
def test_a_pipeline_may_turn_to_another_partition_after_a_failed_send(
    failed: str, written: str, key: str | None, is_reordered: bool
) -> None:
    run = Run().produce("ab", to="in-0").produce("xy", to="in-1").end_setup().fetch().fetch(of="in-1")
    for record in failed:
        run.produce(record, FAIL, None, keys=key or record)
    for batch in written.split():
        run.produce(batch, keys=[key or record for record in batch.lower()])
    result = run.commit(2).commit(2, of="in-1").check(is_strict=True)
    assert list(result.counts) == ["NoReorderedWrite"] * is_reordered


@pytest.mark.parametrize("retry", ["a", "A"])
@pytest.mark.parametrize(
    ("answered_us", "key", "is_reordered"),
    [(10**9, None, False), (None, None, False), (0, None, True), (10**9, "k", True)],
)
def test_overlapping_requests_have_no_order(
    retry: str, answered_us: int | None, key: str | None, is_reordered: bool
) -> None:
    run = Run().produce("a", FAIL, None, keys=key or "a").produce("b", keys=key or "b").produce(retry, keys=key or "a")
    accepted_us = {"b": 10**9} | ({} if answered_us is None else {"a": answered_us})
    result = run.check(
        pipelines=[["", "out"]],
        accepted_ids=list(accepted_us),
        unsure_ids=["a"] * (answered_us is None),
        accepted_us=accepted_us,
        is_strict=True,
    )
    assert list(result.counts) == ["NoReorderedWrite"] * is_reordered


def test_requests_to_the_same_topic_leave_a_pipeline_its_order() -> None:
    run = pipeline("ab").produce("a", FAIL, None, keys="a").produce("b", keys="b").produce("a", keys="a").produce("c")
    result = run.commit(2).check(pipelines=[["", "out"], ["in", "out"]], accepted_ids=["c"], accepted_us={"c": 10**9})
    assert "NoReorderedWrite" in result.counts
