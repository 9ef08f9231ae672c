"""What all tests have in common.

Hypothesis draws the same on any machine and any day, and no machine is too slow for it (`make soak` draws anew).
Text is as wide as it comes, though pytest-xdist gives its workers a width.

Tests with the marker `conformance` need a JVM. They are deselected unless `-m` names the marker, or
FENCEPOST_CONFORMANCE is set. Two short runs, one of Kafka and one of ZooKeeper, do not have it.
"""

import os
import signal

import pytest
from hypothesis import HealthCheck, settings

settings.register_profile(
    "repeatable", derandomize=True, database=None, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("repeatable")

os.environ.pop("COLUMNS", None)

_MARKER = "conformance"


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", f"{_MARKER}: needs a JVM; `make conformance` runs it, `make test` does not")
    # A shell script starts background jobs with SIGINT ignored, and child processes inherit that. They do not inherit
    # a handler, so with this one every program that a test starts gets the default.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if "FENCEPOST_CONFORMANCE" in os.environ or _MARKER in config.option.markexpr:
        return
    config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker(_MARKER)])
    items[:] = [item for item in items if not item.get_closest_marker(_MARKER)]
