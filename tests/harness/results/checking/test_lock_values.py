"""The value of a lock's operation can be its owner or its name. Two holders pass under neither guess."""

from pathlib import Path
from typing import Any

import pytest
from foreign.history_files import write_lines

from fencepost import check_history

SHARED = "0 acquire jobs, 1 acquire jobs, 0 release jobs, 1 release jobs"
IN_TURN = "0 acquire jobs, 0 acquire jobs, 0 release jobs, 0 release jobs, 1 acquire jobs"
OTHER_RELEASED = "0 acquire jobs, 1 release mail, 1 acquire jobs"


def checked(folder: Path, model: str, steps: str, meaning: str | None = None) -> Any:
    lines = [
        {"process": int(process), "type": kind, "f": f, "value": value}
        for process, f, value in map(str.split, steps.split(","))
        for kind in ("invoke", "ok")
    ]
    return check_history(write_lines(folder / "lock.jsonl", lines), model, fields={"value": meaning} if meaning else {})


@pytest.mark.parametrize(
    ("model", "steps", "meaning", "verdict"),
    [
        ("reentrant-lock", SHARED, None, "unknown"),
        ("reentrant-lock", SHARED, "key", "invalid"),
        ("reentrant-lock", SHARED, "owner", "valid"),
        ("reentrant-lock", "2 acquire mail, 2 release mail, " + SHARED, None, "unknown"),
        ("reentrant-lock", "0 acquire jobs, 1 release jobs", None, "unknown"),
        ("reentrant-lock", IN_TURN, None, "valid"),
        ("reentrant-lock", "0 acquire a, 0 acquire b", "owner", "invalid"),
        ("mutex", SHARED, None, "invalid"),
        ("mutex", OTHER_RELEASED, None, "unknown"),
        ("mutex", OTHER_RELEASED, "key", "invalid"),
        ("mutex", OTHER_RELEASED, "ignore", "valid"),
        ("mutex", "0 acquire a, 0 release a, 1 acquire b", None, "valid"),
    ],
)
def test_verdict(tmp_path: Path, model: str, steps: str, meaning: str | None, verdict: str) -> None:
    assert checked(tmp_path, model, steps, meaning).verdict == verdict


def test_the_gap_names_both_options(tmp_path: Path) -> None:
    (gap,) = checked(tmp_path, "reentrant-lock", SHARED).evidence.reasons
    assert gap.startswith("line 3: ")
    assert "--field value=key" in gap
    assert "--field value=owner" in gap


@pytest.mark.parametrize("model", ["mutex", "reentrant-lock"])
def test_a_violation_that_may_come_from_two_locks_says_so(tmp_path: Path, model: str) -> None:
    result = checked(tmp_path, model, "0 acquire jobs, 0 release jobs, 1 acquire jobs, 0 acquire mail")
    assert result.verdict == "invalid"
    assert "--field value=key" in str(result)
