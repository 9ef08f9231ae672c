"""Generates `rules.md`."""

import pkgutil
from importlib import import_module
from types import ModuleType

from docs.generate.markdown import body, page
from fencepost.checkers import kafka
from fencepost.checkers.core.findings import BaseChecker


def render() -> str:
    """The page about the rules, from the modules that check them."""
    sections: list[str] = []
    for room in _packages_and_modules(kafka):
        modules = [module for module in _packages_and_modules(room) if _has_checker(module)]
        if modules:
            sections.append(f"## {_last_name(room)}\n\n{(room.__doc__ or '').strip()}")
        for module in modules:
            title = (module.__doc__ or "").partition("\n")[0]
            sections.append(f"### {_last_name(module)}\n\n{title}\n\n{body(module.__doc__)}")
    return page(
        "Rules", "Each checker is a module of `fencepost.checkers`, in the package of what it judges; these are their "
        "own words. A rule's name is what a violation is reported under.", *sections)


def _packages_and_modules(package: ModuleType) -> list[ModuleType]:
    """What a package contains, by name; nothing for a plain module."""
    names = sorted(info.name for info in pkgutil.iter_modules(getattr(package, "__path__", [])))
    return [import_module(f"{package.__name__}.{name}") for name in names]


def _last_name(module: ModuleType) -> str:
    return module.__name__.rpartition(".")[2]


def _has_checker(module: ModuleType) -> bool:
    """Whether a module defines a checker, and not only puts those of others together."""
    return any(
        isinstance(thing, type) and issubclass(thing,
            BaseChecker) and thing.__module__ == module.__name__ and thing.name
        for thing in vars(module).values())
