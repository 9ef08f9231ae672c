"""The mechanism of deadlines, tried with the rule that the architecture page gives as its example."""

import re
from dataclasses import replace
from typing import Any

import pytest
from suite.locations import ROOT
from written.checked_history import result_of
from written.written_history import WrittenHistory

from fencepost import RunSpec, run
from fencepost.checkers.core.findings import Violation
from fencepost.checkers.state.fault_windows import Needs

SECOND = 1_000_000
PAGE = (ROOT / "docs" / "development" / "extend.md").read_text()
(EXAMPLE,) = [code for code in re.findall(r"^```python\n(.*?)^```", PAGE, re.M | re.S) if "Deadline(" in code]


def violations(header: dict[str, Any], events: Any, **changes: Any) -> list[Violation]:
    """Check the events with the example, after changing fields of its deadline."""
    example: dict[str, Any] = {}
    exec(EXAMPLE, example)
    example["LOAD"] = replace(example["LOAD"], **changes)
    return result_of(header, events, example["GroupLoads"]).violations


def loading() -> WrittenHistory:
    history = WrittenHistory()
    history.observe("coordinator-loading", 11, key="g-0", at_us=SECOND)
    return history


def missed(history: WrittenHistory, until_s: float, **changes: Any) -> list[Violation]:
    history.fault("heal", {}, at_us=round(until_s * SECOND))
    return violations(history.header, history.recorder.events, **changes)


def test_the_example_has_fewer_than_30_lines():
    assert len(EXAMPLE.splitlines()) < 30


def test_the_example_holds_in_a_run_and_fails_without_time():
    result = run(RunSpec(seed=1, duration_us=2 * SECOND))
    assert violations(result.header, result.events) == []
    assert violations(result.header, result.events, within_us=0)


def test_a_missed_deadline_is_reported_once():
    assert missed(loading(), 6) == []
    history = loading()
    history.observe("coordinator-loaded", 12, key="g-0", at_us=7 * SECOND)
    (violation,) = missed(history, 20)
    assert (violation.rule, violation.node, violation.key, violation.events) == ("GroupsLoadInTime", 11, "g-0", (0,))
    (shown,) = re.findall(r"^```text\n(Broker .*) \.\.\.$", PAGE, re.M)
    assert violation.message.startswith(shown)


@pytest.mark.parametrize("end", ["coordinator-loaded", "node-stopped"])
def test_a_clock_that_was_stopped_in_time_is_not_reported(end):
    history = loading()
    history.observe(end, 11, key="g-0", at_us=5 * SECOND)
    history.start(11)
    assert missed(history, 20) == []


@pytest.mark.parametrize(
    ("node", "at_s", "until_s", "is_missed"),
    [(11, 5, 11.9, False), (11, 5, 12.1, True), (12, 5, 6.1, True), (11, 7, 8, True)],
)
def test_only_a_fault_on_a_needed_node_before_the_deadline_gives_more_time(node, at_s, until_s, is_missed):
    history = loading()
    history.fault("slow-node", {"nodes": [node], "duration_us": 2 * SECOND}, at_us=at_s * SECOND)
    assert bool(missed(history, until_s)) == is_missed


@pytest.mark.parametrize(
    ("alternatives", "is_missed"),
    [
        ([], False),
        ([Needs((1,))], False),
        ([Needs((1,)), Needs((2,))], True),
        ([Needs((11,), majorities=[(1, 2, 3)])], True),
        ([Needs((11,), majorities=[(1, 2, 3), (1, 2)])], False),
        ([Needs((11,), not_before_us=4 * SECOND)], False),
        ([Needs((11,), extra_us=3 * SECOND)], False),
    ],
)
def test_one_alternative_must_be_healthy(alternatives, is_missed):
    history = loading()
    history.observe("node-paused", 1)
    assert bool(missed(history, 8, needs=lambda clock: alternatives)) == is_missed
