"""The user's own records for a feed, from a file or from the output of a command.

A feed that runs out of samples begins again, and `renewed` then gives each a new id.
"""

import json
import re
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Self

from fencepost.harness.tools.applications.deployment.templates import uuid_of, with_ids
from fencepost.harness.wire.payloads.ids import IdPlace
from fencepost.harness.wire.payloads.json_text import members, span_of, unquoted
from fencepost.harness.wire.payloads.schemas import PayloadError

_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
#: So many samples show which parts of a record repeat its id.
COMPARED_SAMPLES = 1_000


@dataclass(frozen=True, slots=True)
class Sample:
    """One record.

    has_key: it has a key of its own, which may be null.
    """

    value: str | bytes | None
    key: str | None = None
    headers: tuple[tuple[str, str | None], ...] = ()
    has_key: bool = False

    @property
    def text(self) -> str:
        """The value for templates, which cannot use bytes."""
        return self.value if isinstance(self.value, str) else ""

    def filled(self, record_id: int, time_ms: int) -> Self:
        """Return the sample with its placeholders filled."""
        return replace(
            self,
            value=with_ids(self.text, record_id, time_ms) or self.value,
            key=self.key and with_ids(self.key, record_id, time_ms),
            headers=tuple((name, text and with_ids(text, record_id, time_ms)) for name, text in self.headers),
        )

    def id_at(self, place: IdPlace) -> str | None:
        """Return the id in a key, header or field, or None if the sample has none there."""
        if place.part != "value":
            return self.key if place.part == "key" else dict(self.headers).get(place.name)
        span = self._span_of_id(place)
        return None if span is None else unquoted(self.text[span])

    def renewed(self, places: Collection[IdPlace], record_id: int) -> Self:
        """Return the sample with a new id in each of these keys, headers and fields. All other text stays."""
        sample = self
        for place in places:
            sample = sample._renewed_at(place, record_id)
        return sample

    def _renewed_at(self, place: IdPlace, record_id: int) -> Self:
        if place.part == "key":
            return replace(self, key=self.key and id_like(self.key, record_id))
        if place.part == "header":
            headers = tuple(
                (name, id_like(text, record_id) if text and name == place.name else text) for name, text in self.headers
            )
            return replace(self, headers=headers)
        span = self._span_of_id(place)
        return replace(self, value=_with_new_id(self.text, span, record_id)) if span else self

    def _span_of_id(self, place: IdPlace) -> slice | None:
        with suppress(PayloadError):
            if place.name.strip("."):
                span = span_of(self.text, place.name)
                inner = [span_of for _, span_of in members(self.text, span.start)]
                return inner[0] if len(inner) == 1 else span  # a union in Avro's JSON has its type around it
        return None


@dataclass(frozen=True, slots=True)
class Samples:
    """The samples of one feed.

    items: the samples. If they come from a table, each holds only the list of its cells, to save memory.
    columns: the names of that table's columns. They are added to a sample when it is read.
    reading: how the text was read, such as "20 lines, each a value".
    unsent: the fields of whole records whose meaning is not known.
    """

    items: tuple[Sample, ...] = ()
    reading: str = ""
    columns: tuple[str, ...] = ()
    unsent: tuple[str, ...] = ()

    def __len__(self) -> int:
        return len(self.items)

    def __getitem__(self, index: int) -> Sample:
        if not self.columns:
            return self.items[index]
        cells = json.loads(self.items[index].text)
        return Sample(json.dumps(dict(zip(self.columns, cells, strict=True)), ensure_ascii=False))

    def first(self, number: int) -> list[Sample]:
        """Return up to so many samples."""
        return [self[index] for index in range(min(number, len(self)))]

    def with_copies(self, place: IdPlace) -> tuple[IdPlace, ...]:
        """Return where the samples have their id: at `place`, and in the key and the headers that are copies of it.

        A copy must agree with the id in all samples, because a customer or a version may equal one id by chance. If the
        samples have only one id, that cannot be tested. A header then counts only if its name ends in "id" or "key".
        """
        first = [item for item in self.items[:COMPARED_SAMPLES] if item.key or item.headers]
        ids = [sample.id_at(place) for sample in first]
        names = dict.fromkeys(name for sample in first[:1] for name, _ in sample.headers)
        likely = [name for name in names if len(set(ids)) > 1 or name.lower().endswith(("id", "key"))]
        others = [IdPlace("key"), *(IdPlace("header", name=name) for name in likely)]
        return place, *(
            other
            for other in others
            if any(ids)
            and all(own is None or sample.id_at(other) in (own, None) for sample, own in zip(first, ids, strict=True))
        )


def _with_new_id(text: str, span: slice, record_id: int) -> str:
    """Return JSON with a new id in one field. An id of several parts gets a new one in each."""
    old = text[span]
    if old[0] in "{[":
        for _, inner in reversed(list(members(text, span.start))):
            text = _with_new_id(text, inner, record_id)
    elif old[0] == '"':
        return (
            text[: span.start] + json.dumps(id_like(unquoted(old), record_id), ensure_ascii=False) + text[span.stop :]
        )
    elif not old.isalpha() and str(record_id) not in old:
        return f"{text[: span.start]}{record_id}{text[span.stop :]}"
    return text


def id_like(old: str, record_id: int) -> str:
    """Return a new id in the form of `old`: a UUID for a UUID, or else the same prefix with `record_id` as its number.

    If a placeholder has already put `record_id` into `old`, that is returned unchanged.
    """
    if str(record_id) in old or uuid_of(record_id) in old:
        return old
    return uuid_of(record_id) if _UUID.fullmatch(old) else f"{old.rstrip('0123456789')}{record_id}"
