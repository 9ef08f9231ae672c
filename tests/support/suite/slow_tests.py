"""Decides which tests `make test` leaves to `make test-slow`.

A test is slow if it has the marker `slow` or `needs`, if it is in `SLOW_FOLDERS`, or if `tests/slow.txt` lists it.
The last two do not apply to the tests of `tests/quick.txt`, so `make test` has each main path.
What `make test` has skipped, `make test-slow` tries again.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from pathlib import Path

import pytest

SLOW_LIST, QUICK_LIST = Path("tests/slow.txt"), Path("tests/quick.txt")
#: The tests around the core. Merely importing them takes half a minute in a fresh checkout.
SLOW_FOLDERS = ("tests/conformance/", "tests/end_to_end/", "tests/harness/", "tests/project/")
#: A test function is slow if its average case takes longer than the first, or all its cases than the second.
CASE_LIMIT_S, FUNCTION_LIMIT_S = 0.1, 1.0
_HEADING = "# The tests that were measured as too slow for `make test`. `make slow-list` adds to them.\n"


def function_of(test: str) -> str:
    """Return a test's id without its parameters."""
    return test.partition("[")[0]


def _lines(path: Path) -> list[str]:
    return [line for line in path.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#")]


def quick_tests(root: Path) -> tuple[str, ...]:
    """Return the ids, files and folders of `make quick`."""
    return tuple(_lines(root / QUICK_LIST))


def listed_as_slow(root: Path) -> set[str]:
    """Return the ids of the listed functions. The list has each file, and its functions indented below it."""
    functions, file = set(), ""
    for line in _lines(root / SLOW_LIST):
        if line.startswith(" "):
            functions.add(f"{file}::{line.strip()}")
        else:
            file = line
    return functions


def slow_among(items: Iterable[pytest.Item], root: Path) -> list[pytest.Item]:
    """Return the tests that are slow without having that marker."""
    listed, quick = listed_as_slow(root), quick_tests(root)
    return [
        item
        for item in items
        if item.get_closest_marker("needs")
        or (
            (item.nodeid.startswith(SLOW_FOLDERS) or function_of(item.nodeid) in listed)
            and not item.nodeid.startswith(quick)
        )
    ]


def has_only_slow_tests(path: Path, root: Path) -> bool:
    """Return whether `make test` can leave out this file without importing it."""
    if not path.is_relative_to(root) or not path.match("test_*.py"):
        return False
    file = path.relative_to(root).as_posix()
    return file.startswith(SLOW_FOLDERS) and not any(
        file.startswith(test.partition("::")[0]) for test in quick_tests(root)
    )


class SkippedTests:
    """A pytest plugin that lists the skipped tests and modules in a file."""

    def __init__(self, file: Path) -> None:
        self._file, self._ids = file, set[str]()

    def pytest_runtest_logreport(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        if report.skipped and not hasattr(report, "wasxfail"):
            self._ids.add(report.nodeid)

    pytest_collectreport = pytest_runtest_logreport

    def pytest_sessionfinish(self) -> None:
        self._file.write_text("".join(f"{one}\n" for one in sorted(self._ids)), encoding="utf-8")


def skipped_among(items: Iterable[pytest.Item], file: Path | None) -> list[pytest.Item]:
    """Return the tests that `SkippedTests` has listed in this file, if there is one."""
    ids = set(_lines(file)) if file and file.exists() else set()
    return [item for item in items if item.nodeid in ids or item.nodeid.partition("::")[0] in ids]


def extend_slow_list(root: Path, costs_s: Mapping[str, float]) -> None:
    """List the functions whose measured cases are too slow, and drop those that no longer exist."""
    quick, cases_s = quick_tests(root), dict[str, list[float]]()
    for test, cost_s in costs_s.items():
        if not test.startswith(quick):
            cases_s.setdefault(function_of(test), []).append(cost_s)
    slow = listed_as_slow(root) | {function for function, costs in cases_s.items() if _is_slow(costs)}
    text = _HEADING
    for file, functions in groupby(sorted(one.split("::", 1) for one in slow), key=lambda parts: parts[0]):
        source = (root / file).read_text(encoding="utf-8") if (root / file).exists() else ""
        names = "".join(f"  {name}\n" for _, name in functions if name.partition("::")[0] in source)
        text += f"{file}\n{names}" if names and not file.startswith(SLOW_FOLDERS) else ""
    (root / SLOW_LIST).write_text(text, encoding="utf-8")


def _is_slow(cases_s: Sequence[float]) -> bool:
    return sum(cases_s) > min(CASE_LIMIT_S * len(cases_s), FUNCTION_LIMIT_S)
