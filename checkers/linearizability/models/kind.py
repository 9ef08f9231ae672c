"""An entry in the registry of linearizability models, as the command line and the documentation see it.

A model is the sequential specification of an object, such as a queue. The functions here check the value of
`--initial`, the object's content at the start, for the models' factories.
"""

from dataclasses import dataclass
from typing import Any, Protocol

from fencepost.checkers.linearizability.models.reading import Reader
from fencepost.checkers.linearizability.operation import Model
from fencepost.histories.text.notation import literal


class Make(Protocol):
    """A factory of models."""

    def __call__(self, initial: Any = None) -> Model:
        """Return a model with this initial value (plain data), or its default for None. Raises ValueError."""


@dataclass(frozen=True, slots=True)
class ModelKind:
    """One entry of `MODELS`.

    name, summary: the name for `--model`, and a description in one line.
    make: creates the model from its initial value.
    read: converts a history's calls to operations of this model. Raises HistoryError for calls that do not fit.
    initial: describes the initial value for the documentation; empty if the model takes none.
    make_whole: creates the model for `--whole`; None if each key is a separate object. This is no stricter, because
        linearizable parts are also linearizable together.
    """

    name: str
    summary: str
    make: Make
    read: Reader
    initial: str = ""
    make_whole: Make | None = None


def no_initial(name: str, initial: Any) -> None:
    """Raise ValueError if an initial value is given."""
    if initial is not None:
        raise ValueError(f"{name} always starts empty: remove --initial {literal(initial)}")


def whole_number(name: str, initial: Any, default: int, at_least: int | None = None) -> int:
    """Return the initial value, or the default. Raises ValueError unless it is an integer in range."""
    if initial is None:
        return default
    if not isinstance(initial, int) or isinstance(initial, bool) or (at_least is not None and initial < at_least):
        bound = "" if at_least is None else f" of at least {at_least}"
        raise ValueError(f"{name} starts with a whole number{bound}, not with {literal(initial)}")
    return initial


def list_of(name: str, initial: Any) -> list[Any]:
    """Return the initial value, or an empty list. Raises ValueError unless it is a list."""
    if initial is None:
        return []
    if not isinstance(initial, list | tuple):
        raise ValueError(f"{name} starts with a list of its elements, not with {literal(initial)}")
    return list(initial)
