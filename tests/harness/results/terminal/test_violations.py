"""The steps of a violation on a screen that has no room for all of them."""

import io
import re

from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.terminal.violations import add_explanation
from fencepost.harness.results.violations.explanation import Explanation, ExplanationStep, Situation
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.text.printer import Printer


def test_every_step_is_printed_with_its_own_number() -> None:
    texts = [("event", "start"), ("fault", "pause"), ("event", "election " * 90), ("event", "broke " * 150)]
    steps = [
        ExplanationStep(index, 1, kind, text, [], [index], index, None) for index, (kind, text) in enumerate(texts)
    ]
    explanation = Explanation(steps, before=Situation(4, ["leader 1"], []))
    screen = Screen(Printer(printed := io.StringIO(), 80))
    add_explanation(screen, ReportedViolation("Rule", "", "", 3, events=[3], explanation=explanation))
    screen.show()
    assert re.findall(r"\d\. \w+", printed.getvalue()) == ["1. start", "2. pause", "3. election", "4. broke"]
    assert "before step 4, leader 1" in printed.getvalue()
