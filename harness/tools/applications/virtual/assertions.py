"""Finds the assertions that would not fail their test: those swallowed, and those never reached.

When a test runs an application, an `assert` can be lost in two ways:

- It fails in a handler, and the framework catches the error. `watching_assertions` sees that through hooks in pytest,
  `logging` and `threading`.
- It never runs, because its coroutine is stopped first, as in `await serve_forever(); assert seen`. `assertion_after`
  finds it in the source of the function that was stopped.

*Own* code is the user's, as opposed to that of libraries.
"""

import ast
import asyncio
import inspect
import logging
import os
import re
import textwrap
import threading
import traceback
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from itertools import takewhile
from types import CodeType, CoroutineType, FrameType, FunctionType
from typing import Any

import pytest

from fencepost.harness.runtime.frameworks.of_pytest import explaining_to, is_of_a_test
from fencepost.harness.tools.applications.virtual.guest import frames

_LOOPS = (ast.For, ast.AsyncFor, ast.While)
_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
_EXPECTS_FAILURE = re.compile(r"(?<!raise )AssertionError")
#: It calls each task and each callback of an event loop.
_CALLBACK = asyncio.Handle._run.__code__


@contextmanager
def watching_assertions(
    on_failure: Callable[[str], None], *, outermost: CodeType | None = None, test: CodeType | None = None
) -> Iterator[None]:
    """Report the assertions that fail, since frameworks such as FastStream catch what handlers raise.

    An `assert` in a test module is reported at the moment when it fails. One in another module is reported if its error
    is logged or ends a thread. A test's coroutine that has an `assert` is reported if it is never awaited. Nothing is
    reported if a calling function mentions AssertionError, as a retry loop does, because it expects the error.
    outermost: the function at which that search among the callers stops.
    test: the test function. An `assert` that it reaches through ordinary calls, and not through the event loop, is not
        reported either, because the test gets the exception itself.
    """
    python: Any = warnings
    warn_unawaited = python._warn_unawaited_coroutine
    new_record, end_thread = logging.getLogRecordFactory(), threading.excepthook

    def report_explained(text: str) -> None:
        stack = list(takewhile(lambda frame: frame.f_code is not outermost, frames.callers()))
        plain_calls = takewhile(lambda frame: frame.f_code is not _CALLBACK, stack)
        if all(frame.f_code is not test for frame in plain_calls):
            _report(on_failure, text, [(frame, frame.f_lineno) for frame in reversed(stack)])

    def report_and_log(*arguments: Any, **options: Any) -> logging.LogRecord:
        record = new_record(*arguments, **options)
        _report_raised(on_failure, record.exc_info[1] if isinstance(record.exc_info, tuple) else None)
        return record

    def report_and_end_thread(arguments: threading.ExceptHookArgs) -> None:
        _report_raised(on_failure, arguments.exc_value)
        end_thread(arguments)

    def report_and_warn(coroutine: CoroutineType[Any, Any, Any]) -> None:
        if (frame := coroutine.cr_frame) is not None and (location := assertion_after(frame, frame.f_lineno)):
            on_failure(
                f"AssertionError: {coroutine.__name__}() was never awaited, so the assertion at {location} did not run"
            )
        warn_unawaited(coroutine)

    logging.setLogRecordFactory(report_and_log)
    threading.excepthook, python._warn_unawaited_coroutine = report_and_end_thread, report_and_warn
    try:
        with explaining_to(report_explained):
            yield
    finally:
        threading.excepthook = end_thread
        python._warn_unawaited_coroutine = warn_unawaited
        if logging.getLogRecordFactory() is report_and_log:
            logging.setLogRecordFactory(new_record)


def _report_raised(on_failure: Callable[[str], None], error: BaseException | None) -> None:
    """Report an exception if it is a failed assertion of the user's code.

    Leave out a library's assertions about itself. Those of unittest and of `pytest.fail` are the user's.
    """
    if isinstance(error, AssertionError | pytest.fail.Exception) and (
        stack := list(traceback.walk_tb(error.__traceback__))
    ):
        last = stack[-1][0]
        is_of_unittest = str(last.f_globals.get("__name__")).startswith("unittest.")
        if isinstance(error, pytest.fail.Exception) or is_of_unittest or frames.is_own(last.f_code.co_filename):
            _report(on_failure, str(error), stack)


def _report(on_failure: Callable[[str], None], text: str, stack: Iterable[tuple[FrameType, int]]) -> None:
    """Report a failure with the user's frames, unless there is none or one of them expects an AssertionError."""
    user_frames = [(frame, line) for frame, line in stack if frames.is_own(frame.f_code.co_filename)]
    if user_frames and not any(_EXPECTS_FAILURE.search(_source(frame.f_code)) for frame, _ in user_frames):
        on_failure(
            "".join([f"AssertionError: {text}\n", *traceback.StackSummary.extract(user_frames).format()]).rstrip()
        )


def assertion_after(frame: FrameType, line: int) -> str | None:
    """Return FILE:LINE of the first statement after this line that asserts, or calls a test's function that does."""
    if not is_of_a_test(frame.f_globals):
        return None
    code, names = frame.f_code, {**frame.f_globals, **frame.f_locals}
    offset = code.co_firstlineno - 1
    statements = _statements_after(_tree(code), line - offset)
    later = next((statement.lineno for statement in statements if _asserts(statement, names, {code})), None)
    return None if later is None else f"{os.path.basename(code.co_filename)}:{later + offset}"


def _statements_after(parent: ast.AST, line: int) -> Iterator[ast.stmt]:
    """Yield the simple statements that were still to run after this line.

    Leave out the rest of a loop that has begun, and the branch that an `if` has not taken.
    """
    children: Iterable[ast.AST] = ast.iter_child_nodes(parent)
    if isinstance(parent, ast.If) and parent.body[0].lineno <= line <= (parent.body[-1].end_lineno or 0):
        children = parent.body
    for node in children:
        if isinstance(node, _FUNCTIONS) or (isinstance(node, _LOOPS) and node.lineno <= line):
            continue
        if isinstance(node, ast.Assert | ast.Expr | ast.Assign | ast.Return) and node.lineno > line:
            yield node
        elif isinstance(node, ast.ExceptHandler):
            # A handler often starts the service again, whose assertions have run already.
            yield from (inner for inner in _statements_after(node, line) if isinstance(inner, ast.Assert))
        else:
            yield from _statements_after(node, line)


def _asserts(statement: ast.stmt, names: Mapping[str, Any], searched: set[CodeType]) -> bool:
    """Return whether a statement asserts, or calls a test's function that does. Follow only calls by a plain name.

    names: what the statement can see.
    searched: the functions that were searched.
    """
    for node in ast.walk(statement):
        if isinstance(node, ast.Assert):
            return True
        called = names.get(node.func.id) if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) else None
        if isinstance(called, FunctionType) and called.__code__ not in searched and is_of_a_test(called.__globals__):
            searched.add(called.__code__)
            if any(
                _asserts(inner, called.__globals__, searched) for inner in _statements_after(_tree(called.__code__), 0)
            ):
                return True
    return False


def _tree(code: CodeType) -> ast.AST:
    try:
        (function,) = ast.parse(textwrap.dedent(_source(code))).body
    except SyntaxError, ValueError:
        return ast.Pass()
    return function


def _source(code: CodeType) -> str:
    try:
        return inspect.getsource(code)
    except OSError:
        return ""
