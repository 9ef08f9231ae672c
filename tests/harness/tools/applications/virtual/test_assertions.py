"""Which assertions fail without failing the test, and which a function has not reached when it is stopped."""

import asyncio
import contextlib
import logging
import sys
import threading
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from fencepost.harness.tools.applications.virtual.assertions import assertion_after, watching_assertions


def stop(*_: object) -> None:
    caller = sys._getframe(1)
    raise SystemExit(assertion_after(caller, caller.f_lineno))


def check(value: int = 1) -> None:
    assert value


def check_indirectly() -> None:
    check()


def count_down(number: int) -> int:
    return number and count_down(number - 1)


def before_a_helper() -> None:
    stop()
    check_indirectly()


def before_a_local_helper() -> None:
    def local() -> None:
        assert sys.argv

    stop()
    if sys.argv:
        local()


def before_a_helper_without_assertion() -> None:
    stop()
    count_down(3)


def after_its_arguments() -> None:
    stop(
        check_indirectly(),
    )


def in_one_branch() -> None:
    if sys.argv:
        stop()
    else:
        check()


def before_a_retry() -> None:
    try:
        stop()
    except ConnectionError:
        check()


@pytest.mark.parametrize(
    ("function", "lines_below"),
    [
        (before_a_helper, 2),
        (before_a_local_helper, 6),
        (before_a_helper_without_assertion, None),
        (after_its_arguments, None),
        (in_one_branch, None),
        (before_a_retry, None),
    ],
)
def test_a_later_call_counts_if_its_function_asserts(function, lines_below: int | None) -> None:
    with pytest.raises(SystemExit) as stopped:
        function()
    assert stopped.value.code == (
        lines_below and f"test_assertions.py:{function.__code__.co_firstlineno + lines_below}"
    )


def fail() -> None:
    check(0)


def fail_outside_pytest() -> None:
    raise AssertionError("no order")


def fail_in_unittest() -> None:
    unittest.TestCase().fail()


def fail_in_a_library() -> None:
    threading.Thread(group="must be None")


def in_a_future(work: Callable[[], None]) -> None:
    with ThreadPoolExecutor() as threads:
        threads.submit(work)


def in_a_thread(work: Callable[[], None]) -> None:
    (thread := threading.Thread(target=work)).start()
    thread.join()


def in_a_task(work: Callable[[], None]) -> None:
    async def task() -> None:
        work()

    async def main() -> None:
        await asyncio.gather(task(), return_exceptions=True)

    asyncio.run(main())


def logged(work: Callable[[], None]) -> None:
    try:
        work()
    except Exception:
        logging.exception("the handler failed")


def polled(work: Callable[[], None]) -> None:
    with contextlib.suppress(Exception):
        work()


def retried_in_a_future(work: Callable[[], None]) -> None:
    def retry() -> None:
        with contextlib.suppress(AssertionError):
            work()

    in_a_future(retry)


@pytest.mark.parametrize(
    ("caller", "work", "is_lost"),
    [
        (in_a_future, fail, True),
        (in_a_task, fail, True),
        (in_a_thread, fail_outside_pytest, True),
        (logged, fail_outside_pytest, True),
        (logged, fail_in_unittest, True),
        (logged, fail_in_a_library, False),
        (in_a_future, check, False),
        (polled, fail, False),
        (retried_in_a_future, fail, False),
    ],
)
def test_a_failure_that_the_test_cannot_get_is_reported(caller, work, is_lost: bool, monkeypatch) -> None:
    monkeypatch.setattr(threading, "excepthook", lambda _: None)
    lost: list[str] = []
    with watching_assertions(lost.append, test=sys._getframe().f_code):
        caller(work)
    in_a_future(fail)
    assert [f"in {work.__name__}\n" in text for text in lost] == [True] * is_lost
