"""The steps of a violation on a screen that has no room for all of them."""

import io
import re

from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.terminal.violations import add_explanation
from fencepost.harness.results.violations.explanation import Explanation, Situation, Step
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.text.printer import Printer


def test_the_breaking_step_stays_the_start_goes_first_and_the_numbers_have_no_gaps() -> None:
    texts = [("event", "start"), ("fault", "pause"), ("event", "election " * 90), ("event", "broke " * 150)]
    steps = [Step(index, 1, kind, text, [], [index], index, None) for index, (kind, text) in enumerate(texts)]
    explanation = Explanation(steps, before=Situation(4, ["leader 1"], []))
    screen = Screen(Printer(printed := io.StringIO(), 80))
    add_explanation(screen, ReportedViolation("Rule", "", "", 3, events=[3], explanation=explanation))
    screen.show("invalid")
    assert re.findall(r"\d\. \w+", printed.getvalue()) == ["1. pause", "2. broke"]
    assert "before step 2, leader 1" in printed.getvalue()
