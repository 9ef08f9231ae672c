"""Finds the assertions of a test's coroutine that would not fail the test: those swallowed, and those never reached."""

import ast
import inspect
import os
import textwrap
import traceback
from collections.abc import Callable, Iterator, Mapping
from itertools import takewhile
from types import CodeType, FrameType, FunctionType
from typing import Any

from _pytest.assertion import rewrite

from fencepost.harness.virtual.guest import frames

_LOOPS = (ast.For, ast.AsyncFor, ast.While)
_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)


def watch_assertions(on_failure: Callable[[str], None], outermost: CodeType) -> None:
    """Report each `assert` of a test module as it fails, since frameworks such as FastStream catch what handlers raise.

    One is left alone if a function on its stack names AssertionError, as a retry does. outermost: that stack's end.
    """
    pytest: Any = rewrite
    explain = pytest._format_explanation

    def explain_and_report(explanation: str) -> str:
        text: str = explain(explanation)
        stack = takewhile(lambda frame: frame.f_code is not outermost, frames.callers())
        own = [frame for frame in stack if frames.is_own(frame.f_code.co_filename)][::-1]
        if own and not any("AssertionError" in _source(frame.f_code) for frame in own):
            places = traceback.StackSummary.extract((frame, frame.f_lineno) for frame in own)
            on_failure("".join([f"AssertionError: {text}\n", *places.format()]).rstrip())
        return text

    # With a plugin for the assertions that pass, pytest explains those too.
    if not pytest._check_if_assertion_pass_impl():
        pytest._format_explanation = explain_and_report


def assertion_after(frame: FrameType, line: int) -> str | None:
    """Return FILE:LINE of the first statement after this line that asserts, or calls a test's function that does."""
    if not _is_of_a_test(frame.f_globals):
        return None
    code, names = frame.f_code, {**frame.f_globals, **frame.f_locals}
    offset = code.co_firstlineno - 1
    statements = _statements_after(_tree(code), line - offset)
    later = next((one.lineno for one in statements if _asserts(one, names, {code})), None)
    return None if later is None else f"{os.path.basename(code.co_filename)}:{later + offset}"


def _is_of_a_test(module: Mapping[str, Any]) -> bool:
    return any(value is rewrite for value in module.values())


def _statements_after(parent: ast.AST, line: int) -> Iterator[ast.stmt]:
    """Leave out the rest of a loop that has begun, and the branch that an `if` has not taken."""
    is_in_body = isinstance(parent, ast.If) and parent.body[0].lineno <= line <= (parent.body[-1].end_lineno or 0)
    for node in parent.body if isinstance(parent, ast.If) and is_in_body else ast.iter_child_nodes(parent):
        if isinstance(node, _FUNCTIONS) or (isinstance(node, _LOOPS) and node.lineno <= line):
            continue
        if isinstance(node, ast.Assert | ast.Expr | ast.Assign | ast.Return) and node.lineno > line:
            yield node
        elif isinstance(node, ast.ExceptHandler):
            # A handler often starts the service again, whose assertions have run already.
            yield from (one for one in _statements_after(node, line) if isinstance(one, ast.Assert))
        else:
            yield from _statements_after(node, line)


def _asserts(statement: ast.stmt, names: Mapping[str, Any], seen: set[CodeType]) -> bool:
    """Follow only calls by a plain name. names: what the statement can see. seen: the functions that were searched."""
    for node in ast.walk(statement):
        if isinstance(node, ast.Assert):
            return True
        called = names.get(node.func.id) if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) else None
        if isinstance(called, FunctionType) and called.__code__ not in seen and _is_of_a_test(called.__globals__):
            seen.add(called.__code__)
            if any(_asserts(one, called.__globals__, seen) for one in _statements_after(_tree(called.__code__), 0)):
                return True
    return False


def _tree(code: CodeType) -> ast.AST:
    try:
        (function,) = ast.parse(textwrap.dedent(_source(code))).body
    except (SyntaxError, ValueError):
        return ast.Pass()
    return function


def _source(code: CodeType) -> str:
    try:
        return inspect.getsource(code)
    except OSError:
        return ""
