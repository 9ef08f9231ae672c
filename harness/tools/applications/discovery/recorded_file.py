"""Turns the records of a project's producer into a feed, and into that feed's file of samples."""

import base64
import json
import os
import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import accumulate, count
from pathlib import Path

from fencepost.harness.tools.applications.cluster.feed_tokens import (
    compared_fields,
    differs_in_all,
    has_own_tokens,
    id_fields,
)
from fencepost.harness.tools.applications.deployment import sample_files
from fencepost.harness.tools.applications.deployment.feeds import WHOLE_SAMPLE, Feed
from fencepost.harness.tools.applications.deployment.templates import without_placeholders
from fencepost.harness.tools.applications.discovery.sample import may_be_secret
from fencepost.harness.tools.applications.effects.items import fields_of
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.payloads import framing
from fencepost.harness.wire.payloads.json_text import from_json
from fencepost.harness.wire.payloads.schemas import PayloadError
from fencepost.histories.errors import InputError


@dataclass(frozen=True, slots=True)
class Recording:
    """The first records that a producer wrote to one topic.

    lines: those of the file, a whole record each.
    """

    topic: str
    lines: tuple[str, ...] = field(repr=False)
    has_transactions: bool

    def feed(self) -> Feed:
        """Return a feed that has these records as its samples.

        An id field that differs in each record, but is too short to be searched for in the output, gets long new ids.
        """
        samples = sample_files.read_samples("\n".join(self.lines), ".jsonl", has_records=True)
        records = compared_fields(samples)
        unique = [name for name in id_fields(records) if differs_in_all(records, name)]
        # A single record does not show which ids repeat, and its tokens are not renewed.
        unique = [name for name in unique if not has_own_tokens(records, name)] if records[1:] else unique[:1]
        return Feed(self.topic, value=WHOLE_SAMPLE, samples=samples, takes_records=True, unique=tuple(unique))

    def free_name(self, folder: Path) -> str:
        """Return a name for the file that nothing in the folder has."""
        names = (f"fencepost-{self.topic:.200}{f'-{number}' if number > 1 else ''}.jsonl" for number in count(1))
        return next(name for name in names if not os.path.lexists(folder / name))


def recording_of(
    topic: str, records: Sequence[ClientRecord], has_transactions: bool, public: Collection[str] = ()
) -> Recording:
    """Return as many of the records as fit into a feed's file. Raises InputError if they cannot be stored.

    public: values that may be written to the file, although they are masked as possible secrets in a program's output.
        The topic's name is always allowed, because records often have it as their event type.
    """
    try:
        lines = [_line_of(record, {topic, *public}) for record in records]
    except UnicodeError:
        raise InputError("a key or a header is not text") from None
    sizes = accumulate(len(line.encode()) + 1 for line in lines)
    if not (kept := [line for line, size in zip(lines, sizes, strict=True) if size <= sample_files.MOST_BYTES]):
        raise InputError("none was committed, or the first is too large")
    return Recording(topic, tuple(kept), has_transactions)


def _line_of(record: ClientRecord, public: Collection[str]) -> str:
    if framing.is_framed(record.value or b""):
        raise InputError("they refer to a schema that a later run would lack; name its file in [schema.TOPIC]")
    key = None if record.key is None else record.key.decode()
    headers = [(name.decode(), None if data is None else data.decode()) for name, data in record.headers]
    for name, text in (*fields_of(key).items(), *headers, *fields_of(record.value).items()):
        if may_be_secret(name, "" if text is None or text in public else text):
            raise InputError(
                "they may hold a secret" + (f" in {name:.60}" if not may_be_secret("", name) and name else "")
            )
    members = [f'"key": {json.dumps(key)}', _value_member(record.value)]
    if headers:  # a list, because a name may repeat
        members.append(f'"headers": {json.dumps([{"key": name, "value": text} for name, text in headers])}')
    return without_placeholders(f"{{{', '.join(members)}}}")


def _value_member(value: bytes | None) -> str:
    """Return the most readable form from which a feed sends the same bytes."""
    if value is None:
        return '"value": null'
    with suppress(UnicodeError):
        text = value.decode()
        with suppress(PayloadError):
            if re.fullmatch(r"\{[^\r\n]*\}", text) and from_json(text):
                return f'"value": {text}'
        if not re.search(r"[\x00-\x08\x0b\x0c\x0e-\x1f]", text):
            return f'"value": {json.dumps(text, ensure_ascii=False)}'
    return f'"value_base64": "{base64.b64encode(value).decode()}"'
