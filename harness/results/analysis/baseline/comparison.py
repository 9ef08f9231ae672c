"""Adds up pairs of a baseline and a changed run, and says whether their difference is more than chance.

A change shifts the timing of everything after its first decision, so even a harmless one makes single seeds better or
worse. The sign test asks how likely the numbers of better and worse seeds are if a coin decides for each.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Self

from fencepost.harness.results.analysis.baseline.measures import LOSSES, Measure, is_much_worse

#: A difference is more than chance below this p-value. It is low because many measures are tested at once.
SIGNIFICANCE = 0.01
#: With fewer seeds, no difference can reach that.
FEWEST_SEEDS = 8
#: The plot has the first seeds only.
MOST_POINTS = 500

#: The figures of one seed: measure -> (the baseline's, the changed run's).
Figures = Mapping[Measure, tuple[int, int]]


class Point(NamedTuple):
    """One measure of one seed."""

    seed: int
    baseline: int
    changed: int

    @property
    def increase(self) -> int:
        return self.changed - self.baseline


@dataclass(slots=True)
class MeasureTotals:
    """One measure over the seeds in which both runs have it.

    baseline, changed: the sums.
    better, worse: the numbers of seeds in which the changed run has less, and more.
    worst: the seed with the largest increase, if any has one.
    is_of_one_seed: the counts are those of a sweep's cases. They share their seed, so they are one toss of the coin.
    """

    seeds: int = 0
    baseline: int = 0
    changed: int = 0
    better: int = 0
    worse: int = 0
    worst: Point | None = None
    points: list[Point] = field(default_factory=list)
    is_of_one_seed: bool = False

    def add(self, point: Point) -> None:
        """Count one seed."""
        self.seeds += 1
        self.baseline += point.baseline
        self.changed += point.changed
        if point.increase < 0:
            self.better += 1
        elif point.increase > 0:
            self.worse += 1
        if point.increase > (self.worst.increase if self.worst else 0):
            self.worst = point
        if len(self.points) < MOST_POINTS:
            self.points.append(point)

    @property
    def p_value(self) -> float:
        """The result of the two-sided sign test."""
        if self.is_of_one_seed:
            return 1.0
        tosses, fewer = self.better + self.worse, min(self.better, self.worse)
        # Logarithms, because a soak has too many seeds for exact binomial coefficients.
        all_orders = math.lgamma(tosses + 1) - tosses * math.log(2)
        tail = sum(math.exp(all_orders - math.lgamma(n + 1) - math.lgamma(tosses - n + 1)) for n in range(fewer + 1))
        return min(1.0, 2 * tail)

    @property
    def result(self) -> str:
        """The direction, if it is more than chance: `better` or `worse`. Otherwise `same` or `may be chance`."""
        if not self.better and not self.worse:
            return "same"
        if self.p_value >= SIGNIFICANCE:
            return "may be chance"
        return "better" if self.better > self.worse else "worse"

    def to_data(self) -> dict[str, Any]:
        """Return the totals as `--json` has them."""
        return {
            **{name: getattr(self, name) for name in _COUNTS},
            "p_value": float(f"{self.p_value:.3g}"),
            "result": self.result,
            "worst": self.worst and self.worst._asdict(),
            "points": list(map(list, self.points)),
        }

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read the result of `to_data`."""
        totals = cls(points=[Point(*map(int, point)) for point in data["points"]])
        totals.worst = data["worst"] and Point(**data["worst"])
        for name in _COUNTS:
            setattr(totals, name, int(data[name]))
        return totals


_COUNTS = ("seeds", "baseline", "changed", "better", "worse")


@dataclass(slots=True)
class BaselineComparison:
    """The changed runs of a command beside their baselines. It is false while it is empty.

    cases: in a sweep, the names of the cases by the numbers that stand for their seeds.
    much_worse: by rule, how a single run was much worse than its baseline in every timing.
    """

    pairs: int = 0
    measures: dict[Measure, MeasureTotals] = field(default_factory=dict)
    cases: dict[int, str] = field(default_factory=dict)
    much_worse: dict[str, str] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return self.pairs > 0 or bool(self.much_worse)

    @classmethod
    def of(cls, seed: int, figures: Figures, much_worse: Mapping[str, str] | None = None) -> Self:
        """Return the comparison of a single run."""
        comparison = cls(much_worse=dict(much_worse or {}))
        comparison.add(seed, figures)
        return comparison

    def add(self, seed: int, figures: Figures, case: str | None = None) -> None:
        """Count one seed. It has no figures if it has no change, or if one of its runs did not finish."""
        if figures:
            self.pairs += 1
            self.cases |= {} if case is None else {seed: case}
            for measure, both in figures.items():
                self.measures.setdefault(measure, MeasureTotals(is_of_one_seed=case is not None)).add(
                    Point(seed, *both)
                )

    @property
    def noun(self) -> str:
        """What one pair is: a seed or a case."""
        return "case" if self.cases else "seed"

    def name_of(self, seed: int) -> str:
        """Return the name of a case, or "seed 7"."""
        return self.cases.get(seed, f"seed {seed}")

    def greater_losses(self) -> dict[Measure, MeasureTotals]:
        """Return the kinds of data of which the change loses more than its baseline, beyond chance."""
        return {
            measure: totals for measure, totals in self.in_order() if measure in LOSSES and totals.result == "worse"
        }

    def greater_harms(self) -> dict[Measure, MeasureTotals]:
        """Return the measures in which the change serves clients much worse than its baseline, beyond chance."""
        return {
            measure: totals
            for measure, totals in self.in_order()
            if totals.result == "worse" and is_much_worse(measure, totals.baseline, totals.changed, totals.seeds)
        }

    def in_order(self) -> list[tuple[Measure, MeasureTotals]]:
        """Return the measures in the order of the tables."""
        return [(measure, self.measures[measure]) for measure in Measure if measure in self.measures]

    def to_data(self) -> dict[str, Any]:
        """Return the field `baseline` of `--json`."""
        measures = {name.value: totals.to_data() for name, totals in self.in_order()}
        cases = {"cases": {str(number): name for number, name in self.cases.items()}} if self.cases else {}
        much_worse = {"much_worse": self.much_worse} if self.much_worse else {}
        return {"pairs": self.pairs, "measures": measures, **cases, **much_worse}

    @classmethod
    def from_data(cls, data: Mapping[str, Any] | None) -> Self:
        """Read the result of `to_data`. Measures that a later release has added are ignored."""
        if not data:
            return cls()
        stored = data["measures"]
        measures = {name: MeasureTotals.from_data(stored[name]) for name in Measure if name in stored}
        for totals in measures.values():
            totals.is_of_one_seed = bool(data.get("cases"))
        cases = {int(number): str(name) for number, name in data.get("cases", {}).items()}
        return cls(data["pairs"], measures, cases, dict(data.get("much_worse", {})))
