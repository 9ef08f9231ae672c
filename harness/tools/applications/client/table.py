"""Adds up which guarantees a client library has kept, over one run or a campaign, and prints them as a table.

A guarantee is violated if any run broke it, and has held if a run compared something for it. It is not applicable if no
run could test it, for example because the library has no transactions. Otherwise it was not checked.
"""

from collections.abc import Sequence
from itertools import groupby
from typing import Any, NamedTuple

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.client_library.rules import GUARANTEES
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.tools.applications.client.library_run import LibraryRun
from fencepost.histories.text.plurals import count

HELD, VIOLATED, NOT_CHECKED, NOT_APPLICABLE = "held", "violated", "not-checked", "not-applicable"
_STYLES = {HELD: "green", VIOLATED: "bold red", NOT_CHECKED: "yellow", NOT_APPLICABLE: "dim"}
#: More guarantees of a role that were not checked are only counted.
_MOST_NAMED = 1


class GuaranteeRow(NamedTuple):
    """How one guarantee of a client library has fared in all runs.

    held, violated: the number of runs with that result.
    compared: how many of the driver's reports were checked against the guarantee, summed over all runs.
    reason: why the guarantee does not apply to this library, or None.
    """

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
    """The guarantees of a client library, added up over its runs."""

    def __init__(self, runs: Sequence[LibraryRun]) -> None:
        self._library = runs[0].library if runs else None
        self._documented = list(dict.fromkeys(run.documented for run in runs if run.documented))
        uncalled = [set(run.uncalled) for run in runs if run.uncalled is not None]
        self._uncalled = sorted(set.intersection(*uncalled)) if uncalled else []
        self.rows = [_row(rule, runs) for rule in GUARANTEES]

    def to_data(self) -> dict[str, Any]:
        """Return the library and its guarantees as fields of `--json`."""
        return {
            "library": self._library and self._library._asdict(),
            "guarantees": [row._asdict() for row in self.rows],
            "uncalled_methods": self._uncalled,
        }

    def add_rows(self, screen: Screen) -> None:
        """Print the library, a line for each of its clients, and why some guarantees do not apply.

        With --verbose, print each guarantee.
        """
        if self._library is not None:
            screen.listed("library", [f"{self._library.name} {self._library.version}"])
        title_width = max(len(row.guarantee) for row in self.rows)
        rule_width = max(len(row.rule) for row in self.rows)
        for role, group in groupby(self.rows, lambda row: row.role):
            rows = list(group)
            screen.listed(role, [_role_words(rows)])
            if screen.verbose:
                for row in rows:
                    about = f"    {row.guarantee:<{title_width}}  {row.rule:<{rule_width}}  "
                    screen.heading(about, (row.words, _STYLES[row.result]), hang=6)
        by_class = groupby((method.rpartition(".") for method in self._uncalled), lambda parts: parts[0])
        lines = [f"{owner}: {', '.join(name for _, _, name in methods)}" for owner, methods in by_class]
        screen.listed("not called", lines, Shown.VERBOSE)
        if self._documented:
            screen.listed("by design", [f"documented as fatal: {', '.join(self._documented)}"])
        if reasons := dict.fromkeys(row.reason for row in self.rows if row.reason):
            screen.listed("note", [f"not applicable: {'; '.join(reasons)}"])


def _row(rule: Rule, runs: Sequence[LibraryRun]) -> GuaranteeRow:
    violating = [run for run in runs if rule.name in run.violated]
    holding = [run for run in runs if rule.name in run.compared and rule.name not in run.violated]
    reason = _why_not_applicable(rule, runs)
    if violating:
        result = VIOLATED
    elif holding:
        result = HELD
    else:
        result = NOT_APPLICABLE if reason else NOT_CHECKED
    return GuaranteeRow(
        role=GUARANTEES[rule].role.value,
        rule=rule.name,
        guarantee=GUARANTEES[rule].title,
        result=result,
        held=len(holding),
        violated=len(violating),
        compared=sum(run.compared.get(rule.name, 0) for run in runs),
        reason=reason,
    )


def _why_not_applicable(rule: Rule, runs: Sequence[LibraryRun]) -> str | None:
    """Return why a guarantee applies in no run, or None if it applies in some.

    If possible, the reason comes from a run that had the kind of client that the guarantee is about.
    """
    if not runs or not all(run.not_applicable.get(rule.name) for run in runs):
        return None
    with_role = (run for run in runs if GUARANTEES[rule].role in run.roles)
    return next(with_role, runs[0]).not_applicable[rule.name]


def _role_words(rows: Sequence[GuaranteeRow]) -> str:
    """Return "4 of 6 guarantees held; not checked: SendOrder; 1 not applicable"."""
    results = [row.result for row in rows]
    compared = sum(row.compared for row in rows if row.result == HELD)
    effort = f" in {count(compared, 'comparison')}" if compared else ""
    phrases = [f"{results.count(HELD)} of {len(rows)} guarantees held{effort}"]
    phrases += [f"{row.rule} {row.words}" for row in rows if row.violated]
    if unchecked := [row.rule for row in rows if row.result == NOT_CHECKED]:
        phrases.append(f"not checked: {', '.join(unchecked) if len(unchecked) <= _MOST_NAMED else len(unchecked)}")
    if NOT_APPLICABLE in results:
        phrases.append(f"{results.count(NOT_APPLICABLE)} not applicable")
    return "; ".join(phrases)
