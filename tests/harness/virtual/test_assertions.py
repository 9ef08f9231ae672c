"""Which assertions a function has not reached when it is stopped."""

import sys

import pytest

from fencepost.harness.virtual.assertions import assertion_after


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
