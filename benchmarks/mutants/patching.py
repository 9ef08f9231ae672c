"""Replaces the code of loaded functions in memory. No file is written, and nothing is imported twice."""

import ast
import gc
import inspect
import operator
import pkgutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from importlib import import_module
from types import CodeType, FunctionType, ModuleType
from typing import Any

import fencepost.model
from benchmarks.mutants.mutations import COMPARE, REACHED, Mutant, mutants_of, mutated, with_probes

#: The known bugs are off, and a generated run reads no configuration files.
_LEFT_OUT = ("model/bugs/", "model/configuration/")
_ORDERINGS = {"Lt": operator.lt, "LtE": operator.le, "Gt": operator.gt, "GtE": operator.ge}


def model_modules(prefixes: tuple[str, ...]) -> dict[str, ModuleType]:
    """Import the model's modules whose files begin with one of these paths, and return them by file."""
    names = {
        f"{found.name.removeprefix('fencepost.').replace('.', '/')}.py": found.name
        for found in pkgutil.walk_packages(fencepost.model.__path__, "fencepost.model.")
        if not found.ispkg
    }
    return {
        file: import_module(name)
        for file, name in names.items()
        if file.startswith(prefixes) and not file.startswith(_LEFT_OUT)
    }


class LoadedCode:
    """The source and the functions of some imported modules, by their file names in reports.

    `apply` and `add_probes` cannot be undone, so call them in a forked process.
    """

    def __init__(self, modules: Mapping[str, ModuleType]) -> None:
        self._modules = modules
        self._sources = {file: inspect.getsource(module) for file, module in modules.items()}
        self._functions = {
            _identity(one.__code__): one
            for one in gc.get_objects()
            if isinstance(one, FunctionType) and "<" not in one.__code__.co_qualname
        }

    def mutants(self) -> list[Mutant]:
        """Return all mutants, sorted by file and line."""
        return [mutant for file, source in sorted(self._sources.items()) for mutant in mutants_of(file, source)]

    def apply(self, mutant: Mutant) -> None:
        """Switch the mutant on."""
        self._replace(mutant.file, mutated(self._sources[mutant.file], mutant))

    def switch(self, mutant: Mutant) -> Callable[[bool], None]:
        """Return a function that switches the mutant on or off, also in the middle of a run. It is off at first."""
        correct = {one: one.__code__ for one in self._functions.values()}
        self.apply(mutant)
        wrong = {one: one.__code__ for one, code in correct.items() if one.__code__ != code}

        def switch(is_on: bool) -> None:
            for function in wrong:
                function.__code__ = (wrong if is_on else correct)[function]

        switch(False)
        return switch

    def add_probes(self, mutants: Sequence[Mutant], reached: Callable[[int], None]) -> None:
        """From now on, call `reached` with the index of each mutant that is reached."""

        def compare(index: int, ordering: str, left: Any, right: Any) -> Any:
            if left == right:
                reached(index)
            return _ORDERINGS[ordering](left, right)

        for file in {mutant.file for mutant in mutants}:
            vars(self._modules[file]).update({REACHED: reached, COMPARE: compare})
            of_file = {index: mutant for index, mutant in enumerate(mutants) if mutant.file == file}
            self._replace(file, with_probes(self._sources[file], of_file))

    def _replace(self, file: str, tree: ast.Module) -> None:
        for code in _nested(compile(tree, inspect.getfile(self._modules[file]), "exec", dont_inherit=True)):
            if (function := self._functions.get(_identity(code))) is not None:
                function.__code__ = code


def _identity(code: CodeType) -> tuple[str, str, int]:
    return code.co_filename, code.co_qualname, code.co_firstlineno


def _nested(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield constant
            yield from _nested(constant)
