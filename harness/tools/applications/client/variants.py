"""How the driver's job in a case of the sweep differs from the usual job.

The differences are encoded in the case's name, because that name is stored with the run.
"""

from enum import StrEnum
from typing import NamedTuple

from fencepost.checkers.kafka.client_library.rules import DriverRole, Usage
from fencepost.harness.results.report.writing import SHRUNK
from fencepost.harness.tools.applications.client.loads import Load
from fencepost.harness.tools.applications.running.plan import RunCase
from fencepost.harness.tools.applications.sweep.cases import SLOW_COLUMNS

#: A case's run is named `sweep/ROLE/ROW/COLUMN`.
PREFIX = "sweep/"
#: A consumer sends this only when it is closed.
ON_CLOSE = "LeaveGroup"
#: The parts of a row's title that change the job.
AUTO, CLOSING, IDLE, EAGER, COOPERATIVE = "auto", "closing", "idle", "eager", "cooperative"
#: The first producer is closed before its first record.
UNUSED = "unused"
#: A consumer is closed without a timeout.
UNTIMED = "untimed"
#: All of the driver's `READING` at once.
TOGETHER = "together"
#: The ways to call a consumer that a job can ask for.
READING = (Usage.SINGLE_READS, Usage.BATCH_READS, Usage.AUTO_STORE, Usage.END_EVENTS, Usage.COMMIT_ON_REVOKE)
#: The column in which a member returns, while the other commits all the time.
REJOINED = "rejoined"
DOWN_LONG = "down-long"
SILENT_LONG = "silent-long"
PAUSED_LONG = "paused-long"
#: The cases whose fault outlasts a producer's delivery timeout.
_EXPIRING = (*SLOW_COLUMNS, DOWN_LONG, SILENT_LONG, PAUSED_LONG)


class Polling(StrEnum):
    """An unusual way to poll. Only the driver can tell whether it polls so, and it lists these as `polling`."""

    ONE_BY_ONE = "one-by-one"
    NO_WAIT = "no-wait"
    RESUMING = "resuming"


class Variant(NamedTuple):
    """How the driver must use the library in one case of a sweep.

    members: the number of instances.
    is_cooperative: None leaves it to the seed.
    closes: its clients are closed from time to time.
    calls: those that it uses if the driver knows them.
    expires: a producer's records time out during the fault.
    """

    role: DriverRole
    members: int
    is_cooperative: bool | None
    has_auto_commit: bool
    commits_seldom: bool
    closes: bool
    closes_under_fault: bool
    expires: bool
    polling: Polling | None
    calls: tuple[Usage, ...]
    commits_often: bool
    starts_unused: bool
    has_close_timeout: bool
    load: Load | None


def variant_of(run: RunCase) -> Variant | None:
    """Return how the driver must use the library in this run, or None if it is no case of a sweep."""
    if not run.name.startswith(PREFIX):
        return None
    role, title, column = run.name.removeprefix(PREFIX).removesuffix(SHRUNK).split("/")
    parts = set(title.split(":"))
    is_shared = bool(parts & {EAGER, COOPERATIVE})
    return Variant(
        role=DriverRole(role),
        members=2 if is_shared else 1,
        is_cooperative=COOPERATIVE in parts if is_shared else None,
        has_auto_commit=bool(parts & {AUTO, CLOSING, Polling.ONE_BY_ONE}),
        commits_seldom=IDLE in parts,
        closes=bool(parts & {ON_CLOSE, CLOSING}),
        closes_under_fault=CLOSING in parts,
        expires=column in _EXPIRING,
        polling=next((way for way in Polling if way in parts), None),
        calls=tuple(usage for usage in READING if parts & {usage, TOGETHER}),
        commits_often=column == REJOINED,
        has_close_timeout=UNTIMED not in parts,
        starts_unused=UNUSED in parts,
        load=next((load for load in Load if load in parts), None),
    )
