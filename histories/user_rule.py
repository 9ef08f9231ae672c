"""A rule that a user has written: a function or a class over the events of a history."""

import inspect
import os
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, Protocol, Self

from fencepost.histories.errors import InputError
from fencepost.histories.event import Event

#: The methods of a rule that is a class. The second is optional.
ON_EVENT = "on_event"
ON_END = "on_end"
_STORED = ("name", "statement", "file", "digest")


class Check(Protocol):
    """What a rule calls for each of its comparisons: `check(holds, event, message, earlier=())`.

    holds: True, or False for a violation.
    event: the event that shows it.
    message: what is wrong if it does not hold; by default the rule's statement.
    earlier: other events that show it.
    """

    def __call__(self, holds: bool, event: Event, message: str = "", earlier: Iterable[Event] = ()) -> None: ...


@dataclass(frozen=True, slots=True)
class UserRule:
    """The result of `user_rule`.

    file: where it is defined. It is only shown: a stored run must never cause code to be loaded.
    digest: that of the file, if it was loaded from one. A campaign does not resume with a rule that has changed.
    code: the function or the class. None if a stored run names the rule, and the user has not given it.
    path, line: the absolute form of `file`, and where in it the function or `on_event` begins; not stored.
    """

    name: str
    statement: str
    file: str
    digest: str = ""
    code: Callable[..., Any] | None = field(default=None, compare=False, repr=False)
    is_class: bool = field(default=False, compare=False, repr=False)
    path: str = field(default="", compare=False, repr=False)
    line: int = field(default=0, compare=False, repr=False)

    @property
    def definition(self) -> tuple[str, int, str]:
        """The path, the line and the name. They tell apart the rules of one name, such as those inside two tests."""
        return self.path, self.line, self.name

    @property
    def missing_words(self) -> str:
        """The sentence for a rule without its code."""
        return f"the run has the user's rule {self.name}, whose code is not stored; add --plugin {self.file}"

    def to_data(self) -> dict[str, str]:
        """Return the rule as a spec and a header store it."""
        return {name: getattr(self, name) for name in _STORED}

    @classmethod
    def all_from_data(cls, data: object, where: str) -> tuple[Self, ...]:
        """Read a list of the results of `to_data`. Raises InputError."""
        if not isinstance(data, list | tuple) or not all(map(_is_stored_rule, data)):
            raise InputError(f"{where}: user_rules must be a list of objects with the texts {', '.join(_STORED)}")
        return tuple(cls(*(rule[name] for name in _STORED)) for rule in data)


@dataclass(slots=True)
class RuleLog:
    """The `definition` of each rule that this process has defined, and of those that a run has checked."""

    defined: set[tuple[str, int, str]] = field(default_factory=set)
    checked: set[tuple[str, int, str]] = field(default_factory=set)


RULE_LOG = RuleLog()


def _is_stored_rule(data: object) -> bool:
    return isinstance(data, dict) and all(isinstance(data.get(name), str) for name in _STORED)


def user_rule(code: Callable[..., Any]) -> UserRule:
    """Make a rule of a function `(events, check)`, or of a class with the method `on_event(event, check)`.

    A function gets the whole history at the end of a run. A class has one instance in each run, which gets the events
    as they happen, and may have `on_end(check)`. The first paragraph of the docstring is the rule's statement.
    Raises InputError for anything else, and if the rule would hide an earlier one of its file.
    """
    is_class = inspect.isclass(code)
    function = getattr(code, ON_EVENT, None) if is_class else code
    if not inspect.isfunction(function):
        raise InputError(f"@user_rule: {code!r:.60} must be a function, or a class with the method {ON_EVENT}")
    for name in dir(code):
        if name.startswith("on_") and name not in (ON_EVENT, ON_END):
            raise InputError(f"@user_rule: {code.__name__}.{name} is never called; only {ON_EVENT} and {ON_END} are")
    statement = " ".join((inspect.getdoc(code) or "").partition("\n\n")[0].split())
    file = os.path.relpath(function.__code__.co_filename)
    path, line = os.path.realpath(file), function.__code__.co_firstlineno
    rule = UserRule(code.__name__, statement, file, code=code, is_class=is_class, path=path, line=line)
    hidden = function.__globals__.get(code.__qualname__)
    if isinstance(hidden, UserRule) and hidden.path == path and hidden.line < line:
        raise InputError(
            f"@user_rule: {file}: two rules have the name {rule.name}, in lines {hidden.line} and {line}; rename one"
        )
    RULE_LOG.defined.add(rule.definition)
    return rule


def with_code(named: Iterable[UserRule], given: Iterable[UserRule]) -> tuple[UserRule, ...]:
    """Return the rules of a stored run and those that the user gives, which replace the ones of the same name."""
    return tuple({rule.name: rule for rule in (*named, *given)}.values())


def require_code(rules: Iterable[UserRule], where: str) -> None:
    """Raise InputError if one of the rules has only its name."""
    for rule in rules:
        if rule.code is None:
            raise InputError(f"{where}: {rule.missing_words}")
