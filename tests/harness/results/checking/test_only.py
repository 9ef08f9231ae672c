"""`--only` drops the lines of other functions before they are paired."""

from pathlib import Path

import pytest

from fencepost import check_history
from fencepost.histories.errors import HistoryError

NOTE = "{:type :info, :process 1, :f :start-capture}"
WRITE = ["{:type :invoke, :process 0, :f :write, :value 4}", "{:type :ok, :process 0, :f :write, :value 4}"]
READ = "{:type :invoke, :process 1, :f :read, :value nil}"


def history(folder: Path, *lines: str) -> Path:
    (path := folder / "history.edn").write_text("\n".join(lines) + "\n")
    return path


@pytest.mark.parametrize(("value", "verdict"), [(4, "valid"), (5, "invalid")])
def test_the_notes_of_a_client_need_no_invocation(tmp_path: Path, value: int, verdict: str) -> None:
    path = history(tmp_path, NOTE, NOTE, *WRITE, READ, NOTE, f"{{:type :ok, :process 1, :f :read, :value {value}}}")
    assert check_history(path, "register", only=["read", "write"]).verdict == verdict
    with pytest.raises(HistoryError, match="add --function start-capture=ignore"):
        check_history(path, "register")


def test_a_misnamed_completion_does_not_hide_its_result(tmp_path: Path) -> None:
    path = history(tmp_path, *WRITE, READ, "{:type :ok, :process 1, :f :reed, :value 5}")
    with pytest.raises(HistoryError, match="line 4: ok of reed"):
        check_history(path, "register", only=["read", "write"])
