"""Finds the assertions of a test in its source: in its body, and in the handlers and helpers that it leads to.

An assertion is an `assert`, a call such as `mock.assert_called()` or `pytest.raises`, or an `if` around `pytest.fail`.
Fencepost's own `assert_valid` is none, and neither is one that fails whenever it is reached.
"""

import ast
import inspect
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from types import FunctionType
from typing import Any, NamedTuple

_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
_OURS = ("assert_valid", "assert_linearizable")
type _Function = ast.FunctionDef | ast.AsyncFunctionDef


class Assertion(NamedTuple):
    """The place of an assertion.

    function: the name of the innermost function around it.
    is_due: the test means it to run. One in an `except` clause, or in a helper of another module, need not.
    """

    file: str
    lines: range
    function: str
    is_due: bool


def assertions_in_handlers(test: Any, own_fixtures: Iterable[Any], shared_fixtures: Iterable[Any]) -> list[Assertion]:
    """Return the assertions of a test, or none if it asserts in its body or in the teardown of a fixture.

    own_fixtures, shared_fixtures: the functions of the fixtures that are set up for this test, and for several.
    """
    found: list[Assertion] = []
    for function, is_own in ((test, True), *((f, True) for f in own_fixtures), *((f, False) for f in shared_fixtures)):
        function = inspect.unwrap(getattr(function, "__func__", function))
        if (definition := _definition(function)) is None:
            continue
        file = function.__code__.co_filename
        yields = [node.lineno for node in _own_nodes(definition) if isinstance(node, ast.Yield)]
        begins = 0 if function is inspect.unwrap(test) else min(yields, default=definition.end_lineno or 0)
        if any(lines.start > begins for lines, _ in _assertions(definition)):
            return []
        statements, names = _reached(definition, _module(file))
        for statement in statements:
            found += _in_functions(statement, file, is_own, but=definition)
        for helper in (function.__globals__.get(name) for name in sorted(names)):
            if (imported := _definition(helper)) is not None and helper.__code__.co_filename != file:
                found += _in_functions(imported, helper.__code__.co_filename, is_due=False)
    return found


def _in_functions(statement: ast.AST, file: str, is_due: bool, but: _Function | None = None) -> Iterator[Assertion]:
    for node in ast.walk(statement):
        if isinstance(node, _FUNCTIONS) and node is not but:
            yield from (Assertion(file, lines, node.name, is_due and is_meant) for lines, is_meant in _assertions(node))


@lru_cache(maxsize=64)
def _module(file: str) -> ast.Module:
    with suppress(OSError, SyntaxError, ValueError):
        return ast.parse(Path(file).read_bytes())
    return ast.Module([], [])


def _definition(function: Any) -> _Function | None:
    """Return the source of one of the user's functions."""
    if not isinstance(function, FunctionType) or str(function.__module__).startswith("fencepost."):
        return None
    code = function.__code__
    if "site-packages" in Path(code.co_filename).parts:
        return None
    return _functions_by_line(code.co_filename).get(code.co_firstlineno)


@lru_cache(maxsize=64)
def _functions_by_line(file: str) -> dict[int, _Function]:
    functions = (node for node in ast.walk(_module(file)) if isinstance(node, _FUNCTIONS))
    return {min(part.lineno for part in (node, *node.decorator_list)): node for node in functions}


def _reached(function: _Function, module: ast.Module) -> tuple[list[ast.stmt], set[str]]:
    """Return the function with the module's statements that it leads to, and all names that these mention."""
    classes = (node.body for node in module.body if isinstance(node, ast.ClassDef) and function in node.body)
    others = [node for body in (module.body, *classes) for node in body if not _is_test_or_fixture(node)]
    reached: list[ast.stmt] = [function]
    names = _names(function.body)
    objects = {name for node in others if isinstance(node, ast.Assign | ast.AnnAssign) for name in _defined(node)}
    while added := [node for node in others if node not in reached and _is_named(node, names, names & objects)]:
        reached += added
        names |= _names(added)
    return reached, names


def _is_test_or_fixture(statement: ast.stmt) -> bool:
    return isinstance(statement, (*_FUNCTIONS, ast.ClassDef)) and (
        statement.name.lower().startswith("test") or "fixture" in _names(statement.decorator_list)
    )


def _is_named(statement: ast.stmt, names: set[str], objects: set[str]) -> bool:
    """Whether a statement defines one of the names, or registers a handler with an object, as `@app.handler` does."""
    registration = [statement] if isinstance(statement, ast.Expr) else getattr(statement, "decorator_list", [])
    return not names.isdisjoint(_defined(statement)) or not objects.isdisjoint(_names(registration))


def _defined(statement: ast.stmt) -> set[str]:
    match statement:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            return {statement.name}
        case ast.Assign():
            return _names(statement.targets)
        case ast.AnnAssign():
            return _names([statement.target])
    return set()


def _names(parents: Iterable[ast.AST]) -> set[str]:
    return {name for parent in parents for node in ast.walk(parent) if (name := _name(node))}


def _name(node: ast.AST | None) -> str:
    return node.id if isinstance(node, ast.Name) else node.attr if isinstance(node, ast.Attribute) else ""


def _own_nodes(parent: ast.AST) -> Iterator[ast.AST]:
    """Yield the nodes inside a node, without those of inner functions."""
    for node in ast.iter_child_nodes(parent):
        if not isinstance(node, _FUNCTIONS):
            yield node
            yield from _own_nodes(node)


def _assertions(function: _Function) -> Iterator[tuple[range, bool]]:
    """Yield the lines of each of a function's own assertions, and whether it is outside every `except` clause."""
    nodes = list(_own_nodes(function))
    on_error = {inner for node in nodes if isinstance(node, ast.ExceptHandler) for inner in _own_nodes(node)}
    for node in nodes:
        match node:
            case ast.Assert() if not _always_fails(node, function):
                place: ast.stmt | ast.expr = node
            case ast.If() if any(_always_fails(inner, function) for inner in (*node.body, *node.orelse)):
                place = node.test
            case ast.Call() if _asserts(_name(node.func)):
                place = node
            case _:
                continue
        yield range(place.lineno, (place.end_lineno or place.lineno) + 1), node not in on_error


def _asserts(called: str) -> bool:
    return called in ("raises", "warns") or (called.startswith("assert") and called not in _OURS)


def _always_fails(statement: ast.stmt, function: _Function) -> bool:
    match statement:
        case ast.Assert(test=ast.Constant(value=value)):
            return not value
        case ast.Assert(test=ast.UnaryOp(op=ast.Not(), operand=ast.Constant(value=value))):
            return bool(value)
        case ast.Assert(
            test=ast.UnaryOp(op=ast.Not(), operand=ast.Name(id=name))
            | ast.Compare(left=ast.Name(id=name), ops=[ast.Is()], comparators=[ast.Constant(value=None)])
        ):
            # A handler whose only argument is an error is not called without one.
            return [argument.arg for argument in function.args.args if argument.arg != "self"] == [name]
        case ast.Raise(exc=raised):
            return _name(raised.func if isinstance(raised, ast.Call) else raised) == "AssertionError"
        case ast.Expr(value=ast.Call(func=called)):
            return _name(called) == "fail"
    return False
