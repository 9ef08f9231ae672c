"""The limits of reading: lines, nesting, time and memory."""

import gzip
import os
from itertools import count
from pathlib import Path

import pytest

from fencepost import check_history
from fencepost.checkers.core.budget import Exhausted
from fencepost.histories.errors import HistoryError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.formats import read_operations, source
from fencepost.histories.formats.source import MAX_DEPTH

JSON = '{"process": 0, "type": "invoke", "f": "write", "value": 1}\n'
EDN = "{:process 0, :type :invoke, :f :write, :value 1}\n"
LOG = "0\t:invoke\t:write\t1\n"


def ending_at(look: int) -> ReadContext:
    """Return a context whose limit is reached at this check."""
    looks = count(1)

    def pace() -> None:
        if next(looks) >= look:
            raise Exhausted("the limit of looks")

    return ReadContext(pace=pace)


@pytest.mark.parametrize(
    "text",
    [
        JSON + "\n" * 20_000,
        EDN + "; nothing\n" * 20_000,
        LOG + "INFO waiting\n" * 20_000,
        "[" + JSON + "\n" * 20_000,
        JSON[:-3] + '"' + "a" * 12_000_000,
        "{:type :invoke, :value [" + "1 " * 200_000 + "]}",
        "\n" * 20_000,
    ],
    ids=["blank", "comments", "log", "array", "long line", "many tokens", "blank first"],
)
def test_the_limits_hold_between_two_operations(tmp_path: Path, text: str) -> None:
    path = tmp_path / "h.gz"
    path.write_bytes(gzip.compress(text.encode(), 1))
    with pytest.raises(Exhausted):
        list(read_operations(path, reading=ending_at(10)))


@pytest.mark.parametrize("has_writer", [True, False])
def test_the_limits_hold_while_a_pipe_is_silent(tmp_path: Path, has_writer: bool) -> None:
    path = tmp_path / "pipe"
    os.mkfifo(path)
    writers = [os.open(path, os.O_RDWR)] if has_writer else []
    try:
        for writer in writers:
            os.write(writer, JSON.encode())
        with pytest.raises(Exhausted):
            list(read_operations(path, reading=ending_at(4)))
    finally:
        for writer in writers:
            os.close(writer)


def test_the_memory_limit_holds_while_reading(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "h"
    path.write_text(JSON + "\n" * 5_000)
    monkeypatch.setattr("fencepost.harness.runtime.budget.resident_bytes", count(0, 5_000).__next__)
    result = check_history(path, "register", memory_bytes=1_000)
    assert (result.verdict, result.evidence.gaps) == (
        "unknown",
        ["undecided within the memory limit of 1,000 bytes: the history is not yet read"],
    )


def test_a_line_beyond_the_limit_is_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "h"
    path.write_text(JSON.replace("1}", '"' + "é" * 1_500_000 + '"}') + JSON, encoding="utf-8")
    assert [len(str(line.value)) for line in read_operations(path)] == [1_500_000, 1]
    monkeypatch.setattr(source, "MAX_LINE_BYTES", 2 * 1024**2)
    with pytest.raises(HistoryError, match="line 1: this line is longer than the limit of 2 MiB"):
        list(read_operations(path))


@pytest.mark.parametrize(
    "form",
    [
        '{{"type": "ok", "f": "read", "value": {}}}\n',
        '[{{"type": "ok", "f": "read", "value": {}}}]',
        '{{"call": 1, "return": 2, "input": {{"op": "read"}}, "output": {}}}\n',
        "{{:type :ok, :f :read, :value {}}}\n",
    ],
)
def test_nesting_is_checked_up_to_the_limit_and_refused_beyond(tmp_path: Path, form: str) -> None:
    path = tmp_path / "h"
    path.write_text(form.format("[" * (MAX_DEPTH - 1) + "]" * (MAX_DEPTH - 1)))
    assert check_history(path, "register", explain=True).verdict == "invalid"
    for depth in (MAX_DEPTH, 800, 50_000):
        path.write_text(form.format("[" * depth + "]" * depth))
        with pytest.raises(HistoryError, match=f"line 1: nested too deep: there can be {MAX_DEPTH} levels at most"):
            check_history(path, "register")
