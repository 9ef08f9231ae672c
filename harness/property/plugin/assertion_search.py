"""Finds the assertions of a test in its source: in its body, and in the handlers and helpers that it leads to.

An assertion is an `assert`, a call such as `mock.assert_called()` or `pytest.raises`, or a condition around
`pytest.fail`. Fencepost's own `assert_valid` is none, and neither is one that fails whenever it is reached.
"""

import ast
import inspect
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any, NamedTuple

_NAMED_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
_FUNCTIONS = (*_NAMED_FUNCTIONS, ast.Lambda)
_OURS = ("assert_valid", "assert_linearizable")
#: In the name of a handler of errors, or of its argument.
_ERROR = re.compile(r"^ex?$|(^|_)(err|exc$|exception|fail|fatal)")
type _NamedFunction = ast.FunctionDef | ast.AsyncFunctionDef
type _Function = _NamedFunction | ast.Lambda


class Assertion(NamedTuple):
    """The place of an assertion.

    function: the name of the innermost function around it.
    is_due: it is in a handler, and the test means it to run. One in an `except` clause need not, for example.
    """

    file: str
    lines: range
    function: str
    is_due: bool


class _Source(NamedTuple):
    """One of the user's functions or classes, with the globals of its module."""

    node: _NamedFunction | ast.ClassDef
    file: str
    namespace: dict[str, Any]


def assertions_of(
    test: Any, arguments: Iterable[Any], own_fixtures: Iterable[Any], shared_fixtures: Iterable[Any]
) -> list[Assertion]:
    """Return the assertions of a test, or none if its body or the teardown of a fixture is sure to assert.

    test: a function or a bound method. arguments: the values of its parameters.
    own_fixtures, shared_fixtures: the functions of the fixtures that are set up for this test, and for several.
    """
    if (source := _source(test)) is None or isinstance(body := source.node, ast.ClassDef):
        return []
    if any(_is_certain(lines, body) for lines, _ in _assertions(body)):
        return []
    search = _Search(source.file, getattr(test, "__self__", None))
    search.follow(source, [body], is_due=True, outer=body)
    search.found += [Assertion(source.file, lines, body.name, is_due=False) for lines, _ in _assertions(body)]
    for argument in filter(None, map(_source, arguments)):
        search.follow_import(argument, is_due=True)
    for function, is_own in (*((f, True) for f in own_fixtures), *((f, False) for f in shared_fixtures)):
        if (fixture := _source(function)) is not None:
            if _asserts_in_teardown(fixture, source.file):
                return []
            search.follow(fixture, [fixture.node], is_own, outer=fixture.node)
    return search.found


class _Search:
    """Collects the assertions in the functions that some code leads to."""

    def __init__(self, test_file: str, instance: object = None) -> None:
        self.found: list[Assertion] = []
        self._class = type(instance)
        self._tests = next((folder for folder in Path(test_file).parents if folder.name in ("test", "tests")), None)
        self._followed: set[ast.AST] = set()

    def follow(self, source: _Source, start: Sequence[ast.AST], is_due: bool, outer: ast.AST | None = None) -> None:
        """Search parts of a source and what they lead to, but not the own assertions of `outer`."""
        reached = _reached(start, _module(source.file))
        nodes = [node for part in reached for node in ast.walk(part)]
        attributes = {node.attr for node in nodes if isinstance(node, ast.Attribute)}
        for node in nodes:
            if isinstance(node, _FUNCTIONS) and node is not outer:
                name = _name_of_code(node)
                # A helper class has assertions for other tests too.
                is_meant = is_due and (not _asserts(name) or name in attributes or node in reached)
                self.found += [
                    Assertion(source.file, lines, name, is_meant and due) for lines, due in _assertions(node)
                ]
        names = _global_names(reached)
        for node in nodes:
            match node:
                case ast.Attribute(value=ast.Name(id="self"), attr=name):
                    if method := _source(getattr(self._class, name, None)):
                        self.follow_import(method, is_due)
                case ast.Name() | ast.Attribute():
                    other = _source(_global_value(node, names, source.namespace))
                    if other is not None and other.file != source.file:
                        self.follow_import(other, is_due)

    def follow_import(self, source: _Source, is_due: bool) -> None:
        """Search a function or a class, which may belong to the tests or to the application.

        The application's assertions are not the test's, so it is not searched beyond a function that the test names.
        """
        node, file, namespace = source
        if node in self._followed:
            return
        self._followed.add(node)
        # pytest gives this global to each module whose assertions it rewrites.
        if "@pytest_ar" in namespace or self._tests in Path(file).parents:
            self.follow(source, [node], is_due)
        elif not isinstance(node, ast.ClassDef):
            for inner in (inner for inner in ast.walk(node) if isinstance(inner, _FUNCTIONS)):
                self.found += [
                    Assertion(file, lines, _name_of_code(inner), is_due and _is_certain(lines, node))
                    for lines, _ in _assertions(inner)
                ]


def _asserts_in_teardown(fixture: _Source, test_file: str) -> bool:
    """Whether a fixture asserts after its `yield` or in a finalizer, itself or through a helper."""
    if isinstance(function := fixture.node, ast.ClassDef):
        return False
    nodes = list(_own_nodes(function))
    begins = min((node.lineno for node in nodes if isinstance(node, ast.Yield)), default=sys.maxsize)
    if any(lines.start > begins for lines, _ in _assertions(function)):
        return True
    teardown: list[ast.AST] = [node for node in nodes if isinstance(node, ast.Expr) and node.lineno > begins]
    teardown += [node for node in nodes if isinstance(node, ast.Call) and _name(node.func) == "addfinalizer"]
    names = _global_names(teardown)
    teardown += [node for node in ast.walk(function) if isinstance(node, _NAMED_FUNCTIONS) and node.name in names]
    search = _Search(test_file)
    search.follow(fixture, teardown, is_due=True, outer=function)
    return bool(search.found)


def _is_certain(lines: range, function: _NamedFunction) -> bool:
    """Whether an assertion is a statement of the function's body, and not inside a loop or a condition."""
    return any(statement.lineno == lines.start for statement in function.body)


@lru_cache(maxsize=64)
def _module(file: str) -> ast.Module:
    with suppress(OSError, SyntaxError, ValueError):
        return ast.parse(Path(file).read_bytes())
    return ast.Module([], [])


def _source(value: Any) -> _Source | None:
    """Return the source of one of the user's functions, methods or classes."""
    value = value.__func__ if inspect.ismethod(value) else value
    value = inspect.unwrap(value) if isinstance(value, FunctionType) else value
    if isinstance(value, FunctionType):
        file, line, namespace = value.__code__.co_filename, value.__code__.co_firstlineno, value.__globals__
    elif isinstance(value, type) and (module := sys.modules.get(value.__module__)) is not None:
        namespace = vars(module)
        file, line = namespace.get("__file__") or "", vars(value).get("__firstlineno__", 0)
    else:
        return None
    package = str(value.__module__).partition(".")[0]
    if package == "fencepost" or package in sys.stdlib_module_names or "site-packages" in Path(file).parts:
        return None
    node = _definitions_by_line(file).get(line)
    return None if node is None else _Source(node, file, namespace)


@lru_cache(maxsize=64)
def _definitions_by_line(file: str) -> dict[int, _NamedFunction | ast.ClassDef]:
    nodes = (node for node in ast.walk(_module(file)) if isinstance(node, (*_NAMED_FUNCTIONS, ast.ClassDef)))
    return {min(part.lineno for part in (node, *node.decorator_list)): node for node in nodes}


def _global_value(node: ast.expr, names: set[str], namespace: dict[str, Any]) -> Any:
    """Return the value of a global name or of a module's attribute, or None."""
    if isinstance(node, ast.Attribute):
        owner = _global_value(node.value, names, namespace)
        return vars(owner).get(node.attr) if isinstance(owner, ModuleType) else None
    return namespace.get(node.id) if isinstance(node, ast.Name) and node.id in names else None


def _reached(start: Sequence[ast.AST], module: ast.Module) -> list[ast.AST]:
    """Return these nodes with the module's statements that they lead to."""
    others = [node for node in module.body if not _is_test_or_fixture(node)]
    objects = {name for node in others if isinstance(node, ast.Assign | ast.AnnAssign) for name in _defined(node)}
    reached, names = list(start), _global_names(start)
    while added := [node for node in others if node not in reached and _is_named(node, names, names & objects)]:
        reached += added
        names |= _global_names(added)
    return reached


def _is_test_or_fixture(statement: ast.stmt) -> bool:
    return isinstance(statement, (*_NAMED_FUNCTIONS, ast.ClassDef)) and (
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


def _global_names(parents: Iterable[ast.AST]) -> set[str]:
    """Return the names that these nodes use, without the variables of their functions."""
    names: set[str] = set()
    for parent in parents:
        if isinstance(parent, _FUNCTIONS):
            nodes = list(_own_nodes(parent))
            local = {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
            local |= {node.arg for node in nodes if isinstance(node, ast.arg)}
            names |= _global_names([parent.args, *_body(parent)]) - local
        elif isinstance(parent, ast.Name):
            names.add(parent.id)
        else:
            names |= _global_names(ast.iter_child_nodes(parent))
    return names


def _body(function: _Function) -> Sequence[ast.AST]:
    return [function.body] if isinstance(function, ast.Lambda) else function.body


def _names(parents: Iterable[ast.AST]) -> set[str]:
    return {name for parent in parents for node in ast.walk(parent) if (name := _name(node))}


def _name(node: ast.AST | None) -> str:
    return node.id if isinstance(node, ast.Name) else node.attr if isinstance(node, ast.Attribute) else ""


def _name_of_code(function: _Function) -> str:
    return "<lambda>" if isinstance(function, ast.Lambda) else function.name


def _own_nodes(parent: ast.AST) -> Iterator[ast.AST]:
    """Yield the nodes inside a node, without those of inner functions."""
    for node in ast.iter_child_nodes(parent):
        if not isinstance(node, _FUNCTIONS):
            yield node
            yield from _own_nodes(node)


def _assertions(function: _Function) -> Iterator[tuple[range, bool]]:
    """Yield the lines of each of a function's own assertions, and whether it should run if there is no error."""
    nodes, error = list(_own_nodes(function)), _error_argument(function)
    on_error = {inner for node in nodes if isinstance(node, ast.ExceptHandler) for inner in _own_nodes(node)}
    for node in nodes:
        is_due = node not in on_error
        match node:
            case ast.Assert() if _names([node.test]) and not _always_fails(node, error):
                place: ast.stmt | ast.expr = node
            case ast.Call() if _asserts(_name(node.func)):
                place = node
            case _ if (choice := _choice(node)) and any(_always_fails(branch, error) for branch in choice[1]):
                place, is_due = choice[0], is_due and error is None
            case _:
                continue
        yield range(place.lineno, (place.end_lineno or place.lineno) + 1), is_due


def _choice(node: ast.AST) -> tuple[ast.expr, Sequence[ast.AST]] | None:
    """Return the condition of a choice, and the code that depends on it."""
    match node:
        case ast.If():
            return node.test, [*node.body, *node.orelse]
        case ast.IfExp():
            return node.test, [node.body, node.orelse]
        case ast.BoolOp():
            return node.values[0], node.values[1:]
        case ast.Match():
            return node.subject, [statement for case in node.cases for statement in case.body]
    return None


def _error_argument(function: _Function) -> str | None:
    """Return the only argument of a handler of errors, which is not called without one."""
    match [argument.arg for argument in function.args.args if argument.arg != "self"]:
        case [name] if _ERROR.search(name) or _ERROR.search(_name_of_code(function)):
            return name
    return None


def _asserts(called: str) -> bool:
    return called in ("raises", "warns") or (called.startswith("assert") and called not in _OURS)


def _always_fails(node: ast.AST, error: str | None) -> bool:
    match node:
        case ast.Assert(
            test=ast.UnaryOp(op=ast.Not(), operand=ast.Name(id=name))
            | ast.Compare(left=ast.Name(id=name), ops=[ast.Is()], comparators=[ast.Constant(value=None)])
        ):
            return name == error
        case ast.Assert(test=ast.Constant(value=value)):
            return not value
        case ast.Assert():
            return not _names([node.test])  # such as `assert 1 == 0`
        case ast.Raise(exc=raised):
            return _name(raised.func if isinstance(raised, ast.Call) else raised) == "AssertionError"
        case ast.Expr(value=ast.Call(func=called)) | ast.Call(func=called):
            return _name(called) == "fail"
    return False
