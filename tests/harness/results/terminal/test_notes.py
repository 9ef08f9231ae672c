"""The words for what a verdict leaves open."""

from fencepost.harness.application.results.summary import details


def test_a_line_that_the_application_repeats_is_shown_once() -> None:
    about = {"output": ["started", *["retrying"] * 20], "failures": ["it exited with code 1"]}
    assert details({"violations": [], "application": about}) == [("output", "started"), ("output", "retrying")]
