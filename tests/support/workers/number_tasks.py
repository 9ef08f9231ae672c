"""Tasks for worker processes. Unlike `pool_tasks`, they need no simulation, so their workers start at once."""

import os
import signal

from fencepost.harness.runtime.pool import report
from fencepost.histories.errors import InputError


def square(number: int) -> int:
    """The item, squared; some items go wrong in their own way."""
    if number == 13:
        os.kill(os.getpid(), signal.SIGKILL)
    if number == 17:
        os._exit(3)
    if number == 19:
        raise InputError("19 is refused")
    return number * number


def count_up(number: int) -> str:
    """Report every number below the item as an intermediate result."""
    for each in range(number):
        report(each)
    return f"counted to {number}"
