"""The hooks that print once, after all tests have passed, what their valid runs have shown."""

from typing import Any

import pytest

from fencepost.harness.property.context import context

_FROM_WORKER = "fencepost_summary"


def pytest_sessionstart() -> None:
    """Forget the runs of an earlier session of this process."""
    context.summary = None


def pytest_sessionfinish(session: pytest.Session) -> None:
    """In a worker of pytest-xdist, hand the worker's part of the summary to the main process."""
    if context.summary is not None and hasattr(session.config, "workeroutput"):
        session.config.workeroutput[_FROM_WORKER] = context.summary.to_json()


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    """Add the part of the summary that a worker of pytest-xdist has made."""
    if (part := getattr(node, "workeroutput", {}).get(_FROM_WORKER)) is not None:
        from fencepost.harness.property.session import SessionSummary

        context.summary = context.summary or SessionSummary()
        context.summary.add_json(part)


def pytest_terminal_summary(terminalreporter: "pytest.TerminalReporter", exitstatus: int) -> None:
    """Print what the session's valid runs have shown, if it has any."""
    if exitstatus == pytest.ExitCode.OK and context.summary is not None and context.summary.valid:
        terminalreporter.section("fencepost")
        terminalreporter.write(context.summary.words(context.width))
