"""The input that Fencepost writes while an application runs: its rate, and the templates of its records."""

import hashlib
import math
import re
import uuid
from dataclasses import dataclass

from fencepost.histories.errors import InputError
from fencepost.nemesis.core.targets import is_topic

MOST_PER_SECOND = 10_000
#: `$${` stands for `${`. Every other dollar sign is text.
_PLACEHOLDER = re.compile(r"\$\$\{|\$\{\s*(?:(id|uuid|time_ms)|id\s*%\s*([1-9][0-9]{0,8}))\s*\}|(\$\{[^}\n]*\}?)")


@dataclass(frozen=True, slots=True)
class Template:
    """The text of a key, a value or a header. Raises InputError if it has an unknown placeholder."""

    text: str

    def __post_init__(self) -> None:
        for found in _PLACEHOLDER.finditer(self.text):
            if found[3]:
                known = "${id}, ${id % N}, ${uuid} or ${time_ms}"
                raise InputError(f"{found[3]!r:.40} is no placeholder; use {known}, or $${{ for a literal ${{")

    def filled(self, record_id: int, time_ms: int) -> str:
        """Return the text for one record. Its UUID follows from its id, so it is the same in every run."""

        def value_of(found: re.Match[str]) -> str:
            if found[2]:
                return str(record_id % int(found[2]))
            if found[1] == "uuid":
                return str(uuid.UUID(bytes=hashlib.sha256(b"%d" % record_id).digest()[:16], version=4))
            return str({"id": record_id, "time_ms": time_ms}.get(found[1], "${"))

        return _PLACEHOLDER.sub(value_of, self.text)


_ID, _JSON_WITH_ID = Template("${id}"), Template('{"id": ${id}}')


@dataclass(frozen=True, slots=True)
class Feed:
    """The records for one topic."""

    topic: str
    per_second: float = 10.0
    key: Template = _ID
    value: Template = _JSON_WITH_ID
    headers: tuple[tuple[str, Template], ...] = (("id", _ID),)

    def due(self, elapsed_us: int) -> int:
        """Return how many records are written within this time. The first is written at once."""
        return math.ceil(self.per_second * elapsed_us / 1_000_000)


def rate_in(text: str) -> float | None:
    """Return the records per second of `N` or `N/s`, or None if that is no possible rate."""
    found = re.fullmatch(r"(\d{1,9}(?:\.\d{1,9})?)(?:/s)?", text.strip(), re.ASCII)
    return float(found[1]) if found and 0 < float(found[1]) <= MOST_PER_SECOND else None


def read_feed(text: str) -> Feed:
    """Read `TOPIC:N/s`. Raises InputError."""
    topic, _, rate = text.rpartition(":")
    if not is_topic(topic) or (per_second := rate_in(rate)) is None:
        raise InputError(f"--feed {text!r:.60}: write TOPIC:N/s with at most {MOST_PER_SECOND:,}, such as orders:50/s")
    return Feed(topic, per_second)
