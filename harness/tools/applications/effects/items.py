"""An item is a record, a row, a line or a call, as flat fields of text. Its tokens are the long ids in it."""

import base64
import json
import re
import zlib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

from fencepost.harness.tools.applications.effects.places import UUID
from fencepost.harness.wire.payloads.ids import as_text

#: The limit for each dump, for all files, and for all calls of a run.
MOST_BYTES = 64 << 20
DATE = re.compile(r"\b\d{4}[-/]\d\d[-/]\d\d\b|\b\d{4}-\d\d-\d\dT[\d:.+Z-]+|\b\d\d:\d\d(?::\d\d[.,\d]*)?")
#: The usual names of a field with an id.
ID_NAME = re.compile(r"(?:(?:^|[._-])(?i:(?:[gu]?u)?id|number|key)|[a-z](?:I[dD]|Uu?id|UU?ID|Guid))$")
_WORD = re.compile(rf"{UUID}|[A-Za-z0-9]{{8,}}")
_NUMBER = re.compile(r"[1-9]\d{7,}")
#: Seconds to nanoseconds since 1970. Unrelated items can have the same.
_TIMESTAMP = re.compile(r"(?:1[6-9]|2[01])\d{8}(?:\d{3}){0,3}")
#: Their digits would join those of an id behind them.
_ESCAPE = re.compile(r"%[0-9A-Fa-f]{2}|\\u[0-9A-Fa-f]{4}|\\[nrtx]")
_ENCODED = re.compile(r"(?:\\x|0x|X')((?:[0-9A-Fa-f]{2}){8,})|([A-Za-z0-9+/_-]{12,})")
_DEEPEST = 20
_GARBAGE_TEXT = "fencepost: this value cannot be parsed"
#: It is not UTF-8, JSON or Protobuf, and lacks the framing of a schema registry.
GARBAGE = b"\xff\xff{" + _GARBAGE_TEXT.encode()
_LONGEST_TOKEN = 128


@dataclass(frozen=True, eq=False)
class Item:
    """One record of a topic, row of a table, key of Redis, line of a file or call to a dependency.

    context: further text that may name its input, such as headers or a file's name. It is never compared.
    writer: the service that has written it, if that is known.
    position: `BATCH#INDEX` of a record.
    is_long_lived: it is a key that expires, but not within a day.
    generated: the columns of a row that its database can number; None if the table's definition is not known.
    """

    fields: Mapping[str, str]
    context: str = ""
    writer: str | None = None
    position: str | None = None
    is_long_lived: bool = False
    generated: frozenset[str] | None = None

    @cached_property
    def tokens_by_field(self) -> dict[str, set[str]]:
        return {name: tokens_in(f"{name} {text}") for name, text in self.fields.items()}

    @cached_property
    def tokens(self) -> set[str]:
        return set().union(*self.tokens_by_field.values())

    @cached_property
    def context_tokens(self) -> set[str]:
        return tokens_in(self.context)

    @cached_property
    def key(self) -> tuple[str, ...]:
        """The key of a record; empty if it has none."""
        return tuple(text for field, text in self.fields.items() if field.startswith("key"))

    @property
    def batch(self) -> str:
        """The name of a record's batch."""
        return (self.position or "").partition("#")[0]

    @cached_property
    def content(self) -> tuple[object, ...]:
        """A value that is equal for the same item in two dumps."""
        return self.position, self.context, *sorted(self.fields.items())


#: The items of each place at one moment.
type Dump = dict[str, list[Item]]


def tokens_in(text: str) -> set[str]:
    """Return the words of 8 or more characters that have a digit, and the long numbers in them."""
    tokens: set[str] = set()
    for plain in (text, *_decoded(text)):
        for word in _WORD.findall(_ESCAPE.sub(" ", plain)):
            if len(word) <= _LONGEST_TOKEN and not word.isalpha():
                tokens.add(word.replace("-", "").lower())
                tokens.update(() if "-" in word else _NUMBER.findall(word))
    return {token for token in tokens if not _TIMESTAMP.fullmatch(token)}


def has_garbage(item: Item) -> bool:
    """Return whether an item has the value `GARBAGE`, which has no token."""
    return any(
        _GARBAGE_TEXT in plain for text in (item.context, *item.fields.values()) for plain in (text, *_decoded(text))
    )


def without_tokens(text: str) -> str:
    """Return what is left of a value without its ids and times."""
    return _WORD.sub(lambda word: word[0] if word[0].isalpha() else "*", DATE.sub("*", text))


def _decoded(text: str) -> Iterator[str]:
    """Yield what is in hex, as a column of bytes is, or in Base64, as a wrapped record often is."""
    for in_hex, in_base64 in _ENCODED.findall(text):
        with suppress(ValueError):
            yield text_of(bytes.fromhex(in_hex) if in_hex else base64.urlsafe_b64decode(in_base64 + "=="))


def unpacked(data: bytes) -> bytes:
    """Undo gzip, as far as the data is whole. The result ends just above `MOST_BYTES`."""
    plain = bytearray()
    rest = data
    with suppress(zlib.error):
        while rest.startswith(b"\x1f\x8b") and len(plain) <= MOST_BYTES:
            member = zlib.decompressobj(16 + zlib.MAX_WBITS)
            plain += member.decompress(rest, MOST_BYTES + 1 - len(plain))
            rest = member.unused_data
    return bytes(plain) or data


def text_of(data: bytes) -> str:
    """Return bytes as text in which a binary number or UUID has its usual form."""
    text = unpacked(data).decode(errors="backslashreplace")
    if len(data) in (4, 8, 16) and not (data.isascii() and text.strip().isprintable()):
        return data.hex() if len(data) == 16 else str(int.from_bytes(data))
    return re.sub(r"(\\x[0-9a-f]{2})(?=[0-9A-Za-z])", r"\1 ", text) if not data.isascii() else text


def fields_of(datum: object, path: str = "") -> dict[str, str]:
    """Return the texts in a document by their paths. JSON inside a text is opened too."""
    if isinstance(datum, bytes):
        datum = text_of(datum)
    if isinstance(datum, str) and datum.lstrip()[:1] in ("{", "["):
        with suppress(ValueError, RecursionError):
            datum = json.loads(datum)
    if isinstance(datum, list):
        datum = dict(enumerate(datum))
    if isinstance(datum, float):  # a sum's last digits depend on the order of its terms
        return {path: f"{datum:.12g}"}
    if not isinstance(datum, dict) or path.count(".") >= _DEEPEST:
        return {path: as_text(datum)}
    fields: dict[str, str] = {}
    for name, inner in datum.items():
        fields |= fields_of(inner, f"{path}.{name}" if path else str(name))
    return fields
