"""What the schedule of each flaw has done on whole Kafka. `python -m benchmarks.flaw_ranges` records that."""

import json
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from enum import StrEnum
from functools import cache
from pathlib import Path

RECORDED = Path(__file__).with_name("flaw_runs.json")


class Outcome(StrEnum):
    """What a run says about its flaw. Only the first is evidence that the release has it."""

    SHOWN = "fails"
    UNNAMED = "same rule"
    OTHER_RULE = "other rule"
    PASSED = "passes"
    INCOMPLETE = "incomplete"
    REFUSED = "cannot run"

    @property
    def is_failure(self) -> bool:
        """Whether the run has broken a rule that the flaw is known to break."""
        return self in (Outcome.SHOWN, Outcome.UNNAMED)


@dataclass(frozen=True, slots=True)
class FlawRun:
    """One flaw's schedule on one release.

    has_kafka_timeouts: it ran with `--profile kafka-timeouts`. Its faults kept their times and lengths.
    seed: that of the recorded attempt. None if the run was refused.
    details: the broken rules, the kinds of gap of an incomplete run, or the reason for a refusal.
    """

    flaw: str
    release: str
    has_kafka_timeouts: bool
    outcome: Outcome
    seed: int | None = None
    details: tuple[str, ...] = ()


def read_runs(path: Path = RECORDED) -> list[FlawRun]:
    """Return the recorded runs; none if the file does not exist."""
    rows = json.loads(path.read_text(encoding="utf-8")) if path.exists() else []
    return [FlawRun(**row | {"outcome": Outcome(row["outcome"]), "details": tuple(row["details"])}) for row in rows]


@cache
def recorded_runs() -> dict[str, list[FlawRun]]:
    """Return the shipped runs by the id of their flaw."""
    by_flaw: dict[str, list[FlawRun]] = {}
    for run in read_runs():
        by_flaw.setdefault(run.flaw, []).append(run)
    return by_flaw


def write_runs(runs: Iterable[FlawRun], path: Path = RECORDED) -> None:
    """Replace the file in one step, with a line for each run."""
    ordered = sorted(runs, key=lambda run: (run.flaw, run.has_kafka_timeouts, run.release))
    draft = path.with_suffix(".new")
    draft.write_text("[\n" + ",\n".join(json.dumps(asdict(run)) for run in ordered) + "\n]\n", encoding="utf-8")
    draft.replace(path)
