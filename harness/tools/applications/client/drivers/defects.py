"""Tells a library's programming errors from the errors that it means to report.

Such an error is one of Python's own exceptions, raised in the library's code. The library may pass it on, wrap it in an
error of its own, only log it, or let it end a thread.
"""

from __future__ import annotations

import logging
import os
import threading
import traceback
from collections.abc import Callable
from typing import Any

_LIBRARIES = ("kafka", "aiokafka", "confluent_kafka")
#: The exact classes, because a library derives its own errors from some of them.
_DEFECTS = (
    AssertionError,
    AttributeError,
    IndexError,
    KeyError,
    NameError,
    RecursionError,
    RuntimeError,
    TypeError,
    UnboundLocalError,
    ValueError,
    ZeroDivisionError,
)
#: With an assertion below these calls, aiokafka refuses a producer whose transaction has failed in the background.
_REFUSALS = ("begin_transaction", "committing_transaction", "aborting_transaction")
#: With these, a constructor refuses a setting.
_OF_SETTINGS = (AssertionError, TypeError, ValueError)
_MOST_CAUSES = 10


def defect_in(error: object) -> str | None:
    """Return "KeyError(3) in poll (fetcher.py:12)" if an error or one of its causes is a programming error."""
    for _ in range(_MOST_CAUSES):
        if not isinstance(error, BaseException):
            break
        is_defect = type(error) in _DEFECTS or type(error).__name__ == "InvalidStateError"
        if is_defect and (location := _place_in_library(error)) is not None:
            return f"{error!r} in {location}"
        error = error.__cause__ or next(iter(error.args), None)
    return None


def _place_in_library(error: BaseException) -> str | None:
    """Return where in the client library an exception was raised, such as "poll (fetcher.py:12)".

    Returns None if the library is not to blame: the exception came from a callback of the driver, or is the library's
    way to refuse a setting or a call.
    """
    location = None
    for frame, line in traceback.walk_tb(error.__traceback__):
        code, module = frame.f_code, frame.f_globals.get("__name__", "")
        if module.startswith("aiokafka") and code.co_name in _REFUSALS and isinstance(error, AssertionError):
            return None
        if module.partition(".")[0] in _LIBRARIES:
            if location is None and code.co_name == "__init__" and type(error) in _OF_SETTINGS:
                return None
            location = f"{code.co_name} ({os.path.basename(code.co_filename)}:{line})"
        elif module.rpartition(".")[0] == __name__.rpartition(".")[0]:
            location = None
    return location


def watch_background(report: Callable[[object], None]) -> None:
    """Pass on each exception that is logged as an error, or that ends a thread. asyncio logs those of its tasks."""
    new_record, log_thread = logging.getLogRecordFactory(), threading.excepthook

    def on_record(*arguments: Any, **options: Any) -> logging.LogRecord:
        record = new_record(*arguments, **options)
        if record.exc_info and record.levelno >= logging.ERROR:
            report(record.exc_info[1])
        return record

    def on_thread(arguments: Any) -> None:
        report(arguments.exc_value)
        log_thread(arguments)

    logging.setLogRecordFactory(on_record)
    threading.excepthook = on_thread
