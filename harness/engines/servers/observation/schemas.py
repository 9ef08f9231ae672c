"""Reads Kafka's records with the JSON schemas in its jars, from which its own classes are generated."""

import json
import re
import uuid
import zipfile
from pathlib import Path
from typing import Any

from fencepost.harness.wire.codec.reader import NO_UUID, Message, Reader
from fencepost.harness.wire.codec.schemas import NUMBERS, STRUCT, Field


class Schema:
    """One kind of record. definition: the content of its file."""

    def __init__(self, definition: dict[str, Any]) -> None:
        self.definition, self.name = definition, str(definition.get("name", ""))
        self._layouts: dict[int, tuple[Field, ...]] = {}

    def read(self, reader: Reader, version: int) -> dict[str, Any]:
        """Return the fields of a record by Kafka's names."""
        if version not in self._layouts:
            self._layouts[version] = _layout(
                self.definition["fields"], version, self.definition.get("commonStructs", [])
            )
        return _named(reader.structure(self._layouts[version]), self._layouts[version])

    def decode(self, version: int, data: bytes) -> dict[str, Any]:
        """Like `read`, for bytes that hold only the fields."""
        return self.read(Reader(data, is_flexible=within(version, self.definition["flexibleVersions"])), version)


def schemas_in(jar: Path, prefix: str) -> list[Schema]:
    """Return the schemas whose paths in a jar begin with `prefix`."""
    with zipfile.ZipFile(jar) as archive:
        names = (name for name in archive.namelist() if name.startswith(prefix) and name.endswith(".json"))
        texts = [archive.read(name).decode() for name in names]
    return [Schema(json.loads(re.sub(r"^\s*//.*$", "", text, flags=re.MULTILINE))) for text in texts]


def _layout(fields: list[dict[str, Any]], version: int, structs: list[dict[str, Any]]) -> tuple[Field, ...]:
    """Return the layout of a version. A field that it lacks gets a tag that no record has, and so its default."""
    layout = []
    for field in fields:
        kind, is_array = field["type"].removeprefix("[]"), field["type"].startswith("[]")
        inner: list[dict[str, Any]] = field.get("fields") or next(
            (struct["fields"] for struct in structs if struct["name"] == kind), []
        )
        tag = int(field["tag"]) if within(version, field.get("taggedVersions", "none")) else None
        tag = tag if within(version, field.get("versions") or field["taggedVersions"]) else -1
        number = NUMBERS.get(kind) if tag is None and not is_array else None
        members = _layout(inner, version, structs)
        is_nullable = is_array or not inner or within(version, field.get("nullableVersions", "none"))
        kind = STRUCT if inner else kind
        layout.append(
            Field(field["name"], kind, members, is_array, is_nullable, tag=tag, default=_default(field), number=number)
        )
    return tuple(layout)


def _named(message: Message, layout: tuple[Field, ...]) -> dict[str, Any]:
    """Return the fields as a dictionary, with lists and UUIDs."""

    def plain(value: Any, field: Field) -> Any:
        if isinstance(value, Message):
            return _named(value, field.fields)
        is_uuid = field.kind == "uuid" and isinstance(value, bytes | None)
        return uuid.UUID(bytes=value or NO_UUID) if is_uuid else value

    def whole(value: Any, field: Field) -> Any:
        if not field.is_array:
            return plain(value, field)
        return None if value is None else [plain(item, field) for item in value]

    return {field.name: whole(message.get(field.name), field) for field in layout}


def within(version: int, versions: str) -> bool:
    """Whether a range such as `1-3` or `2+` has this version."""
    if versions == "none":
        return False
    low, _, high = versions.partition("-")
    if low.endswith("+"):
        return version >= int(low[:-1])
    return int(low) <= version <= int(high or low)


def _default(field: dict[str, Any]) -> Any:
    default = field.get("default")
    if default in (None, "null"):
        return None if default == "null" or field["type"].startswith("[]") else 0
    if isinstance(default, str) and re.fullmatch(r"-?\d+", default):
        return int(default)
    return {"true": True, "false": False}.get(default, default)
