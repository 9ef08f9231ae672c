"""Picks the errors out of what a program prints, and the addresses that they name. It decides no verdict."""

import re
from collections import deque
from collections.abc import Sequence
from typing import NamedTuple

from fencepost.harness.tools.applications.processes.output_tail import LINES, last_lines

_ERROR = re.compile(
    r"(?:Error|Exception)\b|(?i:\b(?:error|fatal|panic|fail(?:ed)?|refused|could not|couldn't|unable)\b)"
    r"|ENOTFOUND|ECONNREFUSED"
)
#: `kafka:9092`, Java's `kafka/172.17.0.2:9092`, Python's `('kafka', 9092)`, and libpq's `"db" (::1), port 5432`.
_ADDRESS = re.compile(
    r"(?<![\w.:-])([A-Za-z][\w.-]{0,80}|\d{1,3}(?:\.\d{1,3}){3})"
    r"""(?:/[\d.]+|/<unresolved>)?(?::|', |"(?: \([\w.:]{1,45}\))?, port )(\d{4,5})(?![\d:.]?\d)"""
)
_SOURCE_FILE = re.compile(r"\.(?:py|[cm]?js|ts|java|go|rs|rb|c|cc|cpp|kt|scala)$|^(?:net|dns|events)$")
_UNKNOWN_NAME = re.compile(r"(?:ENOTFOUND|EAI_AGAIN|UnknownHostException:|dial tcp: lookup) ([\w.-]{1,80})")
#: The end of an object that Node prints, or a frame of a stack.
_FILLER = re.compile(r"[\s\]\[{}(),;^~]*|\s+at \S.*|\s*\.\.\. \d+ .*|Node\.js v[\d.]+")
#: A field of such an object.
_FIELD = re.compile(r"\s+[a-z]\w*: ")
#: The ports that Kafka usually has, such as 9092 and 29093. Higher ones may be free ports.
KAFKA_PORT = re.compile(r"[12]?9[0-3]9[2-7]")
#: The ports that databases usually have, each with the name of its server.
DATABASE_PORTS = dict.fromkeys((*range(5432, 5440), 6432, 15432), "postgresql") | dict.fromkeys((6379, 6380), "redis")
DATABASE_PORTS |= {3306: "mysql", 3307: "mysql", 27017: "mongodb"}
_TRACEBACK = "Traceback (most recent call last):"
_CONTINUATION = re.compile(
    r"[\s}\]]|Traceback |During handling |The above exception |Caused by|(?:\w+\.){2,}\w+(?::|$)"
)
_MOST_LOGGED, _MOST_LINES, _PRINTING_US = 2_000, 200, 500_000
_MOST_ADDRESSES, _LONGEST_LINE = 100, 2_000


class Logged(NamedTuple):
    """An error that the application has printed, with its stack trace and the cluster's time. It has no secrets."""

    time_us: int
    lines: list[str]


class Complaints:
    """Collects the errors in a program's output, and the addresses that they name.

    errors: the last lines that look like errors, without secrets.
    logged: the first errors, whole.
    addresses: the hosts and ports that it has tried to reach.
    unknown_names: the hosts that it could not resolve.
    """

    def __init__(self) -> None:
        self.errors: deque[str] = deque(maxlen=LINES)
        self.logged: list[Logged] = []
        #: The lines of the error that is being printed.
        self._open: list[str] = []
        self.addresses: list[tuple[str, int]] = []
        self.unknown_names: list[str] = []

    def read(self, text: str, time_us: int = 0) -> None:
        """Scan the next whole lines of the program's output for errors."""
        for line in text.splitlines():
            start = line[:_LONGEST_LINE]
            self._collect(line, time_us)
            if _ERROR.search(start) and not _FILLER.fullmatch(start):
                shown = last_lines(line)
                self.errors.extend(shown if not _FIELD.match(start) else ())
                self._note_addresses(" ".join(shown))

    def with_last_error(self, lines: Sequence[str]) -> list[str]:
        """Return the last lines of a program's output, arranged so that the last line is informative.

        If they end with stack frames or a printed object, such lines are dropped, and the last error is put at the end.
        """
        telling = [line for line in lines if not _FILLER.fullmatch(line)]
        if not (lines and self.errors and _FILLER.fullmatch(lines[-1])):
            return list(lines)
        return [*(line for line in telling if line != self.errors[-1]), self.errors[-1]]

    def _collect(self, line: str, time_us: int) -> None:
        if not line.strip():
            return
        is_fresh = bool(self._open) and time_us <= self.logged[-1].time_us + _PRINTING_US
        # Python prints the exception below its frames, and the JVM below the message.
        ends_traceback = is_fresh and _TRACEBACK in self._open and self._open[-1].startswith(" ")
        if not (ends_traceback or (is_fresh and _CONTINUATION.match(line[:_LONGEST_LINE]))):
            self._open = []
            if len(self.logged) == _MOST_LOGGED or not (line == _TRACEBACK or _ERROR.search(line[:_LONGEST_LINE])):
                return
            self.logged.append(Logged(time_us, self._open))
        if len(self._open) < _MOST_LINES:
            self._open += last_lines(line, _LONGEST_LINE)

    def _note_addresses(self, line: str) -> None:
        for host, port in _ADDRESS.findall(line):
            is_new = (host, int(port)) not in self.addresses and len(self.addresses) < _MOST_ADDRESSES
            if is_new and not _SOURCE_FILE.search(host):
                self.addresses.append((host, int(port)))
        self.unknown_names = self.unknown_names or _UNKNOWN_NAME.findall(line)
