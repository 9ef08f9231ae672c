"""The result of one seed of a campaign."""

import json
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from fencepost.harness.analysis.coverage import Coverage
from fencepost.harness.analysis.outages.measurement import Outage
from fencepost.harness.analysis.outages.totals import OutageStats

if TYPE_CHECKING:
    from fencepost.harness.runs.run import RunResult
    from fencepost.harness.simulation.spec import RunSpec


@dataclass(slots=True)
class SeedOutcome:
    """It is pickled and sent from the worker to the parent.

    trouble: why the verdict cannot be `valid`, or None.
    notes: what the run did not test, a line each.
    faults, states: the packed schedule and the states that it reached; set only for guided search. A subject
    keeps its own form of the faults there.
    unstored: why the run or its report could not be stored, or None.
    spec: the complete spec of a failure that could not be stored, so that it can still be shrunk.
    result: the whole run, if the parent must store it because the worker is on another machine.
    details: further lines about its violations. extra: JSON data of the campaign's subject.
    unchecked: the checks that were left out, as in `results.json`.
    wall_seconds: how long a run in real time took.
    text: the result of `to_json`, if a remote worker has spared the parent that work.
    """

    seed: int
    verdict: str
    digest: str = ""
    violations: list[dict[str, Any]] = field(default_factory=list)
    excused: list[dict[str, Any]] = field(default_factory=list)
    coverage: Coverage = field(default_factory=Coverage)
    run_directory: str | None = None
    trouble: str | None = None
    cpu_seconds: float = 0.0
    kernel_events: int = 0
    virtual_us: int = 0
    faults: str | None = None
    states: tuple[str, ...] = ()
    unstored: str | None = None
    spec: "RunSpec | None" = None
    away: OutageStats = field(default_factory=OutageStats)
    result: "RunResult | None" = None
    notes: list[str] = field(default_factory=list)
    details: list[str] = field(default_factory=list)
    extra: dict[str, Any] = field(default_factory=dict)
    wall_seconds: float = 0.0
    unchecked: list[dict[str, Any]] = field(default_factory=list)
    text: bytes | None = field(default=None, init=False, compare=False, repr=False)

    @property
    def first_rule(self) -> str | None:
        """The rule that it broke first, if any."""
        return self.violations[0]["rule"] if self.violations else None

    def to_json(self) -> bytes:
        """Return `to_data` as one line."""
        return self.text or json.dumps(self.to_data(), separators=(",", ":")).encode()

    def to_data(self) -> dict[str, Any]:
        """Return JSON data without `spec` and `result`."""
        away = self.away
        lengths_us = {
            what: {fault: list(counts.items()) for fault, counts in by_fault.items()}
            for what, by_fault in away.lengths_us.items()
        }
        data = _fields(self)
        del data["text"]
        return {
            **data,
            "spec": None,
            "result": None,
            "coverage": _fields(self.coverage),
            "away": [lengths_us, list(map(_fields, away.worst.values()))],
        }

    @classmethod
    def from_data(cls, data: dict[str, Any]) -> "SeedOutcome":
        """The inverse of `to_data`. Raises LookupError, TypeError, ValueError or AttributeError for other data."""
        lengths_us, worst = data["away"]
        away = OutageStats(
            {
                what: {fault: dict(counts) for fault, counts in by_fault.items()}
                for what, by_fault in lengths_us.items()
            },
            {outage["what"]: Outage(**outage) for outage in worst},
        )
        return cls(**{**data, "coverage": Coverage(**data["coverage"]), "away": away, "states": tuple(data["states"])})


def _fields(record: Any) -> dict[str, Any]:
    """A shallow `asdict` for a class with slots, which is several times faster."""
    return {name: getattr(record, name) for name in record.__slots__}
