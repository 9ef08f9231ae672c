"""Names each rule of a test file or a `conftest.py` that no run has checked. Defining a rule does not switch it on."""

import os
import re
import sys
from fnmatch import fnmatch
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from fencepost.harness.property.context import context
from fencepost.harness.property.plugin.rule_users import EVERY_TEST, names_with_rule, users_in

_FROM_WORKER = "fencepost_rules"


class _Unused(NamedTuple):
    """A rule that one process has not checked.

    tests: the ids of all tests that could use it, or None if pytest has not collected one of them.
    """

    file: str
    line: int
    name: str
    tests: list[str] | None


class UnusedRules:
    """The hooks. The session fails for such a rule, unless a test that did not run could have used it."""

    def __init__(self) -> None:
        self._collected: dict[Path, list[str]] = {}
        self._ran = set[str]()
        self._has_tests = False
        self._of_workers: list[_Unused] = []
        self._checked = set[tuple[str, int, str]]()
        #: Each line of the summary, and whether it fails the session.
        self._lines: dict[str, bool] = {}

    def pytest_collectstart(self, collector: pytest.Collector) -> None:
        if isinstance(collector, pytest.Module):
            self._collected.setdefault(collector.path.resolve(), [])

    def pytest_itemcollected(self, item: pytest.Item) -> None:
        self._collected.setdefault(item.path.resolve(), []).append(item.nodeid)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._has_tests |= report.when == "call" or report.skipped
        if report.when == "call" and (report.passed or hasattr(report, "wasxfail")):
            self._ran.add(report.nodeid)

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        """Add what a worker of pytest-xdist has found."""
        unused, checked = getattr(node, "workeroutput", {}).get(_FROM_WORKER, ((), ()))
        self._of_workers += (_Unused(*rule) for rule in unused)
        self._checked.update(map(tuple, checked))

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        config = session.config
        unused = []
        # A session that has not imported the module has no rules, and must not pay for the import.
        if module := sys.modules.get("fencepost.histories.user_rule"):
            self._checked |= module.RULE_LOG.checked
            unused = self._unused(module.RULE_LOG.defined, config)
        if hasattr(config, "workeroutput"):
            config.workeroutput[_FROM_WORKER] = list(map(tuple, unused)), sorted(self._checked)
            return
        if self._has_tests:
            for file, line, name, tests in (*unused, *self._of_workers):
                if (file, line, name) not in self._checked:
                    fails = tests is not None and self._ran.issuperset(tests)
                    advice = (
                        f"; add @pytest.mark.fencepost(user_rules=[{name}]) to a test" if fails else " in this session"
                    )
                    place = os.path.relpath(file, config.invocation_params.dir)
                    self._lines[f"{place}: no test has checked the rule {name}{advice}"] = fails
        if any(self._lines.values()) and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus, context.summary = pytest.ExitCode.TESTS_FAILED, None

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if self._lines:
            terminalreporter.section("fencepost: unused rules")
        for line, fails in self._lines.items():
            terminalreporter.line(f"FAILED {line}" if fails else line, red=fails, yellow=not fails)

    def _unused(self, defined: set[tuple[str, int, str]], config: pytest.Config) -> list[_Unused]:
        found = []
        for file, line, name in sorted(defined - self._checked):
            path = Path(file)
            if path.name == "conftest.py" or path in self._collected:
                files = _test_files(path.parent, config) if path.name == "conftest.py" else [path]
                found.append(_Unused(file, line, name, self._users(files, names_with_rule(path, line), config)))
        return found

    def _users(self, files: list[Path], names: set[str], config: pytest.Config) -> list[str] | None:
        """Return the ids of the tests in these files that use one of the names, or None if some may be missing."""
        named = (argument.partition("::") for argument in config.args)
        in_part = {(config.invocation_params.dir / file).resolve() for file, _, test in named if test}
        tests = []
        for file in files:
            users, collected = users_in(file, names) | (names & {EVERY_TEST}), self._collected.get(file)
            if users and (not collected or file in in_part or config.getoption("lf", False)):
                return None
            tests += [test for test in collected or () if not users.isdisjoint((EVERY_TEST, _top_level_name(test)))]
        return tests


def _top_level_name(test: str) -> str:
    """Return the function or class in the id of a test: `TestKill` for `test_a.py::TestKill::test_leader[1]`."""
    return re.split(r"::|\[|@", test.partition("::")[2])[0]


def _test_files(top: Path, config: pytest.Config) -> list[Path]:
    """Return the files below a folder in which pytest looks for tests."""
    files = []
    for folder, folders, names in os.walk(top):
        folders[:] = [name for name in folders if not _matches(name, config.getini("norecursedirs"))]
        if "pyvenv.cfg" in names:
            folders.clear()
        files += [Path(folder, name).resolve() for name in names if _matches(name, config.getini("python_files"))]
    return files


def _matches(name: str, patterns: list[str]) -> bool:
    return any(fnmatch(name, pattern) for pattern in patterns)
