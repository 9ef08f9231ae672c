"""The reader in C gives the events, operations, notes and errors of the reader in Python."""

import os
from pathlib import Path
from unittest import mock

import pytest
from foreign import event_files
from suite.compiler import installed_with_compiler, run_with_sanitizers

from benchmarks.ported_histories import PortedHistory
from fencepost import check_history
from fencepost.checkers.linearizability.models import reading
from fencepost.histories import compiled
from fencepost.histories.errors import HistoryError
from fencepost.histories.formats import edn, intervals

needs_reader = pytest.mark.skipif(compiled.extension() is None, reason="the reader was not built")
MORE = int(os.environ.get("FENCEPOST_SOAK_EXAMPLES", "0"))
WRITES_AND_READS = "".join(
    f"{{:process 0, :type :{type_}, :f :{f}, :value {'nil' if (f, type_) == ('read', 'invoke') else value}}}\n"
    for value in range(500)
    for f in ("write", "read")
    for type_ in ("invoke", "ok")
)


@installed_with_compiler
def test_the_reader_was_built(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("FENCEPOST_PURE", raising=False)
    assert compiled.extension() is not None


@needs_reader
def test_a_damaged_file_is_read_or_refused_alike(tmp_path: Path) -> None:
    assert {event_files.compare_lines(tmp_path, seed) for seed in range(200 + MORE)} == {"read", "refused"}


@needs_reader
def test_a_check_says_the_same(tmp_path: Path) -> None:
    verdicts = {event_files.compare_checks(tmp_path, seed) for seed in range(120 + MORE)}
    assert verdicts == {"valid", "invalid", "unknown", "refused"}


@needs_reader
def test_python_gets_only_the_unusual_lines_and_a_few_calls(tmp_path: Path) -> None:
    (path := tmp_path / "h.edn").write_text(f"{WRITES_AND_READS}; half\n{WRITES_AND_READS}")
    with (
        mock.patch.object(edn._Reader, "feed", autospec=True, side_effect=edn._Reader.feed) as feed,
        mock.patch.object(reading, "interpret_calls", wraps=reading.interpret_calls) as interpret,
    ):
        assert check_history(path, "register").evidence.checked == {"answers": 1_000}
    assert [call.args[1] for call in feed.call_args_list[1:]] == ["; half\n"]
    assert len(interpret.call_args.args[0]) < 10


@needs_reader
def test_porcupines_format_is_checked_alike(tmp_path: Path) -> None:
    verdicts = {event_files.compare_intervals(tmp_path, seed) for seed in range(60 + MORE)}
    assert verdicts >= {"valid", "invalid", "refused"}


@needs_reader
def test_python_gets_only_one_interval_of_each_shape(tmp_path: Path) -> None:
    path = PortedHistory("register", 2_000).write(tmp_path / "h.jsonl")
    with (
        mock.patch.object(intervals._Reader, "_line", autospec=True, side_effect=intervals._Reader._line) as line,
        mock.patch.object(reading, "interpret_calls", wraps=reading.interpret_calls) as interpret,
    ):
        assert check_history(path, "register", initial=0)
    assert line.call_count < 20
    assert len(interpret.call_args.args[0]) < 20


def test_bytes_that_are_no_text_are_refused_with_their_line(tmp_path: Path) -> None:
    (path := tmp_path / "h.edn").write_bytes(WRITES_AND_READS.encode() + b'{:type :info, :error "\xff"}\n')
    with pytest.raises(HistoryError, match="line 2001: not UTF-8"):
        check_history(path, "register")


@pytest.mark.soak
def test_under_the_sanitizers(tmp_path: Path) -> None:
    run_with_sanitizers("histories/native", tmp_path / "_reader.so", event_files.__file__, 3_000)
