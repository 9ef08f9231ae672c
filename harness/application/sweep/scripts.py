"""The order of input and faults in the runs of a sweep.

A service first works and commits, as it has in production. The fault then finds it with records in hand, and the
last of the input comes after the recovery.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.application.deployment.script import Action, Step

_SECOND_US = 1_000_000

_DRAIN, _SETTLE, _JOIN, _AWAIT_MOVE = map(Step, (Action.DRAIN, Action.SETTLE, Action.JOIN, Action.AWAIT_MOVE))
_BATCH = Step(Action.BURST, 2 * _SECOND_US)
_WARM_UP = (_BATCH, _DRAIN)
#: It is longer than the default of auto.commit.interval.ms.
_STEADY = Step(Action.FEED, 6 * _SECOND_US)
_TAIL = Step(Action.RUSH, 3 * _SECOND_US)
_PILE = Step(Action.BURST, 12 * _SECOND_US)
#: It takes as long as the default of heartbeat.interval.ms, within which a member learns of a rebalance.
_SURGE = Step(Action.RUSH, 15 * _SECOND_US)


def around(faults: Sequence[Any] = ()) -> list[Step]:
    """Return the steps for faults that hit a service at work."""
    return [*_WARM_UP, Step(Action.INJECT, faults=faults), _BATCH, _STEADY, _SETTLE, _TAIL]


def busy(faults: Sequence[Any], period_us: int | None) -> list[Step]:
    """Return the steps for faults at a commit, which is to come while records of each partition are in hand.

    period_us: that of the commits, if a timer makes them.
    """
    timer = [Step(Action.AWAIT_TIMER, period_us=period_us)] if period_us else []
    return [*_WARM_UP, *timer, Step(Action.INJECT, faults=faults), _PILE, _TAIL, _SETTLE, _TAIL]


def behind(faults: Sequence[Any]) -> list[Step]:
    """Return the steps for faults that need a backlog."""
    return [*_WARM_UP, Step(Action.INJECT, faults=faults), _PILE, _SURGE, _SETTLE, _TAIL]


def flooded(amount_us: int) -> list[Step]:
    """Return the steps in which so much input comes at once."""
    return [*_WARM_UP, Step(Action.INJECT), Step(Action.BURST, amount_us), _DRAIN, _TAIL]


def moving(has_backlog: bool, leaving: Sequence[Any]) -> list[Step]:
    """Return the steps in which another instance takes partitions.

    leaving: the faults that stop it again, so that they return; or none.
    """

    def move(cause: Step) -> list[Step]:
        if has_backlog:
            return [_PILE, cause, _PILE, _SURGE, _AWAIT_MOVE, _TAIL]
        return [_DRAIN, cause, _AWAIT_MOVE, _BATCH, _TAIL]

    return [*_WARM_UP, *move(_JOIN), *(move(Step(Action.LEAVE, faults=leaving)) if leaving else ())]


def moving_without_feed(leaving: Sequence[Any]) -> list[Step]:
    """Like `moving`, for input that is all there at the start."""
    back = [Step(Action.LEAVE, faults=leaving)] if leaving else []
    return [Step(Action.AWAIT_WORK), _JOIN, _AWAIT_MOVE, *back]


def growing(has_backlog: bool, faults: Sequence[Any]) -> list[Step]:
    """Return the steps for a new partition, which gets records before the service knows it, or only afterwards."""
    early = [_STEADY] if has_backlog else []
    return [*_WARM_UP, Step(Action.INJECT, faults=faults), *early, _AWAIT_MOVE, Step(Action.HEAL), _STEADY]
