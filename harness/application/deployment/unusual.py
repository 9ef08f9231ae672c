"""The kinds of input that a topic gets in production and seldom in a test, such as a tombstone or a duplicate.

`exec --sweep` gives an application each kind in a run of its own, unless the user rules it out with `--never`. The
first six kinds damage one record, which `spoilt` does. The others change its size, or how records are written.
"""

import base64
import hashlib
from collections.abc import Iterable
from enum import StrEnum

from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.payloads import framing
from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import did_you_mean

#: It is not UTF-8, JSON or Protobuf, and lacks the framing of a schema registry.
_GARBAGE = b"\xff\xff{fencepost: this value cannot be parsed"


class Unusual(StrEnum):
    """A kind of unusual input. The values are those of `--never`."""

    UNPARSABLE = "unparsable"
    TOMBSTONE = "tombstone"
    EMPTY = "empty"
    NO_FIELDS = "no-fields"
    NO_KEY = "no-key"
    NO_HEADERS = "no-headers"
    LARGE = "large"
    REPEATED = "repeated"
    ABORTED = "aborted"
    ABORTED_LARGE = "aborted-large"
    TRANSACTIONAL = "transactional"
    FLOOD = "flood"
    NEW_PARTITION = "new-partition"


def spoilt(record: ClientRecord, kind: Unusual) -> ClientRecord:
    """Return the record with this kind of damage; unchanged if the kind does not apply to it."""
    match kind:
        case Unusual.UNPARSABLE:
            return record._replace(value=_GARBAGE)
        case Unusual.TOMBSTONE:
            return record._replace(value=None)
        case Unusual.EMPTY:
            return record._replace(value=b"")
        case Unusual.NO_FIELDS if value := record.value:
            # Replace a JSON object by {}, and keep a schema registry's header before it.
            body = framing.unframed(value)[1] if framing.is_framed(value) else value
            is_object = body.lstrip().startswith(b"{") and body.rstrip().endswith(b"}")
            return record._replace(value=value.removesuffix(body) + b"{}") if is_object else record
        case Unusual.NO_KEY:
            return record._replace(key=None)
        case Unusual.NO_HEADERS:
            return record._replace(headers=())
    return record


def enlarged(record: ClientRecord, size_bytes: int) -> ClientRecord:
    """Return the record with a value of about this size. A JSON object gets a further field, so it stays readable."""
    value = record.value or b""
    # Text that hardly compresses.
    padding = base64.urlsafe_b64encode(hashlib.shake_128().digest(max(0, size_bytes - len(value)) * 3 // 4))
    start = value.rstrip()[:-1].rstrip()
    if not (value.rstrip().endswith(b"}") and b"{" in start):
        return record._replace(value=value + padding)
    return record._replace(value=start + (b"" if start.endswith(b"{") else b", ") + b'"padding": "%b"}' % padding)


def read_never(texts: Iterable[str], topics: Iterable[str]) -> set[tuple[Unusual, str]]:
    """Return the kinds and topics that texts such as `tombstone:orders` rule out. Raises InputError.

    topics: those of the feeds. A text without a topic is about all of them.
    """
    kinds, fed, found = [kind.value for kind in Unusual], list(topics), set[tuple[Unusual, str]]()
    for text in (one.strip() for listed in texts for one in listed.split(",")):
        kind, _, topic = text.partition(":")
        if kind not in kinds:
            raise InputError(f"--never {text!r:.60}: there is no such input; {did_you_mean(kind, kinds)}")
        if topic and topic not in fed:
            hint = did_you_mean(topic, fed) if fed else "take it out"
            raise InputError(f"--never {text!r:.60}: no feed writes to that topic; {hint}")
        ruled_out = [Unusual(kind), *([Unusual.ABORTED_LARGE] if kind == Unusual.ABORTED else [])]
        found |= {(each, one) for each in ruled_out for one in fed if topic in ("", one)}
    return found
