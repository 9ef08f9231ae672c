"""The schemas of records, as a schema registry has them."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, Self


class PayloadError(Exception):
    """A key, a value or a schema cannot be used. After decoding, the message has nothing of the record."""


class Format(StrEnum):
    """The values are those of a registry's `schemaType`."""

    AVRO = "AVRO"
    JSON = "JSON"
    PROTOBUF = "PROTOBUF"


@dataclass(frozen=True, slots=True)
class Schema:
    """A schema with all that it refers to.

    text: for Protobuf, the source or a FileDescriptorProto in base64.
    references: each with the name under which the text uses it.
    message: the name of the Protobuf message, where no framing gives it; empty for the first.
    """

    format: Format
    text: str
    references: tuple[tuple[str, "Schema"], ...] = ()
    message: str = ""

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read what `dataclasses.asdict` returned. Raises KeyError, TypeError or ValueError."""
        references = tuple((str(name), cls.from_data(one)) for name, one in data["references"])
        return cls(Format(data["format"]), str(data["text"]), references, str(data["message"]))


class KnownSchemas:
    """The schemas that a run has needed. They go into its recording, so that a replay needs no registry.

    known: a schema, or why there is none. Its key is an id or a GUID; for records without framing, a subject.
    fetch: asks the registry for an id or a GUID, and raises PayloadError. None if there is no registry.
    """

    def __init__(self, known: Mapping[str, Schema | str] | None = None) -> None:
        self.known = dict(known or {})
        self.fetch: Callable[[str], Schema] | None = None

    def get(self, key: str) -> Schema:
        """Return a schema. Raises PayloadError."""
        if key not in self.known and self.fetch is not None:
            try:
                self.known[key] = self.fetch(key)
            except PayloadError as error:
                self.known[key] = str(error)
        found = self.known.get(key, "there is no schema registry")
        if isinstance(found, str):
            raise PayloadError(found)
        return found
