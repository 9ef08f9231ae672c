"""Changes a test record into one that production has and tests seldom do, such as a tombstone or a duplicate.

`sweep.input_cases` lists the kinds.
"""

import base64
import hashlib
from collections.abc import Callable
from dataclasses import dataclass

from fencepost.harness.tools.applications.effects.items import GARBAGE
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.payloads import framing


@dataclass(frozen=True, slots=True)
class InputMutation:
    """One way to make an input record unusual, such as malformed, very large, repeated or aborted.

    name: its value for `--never`, and in a stored script.
    damage: returns the record to write in its place, which needs no output. It must be picklable.
    fills_limit: it is enlarged to nearly the size limit, and needs no output. An exit with an error is right too.
    is_repeated: it is written twice.
    aborted_bytes: unless None, the record is written in a transaction that is aborted. Copies of the record fill that
        transaction up to this size.
    in_transactions: it and all later records are written in committed transactions.
    waits_for_work: it may end the run or all progress, so the service must first show that it works.
    """

    name: str
    damage: Callable[[ClientRecord], ClientRecord] | None = None
    fills_limit: bool = False
    is_repeated: bool = False
    aborted_bytes: int | None = None
    in_transactions: bool = False
    waits_for_work: bool = False


def without_fields(record: ClientRecord) -> ClientRecord:
    """Replace a JSON object by {}, and keep a schema registry's header before it."""
    value = record.value or b""
    body = framing.unframed(value)[1] if framing.is_framed(value) else value
    is_object = body.lstrip().startswith(b"{") and body.rstrip().endswith(b"}")
    return record._replace(value=value.removesuffix(body) + b"{}") if is_object else record


def _unparsable(record: ClientRecord) -> ClientRecord:
    return record._replace(value=GARBAGE)


NO_FIELDS = InputMutation("no-fields", without_fields)
UNPARSABLE = InputMutation("unparsable", _unparsable)


def enlarged(record: ClientRecord, size_bytes: int) -> ClientRecord:
    """Return the record with a value of about this size. A JSON object gets a further field, so it stays readable."""
    value = record.value or b""
    # Text that hardly compresses.
    padding = base64.urlsafe_b64encode(hashlib.shake_128().digest(max(0, size_bytes - len(value)) * 3 // 4))
    start = value.rstrip()[:-1].rstrip()
    if not (value.rstrip().endswith(b"}") and b"{" in start):
        return record._replace(value=value + padding)
    return record._replace(value=start + (b"" if start.endswith(b"{") else b", ") + b'"padding": "%b"}' % padding)
