"""The fixtures `cluster`, `live_cluster` and `virtual_cluster`.

Each is configured by a marker; that of `cluster` is `@pytest.mark.fencepost`. Each is also only a short name for the
fixture with the prefix `fencepost_`, so a project can use the short name for a fixture of its own.

`cluster` and `virtual_cluster` keep no state between runs. So they have session scope, and any fixture or Hypothesis
test can take them. But the next test may have other markers or another seed. The fixture is then *outdated*:
`end_outdated` tears it down, with the fixtures that have used it, and pytest sets it up again.
"""

import warnings
from collections.abc import Generator, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from fencepost.harness.property.context import FencepostWarning, context
from fencepost.harness.property.plugin import settings
from fencepost.harness.property.plugin.originals import ORIGINALS
from fencepost.harness.runtime.frameworks import of_pytest

if TYPE_CHECKING:
    from fencepost.harness.property.cluster.coroutine_fixture import CoroutineCluster
    from fencepost.harness.property.cluster.fixture import ClusterUnderTest
    from fencepost.harness.property.cluster.live import LiveCluster
    from fencepost.harness.property.defaults import ClusterSettings
    from fencepost.harness.spec.run_spec import RunSpec

#: The fixture by which tests are parametrised with seeds.
_SPEC = "fencepost_spec"
#: The cluster of a test's `live_cluster`.
LIVE = pytest.StashKey["LiveCluster"]()


@dataclass(frozen=True, slots=True)
class _Seed:
    """The parameter of a test that uses `cluster`: its seed, and the seeds that its markers ask for."""

    own: int
    planned: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class _Instance:
    """One of Fencepost's fixtures while it is set up, with the seed and markers that configured it."""

    definition: pytest.FixtureDef[Any]
    request: Any
    origin: list[Any]


#: The fixtures of ours that are set up now, by the name of their marker.
_instances: dict[str, _Instance] = {}


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Parametrise a test that uses `cluster` by seed. Report an invalid marker without a traceback."""
    if "fencepost" not in settings.requested(metafunc.definition, metafunc):
        return
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", FencepostWarning)  # the fixture warns
        context.item = metafunc.definition  # files of rules are found from its folder
        seeds = tuple(spec.seed for spec in _specs(metafunc.definition))
        context.item = None
    if _SPEC not in metafunc.fixturenames:
        metafunc.fixturenames.append(_SPEC)
    cases, ids = [_Seed(seed, seeds) for seed in seeds], [f"seed{seed}" for seed in seeds]
    metafunc.parametrize(_SPEC, cases, ids=ids, indirect=True, scope="class")


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef: pytest.FixtureDef[Any], request: Any) -> Generator[None, object, object]:
    """Record the settings with which one of our fixtures is set up.

    If another fixture gets ours with `getfixturevalue`, make it end with ours. pytest does that only for arguments.
    """
    marker = settings.marker_of(fixturedef)
    if marker is not None and fixturedef.argname == settings.PREFIX + settings.FIXTURES[marker]:
        _instances[marker] = _Instance(fixturedef, request, _origin(_running(), marker))
        fixturedef.addfinalizer(partial(_instances.pop, marker, None))
    earlier = in_use(request)
    value = yield
    for name in in_use(request):
        if name not in earlier:
            _instances[name].definition.addfinalizer(partial(fixturedef.finish, request))
    return value


def in_use(owner: object) -> list[str]:
    """Return the marker's name for each of Fencepost's fixtures that a test has got so far.

    owner: the test, or one of its fixture requests.
    """
    active = of_pytest.active(owner).values()
    return [marker for marker, instance in _instances.items() if instance.definition in active]


def settings_of_cluster(item: pytest.Item) -> ClusterSettings | None:
    """Return the settings of the test's `cluster` fixture, or None if the test does not have it."""
    return getattr(getattr(item, "funcargs", {}).get("fencepost_cluster"), "settings", None)


def may_request_by_name(item: pytest.Item) -> bool:
    """Return whether the test or one of its fixtures can call `getfixturevalue`."""
    return not isinstance(item, pytest.Function) or "request" in item.fixturenames


def is_outdated(item: pytest.Item, marker: str) -> bool:
    """Return whether the fixture of this marker was set up with other settings than the test has."""
    return marker in _instances and _instances[marker].origin != _origin(item, marker)


def end_outdated(item: pytest.Item) -> None:
    """Tear down our fixtures that the test may use, and that have the settings of an earlier test."""
    usable = list(_instances) if may_request_by_name(item) else settings.requested(item)
    for marker in usable:
        if is_outdated(item, marker):
            instance = _instances[marker]
            instance.definition.finish(instance.request)


def _origin(item: pytest.Item, marker: str) -> list[Any]:
    """Return all that configures a fixture for this test: the seed, the markers and the indirect parameters."""
    seed = settings.parameters(item).get(_SPEC) if marker == "fencepost" else None
    return [seed, *settings.sources(item, marker)]


@pytest.fixture(scope="session")
def cluster(fencepost_cluster: ClusterUnderTest) -> ClusterUnderTest:
    """A simulated Kafka cluster: `cluster.run(faults=..., workload=...).assert_valid()`."""
    return fencepost_cluster


@pytest.fixture
def live_cluster(fencepost_live_cluster: LiveCluster) -> LiveCluster:
    """A running cluster for real Kafka clients, with `start(...)`, `inject(...)` and `assert_valid()`."""
    return fencepost_live_cluster


@pytest.fixture(scope="session")
def virtual_cluster(fencepost_virtual_cluster: CoroutineCluster) -> CoroutineCluster:
    """Runs your coroutine inside the simulation: `virtual_cluster.run(application, faults)`."""
    return fencepost_virtual_cluster


@pytest.fixture(scope="class")
def fencepost_spec(fencepost_cluster: ClusterUnderTest) -> RunSpec:
    """The spec of the test's cluster."""
    return fencepost_cluster.spec


@pytest.fixture(scope="session")
def fencepost_cluster() -> ClusterUnderTest:
    """Fencepost's `cluster`, for a project that has its own fixture of that name."""
    _require_libraries("cluster")
    item = _running()
    specs, seed = _specs(item), settings.parameters(item).get(_SPEC)
    given = _arguments(item, "fencepost")
    if seed is not None and seed.planned == tuple(spec.seed for spec in specs):
        return _cluster_of(specs[seed.planned.index(seed.own)], given)
    if len(specs) > 1:
        pytest.fail(
            f"{item.nodeid}: {len(specs)} seeds need a test each, and pytest has made only this one; give one seed, "
            "or put the marker on a test function that has the argument `cluster`",
            pytrace=False,
        )
    return _cluster_of(specs[0], given)


def _cluster_of(spec: RunSpec, given: dict[str, Any]) -> ClusterUnderTest:
    from fencepost.harness.property.cluster.fixture import ClusterUnderTest
    from fencepost.harness.property.cluster.marker import accept_in

    if "real_kafka" not in given:
        return ClusterUnderTest(spec, given.keys(), accept_in(given))
    from fencepost.harness.property.cluster.whole_kafka import WholeKafkaCluster

    return WholeKafkaCluster(spec, given.keys(), accept_in(given))


@pytest.fixture
def fencepost_live_cluster(request: pytest.FixtureRequest) -> Iterator[LiveCluster]:
    """Fencepost's `live_cluster`, for a project that has its own fixture of that name."""
    _require_libraries("live_cluster")
    from fencepost.harness.property.cluster.live import marked_cluster
    from fencepost.harness.property.examples import warn_of
    from fencepost.histories.text.flags import Interface, spelled_for

    options = _arguments(request.node, "live_cluster")
    schedule = options.pop("schedule", None) or []
    with ExitStack() as stack:
        with _refusing_live_marker():
            live = request.node.stash[LIVE] = stack.enter_context(marked_cluster(options))
            live.inject(*([schedule] if isinstance(schedule, str | dict) else schedule))
        yield live
    with spelled_for(Interface.TEST):
        warn_of(live.server.execution.gateway.refusals())


@contextmanager
def _refusing_live_marker() -> Iterator[None]:
    from fencepost.histories.errors import FencepostError
    from fencepost.histories.text.flags import Interface, spelled_for

    try:
        with spelled_for(Interface.TEST):
            yield
    except (FencepostError, TypeError) as error:
        words = f"@pytest.mark.live_cluster: {error}"
        raise pytest.fail.Exception(words, pytrace=False) from None


@pytest.fixture(scope="session")
def fencepost_virtual_cluster() -> CoroutineCluster:
    """Fencepost's `virtual_cluster`, for a project that has its own fixture of that name."""
    _require_libraries("virtual_cluster")
    from fencepost.harness.property.cluster.coroutine_fixture import CoroutineCluster

    return CoroutineCluster(_arguments(_running(), "virtual_cluster"), ORIGINALS)


def _require_libraries(fixture: str) -> None:
    from fencepost.harness.property.libraries import require_known_libraries

    require_known_libraries(fixture)


def _running() -> pytest.Item:
    assert context.item is not None
    return context.item


def _arguments(item: pytest.Item, marker: str) -> dict[str, Any]:
    return settings.arguments(settings.sources(item, marker), marker, item.nodeid)


def _specs(item: pytest.Item) -> list[RunSpec]:
    from fencepost.harness.property.cluster.marker import specs_of
    from fencepost.histories.errors import FencepostError

    try:
        return specs_of(_arguments(item, "fencepost"), context.seed, f"{item.nodeid}: @pytest.mark.fencepost")
    except FencepostError as error:
        raise pytest.fail.Exception(str(error), pytrace=False) from None
