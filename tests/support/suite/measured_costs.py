"""A pytest plugin that measures what tests cost, with their set-up.

`--folder-times` prints the sum of each folder, and `--extend-slow-list` adds the slow tests to `tests/slow.txt`.
"""

import os
from collections import Counter
from collections.abc import Generator
from pathlib import PurePosixPath

import pytest

from suite.slow_tests import extend_slow_list


def _cpu_s() -> float:
    """Return the CPU time of this process and of the children that it has waited for. A fork server's are missing."""
    return sum(os.times()[:4])


def folder_of(test: str) -> str:
    """Return the folder below `tests` that has a test, or the one below `tests/harness`, which has most."""
    parts = PurePosixPath(test.partition("::")[0]).parent.parts
    return "/".join(parts[: 3 if "harness" in parts else 2])


class MeasuredCosts:
    """Under xdist, a worker notes the CPU time in each report, and the main process adds it up."""

    def __init__(self) -> None:
        self._noted_s = 0.0
        self._tests, self._elapsed_s, self._used_s = Counter[str](), Counter[str](), Counter[str]()
        self._by_test_s = Counter[str]()

    def pytest_runtest_logstart(self) -> None:
        self._noted_s = _cpu_s()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        before_s, self._noted_s = self._noted_s, _cpu_s()
        report.cpu_s = self._noted_s - before_s
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        cpu_s = getattr(report, "cpu_s", 0)  # a crashed worker's report has none
        self._by_test_s[report.nodeid] += max(cpu_s, report.duration)
        for row in (folder_of(report.nodeid), "all"):
            self._tests[row] += report.when == "setup"
            self._elapsed_s[row] += report.duration
            self._used_s[row] += cpu_s

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if hasattr(terminalreporter.config, "workerinput"):
            return
        if terminalreporter.config.option.extend_slow_list:
            extend_slow_list(terminalreporter.config.rootpath, self._by_test_s)
        terminalreporter.line(f"{'folder':<30}{'tests':>7}{'seconds':>9}{'CPU':>7}")
        for row, used_s in self._used_s.most_common():
            terminalreporter.line(f"{row:<30}{self._tests[row]:>7}{self._elapsed_s[row]:>9.0f}{used_s:>7.0f}")
