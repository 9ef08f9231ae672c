"""The table of guarantees, over one run or a campaign."""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from fencepost.checkers.kafka.client_library.checker import ClientLibrary
from fencepost.checkers.kafka.client_library.facts import ClientFacts
from fencepost.checkers.kafka.client_library.rules import GUARANTEES
from fencepost.harness.runs.run import RunResult
from fencepost.harness.text.printer import Printer
from fencepost.histories.plurals import count

HELD, VIOLATED, NOT_CHECKED, NOT_APPLICABLE = "held", "violated", "not-checked", "not-applicable"
_STYLES = {HELD: "green", VIOLATED: "bold red", NOT_CHECKED: "yellow", NOT_APPLICABLE: "dim"}


def outcomes_of(run: RunResult) -> dict[str, Any]:
    """Return what a run adds to the table, as JSON data. compared: rule -> the reports that could have broken it."""
    facts, own = ClientFacts.of(run.header), next(one for one in run.results if one.checker == ClientLibrary.name)
    return {
        "library": {"name": facts.library, "version": facts.version, "unsupported": list(facts.unsupported)},
        "violated": [] if own.crashed else list(own.counts),
        "compared": own.compared,
        "not_applicable": {rule.name: why for rule in GUARANTEES if (why := facts.lack(rule))},
    }


class Row(NamedTuple):
    """held, violated: in how many runs. compared: the reports in all. reason: why it is not applicable."""

    role: str
    rule: str
    guarantee: str
    result: str
    held: int
    violated: int
    compared: int
    reason: str | None

    @property
    def words(self) -> str:
        return {
            HELD: f"held in {count(self.held, 'run')}",
            VIOLATED: f"VIOLATED in {self.violated} of {self.held + self.violated}",
            NOT_CHECKED: "not checked",
            NOT_APPLICABLE: "not applicable",
        }[self.result]


class Table:
    """runs: what `outcomes_of` has returned for each. Others, such as that of a worker that died, are left out."""

    def __init__(self, runs: Iterable[Mapping[str, Any]]) -> None:
        known = [run for run in runs if "library" in run]
        self._library = known[0]["library"] if known else None
        self.rows: list[Row] = []
        for rule, (role, title, _) in GUARANTEES.items():
            violated = sum(rule.name in run["violated"] for run in known)
            held = sum(rule.name in run["compared"] and rule.name not in run["violated"] for run in known)
            compared = sum(run["compared"].get(rule.name, 0) for run in known)
            reason = known[0]["not_applicable"].get(rule.name) if known else None
            result = VIOLATED if violated else HELD if held else NOT_APPLICABLE if reason else NOT_CHECKED
            self.rows.append(Row(role.value, rule.name, title, result, held, violated, compared, reason))

    def to_data(self) -> dict[str, Any]:
        """Return the fields of `--json`."""
        return {"library": self._library, "guarantees": [row._asdict() for row in self.rows]}

    def print(self, page: Printer) -> None:
        """Print the library, a line for each guarantee below its role, and why some do not apply."""
        if self._library is not None:
            page.line((f"{self._library['name']} {self._library['version']}", "bold"))
        titles, rules = (max(len(getattr(row, name)) for row in self.rows) for name in ("guarantee", "rule"))
        for place, row in enumerate(self.rows):
            if not place or row.role != self.rows[place - 1].role:
                page.line(f"  {row.role}")
            page.line(f"    {row.guarantee:<{titles}}  {row.rule:<{rules}}  ", (row.words, _STYLES[row.result]), hang=6)
        reasons = dict.fromkeys(row.reason for row in self.rows if row.reason)
        page.listed("not applicable", ["; ".join(reasons)] if reasons else [], 2)
        page.line()
