"""Turns records, the output of a dump, and calls into items."""

import json
import re
from collections.abc import Iterator
from contextlib import suppress

from fencepost.harness.application.effects.items import Item, fields_of, text_of, without_tokens
from fencepost.harness.application.effects.places import Kind, pattern_of
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.payloads.coding import decode
from fencepost.harness.wire.payloads.schemas import Format, KnownSchemas, PayloadError

#: They stand for the table in a dump of Redis.
LASTING_KEY = "(key)"
EXPIRING_KEY = "(expiring)"
_ROW = re.compile(r"([^\t]{1,200})\t(\{.*)")
_INSERT = re.compile(r"INSERT INTO ([^\s(]{1,200})(.*)")
_COPY = re.compile(r"COPY (\S{1,200}) .*FROM stdin;")
_HTTP_REQUEST = re.compile(rb"([A-Z]{3,7}) ([^\s?]+)\S* HTTP/1")
_HTTP_ERROR = re.compile(rb"HTTP/1\.\d [45]")


def record_item(
    record: ClientRecord, topic: str, schemas: KnownSchemas, writer: str | None = None, position: str | None = None
) -> Item:
    """Return a record with its key and its value decoded."""
    fields: dict[str, str] = {}
    for part, data in (("key", record.key), ("value", record.value)):
        if data is not None:
            framing = dict(record.headers).get(f"__{part}_schema_id".encode()) or b""
            fields |= fields_of(_decoded(framing + data, f"{topic}-{part}", schemas), part)
    return Item(fields, " ".join(text_of(value or b"") for _, value in record.headers), writer, position)


def _decoded(data: bytes, subject: str, schemas: KnownSchemas) -> object:
    has_schema = subject in schemas.known or data[:1] in (b"\0", b"\1")
    if not has_schema:
        return data
    for kind in (Format.AVRO, Format.PROTOBUF, Format.JSON):
        with suppress(PayloadError):
            return decode(data, kind, subject, schemas)
    return data


def documents_in(text: str) -> list[dict[str, str]]:
    """Return the fields of each element of a JSON array, of one JSON object, or else of each line."""
    with suppress(ValueError, RecursionError):
        whole = json.loads(text)
        return [fields_of(element) for element in (whole if isinstance(whole, list) else [whole])]
    return [_fields_of_line(line) for line in text.split("\n") if line.strip()]


def _fields_of_line(line: str) -> dict[str, str]:
    return fields_of(line if line.startswith(("{", "[")) else re.split(r"[,;|\t]", line.strip()))


def dumped_items(text: str, dependency: str, prefix: str) -> Iterator[tuple[str, Item]]:
    """Yield the items in the output of a dependency's `dump`, each with its place.

    prefix: goes before the names of its tables.
    """

    def table(name: str) -> str:
        return Kind.TABLE.place(prefix + re.sub(r'["`]|^public\.', "", name))

    copied: str | None = None
    is_sql = False
    others = []
    for line in text.split("\n"):
        if copied is not None:
            if line == "\\.":
                copied = None
            else:
                yield copied, Item(fields_of(line.split("\t")))
        elif found := _COPY.fullmatch(line):
            copied = table(found[1])
            is_sql = True
        elif found := _INSERT.fullmatch(line):
            yield from ((table(found[1]), Item(_fields_of_line(row.strip("();")))) for row in _rows_in(found[2]))
            is_sql = True
        elif (found := _ROW.fullmatch(line)) and found[1] in (LASTING_KEY, EXPIRING_KEY):
            item = Item(fields_of(found[2]))
            kind = Kind.REDIS if found[1] == LASTING_KEY else Kind.CACHE
            yield kind.place(pattern_of(item.fields.get("key", "*"))), item
        elif found and without_tokens(found[1]) == found[1]:  # else it is the key of the row
            yield table(found[1]), Item(fields_of(found[2]))
        else:
            others.append(line)
    if is_sql:  # the rest is the schema and its sequences, unless a row has a line of its own
        others = [line.strip("(),;") for line in others if line.startswith("(")]
    yield from ((Kind.DUMP.place(dependency), Item(fields)) for fields in documents_in("\n".join(others)))


def _rows_in(statement: str) -> list[str]:
    return list(filter(None, statement.partition("VALUES")[2].strip().split("),(")))


def call_item(sent: bytes, answer: bytes, service: str) -> tuple[Kind, Item] | None:
    """Return a call that has reached its server, or None if the start of its answer shows that it has failed."""
    if _HTTP_ERROR.match(answer):
        return None
    request = _HTTP_REQUEST.match(sent)
    if request is None:
        return Kind.CALLS, Item({}, text_of(sent), service)
    kind = Kind.QUERIES if request[1] in (b"GET", b"HEAD") else Kind.CALLS
    text = " ".join(map(text_of, sent.partition(b"\r\n\r\n")))
    return kind, Item({"path": pattern_of(text_of(request[2]))}, text, service)
