"""What a finding has waited for in vain, so that an experiment can show whether the cluster is stuck or only slow."""

from enum import Enum, auto
from typing import NamedTuple


class Awaited(Enum):
    """The kinds of finding that more time can clear. Safety rules and exact timers have none."""

    #: A repair by a deadline, perhaps while other nodes are failing.
    REPAIR = auto()
    #: A state or a service at the end of the run.
    RECOVERY = auto()
    #: The answer to a request that has timed out, or got a retriable error.
    ANSWER = auto()


class Overdue(NamedTuple):
    """The wait behind one finding.

    due_us: when it ended.
    allowed_us: how long a repair was allowed to take.
    requests: the indexes of events of the clients' operations that must be repeated to see a recovery.
    """

    awaited: Awaited
    due_us: int
    allowed_us: int = 0
    requests: tuple[int, ...] = ()


class FindingId(NamedTuple):
    """Names an overdue finding in the header, and in another run that is the same until `due_us`."""

    rule: str
    due_us: int
    node: int | None
    key: str | None
