"""The reasons for UNKNOWN. Each has a kind, so that no program has to search a message for words."""

from enum import StrEnum
from typing import NamedTuple


class GapKind(StrEnum):
    """Why a run without violations is not VALID. `reported` is what `gaps[].kind` of `--json` has."""

    #: The history lacks what a rule needs, such as a final read.
    NOT_CHECKED = "not-checked"
    #: A fault or a scenario that was asked for did not happen.
    FAULT_MISSED = "fault-missed"
    #: The run or the application ended before its work was done.
    UNFINISHED = "unfinished"
    #: A command of the user failed, hung or could not be started.
    COMMAND_FAILED = "command-failed"
    #: The machine was too slow, a limit was reached, or real servers could not be controlled.
    ENVIRONMENT = "environment"
    #: The model or a checker raised an exception.
    CRASH = "crash"
    #: A stored history is incomplete or was edited.
    DAMAGED = "damaged"
    #: A case of ENVIRONMENT: the simulation fell behind the wall clock.
    LATE_CLUSTER = "late-cluster"
    #: A case of NOT_CHECKED: the consumer of a test received no record.
    NOTHING_RECEIVED = "nothing-received"

    @property
    def reported(self) -> "GapKind":
        """The kind itself, or the one of which it is a case."""
        cases = {GapKind.LATE_CLUSTER: GapKind.ENVIRONMENT, GapKind.NOTHING_RECEIVED: GapKind.NOT_CHECKED}
        return cases.get(self, self)


class Gap(NamedTuple):
    """One reason for UNKNOWN. message: one sentence for users."""

    kind: GapKind
    message: str
