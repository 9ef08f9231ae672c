"""Wraps the private parts of `unittest.mock` that Fencepost uses."""

from collections.abc import Callable
from functools import cache
from typing import Any
from unittest import mock

from fencepost.harness.runtime.frameworks.attributes import missing

#: The attribute behind `return_value`.
RESULT = "_mock_return_value"
#: What a mock hands out or calls.
_SETTINGS = (RESULT, "_mock_side_effect", "_mock_wraps", "_mock_delegate")
_LIST_ITERATORS: tuple[type, ...] = (type(iter([])), type(iter(())))
CALL_LIST: type = type(mock.Mock().mock_calls)


@cache
def changed() -> list[str]:
    """Return the private attributes that we need and this version of `unittest.mock` lacks."""
    own = vars(mock.Mock())
    methods = ("CallableMixin._increment_mock_call", "AsyncMockMixin._execute_mock_call", "_Call")
    names = (*_SETTINGS, "_mock_children", "_mock_new_parent", "_mock_new_name")
    return [name for name in names if name not in own] + missing(mock, dict.fromkeys(methods, Callable))


def is_mock(value: Any) -> bool:
    """Return whether a value is a mock, by its real type.

    `isinstance` would ask a proxy for its class.
    """
    return issubclass(type(value), mock.NonCallableMock)


def is_constructed(value: Any) -> bool:
    """Return whether the constructor of a mock has run."""
    return "_mock_children" in vars(value)


def mocks_of(parent: Any) -> list[Any]:
    """Return the mocks that are attributes or the result of a mock."""
    return [child for child in (*vars(parent)["_mock_children"].values(), vars(parent).get(RESULT)) if is_mock(child)]


def settings_of(value: Any) -> list[Any]:
    """Return what a mock hands out or calls."""
    return [vars(value).get(name) for name in _SETTINGS]


def origin_of(value: Any) -> tuple[Any, str]:
    """Return the mock that has made this one, or None, and its attribute that leads here."""
    return value._mock_new_parent, "return_value" if value._mock_new_name == "()" else value._mock_new_name


def record_calls(note: Callable[..., None]) -> None:
    """Report each call, await and reset of a mock, for the rest of this process.

    note: gets a function that repeats the event, the mock, and the function's further arguments.
    """
    classes: Any = mock
    count, execute = classes.CallableMixin._increment_mock_call, classes.AsyncMockMixin._execute_mock_call
    reset = mock.NonCallableMock.reset_mock

    def note_and_count(called: Any, /, *given: Any, **named: Any) -> None:
        note(_count_call, called, given, named)
        count(called, *given, **named)

    async def note_and_execute(called: Any, /, *given: Any, **named: Any) -> Any:
        note(_count_await, called, given, named)
        return await execute(called, *given, **named)

    def note_and_reset(called: Any, /, *given: Any, **named: Any) -> None:
        note(_reset, called, named)
        reset(called, *given, **named)

    classes.CallableMixin._increment_mock_call = note_and_count
    classes.AsyncMockMixin._execute_mock_call = note_and_execute
    classes.NonCallableMock.reset_mock = note_and_reset


def _count_call(called: Any, given: tuple[Any, ...], named: dict[str, Any]) -> None:
    """Record a call on a mock without running it. Its side effect has happened, so a list of effects only advances."""
    called._increment_mock_call(*given, **named)
    if type(called.side_effect) in _LIST_ITERATORS:
        next(called.side_effect, None)


def _count_await(called: Any, given: tuple[Any, ...], named: dict[str, Any]) -> None:
    called.await_count += 1
    called.await_args = mock._Call((given, named), two=True)
    called.await_args_list.append(called.await_args)


def _reset(called: Any, named: dict[str, Any]) -> None:
    called.reset_mock(**named)
