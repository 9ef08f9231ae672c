"""The grid of a campaign's seeds. In a long campaign, one square stands for several consecutive seeds."""

import math
from collections import Counter
from collections.abc import Callable, Iterable
from itertools import islice
from typing import Any

from fencepost.harness.results.report.campaign.summary import SeedResult

#: Returns the address of the report of the run with this name, or None if it has no report.
type ReportLink = Callable[[str | None], str | None]

MOST_SQUARES = 1000
#: A square has the first of these states that any of its seeds has.
_WORST_FIRST = ("invalid", "unknown", "valid", "not counted")


def seed_grid(seeds: Iterable[SeedResult], runs: int, link: ReportLink) -> dict[str, Any]:
    """Return the grid for the page: its `squares`, the seeds `per_square`, and the `totals` of each state."""
    per_square = max(1, math.ceil(runs / MOST_SQUARES))
    remaining = iter(seeds)
    squares = []
    totals = Counter[str]()
    while batch := list(islice(remaining, per_square)):
        states = Counter(map(_state, batch))
        totals.update(states)
        worst = min(batch, key=lambda seed: _WORST_FIRST.index(_state(seed)))
        title = f"{worst.name}: {_state(worst)}"
        if len(batch) > 1:
            counts = ", ".join(f"{number} {state}" for state, number in states.items())
            title = f"{batch[0].name} to {batch[-1].name}: {counts}"
        squares.append({"state": _state(worst), "title": title, "report": link(worst.run)})
    in_order = {state: totals[state] for state in _WORST_FIRST if totals[state]}
    return {"squares": squares, "per_square": per_square, "totals": in_order}


def _state(seed: SeedResult) -> str:
    return "not counted" if seed.is_set_aside else seed.verdict
