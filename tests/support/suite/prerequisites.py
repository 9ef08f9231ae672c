"""The servers and programs that tests need, beside Python packages. This module is also a pytest plugin.

A test has the marker `needs("redis")`, or calls `require("redis")`. If that is missing, the test is skipped, and pytest
ends with a list of what was missing. If FENCEPOST_REQUIRE names it, as in the workflows, the test fails instead.
"""

import os
import shutil
import subprocess
from collections import Counter
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from functools import cache
from typing import NoReturn

import pytest
from real_servers import real_sandbox

from fencepost.harness.java.jdk import find_jdk
from fencepost.harness.runtime.installed import installed_program
from fencepost.histories.errors import InputError

VARIABLE = "FENCEPOST_REQUIRE"
BROWSERS = ("chromium", "chromium-browser", "google-chrome", "google-chrome-stable")


def _any_of(*programs: str) -> str | None:
    is_found = any(installed_program(name, "/usr/sbin", "/usr/lib/postgresql/*/bin") for name in programs)
    return None if is_found else f"{programs[0]} was not found"


def compose_command() -> list[str] | None:
    """Return the command of Docker Compose, or None. Version 1 does not count, because it prints no JSON."""
    for words in (["docker-compose"], ["docker", "compose"]):
        usage = [*words, "config", "--help"]
        if shutil.which(words[0]) and b"--format" in subprocess.run(usage, capture_output=True).stdout:
            return words
    return None


def _why_no_jdk() -> str | None:
    try:
        find_jdk()
    except InputError as error:
        return str(error)
    return None


#: Each function returns why its prerequisite is missing, or None. `.ci/run` knows how to install them.
PREREQUISITES: dict[str, Callable[[], str | None]] = {
    "chromium": lambda: _any_of(*BROWSERS),
    "compose": lambda: None if compose_command() else "Docker Compose was not found",
    "go": lambda: _any_of("go"),
    "java": _why_no_jdk,
    "maven": lambda: _any_of("mvn"),
    "mongodb": lambda: _any_of("mongod"),
    "mysql": lambda: _any_of("mysqld", "mariadbd") or _any_of("mysql"),
    "namespaces": real_sandbox.why_not,
    "node": lambda: _any_of("npm"),
    "postgresql": lambda: _any_of("initdb") or _any_of("psql"),
    "redis": lambda: _any_of("redis-server") or _any_of("redis-cli"),
}
#: The jars of these are fetched for each release, so only an attempt shows that they are missing. See `providing`.
FETCHED = ("kafka", "zookeeper")
_OF_PROGRAM = {"go": "go", "javac": "java", "mvn": "maven", "npm": "node"}


class Missing(pytest.skip.Exception):
    """Skips a test because a prerequisite is missing."""

    def __init__(self, name: str, why: str) -> None:
        super().__init__(f"it needs {name}: {why}")
        self.prerequisite = (name, why)


def _required() -> list[str]:
    return os.environ.get(VARIABLE, "").split()


def report_missing(name: str, why: str) -> NoReturn:
    """Skip the test, or fail it if this prerequisite is required."""
    __tracebackhide__ = True
    assert name in (*PREREQUISITES, *FETCHED), name
    if name in _required():
        pytest.fail(f"{VARIABLE} names {name}, but it is missing: {why}", pytrace=False)
    raise Missing(name, why)


@cache
def _why_missing(name: str) -> str | None:
    return PREREQUISITES[name]()


def require(*names: str) -> None:
    """Go on only if all these prerequisites are there. The required ones come first, so that no skip hides them."""
    __tracebackhide__ = True
    for name in sorted(names, key=lambda name: name not in _required()):
        if why := _why_missing(name):
            report_missing(name, why)


def require_program(program: str) -> None:
    """Go on only if this build tool is there."""
    __tracebackhide__ = True
    require(_OF_PROGRAM[program])


@contextmanager
def providing(name: str) -> Iterator[None]:
    """Treat an InputError of the code that finds or fetches a prerequisite as the reason why it is missing."""
    try:
        yield
    except InputError as error:
        report_missing(name, str(error))


class MissingPrerequisites:
    """Under xdist, a worker notes in each report what was missing, and the main process lists it."""

    def __init__(self) -> None:
        self._skipped = Counter[tuple[str, ...]]()

    def pytest_configure(self, config: pytest.Config) -> None:
        config.addinivalue_line(
            "markers", "needs(NAME, ...): servers or programs of tests/support/suite/prerequisites.py"
        )
        known = sorted([*PREREQUISITES, *FETCHED])
        if unknown := [name for name in _required() if name not in known]:
            raise pytest.UsageError(f"{VARIABLE}: {unknown[0]} is unknown; use any of {' '.join(known)}")

    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        require(*(name for marker in item.iter_markers("needs") for name in marker.args))

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(
        self, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if call.excinfo is not None and isinstance(call.excinfo.value, Missing):
            report.missing = call.excinfo.value.prerequisite
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if hasattr(report, "missing"):
            self._skipped[tuple(report.missing)] += 1

    @pytest.hookimpl(wrapper=True, tryfirst=True)  # so that it prints after all other summaries
    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> Generator[None]:
        yield
        if self._skipped:
            terminalreporter.section("missing on this machine", yellow=True)
        for (name, why), tests in sorted(self._skipped.items()):
            terminalreporter.line(f"{name}: {why} ({tests} {'test' if tests == 1 else 'tests'} skipped)")
