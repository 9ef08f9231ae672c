"""The words for what a verdict leaves open."""

from fencepost.harness.results.runs.application_facts import ApplicationFacts
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.tools.applications.results.summary import details


def test_a_line_that_the_application_repeats_is_shown_once() -> None:
    about = {"output": ["started", *["retrying"] * 20], "failures": ["it exited with code 1"]}
    assert details(RunReport("unknown", application=ApplicationFacts(**about))) == [
        ("output", "started"),
        ("output", "retrying"),
    ]
