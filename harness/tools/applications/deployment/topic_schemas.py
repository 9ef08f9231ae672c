"""`[schema.TOPIC]`: the files with the schemas of a topic's keys and values. All functions raise InputError."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from fencepost.harness.tools.applications.deployment import file_values as values
from fencepost.harness.tools.applications.deployment.file_values import Convert, inside, read_keys
from fencepost.harness.wire.payloads.coding import normalized
from fencepost.harness.wire.payloads.schemas import Format, PayloadError, PayloadSchema
from fencepost.histories.errors import InputError

MOST_NESTED, _MOST_FILES = 100, 500
SCHEMA_KEYS: dict[str, Convert] = {"key": values.word, "value": values.word, "framed": values.flag}
_FORMATS = {".avsc": Format.AVRO, ".avro": Format.AVRO, ".proto": Format.PROTOBUF, ".json": Format.JSON}


@dataclass(frozen=True, slots=True)
class TopicSchema:
    """The schema of a topic's keys or of its values.

    part: key or value.
    is_framed: the records have the framing of a schema registry.
    """

    topic: str
    part: str
    schema: PayloadSchema
    is_framed: bool = True

    @property
    def subject(self) -> str:
        """The schema's subject in a registry, such as `orders-value`."""
        return f"{self.topic}-{self.part}"


def read_schemas(given: object, folder: Path, outer: Collection[str]) -> Iterator[TopicSchema]:
    """Parse the `[schema.TOPIC]` tables, and load the files that they name.

    outer: the keys that belong at the top of the file.
    """
    for topic, table in values.topic_tables("schema", given, SCHEMA_KEYS):
        with inside(f"schema.{topic}"):
            keys = read_keys(table, SCHEMA_KEYS, outer)
            is_framed = keys.pop("framed", True)
            if not keys:
                raise InputError('it names no file; add one, such as value = "order.avsc"')
            for part, text in keys.items():
                name, _, message = text.partition("#")
                with inside(name):
                    yield TopicSchema(topic, part, _read_schema(folder / name, message, folder), is_framed)


def _read_schema(path: Path, message: str, folder: Path) -> PayloadSchema:
    if (kind := _FORMATS.get(path.suffix.lower())) is None:
        raise InputError("the name must end in .avsc or .avro for Avro, .proto for Protobuf, or .json for JSON")
    if message and kind is not Format.PROTOBUF:
        raise InputError("only a .proto file has messages to choose from; remove # and the name after it")
    try:
        if kind is Format.PROTOBUF:
            from fencepost.harness.wire.payloads.protobuf import indexes_of

            roots = [path.parent, *(parent for parent in path.parents if parent.is_relative_to(folder))]
            indexes_of(schema := replace(_with_imports(path, roots, {}), message=message))
        else:
            normalized(schema := PayloadSchema(kind, values.read_text(path)))
    except PayloadError as error:
        raise InputError(str(error)) from None
    return schema


def _with_imports(path: Path, roots: list[Path], read: dict[str, PayloadSchema], depth: int = 0) -> PayloadSchema:
    """Read a file of Protobuf. `read` has the imports so far, because several files may share one."""
    from fencepost.harness.wire.payloads.protobuf import imports_in

    if depth > MOST_NESTED:
        raise InputError(f"its imports form a cycle, or are nested more than {MOST_NESTED} deep")
    source, references = values.read_text(path), []
    for name in imports_in(source):
        if (imported_path := next((root / name for root in roots if (root / name).is_file()), None)) is None:
            raise InputError(f"the import {name!r:.80} was not found; put it beside the schema")
        if name not in read:
            read[name] = _with_imports(imported_path, roots, read, depth + 1)
        if len(read) > _MOST_FILES:
            raise InputError(f"it imports more than {_MOST_FILES} files; give a schema with fewer")
        references.append((name, read[name]))
    return PayloadSchema(Format.PROTOBUF, source, tuple(references))
