"""Watches a plugin's changes in a run: counts their calls, and records each answer that differs from Kafka's.

Kafka's answer is that of the overridden method, in the same state. Only a decision without side effects is asked.
"""

import inspect
from collections.abc import Callable, Iterable
from functools import cache
from pathlib import PurePath
from typing import Any, NamedTuple

from fencepost.histories.errors import PluginError
from fencepost.model.kernel.changes import component_of, is_users, overrides_of
from fencepost.model.kernel.patches import returns_bool

#: The recorded text of an answer or an argument has at most this length.
_LONGEST = 60
_NOT_ASKED = object()


class _Answer(NamedTuple):
    change: str
    method: str
    value: object


class ChangeActivity:
    """What the changes have done in one run. Each component with a change has it as `change_activity`.

    calls, differences: by "Class.method", how often it has run, and how often it has answered differently.
    comparable: the overrides whose overridden method has no side effect.
    asks_kafka: set while an overridden method is asked. No code of a change runs then.
    removed: the overrides that an experiment leaves out.
    last: the latest answer of a change.
    """

    def __init__(self, changes: Iterable[type] = (), comparable: Iterable[str] = ()) -> None:
        self.calls = {f"{change.__name__}.{name}": 0 for change in changes for name in overrides_of(change)}
        self.comparable = tuple(comparable)
        self.differences = dict.fromkeys(self.comparable, 0)
        self.asks_kafka = False
        self.removed: tuple[str, ...] = ()
        self.last: _Answer | None = None


@cache
def watched(change: type) -> type:
    """Return the subclass of a change that reports to the run's `ChangeActivity`."""
    members: dict[str, Any] = {"__module__": __name__}
    for name in overrides_of(change):
        member, method = inspect.getattr_static(change, name), _watching(change, name)
        method.__name__ = name  # a checkpoint stores a timer's method by its name
        members[name] = member.getter(method) if isinstance(member, property) else method
    return type(change.__name__, (change,), members)


def source_line(change: type, name: str) -> str:
    """Return where an override begins, as FILE:LINE; its name if that is not known."""
    code = getattr(inspect.unwrap(inspect.getattr_static(change, name)), "__code__", None)
    return f"{change.__name__}.{name}" if code is None else f"{PurePath(code.co_filename).name}:{code.co_firstlineno}"


def _watching(change: type, name: str) -> Callable[..., Any]:
    member, label = inspect.getattr_static(change, name), f"{change.__name__}.{name}"
    is_check = returns_bool(getattr(component_of(change), name))
    line = source_line(change, name)

    def method(component: Any, *arguments: Any, **named: Any) -> Any:
        activity: ChangeActivity = component.change_activity
        if activity.asks_kafka and name != "__init__":
            return _call(_of_kafka(component, name), component, arguments, named)
        if label in activity.removed:
            return _call(_overridden(component, name, member), component, arguments, named)
        activity.calls[label] += 1
        usual = _ask_kafka(component, name, arguments, named) if label in activity.differences else _NOT_ASKED
        activity.last = None
        answer = _call(member, component, arguments, named)
        if is_check and answer is None:
            raise PluginError(f"{label} returned None; it must return True or False")
        if usual is not _NOT_ASKED:
            own, kafkas = (bool(answer), bool(usual)) if is_check else (answer, usual)
            # An answer that `super()` got from another change is that one's.
            inner: _Answer | None = activity.last
            is_passed_on = inner is not None and inner.change != change.__name__ and inner[1:] == (name, own)
            if own != kafkas and not is_passed_on:
                activity.differences[label] += 1
                _record(component, {"method": label, "line": line}, arguments, own, kafkas)
            activity.last = _Answer(change.__name__, name, own)
        return answer

    return method


def _call(member: Any, component: object, arguments: tuple[Any, ...], named: dict[str, Any]) -> Any:
    bound = member.__get__(component, type(component))
    return bound if isinstance(member, property) else bound(*arguments, **named)


def _overridden(component: object, name: str, member: object) -> Any:
    """Return what `super()` gives in a change's member."""
    members = [vars(cls)[name] for cls in type(component).__mro__ if name in vars(cls)]
    return members[members.index(member) + 1]


def _of_kafka(component: object, name: str) -> Any:
    """Return the member that the component would have without any change, with the run's bugs and flaws."""
    classes = type(component).__mro__
    first = next(position for position, cls in enumerate(classes) if cls.__module__ == __name__)
    of_model = (cls for cls in classes[first:] if not is_users(cls) and cls.__module__ != __name__)
    return next(vars(cls)[name] for cls in of_model if name in vars(cls))


def _ask_kafka(component: Any, name: str, arguments: tuple[Any, ...], named: dict[str, Any]) -> object:
    member = _of_kafka(component, name)
    if hasattr(member, "changes_state"):
        return _NOT_ASKED
    component.change_activity.asks_kafka = True
    try:
        return _call(member, component, arguments, named)
    except LookupError, AttributeError, TypeError:
        return _NOT_ASKED  # the change has led to a state or an argument for which Kafka has no answer
    finally:
        component.change_activity.asks_kafka = False


def _record(component: Any, where: dict[str, str], arguments: tuple[Any, ...], own: object, kafkas: object) -> None:
    plain = [argument for argument in arguments if isinstance(argument, int | str)]
    value = {**where, "arguments": list(map(_text, plain)), "answer": _text(own), "kafka": _text(kafkas)}
    component._node.observe("change-decided", component.subject_of(arguments), value)


def _text(value: object) -> str:
    """Return the same text in each run, which the `repr` of an arbitrary object is not."""
    if isinstance(value, tuple | list):
        return f"[{', '.join(map(_text, value))}]"[:_LONGEST]
    return str(value)[:_LONGEST] if value is None or isinstance(value, int | str) else type(value).__name__
