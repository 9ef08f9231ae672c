"""The events of type `fault`: what the nemesis did, and the marks between the phases of a run."""

from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.histories.vocabulary.declaration import (
    EMPTY,
    SOME,
    Declared,
    Section,
)


class Injected(Declared, f="", section=Section.FAULTS):
    """A fault of the nemesis. `f` is the kind of fault. If `error` is set, the fault was skipped.

    `fault` is its position in the schedule, and `nodes` lists the nodes that it hit. The event may have further fields,
    which are the parameters of that kind of fault, named as in the schedule.
    """

    fault: int | None = None
    nodes: Sequence[int]
    duration_us: int = 0
    target: Mapping[str, Any] = EMPTY
    point: str | None = None
    links: Sequence[tuple[int, int]] | None = None
    asked: bool = False
    beyond: bool = False
    remains: bool = False
    sticky: bool = False
    new_address: bool = False
    removed: bool = False
    latency_us: int = 0
    delay_us: int = 0
    offset_us: int = 0
    rate_ppm: int = 0
    loss_per_mille: int = 0
    period_us: int = 0
    topic: str | None = None
    setting: str | None = None
    partition: str | None = None
    message: str | None = None
    log: str | None = None
    directory: int = SOME
    partitions: Sequence[str] = SOME
    log_starts: Mapping[str, int] = EMPTY
    request: str | None = None

    @property
    def answers_with(self) -> str | None:
        """The error with which the fault answers a request.

        This is `value["error"]`. The event's own `error` says why a fault was skipped.
        """
        error: str | None = self.value.get("error")
        return error


class Heal(Declared, f="heal", section=Section.MARKS):
    """All faults end, except the permanent ones.

    `quiet_us` is the length of the recovery period that follows. `outside` lists the nodes that permanent faults have
    removed.
    """

    quiet_us: int = 0
    outside: Sequence[int] = ()


class EndedEarly(Declared, f="ended-early", section=Section.MARKS):
    """A fault has ended early, because the failpoint in its `until` was reached.

    `ended` is the fault's position in the schedule.
    """

    ended: int


class Recovered(Declared, f="recovered", section=Section.MARKS):
    """After the heal, all servers run and agree with each other.

    If the run takes shortcuts, its remaining operations then start early. A history need not have this event.
    """


class QuietEnd(Declared, f="quiet-end", section=Section.MARKS):
    """The end of the run.

    `nodes` has the final state of each node. In a migration, `operator` has that of the simulated administrator.
    On whole Kafka, `retired` has the servers that this operator has stopped or never started.
    """

    nodes: Mapping[str, Any]
    operator: Mapping[str, Any] | None = None
    retired: Sequence[int] = ()
