"""Answers "is the service done?", for runs and for `--init`.

A service never says that it is done. So the caller lists its reasons to keep waiting, each with a named `WaitingState`.
Some hold until the facts change, such as records that are not committed. Others only suspect more work, and expire when
the service has been quiet for long enough. The service is done when no reason is left.
"""

import math
from collections.abc import Iterable
from enum import Enum, auto
from typing import NamedTuple


class WaitingState(Enum):
    """The reasons why a service is not done yet, and DONE."""

    #: It has not read or written yet.
    STARTING = auto()
    #: A group has not got its partitions.
    JOINING = auto()
    #: A fault that was asked for has not begun.
    FAULT_DUE = auto()
    #: A fault has not ended.
    UNDER_FAULT = auto()
    #: A partition has no leader, so its end is unknown.
    NO_LEADER = auto()
    #: A group has not committed all its input.
    BEHIND = auto()
    #: A producer has not succeeded since the faults, or records are being copied in a loop.
    WRITING = auto()
    #: An input has no output yet.
    OWES_OUTPUT = auto()
    #: Neither offsets nor outputs show how far it is.
    UNOBSERVED = auto()
    #: No work is known, but the last was only a moment ago.
    SETTLING = auto()
    DONE = auto()


class Wait(NamedTuple):
    """One reason to keep waiting for a service.

    patience_us: the quiet time after which it expires.
    words: what the progress line says.
    """

    state: WaitingState
    patience_us: float = math.inf
    words: str = ""


def awaited(reasons: Iterable[Wait], quiet_us: float) -> Wait:
    """Return the reason to wait for a service that will last longest. Its state is DONE if all have expired."""
    left = (reason for reason in reasons if quiet_us < reason.patience_us)
    return max(left, key=lambda reason: reason.patience_us, default=Wait(WaitingState.DONE, 0))
