"""The layout of Kafka's messages, taken from kio, which generates it from Kafka's own message definitions.

Only kio's schemas are used. Its native parser (0.6.5) aborts the process on an array length of 2^31, and refuses
unknown tagged fields, which a broker must skip.
"""

import dataclasses
import importlib
import struct
import sys
import types
import typing
from datetime import timedelta
from functools import cache
from typing import Any, NamedTuple

REQUEST, RESPONSE = "request", "response"
STRUCT = "struct"
_INTEGERS = {"int8": "b", "int16": "h", "uint16": "H", "int32": "i", "int64": "q"}
_TIMES = {"timedelta_i32": "i", "timedelta_i64": "q", "datetime_i64": "q"}
_FORMATS = {**_INTEGERS, **_TIMES, "float64": "d", "bool": "?"}
NUMBERS = {kind: struct.Struct(f">{code}") for kind, code in _FORMATS.items()}

_ZEROS: dict[str, Any] = {"string": "", "bytes": b"", "records": b"", "bool": False, "uuid": None, "error_code": None}
_HYPOTHESIS = "hypothesis.strategies"


@dataclasses.dataclass(frozen=True, slots=True)
class Field:
    """One field of a message.

    kind: Kafka's type in kio's words, such as `int32` or `timedelta_i32`; `STRUCT` if the field has `fields`.
    tag: the number of a tagged field (KIP-482), else None.
    number: its layout if it is one number without a tag, as most fields are.
    """

    name: str
    kind: str
    fields: tuple[Field, ...]
    is_array: bool
    is_nullable: bool
    tag: int | None
    default: Any
    number: struct.Struct | None


class Schema(NamedTuple):
    """One version of a request or response. A flexible one has compact lengths and tagged fields."""

    fields: tuple[Field, ...]
    is_flexible: bool
    has_flexible_header: bool


@cache
def import_kio() -> None:
    """Import kio without Hypothesis.

    kio registers its types with Hypothesis if that is installed, which takes longer than the start of a cluster. So
    Hypothesis is hidden during the import.
    """
    loaded = {name: sys.modules[name] for name in (_HYPOTHESIS,) if name in sys.modules}
    sys.modules[_HYPOTHESIS] = None  # type: ignore[assignment]
    try:
        importlib.import_module("kio.static.primitive")
    finally:
        del sys.modules[_HYPOTHESIS]
        sys.modules.update(loaded)


@cache
def schema(api: str, version: int, direction: str) -> Schema:
    """Return the schema of a message.

    api: kio's name, such as `list_offsets`.
    direction: `REQUEST` or `RESPONSE`.
    """
    module = _kio(f"{api}.v{version}.{direction}")
    message = next(
        schema
        for schema in vars(module).values()
        if getattr(schema, "__module__", "") == module.__name__ and schema.__type__.name == direction
    )
    return Schema(_fields(message), message.__flexible__, message.__header_schema__.__flexible__)


def request_title(key: int) -> str:
    """Return Kafka's name of the request with this key, such as `ListOffsets`; "" if there is none."""
    name: str = _kio("index").api_key_map.get(key, "")
    return name.title().replace("_", "")


def schema_name(key: int, title: str, versions: range) -> str:
    """Return kio's name of a request. Raises ValueError if Kafka has not this key with this name and these versions."""
    name: str = _kio("index").api_key_map.get(key, "")
    if request_title(key) != title or not versions or not set(versions) <= set(_versions(name)):
        raise ValueError(f"Kafka has no request {title} with the key {key} and the versions {list(versions)}")
    return name


@cache
def response_field(api: str, path: tuple[str, ...]) -> Field:
    """Return a nested field of a response that has it. Raises LookupError if no version does."""
    # Each version takes an import. A field that the newest lacks is usually in the oldest.
    *older, newest = _versions(api)
    for version in (newest, *older):
        fields = schema(api, version, RESPONSE).fields
        for name in path:
            found = next((field for field in fields if field.name == name), None)
            fields = found.fields if found else ()
        if found:
            return found
    raise LookupError(f"no version of the response has the field {'.'.join(path)}")


@cache
def error_codes() -> dict[str | None, int]:
    """Return the number of each error by its name in the model; None is 0."""
    return {None: 0, **{error.name.upper(): int(error) for error in _kio("errors").ErrorCode}}


@cache
def error_names() -> dict[int, str | None]:
    """The inverse of `error_codes`."""
    return {**{code: name for name, code in error_codes().items()}, 0: None}


def _kio(module: str) -> Any:
    import_kio()
    return importlib.import_module(f"kio.schema.{module}")


def _versions(api: str) -> list[int]:
    return sorted(_kio("index").schema_name_map[api])


def _fields(message: Any) -> tuple[Field, ...]:
    return tuple(map(_field, dataclasses.fields(message)))


def _field(item: dataclasses.Field[Any]) -> Field:
    inner: Any = item.type
    is_nullable = typing.get_origin(inner) in (types.UnionType, typing.Union)
    if is_nullable:
        inner = typing.get_args(inner)[0]
    is_array = typing.get_origin(inner) is tuple
    if is_array:
        inner = typing.get_args(inner)[0]
    fields = _fields(inner) if dataclasses.is_dataclass(inner) else ()
    kind = STRUCT if fields else item.metadata["kafka_type"]
    default = item.default
    if isinstance(default, timedelta):
        default = default // timedelta(milliseconds=1)
    elif kind == "datetime_i64":
        default = -1
    elif kind in (STRUCT, "error_code") or default is dataclasses.MISSING:
        if is_array:
            default = ()
        elif is_nullable or fields:
            default = None
        else:
            default = _ZEROS.get(kind, 0)
    tag = item.metadata.get("tag")
    number = NUMBERS.get(kind) if tag is None and not is_array else None
    return Field(
        name=item.name,
        kind=kind,
        fields=fields,
        is_array=is_array,
        is_nullable=is_nullable,
        tag=tag,
        default=default,
        number=number,
    )
