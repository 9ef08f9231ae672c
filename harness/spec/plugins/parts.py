"""The decorators that mark a plugin's functions as targets, faults and workloads."""

import inspect
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, Literal

from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.model.kernel.randomness import Stream

PartKind = Literal["target", "fault", "workload"]


@dataclass(frozen=True, slots=True)
class RunInfo:
    """What a plugin's fault or workload knows about the run that it is generated for.

    random: the only source of chance that it may use.
    brokers: their node ids.
    clients: their number.
    duration_us: when the faults end.
    """

    random: Stream
    mode: Mode
    brokers: tuple[int, ...]
    clients: int
    duration_us: int


def target[SomeTarget: Callable[[Any], int | Iterable[int] | None]](
    function: SomeTarget,
) -> SomeTarget:
    """Make a target of a function that gets the `ClusterState` at the moment of a fault.

    It returns a node id, several of which the seed chooses one, or None to skip the fault. The fault is also skipped
    if the function asks for a partition that does not exist at that moment.
    """
    _mark(function, "target", "state")
    return function


def fault[SomeGenerator: Callable[["RunInfo"], Iterable[Any]]](
    function: SomeGenerator,
) -> SomeGenerator:
    """Make a fault of a function that gets a `RunInfo`, and returns or yields existing faults.

    Each is a `Fault`, a dict as in a schedule file, or a line such as "kill broker for 1s". Their times count from the
    start of the whole fault, and are 0 by default.
    """
    _mark(function, "fault", "run")
    return function


def workload[SomeGenerator: Callable[["RunInfo"], Iterable[Any]]](
    function: SomeGenerator,
) -> SomeGenerator:
    """Make a workload of a function that gets a `RunInfo`, and returns or yields operations as in a schedule file."""
    _mark(function, "workload", "run")
    return function


def _mark(function: object, kind: PartKind, argument: str) -> None:
    if not inspect.isfunction(function) or not function.__code__.co_argcount:
        name = getattr(function, "__name__", function)
        raise InputError(f"@{kind}: {name!s:.60} must be a function with one argument, such as `{argument}`")
    vars(function)["plugin_part"] = kind


def kind_of(value: object) -> PartKind | None:
    """Return how a function is marked: as a target, a fault or a workload. None if it is not marked."""
    return vars(value).get("plugin_part") if inspect.isfunction(value) else None
