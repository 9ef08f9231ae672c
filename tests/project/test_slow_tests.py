"""`make test` and `make test-slow` share the tests between them, by their measured cost."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from suite.slow_tests import QUICK_LIST, SLOW_LIST, extend_slow_list, has_only_slow_tests, listed_as_slow, slow_among


@pytest.fixture
def root(tmp_path: Path) -> Path:
    (tmp_path / "tests").mkdir()
    (tmp_path / "a.py").write_text("test_listed test_cheap test_long test_many test_main")
    (tmp_path / SLOW_LIST).write_text("a.py\n  test_listed\n  test_renamed\ngone.py\n  test_listed\n")
    (tmp_path / QUICK_LIST).write_text("# A comment\n\na.py::test_main\na.py::test_listed[main]\n")
    return tmp_path


def test_a_measurement_lists_slow_functions_and_drops_those_that_are_gone(root: Path) -> None:
    costs_s = {"a.py::test_cheap[1]": 0.15, "a.py::test_cheap[2]": 0.01, "a.py::test_long": 1, "a.py::test_main": 9}
    extend_slow_list(root, costs_s | {f"a.py::test_many[{case}]": 0.1 for case in range(100)})
    assert listed_as_slow(root) == {"a.py::test_listed", "a.py::test_long", "a.py::test_many"}


@pytest.mark.parametrize(
    ("name", "marker", "is_slow"),
    [
        ("test_new", "", False),
        ("test_new", "needs", True),
        ("test_listed[other]", "", True),
        ("test_listed[main]", "", False),
    ],
)
def test_a_test_is_slow_if_it_is_listed_or_needs_a_server(root: Path, name: str, marker: str, is_slow: bool) -> None:
    item = SimpleNamespace(nodeid=f"a.py::{name}", get_closest_marker=marker.__eq__)
    assert bool(slow_among([item], root)) == is_slow


@pytest.mark.parametrize(
    ("file", "is_slow"),
    [
        ("tests/model/test_core.py", False),
        ("tests/harness/test_other.py", True),
        ("tests/harness/test_main.py", False),
        ("tests/harness/main/test_any.py", False),
    ],
)
def test_make_test_leaves_out_only_files_whose_tests_are_slow(root: Path, file: str, is_slow: bool) -> None:
    (root / QUICK_LIST).write_text("tests/harness/test_main.py::test_it\ntests/harness/main\n")
    item = SimpleNamespace(nodeid=f"{file}::test_it", get_closest_marker="".__eq__)
    assert (has_only_slow_tests(root / file, root), bool(slow_among([item], root))) == (is_slow, is_slow)
