"""A queue asks about a zero value that nobody enqueued."""

import json
from pathlib import Path
from typing import Any

import pytest

from fencepost import HistoryResult, check_history

QUEUES = ("fifo-queue", "priority-queue", "unordered-queue", "stack", "total-queue")


def checked(folder: Path, model: str, steps: list[tuple[str, Any]], **options: Any) -> HistoryResult:
    """Each step is `in`, `refused` or `out`, with its value."""
    names = ("push", "pop") if model == "stack" else ("enqueue", "dequeue")
    lines = []
    for step, value in steps:
        f = names[step == "out"]
        lines.append({"type": "invoke", "process": 0, "f": f, "value": None if step == "out" else value})
        lines.append({"type": "fail" if step == "refused" else "ok", "process": 0, "f": f, "value": value})
    path = folder / "history.jsonl"
    path.write_text("".join(json.dumps(line | {"time": time}) + "\n" for time, line in enumerate(lines)))
    return check_history(path, model, **options)


@pytest.mark.parametrize("model", QUEUES)
@pytest.mark.parametrize(("element", "zero"), [("a", ""), (7, 0), ({"id": 7}, {"id": 0})])
def test_it_is_a_question(tmp_path: Path, model: str, element: Any, zero: Any) -> None:
    result = checked(tmp_path, model, [("in", element), ("out", element), ("out", zero)])
    assert (result.verdict, "line 5" in result.words(), "nobody enqueued" in result.words()) == ("unknown", True, True)


@pytest.mark.parametrize("model", QUEUES)
@pytest.mark.parametrize(
    ("steps", "verdict"),
    [
        ([("in", 0), ("out", 0)], "valid"),
        ([("out", 0), ("refused", 0)], "invalid"),
        ([("in", 7), ("out", 7), ("out", 8)], "invalid"),
        ([("in", 7), ("out", 0)], "invalid"),
    ],
)
def test_other_results_need_no_question(tmp_path: Path, model: str, steps: list[tuple[str, Any]], verdict: str) -> None:
    assert checked(tmp_path, model, steps).verdict == verdict


@pytest.mark.parametrize(("choice", "verdicts"), [("check", ["valid", "invalid"]), ("ignore", ["valid", "valid"])])
def test_the_option_answers_it(tmp_path: Path, choice: str, verdicts: list[str]) -> None:
    histories = [("in", 7), ("out", 7), ("out", 0)], [("in", 7), ("out", 0), ("out", 7)]
    options = [f"negative_answers={choice}"]
    assert [checked(tmp_path, "fifo-queue", steps, options=options).verdict for steps in histories] == verdicts


def test_an_initial_element_was_enqueued(tmp_path: Path) -> None:
    assert checked(tmp_path, "fifo-queue", [("out", 0)], initial=[0]).verdict == "valid"


@pytest.mark.parametrize(
    ("output", "verdict"),
    [("", "unknown"), ({"Value": "", "Found": False}, "valid"), ({"Value": "", "Found": True}, "invalid")],
)
def test_in_porcupines_format(tmp_path: Path, output: Any, verdict: str) -> None:
    first = "a" if output == "" else {"Value": "a", "Found": True}
    steps = ("enqueue", "a", ""), ("dequeue", "", first), ("dequeue", "", output)
    lines = [
        {"ClientId": 0, "Input": {"Kind": f, "Value": value}, "Call": 10 * at, "Output": answer, "Return": 10 * at + 5}
        for at, (f, value, answer) in enumerate(steps, 1)
    ]
    (path := tmp_path / "history.json").write_text(json.dumps(lines))
    assert check_history(path, "fifo-queue").verdict == verdict
