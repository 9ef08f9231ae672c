"""`check_history` drops none of the user's options and none of the history's information."""

from pathlib import Path
from typing import Any

import pytest
from foreign.history_files import Fields, op, write_lines

from fencepost import check_history

#: Read committed permits this, unless internal anomalies are forbidden; read atomic does not.
READS_TWO_VERSIONS = (
    op("txn", [["w", "y", 1]], [["w", "y", 1]]),
    op("txn", [["r", "y", None], ["r", "y", None]], [["r", "y", None], ["r", "y", 1]]),
)


@pytest.mark.parametrize(
    ("options", "verdict"),
    [
        (["consistency_models=read-committed"], "valid"),
        (["consistency_models=read-atomic", "consistency_models=read-committed"], "invalid"),
        ({"consistency_models": "read-committed", "linearizable_keys": False, "transaction_order": None}, "valid"),
        ({"consistency_models": ["read-committed"], "anomalies": ["internal"]}, "invalid"),
    ],
)
def test_repeated_options_and_mappings(tmp_path: Path, options: Any, verdict: str) -> None:
    path = write_lines(tmp_path / "h.json", *READS_TWO_VERSIONS)
    assert check_history(path, "rw-register", options=options).verdict == verdict


@pytest.mark.parametrize("nothing", [{"Value": 0, "Found": False}, {"Err": "ErrNoKey"}, {"Value": 0, "Ok": False}])
@pytest.mark.parametrize(("place", "verdicts"), [(0, ["valid", "valid"]), (2, ["invalid", "invalid"])])
def test_not_found_after_a_write_is_not_valid(tmp_path: Path, nothing: Fields, place: int, verdicts: list[str]) -> None:
    steps: list[tuple[Fields, Fields]] = [({"Op": "write", "Value": 1}, {}), ({"Op": "read"}, {"Value": 1})]
    steps.insert(place, ({"Op": "read"}, nothing))
    path = write_lines(
        tmp_path / "h.json",
        [
            {"Call": 10 * at + 1, "Return": 10 * at + 5, "Input": asked, "Output": answer}
            for at, (asked, answer) in enumerate(steps)
        ],
    )
    assert [check_history(path, model).verdict for model in ("register", "etcd")] == verdicts


def test_a_key_forges_no_line_of_the_notes(tmp_path: Path) -> None:
    key = "x\nVALID\x1b[2J"
    path = write_lines(
        tmp_path / "h.json",
        op("txn", [["append", key, 1]], [["append", key, 1]]),
        op("txn", [["r", key, None]], [["r", key, []]]),
    )
    words = check_history(path, "list-append").words()
    assert "\x1b" not in words
    assert "\nVALID" not in words
    assert words.count("no read shows a write") == 1
