"""The pytest plugin: the fixtures `cluster`, `live_cluster` and `virtual_cluster`, their markers, and two options.

    @pytest.mark.fencepost(mode="kraft", brokers=3, seeds=5)
    def test_nothing_is_lost(cluster):
        cluster.run().assert_valid()

pytest loads the plugin wherever Fencepost is installed. So it imports the simulator only when a test uses `cluster`.
"""

import argparse
import inspect
import warnings
from collections.abc import Callable, Generator, Hashable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from fencepost.harness.property.context import Desirable, FencepostWarning, context

if TYPE_CHECKING:
    from fencepost.checkers.core.decision import Evidence
    from fencepost.harness.application.cluster.live_cluster import LiveCluster
    from fencepost.harness.property.cluster.coroutine_fixture import CoroutineCluster
    from fencepost.harness.property.cluster.fixture import ClusterUnderTest

_MARKER = (
    "fencepost(mode='kraft', seeds=1, brokers=3, controllers=1, zookeepers=1, clients=2, duration='4s', bug=None, "
    "properties={}, topic_config={}, profile='campaign'): configure the `cluster` fixture; one test for each seed."
)
_LIVE_MARKER = (
    "live_cluster(topics, schedule=None, seed=1, brokers=3, pipelines=(), key='key', allow=(), ...): configure the "
    "`live_cluster` fixture, with the arguments of fencepost.testing.LiveCluster."
)
_VIRTUAL_MARKER = (
    "virtual_cluster(topics, seed=1, brokers=3, instances=1, pipelines=(), allow=(), timeout='10m', ...): configure "
    "the `virtual_cluster` fixture, with the arguments of fencepost.testing.LiveCluster."
)
#: The parametrised fixture behind `cluster`. Its name is unlikely to collide with a user's fixture.
_SPEC = "fencepost_spec"
#: By marker, the fixture that it configures, and the name by which pytest lists that among a test's fixtures.
_FIXTURES = {
    "fencepost": ("cluster", _SPEC),
    "live_cluster": ("live_cluster", "live_cluster"),
    "virtual_cluster": ("virtual_cluster", "virtual_cluster"),
}
_LIVE = pytest.StashKey["LiveCluster"]()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("fencepost", "fencepost: simulated Kafka clusters")
    group.addoption("--fencepost-seed", type=_seed, metavar="N", help="Run cluster tests with only this seed.")
    group.addoption(
        "--fencepost-store",
        default=".fencepost",
        metavar="DIR",
        help="Where the runs of failing tests are stored (default: .fencepost).",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker and store the options."""
    config.addinivalue_line("markers", _MARKER)
    config.addinivalue_line("markers", _LIVE_MARKER)
    config.addinivalue_line("markers", _VIRTUAL_MARKER)
    context.seed, context.store = config.getoption("fencepost_seed"), Path(config.getoption("fencepost_store"))
    context.folder, context.unread.is_watched = Path.cwd(), True


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Store the id of the running test, because one `cluster` can serve a whole class."""
    context.test = item.nodeid
    context.virtual_cluster = _arguments(item, "virtual_cluster")
    _refuse_marker_of_another_fixture(item)


def _refuse_marker_of_another_fixture(item: pytest.Item) -> None:
    """Its pipelines or its bug would be ignored. A class's or a module's may be meant for other tests, so only warn."""
    used = [name for name, (_, listed) in _FIXTURES.items() if listed in getattr(item, "fixturenames", ())]
    for node, marker in item.iter_markers_with_node() if used else ():
        if marker.name not in _FIXTURES or marker.name in used:
            continue
        words = f"@pytest.mark.{marker.name} has no effect on {_FIXTURES[used[0]][0]}; use @pytest.mark.{used[0]}"
        if node is item:
            pytest.fail(words, pytrace=False)
        if not any(item.get_closest_marker(name) for name in used):
            item.warn(FencepostWarning(words))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, None, None]:
    """Fail a Hypothesis test whose examples all passed, if none of them tested anything. Warn of lesser gaps.

    Check a run of `cluster`, and a `live_cluster` with faults, if the test has not asked for the verdict.
    """
    outer, examples = context.examples, dict[Hashable, "Evidence"]()
    context.examples, context.notes = examples, None
    calls = _virtual_cluster_calls(item)
    try:
        with _failing_for_lost_assertions(item):
            yield
    finally:
        context.examples, unread = outer, context.unread.take()
    _fail_for_unread(unread, "The test did not look at this run")
    if (live := item.stash.get(_LIVE, None)) is not None:
        _judge_live_cluster(live)
    if calls is not None and calls == _virtual_cluster_calls(item):
        pytest.fail("UNKNOWN: the test never called virtual_cluster.run, so nothing was tested", pytrace=False)
    if examples or context.notes:
        _judge_examples(examples, context.notes or [], item)


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef: "pytest.FixtureDef[Any]") -> Generator[None, object, object]:
    """Any test that gets a fixture of a class or a module may look at its runs, so they count only at its end."""
    unread, earlier = context.unread, set(context.unread.words)
    value = yield
    if fixturedef.scope != "function" and (own := unread.words.keys() - earlier - unread.shared):
        unread.shared |= own
        fixturedef.addfinalizer(partial(unread.shared.difference_update, own))
    return value


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(call: pytest.CallInfo[None]) -> Generator[None, object, object]:
    """After an error or a skip, nobody can look at the runs of the test's own fixtures."""
    if call.excinfo is not None:
        context.unread.take()
    return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown() -> Generator[None, None, None]:
    """Check the runs of the fixtures that have ended, if no test has asked for the verdict."""
    yield
    _fail_for_unread(context.unread.take(), "A fixture made this run, and no test looked at it")


@contextmanager
def _failing_for_lost_assertions(item: pytest.Item) -> Iterator[None]:
    """The clients of a `live_cluster` run in threads, tasks and callbacks, whose exceptions do not reach the test."""
    if _LIVE not in item.stash or not isinstance(item, pytest.Function):
        yield
        return
    from fencepost.harness.virtual.assertions import watching_assertions

    lost: list[str] = []
    with watching_assertions(lost.append, test=getattr(inspect.unwrap(item.function), "__code__", None)):
        yield
    if lost:
        advice = "An assertion failed, and a thread, a task or a handler hid it. To retry one, catch AssertionError."
        pytest.fail(f"{lost[0]}\n{advice}", pytrace=False)


def _virtual_cluster_calls(item: pytest.Item) -> int | None:
    """Return the calls of `virtual_cluster.run` so far, or None unless the test itself takes that fixture."""
    if not isinstance(item, pytest.Function) or "virtual_cluster" not in inspect.signature(item.obj).parameters:
        return None
    return getattr(item.funcargs.get("virtual_cluster"), "calls", None)


def _fail_for_unread(unread: list[Callable[[], str]], why: str) -> None:
    for describe in unread:
        pytest.fail(f"{describe()}\n{why}. Add .assert_valid(), or read its .verdict.", pytrace=False)


def _judge_live_cluster(live: "LiveCluster") -> None:
    from fencepost.harness.application.results.python_terms import in_python_terms
    from fencepost.harness.property.examples import warn_of

    for why in filter(None, [live.refusal, *live.unknown_topics]):
        pytest.fail(why, pytrace=False)
    if live.has_unchecked_faults:
        try:
            live.assert_valid()
        except AssertionError as error:
            raise pytest.fail.Exception(
                f"{error}The test has faults, commands or pipelines, so live_cluster was checked at its end. To accept "
                "any verdict, call live_cluster.result().",
                pytrace=False,
            ) from None
    if live.last_result is not None and live.last_result.verdict == "valid":
        about = live.last_result.data["application"]
        notes = [note for note in about["notes"] if note not in about["refusals"]]  # the fixture warns of those
        warn_of(in_python_terms(notes))


def _judge_examples(examples: "dict[Hashable, Evidence]", notes: list[str], item: pytest.Item) -> None:
    from fencepost.checkers.core.decision import VALID, decide
    from fencepost.histories.escaping import printable
    from fencepost.histories.plurals import count

    untested = {subject: one.left_out for subject, one in examples.items() if decide(False, one) != VALID}
    reasons = [
        f"  {reason} ({count(number, 'time')})"
        for subject, counts in untested.items()
        if not isinstance(subject, Desirable)
        for reason, number in counts.items()
    ]
    if reasons:
        pytest.fail(
            "\n".join(["UNKNOWN: no example of this test could have found a violation", *reasons]), pytrace=False
        )
    for note in [*notes, *(next(iter(counts)) for counts in untested.values())]:
        warnings.warn_explicit(printable(note), FencepostWarning, item.location[0], (item.location[1] or 0) + 1)


def pytest_sessionstart(session: pytest.Session) -> None:
    """Store the terminal's width."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if reporter is not None and reporter.isatty:
        context.width = session.config.get_terminal_writer().fullwidth - len("E   ")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Parametrise a test that uses `cluster` by seed. Report an invalid marker without a traceback."""
    if _SPEC not in metafunc.fixturenames:
        return
    from fencepost.harness.property.cluster.marker import specs_of
    from fencepost.histories.errors import FencepostError

    options: dict[str, Any] = {}
    markers = list(metafunc.definition.iter_markers("fencepost"))
    for marker in reversed(markers):
        if marker.args:
            pytest.fail(
                f"{metafunc.definition.nodeid}: @pytest.mark.fencepost takes arguments by name only, such as mode='zk'",
                pytrace=False,
            )
        options.update(marker.kwargs)
    where = f"{metafunc.definition.nodeid}: @pytest.mark.fencepost"
    try:
        specs = specs_of(options, metafunc.config.getoption("fencepost_seed"), where)
    except FencepostError as error:
        pytest.fail(str(error), pytrace=False)
    metafunc.parametrize(_SPEC, specs, ids=[f"seed{spec.seed}" for spec in specs], indirect=True, scope="class")


@pytest.fixture(scope="class")
def fencepost_spec(request: pytest.FixtureRequest) -> Any:
    """The spec of the test's cluster (see `pytest_generate_tests`)."""
    return request.param


@pytest.fixture(scope="class")
def cluster(fencepost_spec: Any) -> "ClusterUnderTest":
    """A simulated Kafka cluster: `cluster.run(faults=..., workload=...).assert_valid()`.

    It keeps no state between runs, so all examples of a Hypothesis test can share it.
    """
    from fencepost.harness.property.cluster.fixture import ClusterUnderTest

    return ClusterUnderTest(fencepost_spec)


@pytest.fixture
def live_cluster(request: pytest.FixtureRequest) -> Iterator["LiveCluster"]:
    """A running cluster for real Kafka clients, with `start(...)`, `inject(...)` and `assert_valid()`."""
    from fencepost.harness.application.cluster.live_cluster import LiveCluster
    from fencepost.harness.application.results.python_terms import in_python_terms
    from fencepost.harness.property.examples import warn_of
    from fencepost.histories.errors import FencepostError

    options = {"store": context.store, **_arguments(request.node, "live_cluster")}
    schedule = options.pop("schedule", None) or []
    try:
        live = LiveCluster(**options | ({} if context.seed is None else {"seed": context.seed}))
    except (FencepostError, TypeError) as error:
        raise pytest.fail.Exception(
            f"@pytest.mark.live_cluster: {in_python_terms(str(error))}", pytrace=False
        ) from None
    request.node.stash[_LIVE] = live
    with live:
        live.inject(*([schedule] if isinstance(schedule, str) else schedule))
        yield live
    warn_of(in_python_terms(live.server.execution.gateway.refusals()))


@pytest.fixture(scope="session")
def virtual_cluster() -> "CoroutineCluster":
    """Runs your coroutine inside the simulation: `virtual_cluster.run(application, faults)`.

    It keeps no state between runs, so all examples of a Hypothesis test can share it.
    """
    from fencepost.harness.property.cluster.coroutine_fixture import CoroutineCluster

    return CoroutineCluster()


def _arguments(item: pytest.Item, marker_name: str) -> dict[str, Any]:
    """Return the arguments of a test's markers. Those of the closest count, and positional ones are topics."""
    options: dict[str, Any] = {}
    for marker in reversed(list(item.iter_markers(marker_name))):
        options |= {**({"topics": marker.args} if marker.args else {}), **marker.kwargs}
    return options


def _seed(text: str) -> int:
    if not text.isascii() or not text.isdigit():
        raise argparse.ArgumentTypeError(f"{text!r} must be a whole number from 0")
    return int(text)
