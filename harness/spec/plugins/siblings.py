"""Finds the modules beside a plugin that it imports, and loads them with it as one unit.

Each unit has its own package, so two plugins can have siblings of one name. The sources travel in the `Plugin`, so a
worker needs no file.
"""

import ast
import builtins
import site
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import redirect_stdout
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import module_from_spec
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

from fencepost.harness.runtime.user_code import read_source
from fencepost.histories.errors import InputError

MOST_SIBLINGS = 200
#: The names of a plugin's module and of its siblings begin with this, and then have the plugin's digest.
MODULE_PREFIX = "fencepost_plugin_"


class Sibling(NamedTuple):
    """A module beside a plugin.

    name: as the plugin imports it, such as "tuning" or "shared.limits".
    file: its path from the plugin's directory. A package without code has its directory here.
    """

    name: str
    file: str
    source: bytes

    @property
    def is_package(self) -> bool:
        return not self.file.endswith(f"{self.name.rpartition('.')[2]}.py")


def siblings_of(source: bytes, path: Path, where: str) -> tuple[Sibling, ...]:
    """Return the modules beside a file that its `import` statements name, directly or not. Raises InputError."""
    found: dict[str, Sibling] = {}
    names = list(_imported_names(source, ""))
    while names:
        name = names.pop()
        if name not in found and (sibling := _read(name, path.parent, where)) is not None:
            found[name] = sibling
            names += _imported_names(sibling.source, name if sibling.is_package else name.rpartition(".")[0])
        if len(found) > MOST_SIBLINGS:
            raise InputError(f"{where}: {path} imports more than {MOST_SIBLINGS} modules beside it; install them")
    return tuple(sorted(found.values()))


def _imported_names(source: bytes, package: str) -> Iterator[str]:
    """Yield each name that may be an imported module, and the packages above it."""
    try:
        tree = ast.parse(source)
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return  # executing it reports that
    for node in ast.walk(tree):
        if isinstance(node, ast.Import | ast.ImportFrom):
            above: list[str] = []
            if isinstance(node, ast.ImportFrom):
                own = package.split(".") if package and node.level else []
                above = [*own[: len(own) + 1 - node.level], *(node.module.split(".") if node.module else ())]
            for alias in node.names:
                parts = [*above, *alias.name.split(".")]
                yield from (".".join(parts[: length + 1]) for length in range(len(parts)))


def _read(name: str, directory: Path, where: str) -> Sibling | None:
    top, stem = name.partition(".")[0], name.replace(".", "/")
    if top in (*sys.stdlib_module_names, "fencepost") or PathFinder.find_spec(top, site.getsitepackages()):
        return None
    for file in (f"{stem}/__init__.py", f"{stem}.py"):
        if (directory / file).is_file():
            return Sibling(name, file, read_source(directory / file, where, "a module of your plugin"))
    return Sibling(name, stem, b"") if any((directory / stem).glob("*.py")) else None


class Unit(MetaPathFinder, Loader):
    """Executes a plugin and its siblings.

    on_loaded: is called with each module of the unit, once that has been executed.
    """

    def __init__(
        self, path: Path, digest: str, siblings: Sequence[Sibling], on_loaded: Callable[[ModuleType], None]
    ) -> None:
        self._path, self._name, self._package = path, MODULE_PREFIX + digest, f"{MODULE_PREFIX}{digest}_siblings"
        self._siblings = {f"{self._package}.{sibling.name}": sibling for sibling in siblings}
        self._on_loaded = on_loaded

    def execute(self, source: bytes) -> ModuleType:
        """Execute the plugin's own file. Raises whatever that raises."""
        for name in (self._package, *self._siblings):
            sys.modules.pop(name, None)  # the same code may have been loaded from another directory
        if self._siblings:
            sys.meta_path.insert(0, self)
        module = module_from_spec(ModuleSpec(self._name, self))
        sys.modules[self._name] = module  # `dataclass` and `pickle` look it up
        directory, known = str(self._path.parent), set(sys.modules)
        is_on_path = directory in sys.path
        if not is_on_path:
            sys.path.append(directory)
        try:
            self._execute(module, source, self._path)
        finally:
            if not is_on_path and directory in sys.path:
                sys.path.remove(directory)
            # What `importlib` has loaded from this directory must not stand in for a sibling of the next plugin.
            for name in sorted(sys.modules.keys() - known - self._siblings.keys()):
                if Path(getattr(sys.modules[name], "__file__", None) or "").parent == self._path.parent:
                    self._on_loaded(sys.modules.pop(name))
        return module

    def find_spec(self, fullname: str, *_: object, **__: object) -> ModuleSpec | None:
        sibling = self._siblings.get(fullname)
        if sibling is None:
            return ModuleSpec(fullname, self, is_package=True) if fullname == self._package else None
        spec = ModuleSpec(fullname, self)
        if sibling.is_package:
            spec.submodule_search_locations = [str(self._path.parent.joinpath(*sibling.name.split(".")))]
        return spec

    def exec_module(self, module: ModuleType) -> None:
        if sibling := self._siblings.get(module.__name__):
            self._execute(module, sibling.source, self._path.parent / sibling.file)

    def _execute(self, module: ModuleType, source: bytes, path: Path) -> None:
        module.__file__ = str(path)
        if self._siblings:
            vars(module)["__builtins__"] = {**vars(builtins), "__import__": self._import}
        with redirect_stdout(sys.stderr):
            exec(compile(source, path, "exec"), vars(module))
        self._on_loaded(module)

    def _import(
        self,
        name: str,
        of_module: Mapping[str, Any] | None = None,
        of_function: Mapping[str, Any] | None = None,
        fromlist: Sequence[str] = (),
        level: int = 0,
    ) -> ModuleType:
        """Stand in for `__import__`, also in functions that run later."""
        top = f"{self._package}.{name.partition('.')[0]}"
        if level or top not in self._siblings:
            return __import__(name, of_module, of_function, fromlist, level)
        module = __import__(f"{self._package}.{name}", fromlist=fromlist)
        return module if fromlist else sys.modules[top]
