"""The words for what a verdict leaves open."""

from fencepost.harness.application.results.summary import details
from fencepost.harness.terminal.notes import skipped_checks_words


def test_checks_that_were_left_out_are_told_in_words() -> None:
    assert skipped_checks_words({}) == []
    assert skipped_checks_words({"postponed-by-fault": 1}) == ["1 check of a deadline that a fault postponed"]
    assert skipped_checks_words({"deleted-topic": 2, "wiped-disk": 1}) == [
        "3 checks: 2 of a deleted topic, 1 after wiped-disk"
    ]


def test_a_line_that_the_application_repeats_is_shown_once() -> None:
    about = {"output": ["started", *["retrying"] * 20], "failures": ["it exited with code 1"]}
    assert details({"violations": [], "application": about}) == ["output: started", "output: retrying"]
