"""When and where a known bug's methods decide otherwise than the correct ones. Only tests may know this."""

import inspect
from annotationlib import Format
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from typing import Any, NamedTuple
from unittest.mock import patch

from fencepost.harness.results.runs.replay import first_difference
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import Event
from fencepost.model.bugs.registry import KnownBug
from fencepost.model.kernel.node import Node

_BUGS = "fencepost.model.bugs."


class Decision(NamedTuple):
    """One call of a patched method. compared: its result differed; otherwise it has effects, and no result."""

    time_us: int
    node: int | None
    method: str
    compared: bool


def _overrides(bug: KnownBug) -> Iterator[tuple[type, str, Callable[..., Any]]]:
    """Yield each class of the bug, the name of a method that it overrides, and the correct method."""
    for one in dict.fromkeys(one for each in bug.patches for one in each.__mro__ if one.__module__.startswith(_BUGS)):
        correct = next(base for base in one.__mro__ if not base.__module__.startswith(_BUGS))
        for name, member in list(vars(one).items()):
            if inspect.isfunction(member) and hasattr(correct, name):
                yield one, name, getattr(correct, name)


def _running_node(component: Any) -> int | None:
    """Return the node that a component is part of, or else the node whose code has called it."""
    frame, owners = inspect.currentframe(), [component]
    while frame is not None:
        owners.append(frame.f_locals.get("self"))
        frame = frame.f_back
    nodes = (
        node
        for owner in owners
        if type(owner).__module__.startswith("fencepost.model")
        for holder in (owner, *(getattr(owner, name, None) for name in ("peer", "_client", "client", "_consumer")))
        for node in (holder, getattr(holder, "_node", None), getattr(holder, "node", None))
    )
    return next((node.node_id for node in nodes if isinstance(node, Node)), None)


def _differ(one: Any, other: Any) -> bool:
    return type(one) is not type(other) or (type(one).__eq__ is not object.__eq__ and one != other)


def _watched(
    bug: KnownBug, spec: RunSpec, until_us: int, compares: bool = False, is_on: Callable[[int], bool] = lambda _: True
) -> tuple[Execution, list[Decision]]:
    """Run a spec, and return the bug's decisions.

    compares: also call the correct method, if it has a result. is_on: whether the bug acts at a virtual time.
    """
    decisions: list[Decision] = []
    running: list[Execution] = []

    def spy(wrong: Callable[..., Any], correct: Callable[..., Any]) -> Callable[..., Any]:
        has_result = (
            compares
            and inspect.signature(correct, annotation_format=Format.FORWARDREF).return_annotation is not None
            and "super" not in wrong.__code__.co_names
        )

        def method(self: Any, *arguments: Any, **named: Any) -> Any:
            now_us = running[0].cluster.now_us if running else 0
            if not is_on(now_us):
                return correct(self, *arguments, **named)
            if not has_result:  # before the call, which may raise
                decisions.append(Decision(now_us, _running_node(self), wrong.__name__, False))
            result = wrong(self, *arguments, **named)
            if has_result and _differ(result, correct(self, *arguments, **named)):
                decisions.append(Decision(now_us, _running_node(self), wrong.__name__, True))
            return result

        method.__name__ = wrong.__name__
        return method

    with ExitStack() as stack:
        for one, name, correct in _overrides(bug):
            stack.enter_context(patch.object(one, name, spy(vars(one)[name], correct)))
        running.append(Execution(spec))
        with suppress(Exception):  # some bugs crash the model; the history up to there is enough
            running[0].run_until(until_us + 1)
    return running[0], decisions


def wrong_decisions(bug: KnownBug, spec: RunSpec, events: Sequence[Event], until_us: int) -> list[Decision]:
    """Return the wrong decisions of a run up to a time, in order. events: the run's history.

    A method with a result decides otherwise whenever the correct method returns something else. A method that only has
    effects, or that wraps the correct one, cannot be compared so. Its first wrong call is the last one before the
    history first differs from that of the correct methods.
    """
    run, decisions = _watched(bug, spec, until_us, compares=True)
    if any(one != other for one, other in zip(run.recorder.events, events, strict=False)):
        run, decisions = _watched(bug, spec, until_us)  # calling both methods has changed the run
    if all(one.compared for one in decisions):
        return decisions
    watched, correct = run.recorder.events, _watched(bug, spec, until_us, is_on=lambda _: False)[0].recorder.events
    index = first_difference(watched, correct)
    parting_us = until_us if index is None else min(one[index].time_us for one in (watched, correct) if one[index:])
    first_us = max((one.time_us for one in decisions if one.time_us <= parting_us), default=0)
    return [one for one in decisions if one.compared or one.time_us >= first_us]
