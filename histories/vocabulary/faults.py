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

    fault is its position in the schedule, and nodes are those that it hit. Fields that are not listed are the fault's
    own, as in the schedule.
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
    latency_us: int = 0
    delay_us: int = 0
    offset_us: int = 0
    rate_ppm: int = 0
    loss_per_mille: int = 0
    period_us: int = 0
    topic: str | None = None
    partition: str | None = None
    message: str | None = None
    log: str | None = None
    directory: int = SOME
    partitions: Sequence[str] = SOME
    log_starts: Mapping[str, int] = EMPTY
    request: str | None = None

    @property
    def answers_with(self) -> str | None:
        """The error that it gives to a request. Its field has the same name as the event's own `error`."""
        error: str | None = self.value.get("error")
        return error


class Heal(Declared, f="heal", section=Section.MARKS):
    """All faults end, except those that remain.

    quiet_us is the recovery period; outside lists any permanently removed nodes.
    """

    quiet_us: int = 0
    outside: Sequence[int] = ()


class EndedEarly(Declared, f="ended-early", section=Section.MARKS):
    """The fault with the index `ended` has reached its `until`."""

    ended: int


class Recovered(Declared, f="recovered", section=Section.MARKS):
    """All servers run and agree. With shortcuts, the remaining operations then start early. May be missing."""


class QuietEnd(Declared, f="quiet-end", section=Section.MARKS):
    """The end of the run.

    nodes has each node's final state, and operator that of a migration's operator.
    """

    nodes: Mapping[str, Any]
    operator: Mapping[str, Any] | None = None
