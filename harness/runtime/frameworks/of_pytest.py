"""The private parts of pytest and pluggy. PYTEST_DONT_REWRITE"""

import logging
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from types import ModuleType
from typing import Any

import pytest

from fencepost.harness.runtime.frameworks.attributes import missing, reach

#: A fixture's name -> its definitions. Each overrides those before it, and can request the previous one by that name.
type Definitions = Mapping[str, Sequence["pytest.FixtureDef[Any]"]]

_PRIVATE: Any = sys.modules.get("_pytest")
_OF_PACKAGE = {
    "logging.caplog_handler_key": pytest.StashKey,
    "logging.LogCaptureHandler.clear": Callable,
    "assertion.rewrite._format_explanation": Callable,
    "assertion.rewrite._check_if_assertion_pass_impl": Callable,
}
_OF_ITEM = {
    "_fixtureinfo.initialnames": Sequence,
    "_fixtureinfo.name2fixturedefs": Mapping,
    "_request._fixture_defs": Mapping,
    "stash._storage": Mapping,
    "session._setupstate.stack": Mapping,
}
_OF_DEFINITION = {"func": Callable, "finish": Callable, "argnames": Sequence, "_finalizers": list}


def changed(item: pytest.Item) -> list[str]:
    """Return the private attributes that we need and pytest, or its running test, lacks."""
    found = missing(_PRIVATE, _OF_PACKAGE) + missing(item, _OF_ITEM)
    for definition in next(iter(definitions_of(item).values()), ()):
        found += missing(definition, _OF_DEFINITION) + (
            [] if hasattr(definition, "cached_result") else ["cached_result"]
        )
    return found


def is_built_in(definition: object) -> bool:
    """Return whether a class or a function is pytest's own."""
    return str(getattr(definition, "__module__", "")).startswith("_pytest")


def stop_rewriting(manager: pytest.PytestPluginManager) -> None:
    """Keep pytest from rewriting the assertions in Fencepost's own modules.

    pytest compiles every module of a plugin's package again, which takes seconds. It has no public way out.
    """
    with suppress(AttributeError):
        reach(manager, "rewrite_hook._must_rewrite").discard("fencepost")
        reach(manager, "rewrite_hook._marked_for_rewrite_cache").clear()


def give_way(manager: pytest.PytestPluginManager, ours: ModuleType) -> None:
    """Let every other plugin define or parametrise the names of our fixtures, as if it had been loaded after us.

    pytest has no priorities for fixtures: the last one registered counts.
    """
    with suppress(AttributeError, LookupError, TypeError):
        reach(manager.hook, "pytest_plugin_registered._call_history").sort(
            key=lambda registered: registered[0]["plugin"] is not ours
        )
    with suppress(AttributeError):
        generators = reach(manager.hook, "pytest_generate_tests._hookimpls")
        generators.sort(
            key=lambda generator: not (generator.trylast or generator.plugin is ours or is_built_in(generator.function))
        )


def definitions_of(item: pytest.Item, metafunc: pytest.Metafunc | None = None) -> Definitions:
    """Return the fixtures that a test can get. While it is parametrised, a parameter may replace one."""
    found = reach(metafunc, "_arg2fixturedefs") or reach(item, "_fixtureinfo.name2fixturedefs")
    return found if isinstance(found, Mapping) else {}


def named_by(item: pytest.Item) -> list[str]:
    """Return the fixtures that a test requests directly."""
    return list(reach(item, "_fixtureinfo.initialnames", ()))


def active(owner: object) -> Mapping[str, pytest.FixtureDef[Any]]:
    """Return the fixtures that a test, or the test of a request, has got so far."""
    found = reach(owner, "_request._fixture_defs" if isinstance(owner, pytest.Item) else "_fixture_defs")
    return found if isinstance(found, Mapping) else {}


def fixture_values(item: pytest.Item) -> dict[str, Any]:
    """Return the values of the fixtures that a test has got, also through other fixtures."""
    return {
        name: definition.cached_result[0]
        for name, definition in active(item).items()
        if definition.cached_result is not None
    }


def caplog_handler(item: pytest.Item) -> logging.Handler | None:
    """Return the handler behind the fixture `caplog`, if pytest captures logs."""
    return item.stash.get(_PRIVATE.logging.caplog_handler_key, None)


def stashed(item: pytest.Item) -> list[tuple[object, object]]:
    """Return the keys and values that are stashed in a test, in its parents and in the configuration."""
    return [entry for owner in (*item.listchain(), item.config) for entry in reach(owner, "stash._storage").items()]


def collections_of(item: pytest.Item) -> list[tuple[str, object]]:
    """Return the attributes in which a test collects things, such as its properties, with their names."""
    own = ("funcargs", "fixturenames", "own_markers")
    return [
        (name, attribute)
        for name, attribute in vars(item).items()
        if isinstance(attribute, list | dict | set) and name not in own
    ]


def state_of(item: pytest.Item) -> dict[str, Sequence[object]]:
    """Return the state that a test can change through `request`, keyed by a description such as "added a marker"."""
    owners = *item.listchain(), item.config
    finalizers = [finalizer for own, _ in item.session._setupstate.stack.values() for finalizer in own]
    return {
        "added a marker": [marker for node in item.listchain() for marker in node.own_markers],
        "added a finalizer": finalizers
        + [finalizer for fixture in active(item).values() for finalizer in fixture._finalizers],
        "changed a stash": [value for _, value in stashed(item)],
        # An attribute that the class has too is a cached property.
        "changed the test's node, session or configuration": [
            value for owner in owners for name, value in vars(owner).items() if not hasattr(type(owner), name)
        ]
        + [item.session.shouldfail, item.session.shouldstop],
    }


def is_of_a_test(module: Mapping[str, Any]) -> bool:
    """Return whether these are the globals of a module whose assertions pytest has rewritten."""
    rewrite = _PRIVATE.assertion.rewrite
    return any(value is rewrite for value in module.values())


@contextmanager
def explaining_to(listener: Callable[[str], None]) -> Iterator[None]:
    """Call the listener with the text of each `assert` of a test module, as it fails."""
    rewrite = _PRIVATE.assertion.rewrite
    explain = rewrite._format_explanation

    def explain_and_tell(explanation: str) -> str:
        listener(text := explain(explanation))
        return str(text)

    # With a plugin for the assertions that pass, pytest explains those too.
    if not rewrite._check_if_assertion_pass_impl():
        rewrite._format_explanation = explain_and_tell
    try:
        yield
    finally:
        rewrite._format_explanation = explain
