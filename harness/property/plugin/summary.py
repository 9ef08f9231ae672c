"""The hooks that show the progress of a long property test, and what the valid runs of a passing session have shown."""

import os
import sys
from collections.abc import Generator
from contextlib import nullcontext
from typing import Any

import pytest

from fencepost.harness.property.context import context

_FROM_WORKER = "fencepost_summary"


def pytest_sessionstart() -> None:
    """Forget the runs of an earlier session of this process."""
    context.summary = None


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    """On a terminal, show how many examples the test has run."""
    reporter = item.config.pluginmanager.get_plugin("terminalreporter")
    capture = item.config.pluginmanager.get_plugin("capturemanager")
    if reporter is None or not reporter.isatty or os.environ.get("TERM") == "dumb":
        return (yield)
    from fencepost.harness.property.progress import ExampleProgress

    writer = item.config.get_terminal_writer()

    def write(text: str) -> None:
        # pytest's writer would count the text as a part of its own line, and misplace the percentage.
        with nullcontext() if capture is None else capture.global_and_fixture_disabled():
            if sys.__stdout__ is not None and sys.__stdout__.isatty():
                print(text, end="", file=sys.__stdout__, flush=True)

    context.progress = progress = ExampleProgress(write, writer.fullwidth)
    try:
        return (yield)
    finally:
        context.progress = None
        progress.erase()


def pytest_sessionfinish(session: pytest.Session) -> None:
    """A worker of pytest-xdist hands its part of the summary to the main process."""
    if context.summary is not None and hasattr(session.config, "workeroutput"):
        session.config.workeroutput[_FROM_WORKER] = context.summary.to_json()


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    """Add the part of the summary that a worker of pytest-xdist has made."""
    if (part := getattr(node, "workeroutput", {}).get(_FROM_WORKER)) is not None:
        from fencepost.harness.property.session import SessionSummary

        context.summary = context.summary or SessionSummary()
        context.summary.add_json(part)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, exitstatus: int) -> None:
    """Print the summary, if all tests have passed and at least one run was valid."""
    if exitstatus == pytest.ExitCode.OK and context.summary is not None and context.summary.valid:
        terminalreporter.section("fencepost")
        terminalreporter.write(context.summary.words(context.width, terminalreporter.verbosity > 0))
