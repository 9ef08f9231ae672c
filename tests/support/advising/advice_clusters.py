"""Clusters and helpers for the tests of `advise`."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.effective import SHORTENED
from fencepost.model.configuration.shape import Shape

SAFE = {"default.replication.factor": "3", "min.insync.replicas": "2"}
Advise = Callable[..., tuple[int, str, str]]


def cluster(shape: Shape | None = None, mode: str = "kraft", **properties: str) -> RunSpec:
    """Three replicas with a minimum of two, unless the properties say otherwise."""
    given = {name.replace("_", "."): value for name, value in properties.items()}
    return RunSpec(0, mode, SHORTENED, shape or Shape(), properties={**SAFE, **given})


def rows_of(printed: str) -> dict[str, dict[str, Any]]:
    """The rows of `--json` by name."""
    return {row["name"]: row for row in json.loads(printed)["rows"]}


def written(path: Path, text: str) -> Path:
    """The path of a new file."""
    path.write_text(text)
    return path
