"""Turns records, the output of a dump, and calls into items."""

import json
import re
from contextlib import suppress

from fencepost.harness.tools.applications.effects.databases import location_of
from fencepost.harness.tools.applications.effects.items import Dump, Item, fields_of, text_of, without_tokens
from fencepost.harness.tools.applications.effects.places import Kind, pattern_of
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.payloads.coding import decode
from fencepost.harness.wire.payloads.schemas import Format, KnownSchemas, PayloadError

#: They stand for the table in a dump of Redis.
LASTING_KEY = "(key)"
EXPIRING_KEY = "(expiring)"
LONG_LIVED_KEY = "(long-lived)"
#: With a tab and a name, they begin the rows of a database, and say that a table exists.
DATABASE = "(database)"
TABLE = "(table)"
#: In place of `TABLE` for one that has had rows. Without any it is left out, so an empty table was never written.
WRITTEN_TABLE = "(written table)"
#: With a tab and a name, it follows one of those two for each column that the database can number.
GENERATED = "(generated)"
_DATABASE = re.compile(rf"(?:{re.escape(DATABASE)}\t|\\connect |USE `)(.{{1,200}}?)(?:`;)?")
_ROW = re.compile(r"([^\t]{1,200})\t(\{.*)")
_INSERT = re.compile(r"INSERT INTO ([^\s(]{1,200})(.*)")
_COPY = re.compile(r"COPY (\S{1,200}) .*FROM stdin;")
_BINARY_TEXT = re.compile(r'(?<!\\)"\\\\x((?:[0-9a-f]{2})++)"')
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


def read_dump(text: str, dependency: str) -> Dump:
    """Return the rows and keys that a dependency's `dump` has printed, by their full names from `location_of`."""
    dump: Dump = {}
    database = ""

    def items_of(place: str) -> list[Item]:
        return dump.setdefault(location_of(place, dependency, database), [])

    def rows_of(table: str) -> list[Item]:
        return items_of(Kind.TABLE.place(re.sub(r'["`]|^public\.', "", table)))

    copied: list[Item] | None = None
    #: By table, its generated columns.
    declared: dict[str, frozenset[str]] = {}
    table = ""
    is_sql = False
    others = []
    for line in text.split("\n"):
        if copied is not None:
            if line == "\\.":
                copied = None
            else:
                copied.append(Item(fields_of(line.split("\t"))))
        elif match := _DATABASE.fullmatch(line):
            database = match[1]
        elif line.startswith(f"{TABLE}\t"):
            declared[table := line.partition("\t")[2]] = frozenset()
            rows_of(table)
        elif line.startswith(f"{WRITTEN_TABLE}\t"):
            declared[table := line.partition("\t")[2]] = frozenset()
        elif line.startswith(f"{GENERATED}\t") and table:
            declared[table] |= {line.partition("\t")[2]}
        elif match := _COPY.fullmatch(line):
            copied = rows_of(match[1])
            is_sql = True
        elif match := _INSERT.fullmatch(line):
            rows_of(match[1]).extend(Item(_fields_of_line(row.strip("();"))) for row in _rows_in(match[2]))
            is_sql = True
        elif (match := _ROW.fullmatch(line)) and match[1] in (LASTING_KEY, EXPIRING_KEY, LONG_LIVED_KEY):
            item = Item(_fields_of_key(match[2]), is_long_lived=match[1] == LONG_LIVED_KEY)
            kind = Kind.REDIS if match[1] == LASTING_KEY else Kind.CACHE
            items_of(kind.place(pattern_of(item.fields.get("key", "*")))).append(item)
        elif match and (match[1] in declared or without_tokens(match[1]) == match[1]):  # else it is the row's key
            rows_of(match[1]).append(Item(fields_of(match[2]), generated=declared.get(match[1])))
        else:
            others.append(line)
    if is_sql:  # the rest is the schema and its sequences, unless a row has a line of its own
        others = [line.strip("(),;") for line in others if line.startswith("(")]
    if documents := documents_in("\n".join(others)):
        dump[Kind.DUMP.place(dependency)] = list(map(Item, documents))
    return dump


def _fields_of_key(row: str) -> dict[str, str]:
    """Return the fields of a Redis key and its value.

    A dump of Redis has each binary text in hex, also where it names a field.
    """

    def decoded(match: re.Match[str]) -> str:
        return json.dumps(text_of(bytes.fromhex(match[1])))

    return fields_of(_BINARY_TEXT.sub(decoded, row))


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
