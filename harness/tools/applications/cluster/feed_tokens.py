"""Makes sure that each input of a feed has a token: a long id that no other input has."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace

from fencepost.harness.tools.applications.deployment.feeds import WHOLE_SAMPLE, Feed
from fencepost.harness.tools.applications.deployment.renewal import Renewal
from fencepost.harness.tools.applications.deployment.samples import COMPARED_SAMPLES, Samples
from fencepost.harness.tools.applications.deployment.templates import Template
from fencepost.harness.tools.applications.effects.items import ID_NAME, fields_of, tokens_in
from fencepost.harness.tools.applications.effects.places import UUID
from fencepost.harness.wire.payloads.ids import IdPlace
from fencepost.harness.wire.payloads.schemas import Format
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean

ID_PLACEHOLDER = re.compile(r"\$\{\s*(?:id|uuid)\s*\}")
#: Such as ORD-1001.
_ID_VALUE = re.compile(rf"{UUID}|[A-Za-z]+[-_]\d{{2,}}")
_HEADER = ("fencepost-id", Template("${id}"))


def with_renewal(feed: Feed) -> Feed:
    """Return the feed with the fields that change from one use of a sample to the next. Raises InputError."""
    places = tuple(place for name in feed.unique or () for place in _with_copies(feed.samples, name))
    return replace(feed, renewal=Renewal.of(feed.samples), unique_places=places)


def with_tokens(feed: Feed) -> Feed:
    """Return the feed, changed so that each of its inputs has a unique id by which it can be found in the output.

    This is for feeds without a declared pipeline. If the values have no placeholder for an id, the samples' likeliest
    id field gets new values. A header with the id is added too, unless another template of the record has the id.
    """
    have_ids = [bool(ID_PLACEHOLDER.search(sample.text)) for sample in feed.samples.first(COMPARED_SAMPLES)]
    if ID_PLACEHOLDER.search(feed.value.text) or (have_ids and feed.value == WHOLE_SAMPLE and all(have_ids)):
        return feed
    if feed.unique is None and not any(have_ids):
        feed = _with_likeliest_id(feed)
    if feed.endpoint is not None:
        return replace(feed, endpoint=replace(feed.endpoint, headers=(*feed.endpoint.headers, _HEADER)))
    if any(ID_PLACEHOLDER.search(template.text) for template in feed.templates):
        return feed
    return replace(feed, headers=(*feed.headers, _HEADER))


def compared_fields(samples: Samples) -> list[dict[str, str]]:
    """Return the fields in the values of the first samples, by their paths."""
    return [fields_of(sample.filled(0, 0).text) for sample in samples.first(COMPARED_SAMPLES)]


def id_fields(records: Sequence[Mapping[str, str]]) -> list[str]:
    """Return the fields that look like ids: those named so, the outermost first, and then others with such a value."""
    values = {name: text for fields in records for name, text in fields.items() if name and text != "null"}
    named = sorted(filter(ID_NAME.search, values), key=lambda name: (name.count("."), name != "id"))
    return named + [name for name, text in values.items() if name not in named and _ID_VALUE.fullmatch(text)]


def differs_in_all(records: Sequence[Mapping[str, str]], name: str) -> bool:
    """Return whether all records have this field, and no two have the same value in it.

    A field whose values repeat cannot identify a record. It may be the id of a customer or a product.
    """
    return len({fields[name] for fields in records if name in fields}) == len(records)


def has_own_tokens(records: Sequence[Mapping[str, str]], name: str) -> bool:
    """Return whether each record has another token in a field."""
    tokens = {frozenset(tokens_in(fields.get(name, ""))) for fields in records}
    return len(tokens) == len(records) and all(tokens)


def _with_likeliest_id(feed: Feed) -> Feed:
    """Choose the id for a feed whose table does not say which fields are `unique`."""
    records = compared_fields(feed.samples)
    name = next((name for name in id_fields(records) if ID_NAME.search(name) and differs_in_all(records, name)), None)
    if name is None or f"value.{name}" in feed.renewal.fields:
        return feed
    places = feed.id_places or _with_copies(feed.samples, name)
    return replace(feed, id_places=places) if has_own_tokens(records, name) else replace(feed, unique_places=places)


def _with_copies(samples: Samples, name: str) -> tuple[IdPlace, ...]:
    """Return all places in which the samples have an id, given the name of one such field in their value.

    The key, a header or another field counts as a copy of the id if it equals that field in all samples.
    """
    every = compared_fields(samples)
    if not (records := [fields for fields in every if name in fields]):
        raise InputError(f"unique: no sample has the field {name!r:.60}; {did_you_mean(name, every[0])}")
    places = samples.with_copies(IdPlace("value", Format.JSON, name))
    if len({fields[name] for fields in records}) == 1:  # a quantity of 1 is no copy of the id 1
        return places
    copies = [other for other in records[0] if all(fields.get(other) == fields[name] for fields in records)]
    return *places, *(IdPlace("value", Format.JSON, other) for other in copies if other != name)
