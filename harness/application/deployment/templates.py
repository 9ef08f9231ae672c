"""The texts with placeholders from which a feed makes its records and requests."""

import hashlib
import json
import re
import uuid
from collections.abc import Callable
from dataclasses import dataclass

from fencepost.harness.payloads.coding import from_json
from fencepost.harness.payloads.ids import as_text, field_of
from fencepost.histories.errors import InputError

#: `$${` stands for `${`. Every other dollar sign is text.
_PLACEHOLDER = re.compile(
    r"\$\$\{|\$\{\s*(?:(?P<name>id|uuid|time_ms)|id\s*%\s*(?P<modulus>[1-9][0-9]{0,8})|(?P<field>\.[^}\n]*?))\s*\}"
    r"|(?P<unknown>\$\{[^}\n]*\}?)"
)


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

        escape: is applied to what comes from the sample. In a template of JSON, strings are escaped for that.
        """

        def value_of(found: re.Match[str]) -> str:
            if found["field"] is None:
                return _own_value(found, record_id, time_ms) or "${"
            if found["field"] == ".":
                return escape(sample)
            value = field_of(from_json(sample), found["field"][1:])
            is_in_json = isinstance(value, str) and self.text.lstrip().startswith(("{", "["))
            return json.dumps(value, ensure_ascii=False)[1:-1] if is_in_json else escape(as_text(value))

        return _PLACEHOLDER.sub(value_of, self.text)


def with_ids(text: str, record_id: int, time_ms: int) -> str:
    """Fill the placeholders for ids and the time in a sample. It is data, so all other text stays."""
    return _PLACEHOLDER.sub(lambda found: _own_value(found, record_id, time_ms) or found[0], text)


def uuid_of(record_id: int) -> str:
    """Return the UUID of a record. It follows from its id, so it is the same in every run."""
    return str(uuid.UUID(bytes=hashlib.sha256(b"%d" % record_id).digest()[:16], version=4))


def _own_value(found: re.Match[str], record_id: int, time_ms: int) -> str:
    if found["modulus"]:
        return str(record_id % int(found["modulus"]))
    if found["name"] == "uuid":
        return uuid_of(record_id)
    return str({"id": record_id, "time_ms": time_ms}.get(found["name"], ""))
