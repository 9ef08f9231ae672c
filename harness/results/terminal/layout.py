"""The priorities of the rows in a printed result.

Without --verbose, a result must fit on one screen. So each row gets a `Rank` when it is added, and the rows with the
lowest ranks are dropped until the rest fits. The rank does not change the order in which rows are printed.

Several names come from the explanation of a violation. That is a list of steps, the events that led to it, each with
remarks below it. A mistake is a step in which a node acted against the cluster's true state. SHRUNK rows describe the
smallest run that still fails. A caveat limits what the verdict says, such as "not checked: ...".
"""

from enum import IntEnum, auto


class Rank(IntEnum):
    """The priority of a printed row, from the first to be left out to the last. Of equals, the earlier row stays."""

    #: Shown only with --verbose.
    VERBOSE = auto()

    # What fills a screen that has room left.
    DETAIL = auto()
    STEP_REMARK = auto()
    SHRUNK_CLIENTS = auto()

    # What was run.
    USEFUL = auto()
    DOWNTIME = auto()
    HINT = auto()
    CONFIG = auto()
    SHRUNK_FAULTS = auto()
    RUN = auto()
    FURTHER_STATE = auto()
    MISTAKE_REMARK = auto()
    STORED = auto()
    FAULTS = auto()
    NOTE = auto()

    # What else happened, and what to do next.
    OTHER_VIOLATION = auto()
    PASSED = auto()
    NEXT_STEP = auto()
    OTHER_OUTCOMES = auto()

    # Why it failed. If one of these is left out, a row says that --verbose has more.
    IMPORTANT = auto()
    STEP = auto()
    SMALLEST_SCHEDULE = auto()
    OTHER_STACKS = auto()
    SHRUNK_VIOLATION = auto()
    PENDING = auto()
    TRACED_REMARK = auto()
    TRACED_STEP = auto()
    PENDING_AT_MISTAKE = auto()
    FAULT_STEP = auto()
    LAST_MISTAKE_REMARK = auto()
    STATE = auto()
    LAST_MISTAKE = auto()
    PROGRAM_OUTPUT = auto()
    CAVEAT = auto()

    #: Shown even if the screen is full.
    ALWAYS = auto()


#: Of these, the later row stays, because it is closer to the violation.
LATEST_FIRST = (Rank.STEP, Rank.TRACED_STEP, Rank.TRACED_REMARK, Rank.FAULT_STEP, Rank.STEP_REMARK, Rank.MISTAKE_REMARK)
