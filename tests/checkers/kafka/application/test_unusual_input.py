"""Aborted and unreadable input, a process that starts again, and the known bugs of clients."""

from typing import Any

import pytest
from written.application_history import Run, consumer, pipeline

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.series import OF_SCENARIOS, Series
from fencepost.checkers.kafka.application.known_bugs import Suspect
from fencepost.histories.event import FAIL

BUG = Suspect("lib-hang", "lib", "hangs", "Wait", ["ConsumerProgress"], ["g"], ["in-0"])


def broken(run: Run, **facts: Any) -> list[str] | str:
    result = run.check(**facts)
    return [one.rule for one in result.violations] or result.verdict


@pytest.mark.parametrize(
    ("committed", "outputs", "expected"),
    [("ab", "xab", ["NoAbortedInput"]), ("ab", "ab", "valid"), ("xab", "xab", "valid")],
)
def test_an_aborted_input_has_no_output(committed: str, outputs: str, expected: object) -> None:
    run = Run().produce("x", state="aborted", to="in-0", transactional=True).end(False).produce(committed, to="in-0")
    assert broken(run.end_setup().fetch().produce(outputs).commit(1 + len(committed))) == expected


@pytest.mark.parametrize(
    ("inputs", "droppable", "outputs", "expected"),
    [
        ("abc", ["b"], "ac", "valid"),
        ("abc", ["b"], "abc", "valid"),
        ("abc", [], "ac", ["NoSkippedInput"]),
        ("abc", ["b"], "c", ["NoSkippedInput"]),
        ("a?c", [None], "ac", "valid"),
        ("a?c", [None], "a?c", "valid"),
        ("a??", [None], "a", "unknown"),
    ],
)
def test_only_an_unreadable_input_may_be_dropped(
    inputs: str, droppable: list[str | None], outputs: str, expected: object
) -> None:
    assert broken(pipeline(inputs).produce(outputs).commit(3), droppable=droppable) == expected


def test_an_unreadable_input_with_an_id_does_not_explain_an_input_without_one() -> None:
    result = pipeline("a?b").produce("a").commit(3).check(droppable=["b"], fed=["in"])
    assert (result.verdict, "in has 1 record without an id, at offset 1 of in-0" in result.gaps[0]) == ("unknown", True)


def test_an_unreadable_input_without_an_id_is_named() -> None:
    result = pipeline("a?c").produce("ac").commit(3).check(droppable=[None], fed=["in"])
    assert (result.verdict, ["at offset 1 of in-0" in note for note in result.notes]) == ("valid", [True])


@pytest.mark.parametrize(("has_exited", "expected"), [(True, "valid"), (False, ["NoReorderedWrite"])])
def test_a_new_process_has_its_own_order(has_exited: bool, expected: object) -> None:
    run = Run().produce("a", FAIL, None)
    exits = [[0, len(run.recorder.events)]] if has_exited else []
    assert broken(run.produce("b", connection=2).produce("A", connection=2), exits=exits, is_strict=True) == expected


@pytest.mark.parametrize(
    ("suspect", "name"),
    [
        (BUG, "lib-hang"),
        (BUG._replace(subjects=["h"]), None),
        (BUG._replace(partitions=["in-1"]), None),
        (BUG._replace(needs_proof=True), None),
    ],
)
def test_a_bug_is_named_only_for_the_stall_that_it_explains(suspect: Suspect, name: str | None) -> None:
    run = consumer().produce("ab").commit(2).wait(99)
    (violation,) = run.check(was_stopped=True, suspects=[list(suspect)]).violations
    assert (violation.client_bug, "known bug of lib" in violation.message) == (name, name is not None)


@pytest.mark.parametrize(("outputs", "expected"), [("ab", "unknown"), ("b", ["NoSkippedInput"])])
def test_an_accepted_bug_hides_no_other_failure(outputs: str, expected: object) -> None:
    run = consumer().produce(outputs).commit(2).wait(99)
    assert broken(run, was_stopped=True, suspects=[list(BUG)], accepted=[BUG.name]) == expected


@pytest.mark.parametrize(("other", "set_aside"), [(GapKind.UNFINISHED, 1), (GapKind.CRASH, 0)])
def test_an_accepted_run_is_counted_unless_it_has_another_gap(other: GapKind, set_aside: int) -> None:
    series = Series(OF_SCENARIOS)
    series.add("unknown", [Gap(other, "other"), Gap(GapKind.ACCEPTED, "accepted")])
    assert (series.set_aside[GapKind.ACCEPTED], series.conclude().verdict) == (set_aside, "unknown")
