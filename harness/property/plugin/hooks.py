"""The hooks that fail a test if a verdict went unread, a setting was ignored, or nothing was tested.

`context` is the plugin's state in this process. It lists the clusters that tests and fixtures have opened, and the
unread runs: those whose verdict no code has asked for. A run that a fixture of a class or a module made is shared,
and is checked only when that fixture ends. For a Hypothesis test, `context.examples` counts how many examples could
have found a violation.
"""

import inspect
import sys
import warnings
from annotationlib import Format
from collections.abc import Generator, Hashable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from fencepost.harness.property.context import Examples, FencepostWarning, Requirements, Unread, context
from fencepost.harness.property.plugin import fixtures, settings

if TYPE_CHECKING:
    from fencepost.harness.property.cluster.live import LiveCluster

#: A cluster or a run of several tests has failed at this test's teardown.
_SHARED_FAILURE = pytest.StashKey[bool]()


def pytest_configure(config: pytest.Config) -> None:
    """Store the plugin's command-line options in `context`."""
    context.seed, context.store = config.getoption("fencepost_seed"), Path(config.getoption("fencepost_store"))
    context.folder, context.unread.is_watched = config.invocation_params.dir, True


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Store the running test in `context`, because one `cluster` fixture serves many tests."""
    context.test, context.item, context.users = item.nodeid, item, {}
    context.on_failure.clear()
    context.unmatched.clear()
    context.required = Requirements()
    fixtures.end_outdated(item)  # the last teardown has done that, unless a plugin has changed the order of the tests
    if not fixtures.may_request_by_name(item):
        settings.refuse_other_markers(
            item, {fixture: settings.FIXTURES[fixture] for fixture in settings.requested(item)}
        )


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    """Run a test, and fail it if it has passed without evidence, as when too few of its examples tested anything.

    Check a run of `cluster`, and a `live_cluster` with faults, if the test has not asked for the verdict.
    """
    outer, examples = context.examples, dict[Hashable, Examples]()
    context.examples, context.notes = examples, None
    context.settings = fixtures.settings_of_cluster(item)
    calls = _virtual_cluster_calls(item)
    try:
        with _failing_for_lost_assertions(item):
            yield
    except Exception as error:
        if examples and _found_no_example(error):
            _judge_examples(examples, [], item)
            _fail_for_unmet_requirements()
        raise
    finally:
        context.explain_failure(sys.exception())
        context.settings = None
        context.examples, unread = outer, context.unread.take()
    _refuse_ignored_settings(item)
    for why in filter(None, context.unmatched.values()):
        pytest.fail(why, pytrace=False)
    _fail_for_unread(unread, "The test did not look at this run")
    if (live := item.stash.get(fixtures.LIVE, None)) is not None:
        _judge_live_cluster(live)
    if calls is not None and calls == _virtual_cluster_calls(item):
        pytest.fail("UNKNOWN: the test never called virtual_cluster.run, so nothing was tested", pytrace=False)
    if examples or context.notes:
        _judge_examples(examples, context.notes or [], item)
    _fail_for_unmet_requirements()


def _fail_for_unmet_requirements() -> None:
    if unmet := context.required.unmet:
        raise pytest.fail.Exception("\n".join(f"UNKNOWN: {why}" for why in unmet), pytrace=False) from None


def _refuse_ignored_settings(item: pytest.Item) -> None:
    """Fail a test whose marker had no effect.

    This runs at the end of the test, because a test can get fixtures by name and create state machines at any time.
    """
    used = fixtures.in_use(item)
    for marker in used:
        if fixtures.is_outdated(item, marker):
            late = f"@pytest.mark.{marker} was added after {settings.FIXTURES[marker]} was set up, and has no effect"
            pytest.fail(f"{late}; put it on the test", pytrace=False)
    if context.users or fixtures.may_request_by_name(item):  # `users` has the state machines that read a marker
        settings.refuse_other_markers(item, {fixture: settings.FIXTURES[fixture] for fixture in used} | context.users)
    # Without `request`, neither the test nor its fixtures can have passed the marker's arguments on.
    elif not used and any(cluster.is_live and cluster.is_used_by(item) for cluster in context.clusters):
        for mark in item.iter_markers():
            if mark.name in settings.FIXTURES and (mark.args or mark.kwargs):
                words = f"@pytest.mark.{mark.name} has no effect on your own LiveCluster; give that the arguments"
                if mark in item.own_markers:
                    pytest.fail(words, pytrace=False)
                item.warn(FencepostWarning(words))


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef: pytest.FixtureDef[Any]) -> Generator[None, object, object]:
    """Put off checking the runs and clusters of a class, module or session fixture until that fixture ends.

    Any test that gets the fixture may still read their verdicts. So the clean-up steps, unread runs and clusters that
    appear during the fixture's setup are held back. Its finalizers release them, and the teardown of its last test
    checks them.
    """
    unread = context.unread
    earlier = set(unread.runs)  # the ids of the unread runs so far
    clusters = list(context.clusters)
    steps = len(context.after_test)
    value = yield
    if fixturedef.scope == "function":
        return value
    if own_steps := context.after_test[steps:]:
        del context.after_test[steps:]
        fixturedef.addfinalizer(partial(context.after_test.extend, own_steps))
    if own := unread.runs.keys() - earlier - unread.shared:
        unread.shared |= own
        fixturedef.addfinalizer(partial(unread.shared.difference_update, own))
    for opened in context.clusters:
        if opened not in clusters and opened.fixture is None:
            opened.fixture, opened.is_held = fixturedef.argname, True
            fixturedef.addfinalizer(opened.release)
    return value


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Do not check the test's own runs after an error or a skip, because it had no chance to read their verdicts.

    Also keep a test's `xfail` from hiding a shared run or cluster that fails at its teardown.
    """
    report = yield
    if call.excinfo is not None:
        context.unread.take()
        for opened in context.clusters:
            opened.may_fail |= opened.fixture is None and opened.test == item.nodeid
    if call.when == "teardown" and _SHARED_FAILURE in item.stash and hasattr(report, "wasxfail"):
        report.outcome = "failed"
        del report.wasxfail
    return report


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None]:
    """Check the clusters and runs of the test and of the fixtures that have ended, if nobody has read the verdict."""
    shared = set(context.unread.shared)
    try:
        yield
        if nextitem is not None:
            fixtures.end_outdated(nextitem)
    finally:
        while context.after_test:
            context.after_test.pop()()
        _judge_ended_clusters(item, is_last=nextitem is None)
    no_longer_shared = shared - context.unread.shared
    if no_longer_shared & context.unread.runs.keys():
        item.stash[_SHARED_FAILURE] = True
    _fail_for_unread(context.unread.take(), "A fixture made this run, and no test looked at it")


def _judge_ended_clusters(item: pytest.Item, is_last: bool) -> None:
    """Fail the test for each cluster that has ended, is not valid, and whose verdict nobody has read.

    A check stops the cluster. So one that a fixture still holds, or that still runs, waits for a later test.
    """
    failures = []
    for opened in list(context.clusters):
        if not is_last and (opened.is_held or (opened.is_running is not None and opened.is_running())):
            opened.may_fail = False  # its own test may have failed, but a later one can still read the verdict
            continue
        context.clusters.remove(opened)
        if not opened.may_fail and (why := opened.why_failed()) is not None:
            maker = f"the fixture {opened.fixture}" if opened.fixture else opened.test or "an import or a hook"
            failures.append(f"{why}\nNobody read the verdict of this cluster, which {maker} made.")
            if opened.fixture is not None or opened.test != item.nodeid:
                item.stash[_SHARED_FAILURE] = True
    if failures:
        pytest.fail("\n\n".join(failures), pytrace=False)


@contextmanager
def _failing_for_lost_assertions(item: pytest.Item) -> Iterator[None]:
    """Fail the test for an assertion that failed inside the block and was hidden.

    The clients of a live cluster run in threads, tasks and callbacks, whose exceptions do not reach the test.
    So assertions are watched from the moment when the test has such a cluster.
    """
    lost: list[str] = []
    with ExitStack() as watching:

        def begin() -> None:
            from fencepost.harness.property.libraries import require_known_libraries
            from fencepost.harness.tools.applications.virtual.assertions import watching_assertions

            context.on_live = None
            if isinstance(item, pytest.Function):
                require_known_libraries("LiveCluster")
                test = getattr(inspect.unwrap(item.function), "__code__", None)
                watching.enter_context(watching_assertions(lost.append, test=test))

        context.on_live = begin
        watching.callback(setattr, context, "on_live", None)
        if any(cluster.is_live and cluster.is_used_by(item) for cluster in context.clusters):
            begin()
        yield
    if lost:
        advice = "An assertion failed, and a thread, a task or a handler hid it. To retry one, catch AssertionError."
        pytest.fail(f"{lost[0]}\n{advice}", pytrace=False)


def _virtual_cluster_calls(item: pytest.Item) -> int | None:
    """Return the calls of `virtual_cluster.run` so far, or None unless the test itself takes that fixture."""
    if not isinstance(item, pytest.Function):
        return None
    for name in settings.own_names(item, "virtual_cluster"):
        if name in inspect.signature(item.obj, annotation_format=Format.FORWARDREF).parameters:
            return getattr(item.funcargs.get(name), "calls", None)
    return None


def _fail_for_unread(unread: list[Unread], why: str) -> None:
    for _, describe, advice in unread:
        pytest.fail(f"{describe()}\n{why}. {advice}", pytrace=False)


def _judge_live_cluster(live: LiveCluster) -> None:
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
        about = live.last_result.report.application_facts
        notes = [note for note in about.notes if note not in about.refusals]  # the fixture warns of those
        warn_of(notes)


def _found_no_example(error: Exception) -> bool:
    """Whether Hypothesis gave up because each example was set aside. Its own message does not say why they were."""
    from hypothesis.errors import Unsatisfiable

    return isinstance(error, Unsatisfiable)


def _judge_examples(examples: dict[Hashable, Examples], notes: list[str], item: pytest.Item) -> None:
    """Fail a Hypothesis test if too few examples have tested a subject, such as the faults or the operations.

    Each of the notes is a warning.
    """
    from fencepost.histories.text.escaping import printable
    from fencepost.histories.text.plurals import count

    short = [example for example in examples.values() if example.series.gaps]
    if short:
        tested, runs = min((test.series.tested, test.series.runs) for test in short)
        how_many = f"only {tested} of {count(runs, 'example')}" if tested else "no example"
        reasons = [f"  {why} ({count(number, 'time')})" for test in short for why, number in test.reasons.items()]
        heading = f"UNKNOWN: {how_many} of this test could have found a violation"
        raise pytest.fail.Exception("\n".join([heading, *reasons]), pytrace=False) from None
    for note in notes:
        warnings.warn_explicit(printable(note), FencepostWarning, item.location[0], (item.location[1] or 0) + 1)


def pytest_sessionstart(session: pytest.Session) -> None:
    """Store the terminal's width."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if reporter is not None and reporter.isatty:
        context.width = session.config.get_terminal_writer().fullwidth - len("E   ")
