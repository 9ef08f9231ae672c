"""Finds the keys of the records that a violation is about. The history has only their hashes."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import chain

from fencepost.harness.application.course import Course
from fencepost.harness.wire.contents import UNREADABLE, ContentSpec
from fencepost.harness.wire.execution import WireExecution

_MAX_CHARACTERS = 60


def keys_of(execution: WireExecution, course: Course, records: Sequence[str]) -> list[str]:
    """Return a key for each of `Violation.records` that has one. An id that is not the key follows in parentheses."""
    contents = execution.wire_spec.contents or ContentSpec()
    found: dict[str, str] = {}
    for name in records:
        batch, _, place = name.partition("#")
        with suppress(IndexError, *UNREADABLE):
            if place:
                record = execution.records_of(batch)[int(place)]
                own_id = contents.id_of(record) if contents.id_topics and contents.id_field != "key" else None
                found[name] = _text(record.key) + ("" if own_id is None else f" (id {_text(own_id)})")
    hashes = {name for name in records if "#" not in name}
    for key in _candidates(execution, course) if hashes else ():
        if (name := str(contents.hashes([key])[0])) in hashes:
            found[name] = _text(key)
            hashes.remove(name)
        if not hashes:
            break
    return list(dict.fromkeys(found[name] for name in records if name in found))


def _candidates(execution: WireExecution, course: Course) -> Iterator[bytes | None]:
    yield from (one.encode(errors="replace") for one in chain(course.input_ids or (), course.output_ids or ()))
    yield from (key for records in (course.baseline or {}).values() for key, _ in records)
    for batch in execution.context.batches:
        with suppress(*UNREADABLE):
            yield from [record.key for record in execution.records_of(batch)]


def _text(key: bytes | None) -> str:
    text = "(no key)" if key is None else key[: 4 * _MAX_CHARACTERS].decode(errors="backslashreplace")
    return text if len(text) <= _MAX_CHARACTERS else f"{text[:_MAX_CHARACTERS]}..."
