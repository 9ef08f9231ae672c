"""Writes procedures, and reads their results."""

import json
from pathlib import Path

from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import Purpose, plan_run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.run_spec import RunSpec


def step(action: str, node: object = None, settings: object = None, **fields: object) -> dict[str, object]:
    given = {"do": action, "node": node, "settings": settings, **fields}
    return {name.rstrip("_"): value for name, value in given.items() if value is not None}


def written(*steps: object, **fields: object) -> Path:
    Path("steps.json").write_text(json.dumps({**fields, "steps": steps}))
    return Path("steps.json")


def spec_of(schedule: Path, seed: int = 1, is_campaign: bool = False, **options) -> RunSpec:
    return plan_run(
        seed, SimulationOptions(schedule=schedule, **options), Purpose.CAMPAIGN if is_campaign else Purpose.SERIES
    ).spec


def findings(result: RunResult) -> dict[tuple[str, str | None], str]:
    return {(each.rule, each.key): each.message for checked in result.results for each in checked.violations}


def assert_valid(result: RunResult) -> None:
    assert result.verdict == "valid", (findings(result), result.gaps)
