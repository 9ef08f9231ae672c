"""Finds out from the output of a Java program why it has failed."""

import re
from itertools import takewhile

_THROWN = r"(?:[a-zA-Z_$][\w$]*\.)+[\w$]*(?:Exception|Error|Throwable)[\w$]*(?::.*)?"
#: In virtual time, each line of a log begins with its time.
_TIME = re.compile(r"^\[-?[\d.]+ s] ", re.MULTILINE)
_HEAD = re.compile(rf'(Exception in thread ".*?" )?({_THROWN})')
_CAUSE = re.compile(r"Caused by: (.*)")
#: The beginning of a log's entry, with its level after an optional time and thread.
_ENTRY = re.compile(r".{0,100}?\b(TRACE|DEBUG|INFO|WARN|ERROR|FATAL)\b")
#: A message can print a whole request, which would fill the screen.
_LONGEST = 400


def first_exception(output: str) -> str | None:
    """Return the first exception that was uncaught or logged as an error, with its innermost cause.

    Later ones usually follow from it. Example: "org.apache.kafka.common.KafkaException: No plugin, caused by
    java.lang.ClassNotFoundException: com.acme.Missing".
    """
    lines, is_error = _TIME.sub("", output).splitlines(), True
    for index, line in enumerate(lines):
        if (head := _HEAD.fullmatch(line)) and (is_error or head[1]):
            trace = takewhile(lambda line: _CAUSE.match(line) or not _begins_entry(line), lines[index + 1 :])
            causes = [cause[1] for cause in map(_CAUSE.match, trace) if cause]
            return ", caused by ".join(words[:_LONGEST] for words in (head[2], *causes[-1:]))
        if not head and not _CAUSE.match(line) and (entry := _ENTRY.match(line)):
            is_error = entry[1] in ("ERROR", "FATAL")
    return None


def _begins_entry(line: str) -> bool:
    return not line[:1].isspace() and bool(_ENTRY.match(line) or _HEAD.fullmatch(line))
