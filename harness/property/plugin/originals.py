"""Remembers the original functions of modules that tests often patch, before any `conftest.py` is loaded.

A comparison with them shows what a test has patched, such as `time.time`. `virtual_cluster` lifts those patches while
the simulation runs, which needs the real functions.
"""

import builtins
import os
from importlib import import_module
from types import ModuleType
from typing import Any

_MODULES = (
    *("time", "datetime", "os", "os.path", "io", "random", "uuid", "tempfile", "json", "shutil"),
    *("socket", "select", "signal", "threading"),
)


def _callables(module: ModuleType) -> dict[str, Any]:
    """Return a module's functions and classes by name, without `excepthook`, which pytest itself replaces."""
    return {name: value for name, value in vars(module).items() if callable(value) and name != "excepthook"}


ORIGINALS = {module: _callables(module) for module in map(import_module, _MODULES)}
ORIGINALS[builtins] = {"open": open, "print": print}
# `coverage run` replaces some of these before pytest starts.
ORIGINALS[os] |= {name: value for name, value in _callables(import_module(os.name)).items() if name in ORIGINALS[os]}
