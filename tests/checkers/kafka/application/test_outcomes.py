"""Each input has one outcome, and the rules about pipelines read it."""

from typing import Any

import pytest
from written.application_history import HOST, Run, consumer, pipeline

from fencepost.checkers.core.findings import Result
from fencepost.histories.event import FAIL

DEAD_LETTERS = {"dead_letters": {"in:out": ["dlq"]}}


def outcomes(result: Result) -> dict[str, int]:
    return {f"{one.outcome} {one.output}".strip(): one.records for one in result.outcomes}


def broken(result: Result) -> list[str] | str:
    return list(result.counts) or result.verdict


def test_the_outcomes_add_up_to_the_input() -> None:
    result = pipeline("abcdef").produce("abb").produce("c", to="dlq-0").commit(5).check(droppable=["d"], **DEAD_LETTERS)
    assert outcomes(result) == dict.fromkeys(
        ["processed out", "repeated out", "diverted dlq", "dropped", "skipped", "pending"], 1
    )
    assert broken(result) == ["NoSkippedInput", "NoRepeatedInput"]


def test_a_failed_request_is_refused_and_an_allowed_skip_is_dropped() -> None:
    facts = {"pipelines": [["", "out"]], "accepted_ids": list("ab"), "unsure_ids": ["c", None], "allow": ["skips"]}
    result = Run().produce("a").check(**facts)
    assert (result.verdict, outcomes(result)) == ("valid", {"processed out": 1, "dropped": 1, "refused": 2})


@pytest.mark.parametrize("expect", ["each", "baseline", "final"])
@pytest.mark.parametrize("facts", [DEAD_LETTERS, {"pipelines": [["in", "out,dlq"]]}])
@pytest.mark.parametrize(("first", "verdict"), [("out-0", "valid"), ("dlq-0", "unknown")])
def test_the_first_output_needs_a_record(expect: str, facts: dict[str, Any], first: str, verdict: str) -> None:
    run = pipeline().produce("a", to=first).produce("bc", to="dlq-0").commit(3)
    assert run.check(expect=expect, **facts).verdict == verdict


@pytest.mark.parametrize(
    ("rows", "expected"), [("ac", "valid"), ("a", ["NoSkippedInput"]), ("abc", ["NoRepeatedInput"])]
)
def test_an_input_ends_in_the_table_or_in_the_dead_letters(rows: str, expected: object) -> None:
    run = pipeline().produce("b", to="dlq-0").commit(3)
    assert broken(run.check(pipelines=[["in", ""]], output_ids=list(rows), dead_letters={"in:": ["dlq"]})) == expected


@pytest.mark.parametrize(("writer", "expected"), [(0, "valid"), (1, ["NoSkippedInput"])])
def test_the_dead_letter_of_another_service_is_no_output(writer: int, expected: object) -> None:
    run = pipeline("ab").produce("a").produce("b", to="dlq-0", instance=writer).commit(2)
    result = run.produce("a" if writer else "ab", to="copy-0", instance=1).check(
        pipelines=[["in", "out"], ["in", "copy"]],
        dead_letters={"in:out": ["dlq"], "in:copy": ["dlq"]},
        owners={"in:out": "one", "in:copy": "two"},
        services=["one", "two"],
        hosts=[HOST, HOST + 1],
    )
    assert broken(result) == expected


@pytest.mark.parametrize("expect", ["each", "baseline", "final"])
@pytest.mark.parametrize(("resumed_at", "expected"), [(1, "valid"), (2, ["NoSkippedInput"])])
def test_a_record_that_was_jumped_over_is_skipped(expect: str, resumed_at: int, expected: object) -> None:
    run = pipeline("a").produce("a").kill().produce("bc", to="in-0").fetch(resumed_at).produce("abc"[resumed_at:])
    assert broken(run.check(expect=expect, was_stopped=True, must_catch_up=expect != "each")) == expected


@pytest.mark.parametrize(("is_killed", "expected"), [(True, ["NoSkippedInput"]), (False, "unknown")])
def test_a_dead_process_finishes_no_record(is_killed: bool, expected: object) -> None:
    run = pipeline("ab").produce("a")
    run = (run.kill() if is_killed else run).produce("c", to="in-0").fetch(2).produce("c").wait(6)
    assert broken(run.check(was_stopped=True)) == expected


@pytest.mark.parametrize(("upstream", "verdict"), [([["in", "out"]], "valid"), ([], "unknown")])
def test_copies_of_one_upstream_input_may_differ(upstream: list[list[str]], verdict: str) -> None:
    run = pipeline("a").produce("xy", ids="aa").commit(1).fetch(of="out-0").produce("aa", to="end-0")
    result = run.commit(2, "h", of="out-0").check(pipelines=[*upstream, ["out", "end"]], allow=["duplicates"])
    assert result.verdict == verdict


@pytest.mark.parametrize("has_ids", [True, False])
@pytest.mark.parametrize(("written", "expected"), [("ad", "valid"), ("abd", "valid"), ("a", ["NoSkippedInput"])])
def test_a_filter_is_checked_beside_unusual_input(has_ids: bool, written: str, expected: object) -> None:
    run = pipeline("a?bcd").produce(written).commit(5)
    result = run.check(
        expect="baseline",
        baseline={"out": [["a", "a"], ["d", "d"]]},
        baseline_ids={"out": list("ad") if has_ids else []},
        droppable=[None],
        unusual_keys=["b"],
    )
    assert broken(result) == expected


@pytest.mark.parametrize(("values", "expected"), [("xz", "valid"), ("zy", ["SameOutput"])])
def test_unusual_input_changes_only_the_last_value_of_its_key(values: str, expected: object) -> None:
    run = pipeline("ab").produce(values, keys="ab").commit(2)
    assert broken(run.check(expect="final", baseline={"out": [["a", "x"], ["b", "y"]]}, unusual_keys=["b"])) == expected


@pytest.mark.parametrize(
    ("between", "is_explained"),
    [
        (Run.kill, True),
        (lambda run: run.ask("app-commit", "g", FAIL, offsets={"in-0": 2}, producer=None), True),
        (Run.join, False),
    ],
)
def test_duplicates_without_a_failure_are_counted_apart(between: Any, is_explained: bool) -> None:
    def check(allow: str) -> Result:
        return between(consumer("ab").produce("ab")).fetch().produce("AB").commit(2).kill().check(allow=[allow])

    allowed = check("duplicates")
    assert (allowed.verdict, allowed.outcomes[0].without_failure) == ("valid", 0 if is_explained else 2)
    assert broken(check("duplicates-after-failure")) == ("valid" if is_explained else ["NoRepeatedInput"])


@pytest.mark.parametrize(
    ("key", "topic", "added_after_s", "expected"),
    [
        ("k", "out", 0, ["NoReorderedOutput"]),
        (None, "out", 0, "valid"),
        ("k", "out", 1, "valid"),
        ("k", "dlq", 0, "valid"),
    ],
)
def test_an_output_key_stays_in_its_partition(key: Any, topic: str, added_after_s: int, expected: object) -> None:
    run = pipeline(keys="kkk").elect().wait(added_after_s).elect(of="out-1").produce("a")
    run.produce("b", to=f"{topic}-0", keys=[key]).produce("c", to=f"{topic}-1", keys=[key])
    result = run.commit(3).check(**DEAD_LETTERS)
    assert (broken(result), any("have no key" in note for note in result.notes)) == (expected, key is None)


@pytest.mark.parametrize(
    ("answers", "control", "pause_s", "expected"),
    [
        ("+" * 20, "", 0, "valid"),
        ("-" * 14 + "+" * 6, "", 0, "valid"),
        ("-" * 20, "", 20, "unknown"),
        ("-" * 20, "+" * 20, 0, "unknown"),
        ("-" * 20, "+" * 20, 20, ["SameOutcome"]),
        ("+++-" * 5, "+" * 20, 20, ["SameOutcome"]),
        ("-" * 20, "-" * 20, 20, "valid"),
        ("+-" * 10, "++-+" * 5, 20, "valid"),
    ],
)
def test_refusals_are_blamed_only_after_their_time_and_beside_a_control(
    answers: str, control: str, pause_s: int, expected: object
) -> None:
    run = Run().wait(1).fault().produce("a").wait(pause_s)
    requests = [[run.now_us + place, "a" if one == "+" else None] for place, one in enumerate(answers)]
    routes = ["accepted" if one == "+" else "refused" for one in control]
    assert broken(run.check(requests=[[0, "a"], *requests], control={"requests": routes})) == expected
