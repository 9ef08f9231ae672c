"""One case of a sweep: its place in the grid, its run, and what that run must show to count.

A sweep (`exec --sweep`) fails each step of a user's service in each way, with one short run for each case. The results
form a grid. For example, `billing/Produce:invoices/final-once` is the case in which one Produce request of the service
billing, for the topic invoices, gets an error that clients do not retry.
"""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, IntEnum, StrEnum, auto
from fnmatch import fnmatchcase
from typing import NamedTuple

from fencepost.harness.tools.applications.running.plan import RunCase

#: In a name, it comes before the case that makes the service send the request.
UNDER = "@"


class Phase(StrEnum):
    """When a service sends a request: at its start, at work, in a recovery or at its stop. Its code may differ."""

    START = "start"
    WORK = "work"
    #: Only after a fault or an unusual input.
    RECOVERY = "recovery"
    STOP = "stop"


class Row(NamedTuple):
    """A row of a sweep's results: a request such as `Produce:invoices`, or a group of cases such as `partition`.

    has_columns: its cases are among `COLUMNS`.
    is_call: it is a call to a dependency, which is known only by its place.
    """

    service: str
    title: str
    has_columns: bool = False
    is_call: bool = False


#: The manual's text for each row that is not a request.
MANUAL: dict[str, str] = {}


def in_manual[Declared](row: str, text: str) -> Callable[[Declared], Declared]:
    """Mark the function that yields the cases of a row, and give that row its text in `sweep.md`."""
    MANUAL[row] = text
    return lambda function: function


#: The case in which a step fails for long with an error that a client retries.
RETRIABLE_LONG = "retriable-long"
#: The case in which a dependency answers with an error of its own protocol.
REJECTED_ONCE = "rejected-once"
#: The case in which a dependency refuses calls until the service gives up.
REFUSED = "refused"
#: What can become of a request or a call: each heading with its two cases.
#: The first four are classes of errors, sent once or for a long time. An "applied" error comes although the request has
#: taken effect. The last three hit the service's process just before or after the step.
COLUMNS = {
    "retriable": ("retriable-once", RETRIABLE_LONG),
    "applied": ("applied-once", "applied-long"),
    "abortable": ("abortable-once", "abortable-long"),
    "final": ("final-once", "final-long"),
    "reply": ("lost", "late"),
    "kill": ("kill-before", "kill-after"),
    "stop": ("stop-before", "stop-after"),
    "pause": ("pause-before", "pause-after"),
}
SLOW_COLUMNS = (RETRIABLE_LONG, "applied-long", "abortable-long", "final-long", "late")


class Proof(Enum):
    """What must have happened in a run for its case of a sweep to count, such as a partition's move."""

    #: A partition went to another instance of the service.
    MOVE = auto()
    #: It came back to an earlier owner.
    RETURN = auto()
    #: The service fetched from a partition that was added.
    NEW_PARTITION = auto()
    #: The partition had uncommitted records when it moved.
    BACKLOG = auto()
    #: The unusual record, such as a tombstone, was written.
    UNUSUAL_INPUT = auto()
    #: The service worked after one of its OAuth tokens had expired.
    EXPIRY = auto()


class Likelihood(IntEnum):
    """How likely a case of the sweep is to find a bug."""

    HIGH = auto()
    MEDIUM = auto()
    LOW = auto()


class Area(StrEnum):
    """The part of a service's code that a case exercises."""

    WRITE = "a failed write"
    COMMIT = "a failed commit"
    READ = "a failed read or lookup"
    RESTART = "a restart"
    REBALANCE = "a rebalance"
    REPLICAS = "a second replica"
    CALL = "a failed call"
    LOGIN = "an expired or refused login"
    BROKERS = "a fault of the brokers"
    BAD_RECORD = "a record that cannot be parsed"
    TOO_LARGE = "a large record"
    INPUT = "unusual input"


@dataclass(frozen=True, slots=True, kw_only=True)
class SweepCase:
    """One test of a sweep: one step of a service, failed in one way.

    what: a description of the fault, as a part of a sentence.
    fallback: a run with a less specific trigger, which is tried if the fault of `run` never hits.
    is_required: the service does its work with this step, so the sweep cannot be VALID if the fault never hits.
    is_slow: the fault outlasts the clients' timeouts, during which they keep retrying.
    can_provoke: if the fault makes the service send new requests, the sweep's second round may fail those too.
    never: the value of `--never` that leaves this case out, if there is one.
    under: the case whose fault makes the service take this step. Its fault is injected first.
    is_also_at_work: this case fails a request at the service's start, and another case fails the same request during
        normal work. Both share a cell of the results, so this one has its phase in its name.
    other_errors: copies of this case for the other error codes of the same class, such as the retriable ones.
    needs_each_error: all of `other_errors` are run, because clients treat them differently. Otherwise the next is run
        only if the process has exited at the previous one.
    is_always_quick: `--quick` runs this case even beyond its budget.
    if_unstated: the deployment does not say that this case can happen, so its failure is only a note, with this advice.
    """

    row: Row
    column: str
    what: str
    area: Area
    run: RunCase
    likelihood: Likelihood = Likelihood.MEDIUM
    proofs: tuple[Proof, ...] = ()
    fallback: RunCase | None = None
    is_required: bool = False
    is_slow: bool = False
    can_provoke: bool = True
    never: str | None = None
    under: SweepCase | None = None
    phase: Phase = Phase.WORK
    is_also_at_work: bool = False
    other_errors: tuple[SweepCase, ...] = ()
    needs_each_error: bool = False
    is_always_quick: bool = False
    if_unstated: str = ""

    @property
    def cell(self) -> str:
        """The case's service, row and column in the results, such as `billing/Produce:invoices/final-once`."""
        return "/".join(filter(None, (self.row.service, self.row.title, self.column)))

    @property
    def shown_column(self) -> str:
        """The column of the results that shows this case. A rejected or refused call counts as a retriable error."""
        return {REJECTED_ONCE: COLUMNS["retriable"][0], REFUSED: RETRIABLE_LONG}.get(self.column, self.column)

    @property
    def name(self) -> str:
        """The name with which `--case` repeats this case."""
        if self.is_also_at_work:
            return f"{self.cell}{UNDER}{self.phase}"
        return self.cell if self.under is None else f"{self.cell}{UNDER}{self.under.cell}"

    def matches(self, pattern: str) -> bool:
        """Return whether a pattern of `--case` selects this case.

        Each of its parts must match, perhaps with wildcards.
        """
        wants_start = pattern.endswith(UNDER + Phase.START)
        if (wants_start and self.phase is not Phase.START) or (self.is_also_at_work and pattern == self.cell):
            return False
        parts = [*self.cell.split("/"), *self.row.title.split(":")]
        wanted = (pattern.rpartition(UNDER)[0] or pattern).split("/")
        return pattern in (self.name, self.cell) or all(
            any(fnmatchcase(part, wanted_part) for part in parts) for wanted_part in wanted
        )
