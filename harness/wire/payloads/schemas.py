"""The schemas of records, as a schema registry has them."""

import hashlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Self


class PayloadError(Exception):
    """A key, a value or a schema cannot be used. After decoding, the message has nothing of the record."""


class Wrapper(dict[str, object]):
    """A decoded message that stands for its one field `value`, such as Protobuf's StringValue."""


class Format(StrEnum):
    """The format of a schema. The values are those of a registry's `schemaType`."""

    AVRO = "AVRO"
    JSON = "JSON"
    PROTOBUF = "PROTOBUF"


@dataclass(frozen=True, slots=True)
class PayloadSchema:
    """A schema with all that it refers to.

    text: for Protobuf, the source or a FileDescriptorProto in base64.
    references: each with the name under which the text uses it.
    message: the name of the Protobuf message, where no framing gives it; empty for the first.
    digest: stands for the text and the references. Files may share their imports, so to follow all is exponential.
    """

    format: Format
    text: str = field(compare=False)
    references: tuple[tuple[str, PayloadSchema], ...] = field(default=(), compare=False, repr=False)
    message: str = ""
    digest: str = field(init=False)

    def __post_init__(self) -> None:
        content = ascii([self.text.strip(), [(name, reference.digest) for name, reference in self.references]])
        object.__setattr__(self, "digest", hashlib.sha256(content.encode()).hexdigest())

    def all_references(self) -> dict[str, PayloadSchema]:
        """Return the direct and indirect references by their names, each once and after its own."""
        found: dict[str, PayloadSchema] = {}
        pending = [(name, reference, False) for name, reference in reversed(self.references)]
        while pending:
            name, one, is_ready = pending.pop()
            if is_ready:
                found[name] = one
            elif name not in found:
                pending += [(name, one, True), *((*inner, False) for inner in reversed(one.references))]
        return found

    def to_data(self) -> dict[str, Any]:
        """Return the schema as JSON data."""
        references = [[name, reference.to_data()] for name, reference in self.references]
        return {"format": self.format, "text": self.text, "references": references, "message": self.message}

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read what `to_data` returned. Raises KeyError, TypeError or ValueError."""
        references = tuple((str(name), cls.from_data(reference)) for name, reference in data["references"])
        return cls(Format(data["format"]), str(data["text"]), references, str(data["message"]))


class KnownSchemas:
    """The schemas that a run has needed. They go into its recording, so that a replay needs no registry.

    known: a schema, or why there is none. Its key is an id or a GUID; for records without framing, a subject.
    fetch: asks the registry for an id or a GUID, and raises PayloadError. None if there is no registry.
    """

    def __init__(self, known: Mapping[str, PayloadSchema | str] | None = None) -> None:
        self.known = dict(known or {})
        self.fetch: Callable[[str], PayloadSchema] | None = None

    def get(self, key: str) -> PayloadSchema:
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
