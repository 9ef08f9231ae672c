"""Finds exceptions and errors in the servers' logs. Kafka logs most of them and goes on, so no rule may break."""

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from fencepost.harness.java.kafka_code.coverage.changes import ChangedCode
from fencepost.harness.java.kafka_code.coverage.hits import Place

#: The JDK's exceptions for mistakes in a program. Faults cause others: those of I/O, of threads, and Kafka's own.
_MISTAKE = re.compile(r"(?:Caused by: |Exception in thread \".*\" )?((java\.(?:lang|util)|scala)\.[A-Z]\w+)(: .*)?")
_FRAME = re.compile(r"\s+at (?:\S*/)?((?:org\.apache\.)?kafka\.\S+)\.([^.(]+)\(.*?(?::(\d+))?\).*")
_OF_SHUTDOWN = "java.lang.InterruptedException"
#: A class that was not compiled again throws these.
_OF_LINKING = ("java.lang.NoSuchMethodError", "java.lang.NoSuchFieldError", "java.lang.AbstractMethodError")
#: `HostLogger` ends a line with the name of its logger.
_ERROR = re.compile(r"ERROR (.*?)(?: \(([\w$.]+)\))?")
#: A word with a digit, and a list: what differs between two runs of one statement.
_ARGUMENT = re.compile(r"\[.*?\]|\(.*?\)|\S*\d\S*")
_KIND_WORDS = 5
#: Their only errors are an exception that nothing has caught, and a fault. The other fault handler ends the process.
_OF_FAULTS = ("KafkaThread", "KafkaScheduler", "LoggingFaultHandler")
_UNCAUGHT = "Exception in thread "
#: A `ShutdownableThread`, such as a replica's fetcher or the log cleaner, catches what ends it, and logs only this.
_ENDED_THREAD = "Error due to"
#: A coordinator logs this for an exception that it answers with UNKNOWN_SERVER_ERROR (handleOperationException).
_OF_COORDINATOR = "hit an unexpected exception"
#: A group or share coordinator logs this for a record of its own log that it cannot apply. It then serves nothing.
_FAILED_REPLAY = "Replaying record "
#: Work that a coordinator does after its response has no client, so its exceptions only reach these loggers.
_OF_LATE_WORK = ("GroupCoordinatorService", "ShareCoordinatorService")
_OF_BUGS = ("java.lang.NullPointerException", "java.lang.ClassCastException")


class ErrorLine(NamedTuple):
    """A line of the level ERROR."""

    time_us: int
    node: int
    text: str
    logger: str

    @property
    def kind(self) -> tuple[str, ...]:
        """What the lines of one statement in the source have in common."""
        return self.logger, *_ARGUMENT.sub("", self.text).split()[:_KIND_WORDS]


def error_lines(node: int, log: Iterable[tuple[int, str]]) -> list[ErrorLine]:
    """Return the errors in a result of `VirtualJvm.log_of`."""
    found = ((time_us, _ERROR.fullmatch(line)) for time_us, line in log)
    return [ErrorLine(time_us, node, line[1], line[2] or "") for time_us, line in found if line]


def server_faults(log: Sequence[tuple[int, str]]) -> Iterator[tuple[int, list[str]]]:
    """Yield the time of each uncaught exception and each reported fault, with its entry and the two lines after it."""
    for at, (time_us, line) in enumerate(log):
        error = _ERROR.fullmatch(line)
        thrown = log[at + 1][1] if error and error[2] in _OF_LATE_WORK and at + 1 < len(log) else ""
        is_fault = error and (_is_fault(error[1], error[2]) or any(name in thrown for name in _OF_BUGS))
        if is_fault or line.startswith(_UNCAUGHT):
            yield time_us, [f"{text.strip():.300}" for later_us, text in log[at : at + 3] if later_us == time_us]


def _is_fault(text: str, logger: str | None) -> bool:
    is_of_coordinator = _OF_COORDINATOR in text or text.startswith(_FAILED_REPLAY)
    return logger in _OF_FAULTS or text.endswith(_ENDED_THREAD) or is_of_coordinator


def new_error_lines(own: Iterable[ErrorLine], usual: Iterable[ErrorLine]) -> Iterator[ErrorLine]:
    """Yield the first line of each kind that the baseline's run lacks."""
    seen = {thrown.kind for thrown in usual}
    for transaction in sorted(own):
        if transaction.kind not in seen:
            seen.add(transaction.kind)
            yield transaction


class Logged(NamedTuple):
    """An exception with its stack trace. places: its frames in Kafka's code, the innermost first."""

    time_us: int
    node: int
    java_class: str
    message: str
    places: list[Place]

    @property
    def origin(self) -> tuple[str, str, str]:
        """What is the same in both builds, although the patch moves lines."""
        return self.java_class, self.places[0].class_name, self.places[0].method


def logged_exceptions(node: int, log: Iterable[tuple[int, str]]) -> list[Logged]:
    """Return the exceptions in a result of `VirtualJvm.log_of` that point to a mistake in Kafka's code."""
    found: list[Logged] = []
    places: list[Place] = []
    for time_us, line in log:
        if frame := _FRAME.fullmatch(line):
            places.append(Place(frame[1].replace(".", "/"), frame[2], int(frame[3] or 0)))
        elif not line.lstrip().startswith("at "):
            places = []
            if (first := _MISTAKE.fullmatch(line)) and first[1] != _OF_SHUTDOWN:
                found.append(Logged(time_us, node, first[1], first[1] + (first[3] or ""), places))
    return [thrown for thrown in found if thrown.places]


def new_exceptions(own: Iterable[Logged], usual: Iterable[Logged], changes: Sequence[ChangedCode]) -> Iterator[Logged]:
    """Yield the first of each origin that the baseline's run lacks, if a changed class or line has caused it."""
    seen = {thrown.origin for thrown in usual}
    classes = {change.place.class_name for change in changes}
    lines = {change.place for change in changes if not change.is_removed}
    for thrown in sorted(own):
        is_of_patch = thrown.places[0].class_name in classes or not lines.isdisjoint(thrown.places)
        if (is_of_patch or thrown.java_class in _OF_LINKING) and thrown.origin not in seen:
            seen.add(thrown.origin)
            yield thrown
