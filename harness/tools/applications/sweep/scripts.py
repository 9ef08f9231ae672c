"""The order of input and faults in each kind of run of `fencepost exec --sweep`.

A sweep tests a user's service with many short runs, each with one disturbance. What a fault finds depends on the state
that it meets, such as an idle consumer or one with a backlog. So each function here returns a script: the steps that
the harness takes one after another, writing input, injecting faults and waiting.

Most scripts have three parts. The service first processes and commits some input, as it has in production. Then INJECT
schedules the faults. They usually wait for a request of the service, which the next input provokes. The last input
comes after the faults, to show that the service works again.

An amount of input is given as a time at the user's input rate: 2 s at 10 records per second are 20 records. FEED writes
it at that rate, RUSH five times as fast, and BURST all at once.
"""

from collections.abc import Sequence

from fencepost.harness.tools.applications.deployment.scenarios import PlannedFault
from fencepost.harness.tools.applications.deployment.script import Action, ScriptStep
from fencepost.histories.text.durations import SECOND_US

#: Wait until the consumer groups have committed all input so far.
_DRAIN = ScriptStep(Action.DRAIN)
#: Wait until the faults have begun and ended.
_AWAIT_FAULTS = ScriptStep(Action.SETTLE)
#: Start one more instance of the service, which causes a rebalance.
_JOIN = ScriptStep(Action.JOIN)
#: Wait until a partition has been assigned to a new owner.
_AWAIT_MOVE = ScriptStep(Action.AWAIT_MOVE)
_BATCH = ScriptStep(Action.BURST, 2 * SECOND_US)
_WARM_UP = (_BATCH, _DRAIN)
#: Input for longer than the default of auto.commit.interval.ms, so that a commit falls into it.
_STEADY = ScriptStep(Action.FEED, 6 * SECOND_US)
#: A little more input, to see that the service still works.
_TAIL = ScriptStep(Action.RUSH, 3 * SECOND_US)
_BACKLOG = ScriptStep(Action.BURST, 12 * SECOND_US)
#: Keeps a backlog up for 3 s, the default of heartbeat.interval.ms, within which a member learns of a rebalance.
_SURGE = ScriptStep(Action.RUSH, 15 * SECOND_US)


def around(faults: Sequence[PlannedFault] = ()) -> list[ScriptStep]:
    """Return a script that injects faults while the service processes steady input."""
    return [*_WARM_UP, ScriptStep(Action.INJECT, faults=faults), _BATCH, _STEADY, _AWAIT_FAULTS, _TAIL]


def blocking(steps: Sequence[ScriptStep]) -> list[ScriptStep]:
    """Return a script whose faults end as soon as the service exits, or skips the input that they have hit."""
    return [step._replace(action=Action.BLOCK) if step.action is Action.INJECT else step for step in steps]


def hurried(steps: Sequence[ScriptStep]) -> list[ScriptStep]:
    """Return a script with the same input in less time, for a fault that does not wait for a periodic commit."""
    return [step._replace(action=Action.RUSH) if step == _STEADY else step for step in steps]


def at_the_end(faults: Sequence[PlannedFault]) -> list[ScriptStep]:
    """Return a script for faults that hit the last input. No later record finishes what they have left undone."""
    return [*_WARM_UP, ScriptStep(Action.INJECT, faults=faults), _BATCH, _AWAIT_FAULTS]


def at_few_records(faults: Sequence[PlannedFault]) -> list[ScriptStep]:
    """Return a script for faults that hit so few records that each is likely to be the last of its key."""
    few = ScriptStep(Action.BURST, SECOND_US // 5)
    return [
        ScriptStep(Action.BURST, 10 * SECOND_US),
        _DRAIN,
        ScriptStep(Action.INJECT, faults=faults),
        few,
        _AWAIT_FAULTS,
        _TAIL,
    ]


def after_two_batches(faults: Sequence[PlannedFault]) -> list[ScriptStep]:
    """Return a script that injects faults after the service has read past the marker between two transactions."""
    return [*_WARM_UP, *around(faults)]


def steady() -> list[ScriptStep]:
    """Return a script with input at its usual rate, for faults that are scheduled from the start."""
    return [ScriptStep(Action.FEED, 15 * SECOND_US), _AWAIT_FAULTS, ScriptStep(Action.FEED, 5 * SECOND_US)]


def busy(faults: Sequence[PlannedFault], period_us: int | None) -> list[ScriptStep]:
    """Return a script for faults at an offset commit, while fetched records are still unprocessed.

    period_us: the interval of the commits, if a timer makes them. The backlog is then written just before the next.
    """
    timer = [ScriptStep(Action.AWAIT_TIMER, period_us=period_us)] if period_us else []
    return [*_WARM_UP, *timer, ScriptStep(Action.INJECT, faults=faults), _BACKLOG, _TAIL, _AWAIT_FAULTS, _TAIL]


def behind(faults: Sequence[PlannedFault]) -> list[ScriptStep]:
    """Return a script that injects faults while the consumers have a backlog."""
    return [*_WARM_UP, ScriptStep(Action.INJECT, faults=faults), _BACKLOG, _SURGE, _AWAIT_FAULTS, _TAIL]


def flooded(amount_us: int) -> list[ScriptStep]:
    """Return a script that writes this much input at once."""
    # INJECT without faults only marks the moment at which the disturbance begins.
    return [*_WARM_UP, ScriptStep(Action.INJECT), ScriptStep(Action.BURST, amount_us), _DRAIN, _TAIL]


def moving(has_backlog: bool, leaving: Sequence[PlannedFault]) -> list[ScriptStep]:
    """Return the steps for a rebalance in which a new instance takes over partitions.

    has_backlog: the partitions move while they have unprocessed records. Otherwise the service is idle.
    leaving: the faults that stop the new instance for good, so that the partitions move back; or none.
    """

    def move(cause: ScriptStep) -> list[ScriptStep]:
        if has_backlog:
            return [_BACKLOG, cause, _BACKLOG, _SURGE, _AWAIT_MOVE, _TAIL]
        return [_DRAIN, cause, _AWAIT_MOVE, _BATCH, _TAIL]

    back = move(ScriptStep(Action.LEAVE, faults=leaving)) if leaving else []
    return [*_WARM_UP, *move(_JOIN), *back]


def moving_without_feed(leaving: Sequence[PlannedFault]) -> list[ScriptStep]:
    """Return a script for a rebalance if all input is there at the start: an instance joins after the first fetch."""
    back = [ScriptStep(Action.LEAVE, faults=leaving)] if leaving else []
    return [ScriptStep(Action.AWAIT_WORK), _JOIN, _AWAIT_MOVE, *back]


def growing(has_backlog: bool, faults: Sequence[PlannedFault]) -> list[ScriptStep]:
    """Return the steps in which `faults` add a partition to an input topic.

    The fault lasts while the service may not know the partition. HEAL ends it once the partition is assigned.

    has_backlog: the partition gets records before it is assigned, and not only afterwards.
    """
    early = [_STEADY] if has_backlog else []
    return [*_WARM_UP, ScriptStep(Action.INJECT, faults=faults), *early, _AWAIT_MOVE, ScriptStep(Action.HEAL), _STEADY]


def outliving(tokens: int, lifetime_us: int, is_busy: bool, faults: Sequence[PlannedFault] = ()) -> list[ScriptStep]:
    """Return a script that lasts until this many OAuth tokens have expired, one after another."""
    lifetime = ScriptStep(Action.OUTLIVE_TOKEN, 10 * SECOND_US if is_busy else 0, period_us=lifetime_us)
    return [*_WARM_UP, ScriptStep(Action.INJECT, faults=faults), *[lifetime] * tokens, _AWAIT_FAULTS, _STEADY]
