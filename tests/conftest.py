"""What all tests have in common.

Hypothesis draws the same on any machine and any day, and no machine is too slow for it (`make soak` draws anew).
Text is as wide as it comes, though pytest-xdist gives its workers a width.

Plain pytest leaves out the tests with a marker of `_LEFT_OUT`. They run if `-m` names the marker; those that need a JVM
also if FENCEPOST_CONFORMANCE is set, and the `exhaustive` ones among them only then. Two short runs, one of Kafka and
one of ZooKeeper, have no marker. Of the seeds of a test with `sample(N)`, all but N get the marker `soak`.
Of the remaining tests, `make test-slow` runs those that get the marker `slow`, and `make test` the others.
"""

import gc
import multiprocessing
import os
import signal
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, settings
from suite import no_local_constants  # noqa: F401
from suite.examples_budget import IS_SOAK
from suite.measured_costs import MeasuredCosts
from suite.prerequisites import MissingPrerequisites
from suite.sampled_seeds import surplus_seeds
from suite.slow_tests import SkippedTests, has_only_slow_tests, skipped_among, slow_among

from fencepost.harness.runtime.pool import Pool

settings.register_profile(
    "repeatable", derandomize=True, database=None, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("repeatable")

os.environ.pop("COLUMNS", None)
# A process that makes an AOT cache would outlive its test.
os.environ.setdefault("FENCEPOST_AOT_CACHE", "off")
# With the default, a tenth of the time goes into walking through thousands of collected tests and their modules.
gc.set_threshold(50_000, 20, 200)

_LEFT_OUT = {
    "conformance": "needs a JVM; `make conformance` runs it",
    "exhaustive": "is left out of `make conformance`; `make conformance-all` runs it",
    "soak": "takes several seconds; `make soak` runs it",
}
#: The tests of these folders spawn their workers, as the commands do.
_SPAWNING = ("applications", "cli", "client", "project", "runtime", "virtual")


@pytest.fixture(autouse=True, scope="session")
def _own_state_folder(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Keep the command lines of stored runs out of the developer's own state folder."""
    os.environ["XDG_STATE_HOME"] = str(tmp_path_factory.mktemp("state"))


@pytest.fixture(autouse=True)
def _explain_on_request(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """A failing run is replayed and varied only in the tests that look at that: those with the marker `explains`."""
    if request.node.get_closest_marker("explains") is None:
        monkeypatch.setattr("fencepost.harness.judging.explanation.WORK", 0)


@pytest.fixture(autouse=True)
def _preloaded_workers(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """A spawned worker spends most of a second on its imports, so fork it from a server that has done them.

    The server keeps the environment of its start. So a test that has set a variable still spawns its workers.
    """
    if request.path.parent.name in _SPAWNING or "forkserver" not in multiprocessing.get_all_start_methods():
        return
    initialise, environment = Pool.__init__, _environment()

    def with_server(pool: Pool, *arguments: Any) -> None:
        initialise(pool, *arguments)
        if _environment() != environment:
            return
        pool._context = multiprocessing.get_context("forkserver")
        pool._context.set_forkserver_preload(["fencepost.harness.search.soak", "fencepost.harness.search.hunt"])

    monkeypatch.setattr(Pool, "__init__", with_server)


def _environment() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if name != "PYTEST_CURRENT_TEST"}


@pytest.fixture
def small_heap() -> None:
    """Hide the earlier objects from a test that searches or collects the heap: a whole session has millions."""
    gc.freeze()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--folder-times", action="store_true", help="print what the tests of each folder have cost")
    parser.addoption("--extend-slow-list", action="store_true", help="add the slow tests of this run to tests/slow.txt")
    parser.addoption("--write-skipped", type=Path, metavar="FILE", help="list the skipped tests in this file")
    parser.addoption("--with-skipped", type=Path, metavar="FILE", help="count the tests of that list as slow")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(MissingPrerequisites())
    if config.option.write_skipped and not hasattr(config, "workerinput"):
        config.pluginmanager.register(SkippedTests(config.option.write_skipped))
    if config.option.folder_times or config.option.extend_slow_list:
        config.pluginmanager.register(MeasuredCosts())
    for marker, meaning in _LEFT_OUT.items():
        config.addinivalue_line("markers", f"{marker}: {meaning}")
    config.addinivalue_line("markers", "slow: `make test` leaves it to `make test-slow`")
    config.addinivalue_line("markers", "sample(N): CI runs only N values of its parameter `seed`")
    config.addinivalue_line("markers", "explains: failing runs are explained by a replay and experiments")
    # A shell script starts background jobs with SIGINT ignored, and child processes inherit that. They do not inherit
    # a handler, so with this one every program that a test starts gets the default.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})


def pytest_runtest_teardown() -> None:
    # `run_check` and `small_heap` freeze all objects. Each later `check_history` would take long to count them.
    gc.unfreeze()


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    is_left_out = config.option.markexpr == "not slow" and has_only_slow_tests(collection_path, config.rootpath)
    return is_left_out or None  # False would keep pytest from applying its own reasons


@pytest.hookimpl(tryfirst=True)  # before `-m` selects by the markers
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in slow_among(items, config.rootpath) + skipped_among(items, config.option.with_skipped):
        item.add_marker("slow")
    if not IS_SOAK:
        for item in surplus_seeds([item for item in items if not any(map(item.get_closest_marker, _LEFT_OUT))]):
            item.add_marker("soak")
    wanted = config.option.markexpr + (" conformance exhaustive" if "FENCEPOST_CONFORMANCE" in os.environ else "")
    markers = [marker for marker in _LEFT_OUT if marker not in wanted]
    left_out = dict.fromkeys(item for item in items if any(map(item.get_closest_marker, markers)))
    config.hook.pytest_deselected(items=list(left_out))
    items[:] = [item for item in items if item not in left_out]
