"""Finds the characters of a setting's value in one of the user's files, so that `advise --patch` can replace them.

The file may be properties, YAML or Terraform, so the line is matched as text. In `KAFKA_MIN_INSYNC_REPLICAS: "1"`,
only the 1 is replaced. A value that comes from a variable or an expression is refused.
"""

import re
from typing import NamedTuple

from fencepost.harness.options.cluster_files.described.description import kafka_value
from fencepost.harness.tools.advice.fixes.patch.document import Document, NotSafe, Splice
from fencepost.model.configuration.properties_file import Property

_WORD = re.compile(r"[\w.-]+")
#: One word or number, perhaps quoted, with no operator after it. Bitnami's chart writes large numbers as _10000.
_LITERAL = r"""["']?_?(?P<value>-?\w+)(?=["']|\s*[,}\]]|\s|$)(?!\s*[*+/?])"""
_ASSIGNED = re.compile(rf"""["'\]]*(?:\s*[=:]\s*|\s+){_LITERAL}""")
#: The `value` of a variable in Kubernetes, in the line of its name or in the next.
_OF_ENTRY = re.compile(rf"""["']?,?\s*["']?value["']?:\s*{_LITERAL}""")
#: What images, Spring and librdkafka put before Kafka's name of a setting, after `_squeezed`.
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
    if start >= len(line):  # the value is in the next line
        number, start, end = number + 1, start - len(line), end - len(line)
    return document.changed(Splice(number, start, end, value))
