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
    """A text with placeholders such as `${id}`, for a key, a value, a header or a URL.

    Raises InputError if a placeholder is unknown.
    """

    text: str

    def __post_init__(self) -> None:
        for match in _PLACEHOLDER.finditer(self.text):
            if match["unknown"]:
                known = "${id}, ${id % N}, ${uuid}, ${time_ms} or ${.FIELD}"
                raise InputError(f"{match[0]!r:.40} is no placeholder; use {known}, or $${{ for a literal ${{")

    @property
    def fields(self) -> list[str]:
        """The paths of the fields that the template takes from a sample record."""
        return [match["field"] for match in _PLACEHOLDER.finditer(self.text) if match["field"]]

    def filled(self, record_id: int, time_ms: int, sample: str = "", escape: Callable[[str], str] = str) -> str:
        """Return the text for one record. Raises PayloadError if the sample lacks a field.

        escape: is applied to what comes from the sample. Inside a string of JSON, it is escaped for that.
        """

        def value_of(match: re.Match[str]) -> str:
            if match["field"] is None:
                return _own_value(match, record_id, time_ms) or "${"
            value = sample if match["field"] == "." else unquoted(sample[span_of(sample, match["field"][1:])])
            if not _START_OF_JSON.match(self.text):
                return escape(value)
            is_in_string = re.sub(r"\\.", "", self.text[: match.start()]).count('"') % 2
            return json.dumps(value, ensure_ascii=False)[1:-1] if is_in_string else value

        return _PLACEHOLDER.sub(value_of, self.text)


def with_ids(text: str, record_id: int, time_ms: int) -> str:
    """Fill the placeholders for ids and the time in a sample. It is data, so all other text stays."""
    return _IN_SAMPLE.sub(
        lambda match: match[0][1:] if match["escape"] else _own_value(match, record_id, time_ms), text
    )


def without_placeholders(text: str) -> str:
    """Return the sample from which `with_ids` makes exactly this text."""
    return _IN_SAMPLE.sub(lambda placeholder: f"${placeholder[0]}", text)


def uuid_of(record_id: int) -> str:
    """Return the UUID of a record. It follows from its id, so it is the same in every run."""
    return str(uuid.UUID(bytes=hashlib.sha256(b"%d" % record_id).digest()[:16], version=4))


def _own_value(match: re.Match[str], record_id: int, time_ms: int) -> str:
    if match["modulus"]:
        return str(record_id % int(match["modulus"]))
    if match["name"] == "uuid":
        return uuid_of(record_id)
    return str({"id": record_id, "time_ms": time_ms}.get(match["name"], ""))
