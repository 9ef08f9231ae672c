"""Finds which of our fixtures a test uses, and the settings that it gives them.

Settings come from markers, such as `@pytest.mark.fencepost(brokers=5)`, and from indirect parameters. The one that is
closest to the test wins. A project may have a fixture of its own with the name `cluster`, so ours are recognised by
their module.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import pytest

from fencepost.harness.property.context import FencepostWarning
from fencepost.harness.runtime.frameworks import of_pytest
from fencepost.harness.runtime.frameworks.attributes import reach

#: By marker, the fixture that it configures.
FIXTURES = {"fencepost": "cluster", "live_cluster": "live_cluster", "virtual_cluster": "virtual_cluster"}
#: Each fixture also has its name with this prefix, for projects that have taken the short one.
PREFIX = "fencepost_"


def marker_of(definition: pytest.FixtureDef[Any]) -> str | None:
    """Return the name of the marker that configures a fixture, or None if the fixture is not Fencepost's."""
    if reach(definition, "func.__module__") != f"{__package__}.fixtures":
        return None
    name = definition.argname.removeprefix(PREFIX)
    return name if name in FIXTURES else "fencepost"


def requested(item: pytest.Item, metafunc: pytest.Metafunc | None = None) -> list[str]:
    """Return the markers of our fixtures that the test is known to use before it runs, also through other fixtures."""
    names, definitions, markers = of_pytest.named_by(item), of_pytest.definitions_of(item, metafunc), []
    for name in names:  # grows by the arguments of each fixture
        for definition in reversed(definitions.get(name, ())):
            markers.append(marker_of(definition))
            names += [name for name in reach(definition, "argnames", ()) if name not in names]
            if name not in reach(definition, "argnames", ()):  # it replaces the earlier definitions
                break
    return [marker for marker in FIXTURES if marker in markers]


def own_names(item: pytest.Item, marker: str) -> list[str]:
    """Return the names under which the test gets the fixture of this marker itself, and not a project's override."""
    definitions = of_pytest.definitions_of(item)
    names = (FIXTURES[marker], PREFIX + FIXTURES[marker])
    return [name for name in names if definitions.get(name) and marker_of(definitions[name][-1]) == marker]


def parameters(item: pytest.Item) -> Mapping[str, Any]:
    """Return the values with which the test is parametrised."""
    return getattr(getattr(item, "callspec", None), "params", {})


def sources(item: pytest.Item, marker: str) -> list[Any]:
    """Return the markers and indirect parameters that configure a fixture, the weakest first."""
    given = parameters(item)
    # pytest lists the marks of a `pytest.param` after those of the function, although they are closer.
    of_case = [mark for mark in getattr(getattr(item, "callspec", None), "marks", ()) if mark.name == marker]
    indirect = [given[name] for name in own_names(item, marker) if name in given]
    return [*reversed(list(item.iter_markers(marker))), *of_case, *indirect]


def arguments(given: Sequence[Any], marker: str, test: str) -> dict[str, Any]:
    """Combine markers and indirect parameters into a fixture's arguments. Fail the test if one is malformed."""
    from fencepost.harness.property.overrides import overridden

    options: dict[str, Any] = {}
    for source in given:
        if isinstance(source, pytest.Mark):
            options = overridden(options, _arguments_of(source, test))
        elif isinstance(source, Mapping):
            options = overridden(options, source)
        else:
            advice = "must be a dict of its marker's arguments, such as {'brokers': 5}"
            pytest.fail(f"{test}: the parameter {source!r:.40} of {FIXTURES[marker]} {advice}", pytrace=False)
    return options


def _arguments_of(mark: pytest.Mark, test: str) -> Mapping[str, Any]:
    if not mark.args:
        return mark.kwargs
    where = f"{test}: @pytest.mark.{mark.name}"
    if mark.name == "fencepost":
        pytest.fail(f"{where} takes arguments by name only, such as mode='zk'", pytrace=False)
    if "topics" in mark.kwargs:
        pytest.fail(f"{where} has topics twice; put them all into topics=", pytrace=False)
    is_collection = len(mark.args) == 1 and not isinstance(mark.args[0], str)
    return {"topics": mark.args[0] if is_collection else mark.args, **mark.kwargs}


def refuse_other_markers(item: pytest.Item, users: Mapping[str, str]) -> None:
    """Fail a test that has the marker of a fixture which it does not use, because its arguments would be ignored.

    users: for each marker that has an effect, the name of the fixture or state machine that reads it.
    The marker of a class or a module may be meant for other tests, so it only gets a warning. A marker without
    arguments is accepted, because it may be the project's own.
    """
    if not users:
        return
    right, user = next(iter(users.items()))
    for node, marker in item.iter_markers_with_node():
        if marker.name not in FIXTURES or marker.name in users or not (marker.args or marker.kwargs):
            continue
        if FIXTURES[marker.name] in getattr(item, "fixturenames", ()):  # the project's fixture may read it
            continue
        words = f"@pytest.mark.{marker.name} has no effect on {user}; use @pytest.mark.{right}"
        if node is item:
            pytest.fail(words, pytrace=False)
        if not any(item.get_closest_marker(name) for name in users):
            item.warn(FencepostWarning(words))
