"""A failure is announced at once, counts only if it recurs alone, and is UNKNOWN if that stays open."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from reports.reported import reported

from fencepost.harness.runtime.pool import NotYet, TaskResult
from fencepost.harness.search.campaign import run_campaign
from fencepost.harness.search.cases import AnnouncedFailure, Case, Round, SystemInfo
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig, SystemUnderTest


@dataclass
class Scripted(SystemUnderTest):
    """A subject, and a pool with two workers for it. The first letter of a case is its cause.

    runs: of each case. `+` passes, `X` fails, `x` reports a failure and goes on, `?` dies, and `!` is Ctrl-C.
    """

    runs: dict[str, list[str]]
    alone: list[str] = field(default_factory=list)
    about = SystemInfo("scripted", "kraft", has_summary=False)
    is_remote = False
    deaths = 0

    def identity(self) -> str:
        return ""

    def rounds(self, campaign: Campaign) -> Iterator[Round]:
        yield Round.of("cases", [Case(name, print) for name in self.runs])

    def finding_of(self, failure: SeedOutcome) -> AnnouncedFailure:
        return AnnouncedFailure(failure.name[0], failure.name)

    def run(self, items: Iterator[Any], deadline: float | None = None) -> Iterator[TaskResult]:
        for first in items:
            tasks = [task for task in (first, next(items)) if not isinstance(task, NotYet)]
            self.alone += [] if tasks[1:] else [first.case.name]
            for task in tasks:
                for mark in self.runs[task.case.name].pop(0):
                    if mark == "!":
                        raise KeyboardInterrupt
                    violations = [] if mark == "+" else [reported({"rule": "NoLostWrite", "message": "One is lost."})]
                    verdict = "invalid" if violations else "valid"
                    outcome = SeedOutcome(task.number, verdict, violations=violations, case=task.case.name)
                    yield TaskResult(task, outcome, is_part=mark == "x", death="killed" if mark == "?" else None)

    def end(self) -> None:
        pass


@pytest.mark.parametrize(
    ("runs", "verdicts", "alone"),
    [
        ({"a1": "X X", "a2": "X", "b1": "+", "b2": "+"}, "invalid invalid valid valid", "a1"),
        ({"a1": "X +", "a2": "X X"}, "unknown invalid", "a1 a2"),
        ({"a1": "x+ +", "b1": "+"}, "unknown valid", "a1"),
        ({"a1": "x+ x+", "b1": "+"}, "valid valid", "a1"),
        ({"a1": "xX x+", "b1": "+"}, "unknown valid", "a1"),
        ({"a1": "X !", "a2": "X"}, "unknown unknown", "a1"),
        ({"a1": "x?", "b1": "+"}, "unknown valid", ""),
        ({"a1": "x!"}, "unknown", "a1"),
        ({"a1": "X"}, "invalid", "a1"),
    ],
)
def test_a_failure_is_confirmed_or_unknown(runs: dict[str, str], verdicts: str, alone: str, tmp_path: Path) -> None:
    scripted = Scripted({name: marks.split() for name, marks in runs.items()})
    config = CampaignConfig(scripted, 1, 0, 2, tmp_path)
    done = run_campaign(config, lambda _: None, make_pool=lambda *_: scripted, confirms_alone=True)
    assert [done.named[name].verdict for name in runs] == verdicts.split()
    assert (scripted.alone, done.announcements) == (alone.split(), ["a1"])
    assert all("One is lost." in outcome.reason for outcome in done.named.values() if outcome.verdict == "unknown")


@pytest.mark.parametrize(("again", "verdict"), [("+", "unknown"), ("X", "invalid")])
def test_a_resumed_campaign_remembers_an_unconfirmed_failure(again: str, verdict: str, tmp_path: Path) -> None:
    scripted = Scripted({"a1": ["X", "!", again], "b1": ["+"]})
    for _ in range(2):
        config = CampaignConfig(scripted, 1, 0, 2, tmp_path)
        done = run_campaign(config, lambda _: None, make_pool=lambda *_: scripted, confirms_alone=True, resume=True)
    assert (done.resumed, done.named["a1"].verdict) == (1, verdict)
