"""Keeps a test's patches of Python's own modules from the simulation, and shows them to the application.

A test may patch `time.sleep` or freeze the clock. Fencepost, asyncio and the Kafka client need the real functions.

So `find_patches` compares the modules with their original attributes, and `lifted` removes the patches while the
simulation runs. The application runs in a fork. There `show_to_application` makes each patched name look at the calling
module, and give it either the real function or the fake.
"""

import asyncio
import builtins
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from types import FrameType, ModuleType
from typing import Any

from fencepost.harness.tools.applications.virtual.guest.patching import rebind
from fencepost.histories.errors import InputError

#: The packages that get the real functions in a fork.
_SHIELDED = frozenset(
    {
        *("fencepost", "aiokafka", "async_timeout", "anyio", "asyncio", "concurrent", "threading", "queue"),
        *("selectors", "socket", "signal", "linecache", "tokenize", "traceback", "importlib", "_pytest", "coverage"),
    }
)
#: freezegun stops these too. No timeout would ever end then.
_STOPWATCHES = ("monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns")


@dataclass(frozen=True, slots=True)
class PatchedAttribute:
    """An attribute of a module that a test has replaced."""

    module: ModuleType
    name: str
    real: Any
    fake: Any


def find_patches(originals: Mapping[ModuleType, Mapping[str, Any]]) -> list[PatchedAttribute]:
    """Return the module attributes that a test has patched, by comparing them with the originals.

    Raises InputError for a fake clock that cannot work in virtual time.
    """
    _refuse_moving_clocks()
    of_asyncio = {name: vars(part)[name] for part in (asyncio.tasks, asyncio.runners) for name in part.__all__}
    return [
        PatchedAttribute(module, name, real, vars(module)[name])
        for module, attributes in {**originals, asyncio: of_asyncio}.items()
        for name, real in attributes.items()
        if vars(module).get(name, real) is not real
    ]


def _refuse_moving_clocks() -> None:
    advice = "use freezegun's freeze_time without tick=True, or run the coroutine outside the block"
    if (machine := sys.modules.get("time_machine")) and machine.escape_hatch.is_travelling():
        raise InputError(f"virtual_cluster.run: time-machine has set the clock, and virtual time replaces it; {advice}")
    freezegun = sys.modules.get("freezegun.api")
    if freezegun and any(
        isinstance(freeze_factory, freezegun.TickingDateTimeFactory)
        for freeze_factory in freezegun.freeze_factories[-1:]
    ):
        raise InputError(f"virtual_cluster.run: the frozen clock ticks in real time, but the run is virtual; {advice}")


@contextmanager
def lifted(patches: list[PatchedAttribute]) -> Iterator[None]:
    """Undo a test's patches during the block."""
    for patch in patches:
        vars(patch.module)[patch.name] = patch.real
    try:
        yield
    finally:
        for patch in patches:
            vars(patch.module)[patch.name] = patch.fake


def show_to_application(patches: list[PatchedAttribute]) -> None:
    """Apply a test's patches in the application's fork, except for callers in `_SHIELDED`, such as asyncio."""
    for patch in patches:
        if patch.name in _STOPWATCHES and getattr(patch.fake, "__module__", "") == "freezegun.api":
            rebind({patch.fake: patch.real})
        elif patch.module is builtins:
            vars(builtins)[patch.name] = _Builtin(patch)
        else:
            # A descriptor works only on a class, so the module gets a subclass of its own.
            patch.module.__class__ = type("module", (type(patch.module),), {patch.name: _Attribute(patch)})


def _is_shielded(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__")).partition(".")[0] in _SHIELDED


class _Attribute:
    """A patched module attribute that gives the test's fake to the application, and the original to the simulation."""

    def __init__(self, patch: PatchedAttribute) -> None:
        self._name, self._fake = patch.name, patch.fake

    def __get__(self, module: ModuleType, _: type) -> Any:
        return vars(module)[self._name] if _is_shielded(sys._getframe(1)) else self._fake

    def __set__(self, _: ModuleType, value: Any) -> None:
        self._fake = value


class _Builtin:
    """A patched built-in function that calls the test's fake or the original, depending on its caller.

    Python finds a built-in function without asking its module, so the choice is made at each call.
    """

    def __init__(self, patch: PatchedAttribute) -> None:
        self._patch = patch

    def __call__(self, *given: Any, **named: Any) -> Any:
        return (self._patch.real if _is_shielded(sys._getframe(1)) else self._patch.fake)(*given, **named)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._patch.fake, name)
