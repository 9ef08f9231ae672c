"""What the harness knows about the run of an application, beside its history. The verdict rests on both."""

from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap
from fencepost.harness.wire.broker.api import OWN_CLIENT_ID as OWN_CLIENT_ID

#: topic -> the (key, value) of its committed records, partition after partition
Outputs = dict[str, list[tuple[bytes | None, bytes | None]]]


class Verification(NamedTuple):
    """The result of `--verify`, if it could be started and has ended. output: its last lines."""

    code: int
    output: list[str]


@dataclass(slots=True)
class Course:
    """What was asked of the application, and what became of its processes."""

    #: [inputs, outputs]. Each is topics with commas between them, or "" for ids from a command.
    pipelines: list[list[str]] = field(default_factory=list)
    #: `each`, `baseline` or `final`. With the last two and no `baseline`, this is itself a run without faults.
    expect: str = "each"
    baseline: Outputs | None = None
    #: Such as `duplicates` and `duplicates:orders`.
    allow: list[str] = field(default_factory=list)
    recover_within_us: int | None = None

    #: Each scenario, with the indexes of its faults.
    scenarios: list[tuple[str, range]] = field(default_factory=list)
    #: The indexes of the faults that the caller knows were skipped.
    refused: set[int] = field(default_factory=set)
    #: Why the run cannot be valid, apart from what its history shows.
    gaps: list[Gap] = field(default_factory=list)

    #: The application's requests are the events from `first_event` on, and before `last_event`.
    first_event: int = 0
    last_event: int | None = None
    #: The virtual time at which it had exited, or was asked to stop. None stands for the end of the run.
    ended_us: int | None = None
    #: Fencepost has stopped it. Otherwise it ended by itself.
    was_stopped: bool = False
    #: It was meant to run until it had caught up, so it must not end before that.
    must_catch_up: bool = False
    #: It was meant to run until it is stopped, so an early exit with input left is not on purpose.
    is_service: bool = False

    #: The lines of `--input-ids` and `--output-ids`.
    input_ids: list[str] | None = None
    output_ids: list[str] | None = None
    verification: Verification | None = None

    #: How its commands failed, a line each. `gaps` has them too.
    failures: list[str] = field(default_factory=list)
    #: The last lines that it printed, and how often an instance was started again.
    output: list[str] = field(default_factory=list)
    restarts: int = 0
