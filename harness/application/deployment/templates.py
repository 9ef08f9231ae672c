"""The texts with placeholders from which a feed makes its records and requests."""

import hashlib
import json
import re
import uuid
from collections.abc import Callable
from dataclasses import dataclass

from fencepost.harness.wire.payloads.json_text import span_of, unquoted
from fencepost.histories.errors import InputError

_OWN = r"(?P<name>id|uuid|time_ms)|id\s*+%\s*+(?P<modulus>[1-9][0-9]{0,8})"
#: `$${` stands for `${`. Every other dollar sign is text.
_PLACEHOLDER = re.compile(
    rf"\$\$\{{|\$\{{\s*+(?:{_OWN}|(?P<field>\.(?: *+[^}}\s]++)*+))\s*+\}}|(?P<unknown>\$\{{[^}}\n]*\}}?)"
)
_IN_SAMPLE = re.compile(rf"(?P<escape>\$)?\$\{{\s*+(?:{_OWN})\s*+\}}")
_START_OF_JSON = re.compile(r"""\s*(?:\{\s*"|\[\s*["{\[$\d])""")


@dataclass(frozen=True, slots=True)
class Template:
    """The text of a key, a value, a header or a URL. Raises InputError if it has an unknown placeholder."""

    text: str

    def __post_init__(self) -> None:
        for found in _PLACEHOLDER.finditer(self.text):
            if found["unknown"]:
                known = "${id}, ${id % N}, ${uuid}, ${time_ms} or ${.FIELD}"
                raise InputError(f"{found[0]!r:.40} is no placeholder; use {known}, or $${{ for a literal ${{")

    @property
    def fields(self) -> list[str]:
        """The paths of the fields that it takes from a sample."""
        return [found["field"] for found in _PLACEHOLDER.finditer(self.text) if found["field"]]

    def filled(self, record_id: int, time_ms: int, sample: str = "", escape: Callable[[str], str] = str) -> str:
        """Return the text for one record. Raises PayloadError if the sample lacks a field.

        escape: is applied to what comes from the sample. Inside a string of JSON, it is escaped for that.
        """

        def value_of(found: re.Match[str]) -> str:
            if found["field"] is None:
                return _own_value(found, record_id, time_ms) or "${"
            value = sample if found["field"] == "." else unquoted(sample[span_of(sample, found["field"][1:])])
            if not _START_OF_JSON.match(self.text):
                return escape(value)
            is_in_string = re.sub(r"\\.", "", self.text[: found.start()]).count('"') % 2
            return json.dumps(value, ensure_ascii=False)[1:-1] if is_in_string else value

        return _PLACEHOLDER.sub(value_of, self.text)


def with_ids(text: str, record_id: int, time_ms: int) -> str:
    """Fill the placeholders for ids and the time in a sample. It is data, so all other text stays."""
    return _IN_SAMPLE.sub(lambda one: one[0][1:] if one["escape"] else _own_value(one, record_id, time_ms), text)


def without_placeholders(text: str) -> str:
    """Return the sample from which `with_ids` makes exactly this text."""
    return _IN_SAMPLE.sub(lambda placeholder: f"${placeholder[0]}", text)


def uuid_of(record_id: int) -> str:
    """Return the UUID of a record. It follows from its id, so it is the same in every run."""
    return str(uuid.UUID(bytes=hashlib.sha256(b"%d" % record_id).digest()[:16], version=4))


def _own_value(found: re.Match[str], record_id: int, time_ms: int) -> str:
    if found["modulus"]:
        return str(record_id % int(found["modulus"]))
    if found["name"] == "uuid":
        return uuid_of(record_id)
    return str({"id": record_id, "time_ms": time_ms}.get(found["name"], ""))
