"""TiDB's workload `monotonic`, and a bank whose reads are vectors, as files."""

from pathlib import Path
from random import Random
from typing import Any

import pytest

from fencepost import check_history
from fencepost.histories.errors import HistoryError

CYCLE, LOST = "nonmonotonic-cycle", "lost-increment"


def outcome(folder: Path, model: str, rounds: list[list[tuple[str, str, str]]], **options: Any) -> str:
    """Return the anomalies or the verdict. The calls of a round are concurrent, and each has its own process."""
    (path := folder / "history.edn").write_text(
        "".join(
            f"{{:process {10 * number + client} :type :{type_} :f :{call[0]} :value {call[side]}}}\n"
            for number, calls in enumerate(rounds)
            for side, type_ in ((1, "invoke"), (2, "ok"))
            for client, call in enumerate(calls)
        )
    )
    result = check_history(path, model, options=options)
    return " ".join(result.data["counts"]) or result.verdict


def read(result: str) -> tuple[str, str, str]:
    return "read", "nil", result


def inc(result: str) -> tuple[str, str, str]:
    return "inc", "0", result


@pytest.mark.parametrize(
    ("rounds", "expected"),
    [
        ([[read("{0 5, 1 8}"), read("{0 6, 1 7}")]], CYCLE),
        ([[read("{0 6, 1 8}"), read("{0 5, 1 7}")]], "valid"),
        ([[read("{0 1, 1 2}"), read("{1 1, 2 2}"), read("{2 1, 0 2}")]], CYCLE),
        ([[inc("{0 6}")], [read("{0 5}")]], CYCLE),
        ([[inc("{0 6}")], [("read", "{0 nil, 1 nil}", "{1 1}")]], CYCLE),
        ([[read("{0 6}")], [inc("{0 6}")]], CYCLE),
        ([[inc("{0 6} :txn-info {:start_ts 1 :commit_ts 2}"), read("{0 5} :txn-info {:start_ts 3}")]], CYCLE),
        ([[inc("{0 6} :txn-info {:start_ts 1 :commit_ts 4}"), read("{0 5} :txn-info {:start_ts 3}")]], "valid"),
        ([[inc("{0 6}"), inc("{0 6}")]], LOST),
        ([[read("{0 5}")], [inc("{}")], [inc("{}")], [read("{0 6}")]], LOST),
        ([[read("{0 5}")], [inc("{}")], [inc("{}"), read("{0 6}")]], "valid"),
        ([[read("{0 5}")], [read("{0 5}")]], "unknown"),
        ([[inc("{0 1}")], [inc("{0 2}")]], "unknown"),
    ],
)
def test_monotonic(tmp_path: Path, rounds: Any, expected: str) -> None:
    assert outcome(tmp_path, "monotonic", rounds) == expected


def test_a_stale_read_is_allowed_without_real_time(tmp_path: Path) -> None:
    assert outcome(tmp_path, "monotonic", [[inc("{0 6}")], [read("{0 5}")]], real_time=False) == "valid"


def test_correct_counters_pass(tmp_path: Path) -> None:
    random, counters, calls = Random(1), [-1, -1], []
    for _ in range(400):
        if (key := random.randrange(4)) < 2:
            counters[key] += 1
            calls.append(("inc", str(key), random.choice(["{}", f"{{{key} {counters[key]}}}"])))
        else:
            calls.append(("read", "{0 nil, 1 nil}", "{{0 {}, 1 {}}}".format(*counters)))
    rounds = [random.sample(calls[start : start + 4], 4) for start in range(0, 400, 4)]
    assert outcome(tmp_path, "monotonic", rounds) == "valid"


def test_a_read_must_be_a_map(tmp_path: Path) -> None:
    with pytest.raises(HistoryError, match="line 1: read should give a map of counters"):
        outcome(tmp_path, "monotonic", [[read("7")]])


@pytest.mark.parametrize(
    ("balances", "expected"),
    [
        ("[6 14] :txn-info {:start_ts 3}", "valid"),
        ("[[0 6] [1 14]]", "valid"),
        ("[6 15]", "wrong-total"),
        ("[6]", "wrong-total"),
        ("[20]", "nil-balance"),
        ("[6 14 0]", "unexpected-key"),
        ("[-1 21]", "negative-value"),
    ],
)
def test_a_bank_with_vectors(tmp_path: Path, balances: str, expected: str) -> None:
    assert outcome(tmp_path, "bank", [[read("[10 10]")], [read(balances)]]) == expected
