"""Finds the assertions of a test's coroutine that would not fail the test: those swallowed, and those never reached."""

import ast
import inspect
import os
import textwrap
import traceback
from collections.abc import Callable, Iterator
from itertools import takewhile
from types import CodeType, FrameType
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
    """Return FILE:LINE of the first `assert` that a function of a test module has not reached by this line."""
    if not any(value is rewrite for value in frame.f_globals.values()):
        return None
    code = frame.f_code
    try:
        (function,) = ast.parse(textwrap.dedent(_source(code))).body
    except (SyntaxError, ValueError):
        return None
    offset = code.co_firstlineno - 1
    later = next(_assertions_after(function, line - offset), None)
    return None if later is None else f"{os.path.basename(code.co_filename)}:{later + offset}"


def _assertions_after(parent: ast.AST, line: int) -> Iterator[int]:
    for node in ast.iter_child_nodes(parent):
        if isinstance(node, ast.Assert) and node.lineno > line:
            yield node.lineno
        elif not isinstance(node, _FUNCTIONS) and not (isinstance(node, _LOOPS) and node.lineno <= line):
            yield from _assertions_after(node, line)


def _source(code: CodeType) -> str:
    try:
        return inspect.getsource(code)
    except OSError:
        return ""
