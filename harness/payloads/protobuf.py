"""Reads and writes Protobuf with Google's library. Its import and its functions raise PayloadError.

A `Schema` is one file, as a schema registry stores it. Its text is either `.proto` source or a compiled descriptor in
base64, and its references are the files that it imports. Source is compiled with `protoc`. The class of a message is
then built from the descriptors, so no generated code is needed.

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
from functools import lru_cache
from pathlib import Path
from typing import Any

from fencepost.harness.payloads.schemas import Format, PayloadError, Schema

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
_IMPORT = re.compile(r"""\bimport\s+(?:public\s+|weak\s+)?["']([^"'\n]+)["']""")


def imports_in(source: str) -> list[str]:
    """Return the files that a source imports, and that must be among its references."""
    return [name for name in _all_imports(source) if not _BUILT_IN.fullmatch(name)]


def serialized(schema: Schema) -> str:
    """Return the schema's descriptor in base64. It is the same for a source, and for what a serializer sends."""
    file = FileDescriptorProto.FromString(_files(schema, _MAIN)[_MAIN].SerializeToString())
    for _, _, message in _messages(file.message_type, file.package):
        for field in message.field:
            # The compiler adds the usual name, and generated code lacks it.
            if field.json_name == re.sub(r"_+(.?)", lambda found: found[1].upper(), field.name):
                field.ClearField("json_name")
    return base64.b64encode(file.SerializeToString(deterministic=True)).decode()


@lru_cache(maxsize=256)
def indexes_of(schema: Schema) -> tuple[int, ...]:
    """Return the path to the schema's `message`."""
    names = _names(schema)
    for indexes, name in names.items():
        if schema.message in ("", name, name.rpartition(".")[2]):
            return indexes
    raise PayloadError(
        f"the schema has no message {schema.message!r:.60}; it has {', '.join(names.values()) or 'none'}"
    )


def decode(schema: Schema, indexes: tuple[int, ...], data: bytes) -> object:
    """Return a message as JSON data, with the names that its fields have in the schema."""
    try:
        return _fields(_class(schema, indexes).FromString(data))
    except (DecodeError, ValueError):
        raise PayloadError("it does not fit its Protobuf schema") from None


def encode(schema: Schema, datum: object) -> bytes:
    """Encode data in Protobuf's mapping to JSON."""
    message = _class(schema, indexes_of(schema))()
    try:
        json_format.ParseDict(datum, message, descriptor_pool=message.DESCRIPTOR.file.pool)
        return bytes(message.SerializeToString(deterministic=True))
    except Exception as error:
        raise PayloadError(f"it does not fit its Protobuf schema: {' '.join(str(error).split()):.150}") from None


def _fields(message: Any) -> dict[str, object]:
    """Return a message's fields as plain data.

    A number that is missing is 0, as in proto3. A missing text stays missing, because it cannot be a record's id.
    """

    def plain(value: Any) -> object:
        if isinstance(value, str | bytes | int | float):
            return value
        if hasattr(value, "ListFields"):
            return _fields(value)
        return {str(key): plain(value[key]) for key in value} if hasattr(value, "keys") else list(map(plain, value))

    zeros = {one.name: 0 for one in message.DESCRIPTOR.fields if not one.has_presence and one.default_value == 0}
    return {**zeros, **{field.name: plain(value) for field, value in message.ListFields()}}


@lru_cache(maxsize=256)
def _class(schema: Schema, indexes: tuple[int, ...]) -> Any:
    pool, names = descriptor_pool.DescriptorPool(), _names(schema)
    if indexes not in names:
        raise PayloadError("its framing names a message that its schema lacks")
    try:
        for file in _files(schema, _MAIN).values():
            pool.Add(file)
        return message_factory.GetMessageClass(pool.FindMessageTypeByName(names[indexes]))
    except (KeyError, TypeError) as error:
        raise PayloadError(f"the schema is not valid Protobuf: {error!s:.150}") from None


def _names(schema: Schema) -> dict[tuple[int, ...], str]:
    file = _files(schema, _MAIN)[_MAIN]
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
def _files(schema: Schema, name: str) -> dict[str, Any]:
    """Return the descriptors of a file and of all that it imports, by their names. Each follows its imports."""
    try:
        file = FileDescriptorProto.FromString(base64.b64decode(schema.text, validate=True))
    except (DecodeError, ValueError):
        file = None  # the text is source
    files, references = dict[str, Any](), dict(schema.references)
    imports = _all_imports(schema.text) if file is None else file.dependency
    for imported in imports:
        files |= _files(references.get(imported) or _built_in(imported), imported)
    if file is None:
        file = _compiled(schema.text, FileDescriptorSet(file=files.values()))
    file.name = name
    return files | {name: file}


def _all_imports(source: str) -> list[str]:
    return _IMPORT.findall(re.sub(r"(?s)//[^\n]*|/\*.*?\*/", "", source))


def _built_in(name: str) -> Schema:
    if not _BUILT_IN.fullmatch(name):
        raise PayloadError(f"the schema imports {name!r:.80}, which is not among its references")
    module = f"{name.removesuffix('.proto').replace('/', '.')}_pb2"
    with suppress(ImportError):
        loaded = importlib.import_module(re.sub("^confluent", "confluent_kafka.schema_registry.confluent", module))
        return Schema(Format.PROTOBUF, base64.b64encode(loaded.DESCRIPTOR.serialized_pb).decode())
    raise PayloadError(f"the schema imports {name}; install confluent-kafka[protobuf] beside Fencepost")


def _compiled(source: str, imported: Any) -> Any:
    """Return the descriptor of a source. The imports are descriptors, so no name from a registry becomes a path."""
    has_module = importlib.util.find_spec("grpc_tools") is not None
    if not has_module and shutil.which("protoc") is None:
        raise PayloadError(f"the schema needs Protobuf's compiler; {_INSTALL}")
    in_module = "import sys; from grpc_tools import protoc; sys.exit(protoc.main(sys.argv))"
    words = [sys.executable, "-c", in_module] if has_module else ["protoc"]
    words += ["--proto_path=.", "--descriptor_set_in=in", "--descriptor_set_out=out", _MAIN]
    with tempfile.TemporaryDirectory(prefix="fencepost-proto-") as folder:
        Path(folder, _MAIN).write_text(source, encoding="utf-8", errors="replace")
        Path(folder, "in").write_bytes(imported.SerializeToString())
        try:
            done = subprocess.run(words, cwd=folder, capture_output=True, errors="replace", timeout=_COMPILE_S)
        except (OSError, subprocess.TimeoutExpired):
            raise PayloadError(f"Protobuf's compiler did not run, or took more than {_COMPILE_S} s") from None
        if done.returncode:
            why = done.stderr.strip().partition("\n")[0].replace(f"{_MAIN}:", "line ")
            raise PayloadError(f"the schema is not valid Protobuf: {why:.150}")
        return FileDescriptorSet.FromString(Path(folder, "out").read_bytes()).file[0]
