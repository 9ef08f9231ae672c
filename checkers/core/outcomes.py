"""What can become of an input record of an application, and the counts that a result shows."""

from enum import StrEnum
from typing import NamedTuple


class Outcome(StrEnum):
    """What became of an input record. Each record has exactly one outcome."""

    #: It has its output. Where no id relates the two, as in an aggregation, it was fetched and passed.
    PROCESSED = "processed"
    #: It has more outputs than it should.
    REPEATED = "repeated"
    #: It went to the dead letters.
    DIVERTED = "diverted"
    #: It has no output, and needs none: it is unreadable or filtered out, or the user allows skips.
    DROPPED = "dropped"
    #: The service has gone past it without an output.
    SKIPPED = "skipped"
    #: Its HTTP request has failed, or the brokers refuse its output for good.
    REFUSED = "refused"
    #: The service has not finished it, or the history cannot show that.
    PENDING = "pending"


class OutcomeCount(NamedTuple):
    """How many input records of a pipeline had the same outcome.

    service: the service's name, or nothing.
    output: the topic that has their outputs, or nothing.
    without_failure: how many of them were repeated although no crash or error explains that.
    """

    service: str
    pipeline: str
    outcome: Outcome
    output: str
    records: int
    without_failure: int = 0
