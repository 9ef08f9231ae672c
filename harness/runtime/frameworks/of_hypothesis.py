"""Wraps the private parts of Hypothesis that Fencepost uses."""

from collections.abc import Callable
from contextlib import ExitStack
from functools import partialmethod
from typing import Any, NamedTuple, NoReturn

import hypothesis

from fencepost.harness.runtime.frameworks.attributes import missing, reach

_DATA = "internal.conjecture.data.ConjectureData"
_DRAWS = ("draw", "draw_integer", "draw_float", "draw_string", "draw_bytes", "draw_boolean")
_FUNCTIONS = ("control.cleanup", "control.current_build_context", "reporting.with_reporter", "reporting.report")
_OF_EXAMPLE = {"is_final": bool, "data.events": dict, "data.target_observations": dict}


def changed() -> list[str]:
    """Return the private attributes that we need and Hypothesis, or its running example, lacks."""
    found = missing(hypothesis, dict.fromkeys((*_FUNCTIONS, *(f"{_DATA}.{draw}" for draw in _DRAWS)), Callable))
    return found if found or current_example() is None else missing(current_example(), _OF_EXAMPLE)


def current_example() -> Any:
    """Return an object that stands for the running example, or None."""
    return reach(hypothesis, "control.current_build_context")() if hypothesis.currently_in_test_context() else None


def is_final(example: Any) -> bool:
    """Return whether this is an example that Hypothesis shows."""
    return example is not None and bool(example.is_final)


def test_of(example: Any) -> object:
    """Return the test function of an example, or None if this version of Hypothesis does not tell it."""
    return reach(example, "wrapped_test")


def after_example(step: Callable[[], None]) -> None:
    """Have a function called when the running example ends."""
    reach(hypothesis, "control.cleanup")(step)


def draw_chance(probability: float) -> bool:
    """Draw a value of the running example that is true with this probability, and shrinks to false."""
    return bool(current_example().data.draw_boolean(probability))


def forbid_draws(refuse: Callable[[], NoReturn]) -> None:
    """Replace each draw of the running example, for the rest of this process."""
    if (example := current_example()) is None:
        return

    def draw_unless_running(data: object, draw: Callable[..., Any], /, *given: Any, **named: Any) -> Any:
        return refuse() if data is example.data else draw(data, *given, **named)

    for name in _DRAWS:
        setattr(
            reach(hypothesis, _DATA), name, partialmethod(draw_unless_running, reach(hypothesis, f"{_DATA}.{name}"))
        )


class Remarks(NamedTuple):
    """The arguments of Hypothesis' `note`, `event` and `target` in one example."""

    notes: list[str]
    events: dict[str, Any]
    targets: dict[str, float]


def collect_remarks(scope: ExitStack) -> Remarks | None:
    """Return the `Remarks` of the running example, if there is one. They grow until the end of the scope."""
    if (example := current_example()) is None:
        return None
    remarks = Remarks([], example.data.events, example.data.target_observations)
    scope.enter_context(reach(hypothesis, "reporting.with_reporter")(remarks.notes.append))
    return remarks


def repeat_remarks(notes: list[str], events: dict[str, Any], targets: dict[str, float]) -> None:
    """Give the running example the `Remarks` of its copy in another process."""
    for note in notes:
        reach(hypothesis, "reporting.report")(note)
    current_example().data.events.update(events)
    current_example().data.target_observations.update(targets)
