"""Reads and writes Protobuf with Google's library. Its import and its functions raise PayloadError.

A `PayloadSchema` is one file, as a schema registry stores it. Its text is either `.proto` source or a compiled
descriptor in base64, and its references are the files that it imports. Source is compiled with `protoc`. The class of a
message is then built from the descriptors, so no generated code is needed.

A file can define several messages. Confluent's framing names one by its *indexes*, or path: (1, 0) is the first message
that is nested in the file's second message.
"""

import base64
import importlib.util
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from pathlib import Path
from typing import Any

from fencepost.harness.wire.payloads.schemas import Format, PayloadError, PayloadSchema, Wrapper

_INSTALL = "install Fencepost with the extra `protobuf`"
try:
    from google.protobuf import descriptor_pool, json_format, message_factory
    from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
    from google.protobuf.message import DecodeError
except ImportError:
    raise PayloadError(f"Protobuf's library is missing; {_INSTALL}") from None

_MAIN = "fencepost-schema.proto"
_COMPILE_S = 60
#: The files that serializers do not register, because every registry has them.
_BUILT_IN = re.compile(r"(?:google/protobuf|google/type|confluent|confluent/types?)/\w+\.proto", re.ASCII)
#: An import; or a comment or a string, in which there is none.
_IMPORT = re.compile(
    r"""\bimport\s*+(?:(?:public|weak)\s*+)?["']([^"'\n]+)["']|//[^\n]*|/\*.*?(?:\*/|\Z)"""
    r"""|"(?:\\.|[^"\n])*+"?|'(?:\\.|[^'\n])*+'?""",
    re.DOTALL,
)
#: The name of an import may come from a registry, and must not lead out of the compiler's folder.
_RELATIVE_PATH = re.compile(r"(?:\w[\w .+@-]*/)*\w[\w .+@-]*")
#: The descriptor of each source that was compiled, by its digest. One start of the compiler serves all its imports.
_COMPILED: dict[str, bytes] = {}


def imports_in(source: str) -> list[str]:
    """Return the files that a source imports, and that must be among its references."""
    return [name for name in _all_imports(source) if not _BUILT_IN.fullmatch(name)]


@lru_cache(maxsize=256)
def compiled(schema: PayloadSchema) -> PayloadSchema:
    """Return the schema as descriptors. Its text is the same for a source, and for what a serializer sends."""
    files = _files(schema)
    imported = [(name, _of_descriptor(files[name].SerializeToString())) for name in schema.all_references()]
    file = FileDescriptorProto.FromString(files[_MAIN].SerializeToString())
    for _, _, message in _messages(file.message_type, file.package):
        for field in message.field:
            # The compiler adds the usual name, and generated code lacks it.
            if field.json_name == re.sub(r"_+(.?)", lambda found: found[1].upper(), field.name):
                field.ClearField("json_name")
    main = _of_descriptor(file.SerializeToString(deterministic=True))
    return replace(main, references=tuple(imported), message=schema.message)


def _of_descriptor(descriptor: bytes) -> PayloadSchema:
    return PayloadSchema(Format.PROTOBUF, base64.b64encode(descriptor).decode())


@lru_cache(maxsize=256)
def indexes_of(schema: PayloadSchema) -> tuple[int, ...]:
    """Return the path to the schema's `message`."""
    names = _names(schema)
    for indexes, name in names.items():
        if schema.message in ("", name, name.rpartition(".")[2]):
            return indexes
    raise PayloadError(
        f"the schema has no message {schema.message!r:.60}; it has {', '.join(names.values()) or 'none'}"
    )


def decode(schema: PayloadSchema, indexes: tuple[int, ...], data: bytes) -> object:
    """Return a message as JSON data, with the names that its fields have in the schema."""
    try:
        return _fields(_class(schema, indexes).FromString(data))
    except DecodeError, ValueError:
        raise PayloadError("it does not fit its Protobuf schema") from None


def encode(schema: PayloadSchema, datum: object) -> bytes:
    """Encode data in Protobuf's mapping to JSON."""
    message = _class(schema, indexes_of(schema))()
    try:
        json_format.ParseDict(
            _converted(datum, message.DESCRIPTOR), message, descriptor_pool=message.DESCRIPTOR.file.pool
        )
        return bytes(message.SerializeToString(deterministic=True))
    except Exception as error:
        raise PayloadError(f"it does not fit its Protobuf schema: {' '.join(str(error).split()):.150}") from None


def _converted(datum: object, descriptor: Any) -> object:
    """Return a message with the types that CSV lacks, and with a number as text where a string must be."""
    if not isinstance(datum, dict) or descriptor.full_name.startswith("google.protobuf."):
        return datum

    def of_field(value: object, field: Any) -> object:
        if field is None or (field.message_type and field.message_type.GetOptions().map_entry):
            return value
        if isinstance(value, list):
            return [of_field(element, field) for element in value]
        if field.type == field.TYPE_STRING or (field.message_type and field.message_type.name == "StringValue"):
            return str(value) if isinstance(value, int | float) and not isinstance(value, bool) else value
        if (
            value == ""
            and field.type != field.TYPE_BYTES
            and not (field.message_type and field.message_type.name == "Value")
        ):
            return None  # an empty cell
        if field.type == field.TYPE_BOOL and isinstance(value, str):
            return {"true": True, "false": False}.get(value.lower(), value)
        return _converted(value, field.message_type) if field.message_type else value

    fields = {name: field for field in descriptor.fields for name in (field.json_name, field.name)}
    return {name: of_field(value, fields.get(name)) for name, value in datum.items()}


def _fields(message: Any) -> dict[str, object]:
    """Return a message's fields as plain data.

    A number that is missing is 0, as in proto3. A missing text stays missing, because it cannot be a record's id.
    """

    def plain(value: Any, field: Any) -> object:
        if isinstance(value, int) and field.enum_type and value in field.enum_type.values_by_number:
            return field.enum_type.values_by_number[value].name
        if isinstance(value, str | bytes | int | float):
            return value
        if hasattr(value, "ListFields"):
            return _fields(value)
        if hasattr(value, "keys"):
            return {str(key): plain(value[key], field.message_type.fields_by_name["value"]) for key in value}
        return [plain(element, field) for element in value]

    descriptor = message.DESCRIPTOR
    zeros = [
        (field, field.default_value)
        for field in descriptor.fields
        if not field.has_presence and field.default_value == 0
    ]
    found = {field.name: plain(value, field) for field, value in (*zeros, *message.ListFields())}
    return Wrapper(found) if found and descriptor.file.name == "google/protobuf/wrappers.proto" else found


@lru_cache(maxsize=256)
def _class(schema: PayloadSchema, indexes: tuple[int, ...]) -> Any:
    pool, names = descriptor_pool.DescriptorPool(), _names(schema)
    if indexes not in names:
        raise PayloadError("its framing names a message that its schema lacks")
    try:
        for file in _files(schema).values():
            pool.Add(file)
        return message_factory.GetMessageClass(pool.FindMessageTypeByName(names[indexes]))
    except (KeyError, TypeError) as error:
        raise PayloadError(f"the schema is not valid Protobuf: {error!s:.150}") from None


def _names(schema: PayloadSchema) -> dict[tuple[int, ...], str]:
    file = _files(schema)[_MAIN]
    return {indexes: name for indexes, name, _ in _messages(file.message_type, file.package)}


def _messages(
    messages: Sequence[Any], scope: str, path: tuple[int, ...] = ()
) -> Iterator[tuple[tuple[int, ...], str, Any]]:
    """Yield the path, the full name and the descriptor of each message, also of the nested ones."""
    for index, message in enumerate(messages):
        name = f"{scope}.{message.name}".lstrip(".")
        yield (*path, index), name, message
        yield from _messages(message.nested_type, name, (*path, index))


@lru_cache(maxsize=256)
def _files(schema: PayloadSchema) -> dict[str, Any]:
    """Return the descriptors of a file and of all that it imports, by their names. Each follows its imports."""
    known = schema.all_references() | {_MAIN: schema}
    files: dict[str, Any] = {}

    def add(name: str) -> None:
        if name not in files:
            file = _descriptor(known.get(name) or _built_in(name), name)
            for imported in _all_imports(known[name].text) if file is None else file.dependency:
                add(imported)
            files[name] = file

    try:
        for name in known:
            add(name)
    except RecursionError:
        raise PayloadError("the imports of the schema form a cycle") from None
    if sources := {name: known[name].text for name, file in files.items() if file is None}:
        for file in _compile(sources, FileDescriptorSet(file=filter(None, files.values()))):
            files[file.name], _COMPILED[known[file.name].digest] = file, file.SerializeToString()
    return files


def _descriptor(schema: PayloadSchema, name: str) -> Any:
    """Return the descriptor of one file, or None if it has yet to be compiled."""
    try:
        data = _COMPILED.get(schema.digest) or base64.b64decode(schema.text, validate=True)
        file = FileDescriptorProto.FromString(data)
    except DecodeError, ValueError:
        return None
    file.name = name
    return file


def _all_imports(source: str) -> list[str]:
    return list(filter(None, _IMPORT.findall(source)))


def _built_in(name: str) -> PayloadSchema:
    if not _BUILT_IN.fullmatch(name):
        raise PayloadError(f"the schema imports {name!r:.80}, which is not among its references")
    module = f"{name.removesuffix('.proto').replace('/', '.')}_pb2"
    with suppress(ImportError):
        loaded = importlib.import_module(re.sub("^confluent", "confluent_kafka.schema_registry.confluent", module))
        return _of_descriptor(loaded.DESCRIPTOR.serialized_pb)
    raise PayloadError(f"the schema imports {name}; install confluent-kafka[protobuf] beside Fencepost")


def _compile(sources: dict[str, str], imported: Any) -> Any:
    """Return the descriptors of source files.

    imported: the descriptors of the other files that they need.
    """
    if wrong := [name for name in sources if not _RELATIVE_PATH.fullmatch(name)]:
        raise PayloadError(f"the schema imports {wrong[0]!r:.80}, which is no plain relative path")
    has_module = importlib.util.find_spec("grpc_tools") is not None
    if not has_module and shutil.which("protoc") is None:
        raise PayloadError(f"the schema needs Protobuf's compiler; {_INSTALL}")
    in_module = "import sys; from grpc_tools import protoc; sys.exit(protoc.main(sys.argv))"
    words = [sys.executable, "-c", in_module] if has_module else ["protoc"]
    words += ["--proto_path=sources", "--descriptor_set_in=in", "--descriptor_set_out=out", *sources]
    with tempfile.TemporaryDirectory(prefix="fencepost-proto-") as folder:
        Path(folder, "in").write_bytes(imported.SerializeToString())
        try:
            for name, source in sources.items():
                (path := Path(folder, "sources", name)).parent.mkdir(parents=True, exist_ok=True)
                path.write_text(source, encoding="utf-8", errors="replace")
            done = subprocess.run(words, cwd=folder, capture_output=True, errors="replace", timeout=_COMPILE_S)
        except OSError, subprocess.TimeoutExpired:
            raise PayloadError(f"Protobuf's compiler did not run, or took more than {_COMPILE_S} s") from None
        if done.returncode:
            errors = (line for line in done.stderr.splitlines() if "warning" not in line.lower())
            why = next(errors, "").removeprefix("sources/").replace(f"{_MAIN}:", "line ")
            raise PayloadError(f"the schema is not valid Protobuf: {why:.150}")
        return FileDescriptorSet.FromString(Path(folder, "out").read_bytes()).file
