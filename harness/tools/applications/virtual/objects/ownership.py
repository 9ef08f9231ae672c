"""Tells the user's modules and classes from those of libraries, and from those that run the test.

In virtual time, a test's coroutine runs in a fork, and its changes to the test's objects are copied back. These
functions decide where to look for such objects: everywhere in the user's own modules, in installed libraries as far as
the user's code reaches them, and not in the machinery, such as pytest and asyncio.
"""

import sys
from collections.abc import Iterable
from functools import cache
from importlib import metadata
from types import FunctionType, ModuleType
from typing import Any

from fencepost.harness.tools.applications.virtual.guest import frames

#: Their objects run the test or the process, and hold nothing of the application.
_MACHINERY = (
    *("fencepost", "_pytest", "pytest", "pluggy", "hypothesis", "unittest", "coverage", "pytest_asyncio"),
    *("_hypothesis_pytestplugin", "xdist", "execnet", "pytest_cov"),
    *("asyncio", "_asyncio", "concurrent", "threading", "_thread", "selectors", "socket", "ssl", "logging"),
    *("typing", "weakref", "_weakrefset"),
)
#: What these do is in the database. Their objects only cache connections and statements, which each process has anew.
_DATABASE_ACCESS = tuple(
    f"sqlalchemy.{name}"
    for name in (
        *("engine.base", "ext.asyncio.engine", "pool", "sql", "event", "dialects"),
        *("orm.mapper", "orm.attributes", "orm.instrumentation", "orm.decl_api"),
    )
)
_is_own_file = cache(frames.is_own)


@cache
def is_machinery(module: str) -> bool:
    """Return whether a module runs the test, as pytest and asyncio do. Its objects are never copied back."""
    return any(f"{module}.".startswith(f"{package}.") for package in (*_MACHINERY, *_DATABASE_ACCESS))


def is_installed(module: str) -> bool:
    """Return whether a module is of a third-party library, and not of Python or the test framework."""
    return not is_machinery(module) and module.partition(".")[0] not in sys.stdlib_module_names


def is_own_module(names: dict[str, Any]) -> bool:
    """Return whether the module with these globals is the user's."""
    file, package = names.get("__file__"), str(names.get("__name__")).partition(".")[0]
    return isinstance(file, str) and package != "fencepost" and (_is_own_file(file) or package in _local_packages())


@cache
def _local_packages() -> frozenset[str]:
    """Return the packages that were installed from a path or a URL, as tox does with a project (PEP 610)."""
    local = [
        distribution
        for distribution in metadata.distributions()
        if distribution.read_text("direct_url.json") and (distribution.read_text("INSTALLER") or "").strip() != "conda"
    ]
    return frozenset(file.parts[0].removesuffix(".py") for distribution in local for file in distribution.files or ())


def own_modules() -> list[dict[str, Any]]:
    """Return the globals of the user's modules that have been imported."""
    modules = [vars(module) for module in list(sys.modules.values()) if type(module) is ModuleType]
    return [names for names in modules if is_own_module(names)]


def plugin_modules(plugins: Iterable[object]) -> list[dict[str, Any]]:
    """Return the globals of the modules of these pytest plugins.

    A package with "pytest" in its name is taken whole. Of any other package, only the plugin's own module is taken.
    """
    names = {plugin.__name__ if type(plugin) is ModuleType else type(plugin).__module__ for plugin in plugins}
    names = {name for name in names if is_installed(name)}
    packages = {package for name in names if "pytest" in (package := name.partition(".")[0])}
    modules = [(name, module) for name, module in list(sys.modules.items()) if type(module) is ModuleType]
    return [vars(module) for name, module in modules if name in names or name.partition(".")[0] in packages]


def is_own_class(kind: type) -> bool:
    """Return whether a class is the user's own. A module that was loaded from a path may not be in `sys.modules`."""
    module = sys.modules.get(str(getattr(kind, "__module__", "")))
    if module is None:
        return any(
            type(attribute) is FunctionType and is_own_module(attribute.__globals__)
            for attribute in vars(kind).values()
        )
    return type(module) is ModuleType and is_own_module(vars(module))
