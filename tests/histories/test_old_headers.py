"""An old header is upgraded when its history is read, and the file does not count as edited."""

from pathlib import Path

from fencepost.checkers.core.gaps import GapKind
from fencepost.histories.header import Header
from fencepost.histories.history import read_history, write_history


def read_back(header: Header, folder: Path) -> Header:
    with (folder / "history.jsonl").open("w") as file:
        write_history(file, header, [])
    history = read_history(folder / "history.jsonl")
    assert not history.is_edited
    return history.header


def test_only_a_run_without_claims_demands_no_final_read(tmp_path: Path) -> None:
    old = read_back(Header(mode="kraft"), tmp_path)
    assert (old.final_reads, old.final_offsets) == ([], {})
    assert read_back(Header(mode="kraft", claims=[]), tmp_path).final_reads is None


def test_a_change_that_was_never_compared_with_kafka_gets_one_gap(tmp_path: Path) -> None:
    old = Header(mode="kraft", calls_of_changes={"Lazy.counts": 3})
    ((kind, _),) = read_back(read_back(old, tmp_path), tmp_path).plugin_gaps
    assert GapKind(kind) is GapKind.NOT_CHECKED
    assert not read_back(old.updated(Header(different_answers={})), tmp_path).plugin_gaps
