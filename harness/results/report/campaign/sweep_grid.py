"""The result of `campaign --sweep`: for each failover, a grid of its steps and the faults."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum
from typing import Any, NamedTuple, Self

from fencepost.histories.text.plurals import count

NO_PROOF = "each case has one fault and one timing, so this is no proof; another --seed has other timings"


class CaseState(StrEnum):
    """The verdict of a case, or why it has none.

    SET_ASIDE: its fault was injected, but the user's rule or operations tested nothing.
    """

    VALID = "valid"
    INVALID = "invalid"
    UNKNOWN = "unknown"
    NOT_FIRED = "not fired"
    SET_ASIDE = "set aside"
    NOT_RUN = "not run"

    @property
    def words(self) -> str:
        """The state as the page shows it. JSON has the value."""
        return "not counted" if self is CaseState.SET_ASIDE else self.value


class StepRow(NamedTuple):
    """A step of a failover. cases: by kind of fault, the name of its case. Steps of one instant share some cases."""

    time_us: int
    words: str
    cases: Mapping[str, str]


class FailoverGrid(NamedTuple):
    """A failover with its steps."""

    name: str
    title: str
    steps: Sequence[StepRow]


class SweepGrid(NamedTuple):
    """All cases of a sweep.

    states, runs: by the name of a case, its state, and its run in the store if it has one.
    left_out: by name, why the cluster cannot have a failover.
    """

    kinds: Sequence[str]
    failovers: Sequence[FailoverGrid]
    states: Mapping[str, CaseState]
    runs: Mapping[str, str]
    left_out: Mapping[str, str]

    @property
    def counts(self) -> dict[str, int]:
        """The number of cases in each state."""
        found = Counter(self.states.values())
        return {state.value: found[state] for state in CaseState}

    def lines(self) -> list[str]:
        """Return what was swept, and what was not."""
        steps, counts = sum(len(failover.steps) for failover in self.failovers), self.counts
        idle = f", {number:,} had nothing to check" if (number := counts[CaseState.SET_ASIDE]) else ""
        return [
            f"{count(len(self.states), 'case')} at {count(steps, 'step')} of {count(len(self.failovers), 'failover')}; "
            f"{counts[CaseState.NOT_RUN]:,} did not run, {counts[CaseState.NOT_FIRED]:,} did not fire{idle}",
            *(f"{failover.name} did not happen" for failover in self.failovers if not failover.steps),
            *(f"{name} is left out, because {why}" for name, why in self.left_out.items()),
            NO_PROOF,
        ]

    def to_data(self) -> dict[str, Any]:
        """Return the field `sweep` of `--json` and of the summary's overview."""
        failovers = [
            failover._asdict() | {"steps": [step._asdict() for step in failover.steps]} for failover in self.failovers
        ]
        return {"cases": len(self.states), "counts": self.counts, **self._asdict(), "failovers": failovers}

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read the result of `to_data`."""
        failovers = [
            FailoverGrid(failover["name"], failover["title"], [StepRow(**step) for step in failover["steps"]])
            for failover in data["failovers"]
        ]
        states = {name: CaseState(state) for name, state in data["states"].items()}
        return cls(list(data["kinds"]), failovers, states, dict(data["runs"]), dict(data["left_out"]))

    def for_page(self, link: Callable[[str | None], str | None]) -> dict[str, Any]:
        """Return the data of the page's section. link: returns the address of a run's report."""

        def cell(name: str | None) -> dict[str, Any] | None:
            return (
                None
                if name is None
                else {"name": name, "state": self.states[name].words, "report": link(self.runs.get(name))}
            )

        def grid(failover: FailoverGrid) -> dict[str, Any]:
            # The failovers of a schedule share one run without a further fault. It has the name of the first.
            alone = failover.name if failover.name in self.states else None
            names = {name for step in failover.steps for name in step.cases.values()} | {alone}
            rows = [
                {
                    "time_us": int(step.time_us),
                    "words": str(step.words),
                    "cells": [cell(step.cases.get(kind)) for kind in self.kinds],
                }
                for step in failover.steps
            ]
            totals = Counter(state.words for name, state in self.states.items() if name in names)
            return {"title": str(failover.title), "totals": totals, "alone": cell(alone), "rows": rows}

        return {
            "kinds": list(map(str, self.kinds)),
            "lines": self.lines(),
            "failovers": list(map(grid, self.failovers)),
        }
