"""Find a value that a file states, under whichever spelling of its key."""

import re
from typing import NamedTuple

from fencepost.harness.advice.patch.document import Document, NotSafe, Splice
from fencepost.harness.cluster_files.description import kafka_value
from fencepost.model.configuration.properties_file import Property

_WORD = re.compile(r"[\w.-]+")
_LITERAL = r"""["']?_?(?P<value>-?\w+)(?=["']|\s*[,}\]]|\s|$)(?!\s*[*+/?])"""
_ASSIGNED = re.compile(rf"""["'\]]*(?:\s*[=:]\s*|\s+){_LITERAL}""")
#: The `value` of a variable in Kubernetes, in the line of its name or in the next.
_OF_ENTRY = re.compile(rf"""["']?,?\s*["']?value["']?:\s*{_LITERAL}""")
_PREFIXES = re.compile(
    r"^(?:kafka(?:cfg)?|springkafka(?:producer)?(?:properties)?|properties|(?:topic)?(?:requestrequired)?)"
)


class Stated(NamedTuple):
    """The key of a setting as its file spells it, and the column after it."""

    key: str
    end: int


def stated_key(line: str, name: str) -> Stated | None:
    """Find a setting such as min.insync.replicas, also as KAFKA_MIN_INSYNC_REPLICAS. None unless it is there once."""
    words = _WORD.finditer(line.partition(" #")[0])
    found = [word for word in words if _PREFIXES.sub("", _squeezed(word[0])) == _squeezed(name)]
    return Stated(found[0][0], found[0].end()) if len(found) == 1 else None


def _squeezed(key: str) -> str:
    return re.sub(r"[._-]", "", key.lower())


def replacement(document: Document, number: int, present: Property, value: str) -> Splice:
    """Change the value that this line gives. Raises NotSafe unless it is written there as a plain word."""
    line = document.line(number)
    key, match = stated_key(line, present.name), None
    if key is not None:
        match = _OF_ENTRY.match(line + document.line(number + 1), key.end) or _ASSIGNED.match(line, key.end)
    if match is None or kafka_value(present.name, match["value"]).lower() != present.value.lower():
        raise NotSafe("its value is not written in that line as a plain word")
    start, end = match.span("value")
    if start >= len(line):
        number, start, end = number + 1, start - len(line), end - len(line)
    return document.changed(Splice(number, start, end, value))
