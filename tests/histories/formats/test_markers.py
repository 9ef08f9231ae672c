"""Lines that are not operations are skipped and counted. A misspelt operation is not skipped."""

from pathlib import Path

import pytest
from foreign.history_files import go, op, write_lines

from fencepost import check_history
from fencepost.histories.errors import HistoryError

SKIPPED = "lines without an operation"
LAYOUTS = {
    "events": lambda read: [*op("write", 1, 1), *op("read", None, read)],
    "completions": lambda read: [op("write", 1, 1)[1], op("read", None, read)[1]],
    "intervals": lambda read: go(({"Op": "write", "Value": 1}, {}), ({"Op": "read"}, read)),
}


@pytest.mark.parametrize("layout", LAYOUTS.values(), ids=LAYOUTS)
@pytest.mark.parametrize(
    "marker",
    [
        {"type": "meta", "suite": "nightly"},
        {"type": "info", "message": "healed"},
        {"seed": 7, "nodes": 3},
        {"type": "start", "time": 0},
        {"header": {"suite": "nightly"}},
        {"type": "nemesis", "f": "kill", "value": "n1"},
    ],
)
def test_a_marker_is_skipped_and_counted(tmp_path: Path, layout, marker):
    for read, verdict in ((1, "valid"), (2, "invalid")):
        first, *rest = layout(read)
        result = check_history(write_lines(tmp_path / "h", [marker, first, marker, *rest, marker]), "register")
        assert (result.verdict, result.evidence.left_out[SKIPPED]) == (verdict, 3)


def test_comments_and_faults_without_a_process_are_skipped(tmp_path: Path):
    path = write_lines(tmp_path / "h", [{"type": "info", "f": "start-partition"}], LAYOUTS["events"](1))
    path.write_text(f"# run 7\n{path.read_text()}// done\n")
    result = check_history(path, "register")
    assert (result.verdict, result.evidence.left_out[SKIPPED]) == ("valid", 3)


def test_an_info_completes_an_invocation_that_has_no_process_either(tmp_path: Path):
    lines = [{"type": "invoke", "f": "save", "value": 1}, {"type": "info", "f": "save"}, *op("read", None, 1)]
    result = check_history(write_lines(tmp_path / "h", lines), "register", functions={"save": "write"})
    assert (result.verdict, result.evidence.left_out) == ("valid", {})


@pytest.mark.parametrize(
    "line",
    [
        {"type": "okay", "process": 0},
        {"type": "timeout"},
        {"type": "finished", "id": 3},
        {"kind": "ok", "who": 0},
        {"type": "log", "process": 0, "f": "read", "value": 2},
        {"value": 2},
        {"type": "info", "f": "write", "value": 2},
    ],
)
def test_a_line_that_may_be_an_operation_is_refused(tmp_path: Path, line):
    with pytest.raises(HistoryError, match="line 4: "):
        check_history(write_lines(tmp_path / "h", LAYOUTS["events"](1)[:3], [line]), "register")


def test_an_option_skips_other_types(tmp_path: Path):
    path = write_lines(tmp_path / "h", LAYOUTS["events"](1), [{"type": "gauge", "value": 3}])
    with pytest.raises(HistoryError, match="--function gauge=NAME"):
        check_history(path, "register")
    assert check_history(path, "register", functions={"gauge": "ignore"}).verdict == "valid"


def test_a_file_with_nothing_but_markers_is_refused(tmp_path: Path):
    with pytest.raises(HistoryError, match="line 1: an operation without a type"):
        check_history(write_lines(tmp_path / "h", [{"name": "x"}]), "register")
