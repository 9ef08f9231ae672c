"""Follows the ids of the input into any key, header, field or column, and so finds the pipelines."""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from typing import NamedTuple

from fencepost.harness.application.deployment.dead_letters import USUAL_NAME
from fencepost.harness.application.deployment.description import Pipeline
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.payloads.coding import decode
from fencepost.harness.wire.payloads.ids import as_text
from fencepost.harness.wire.payloads.schemas import Format, KnownSchemas, PayloadError

#: A place, as `--key` names it or as a query -> what each record has there.
Places = Mapping[str, Sequence[str]]
#: Stand for the HTTP requests and for the tables among the topics. No topic has these names.
REQUESTS, TABLES = "(requests)", "(tables)"
_DEEPEST, _MOST_ITEMS = 8, 3


class Work(NamedTuple):
    """The topics that one service has read and written.

    causes: by output, its input, if that is known by other means than the ids.
    """

    inputs: Collection[str]
    outputs: Collection[str]
    causes: Mapping[str, str]


class Columns(NamedTuple):
    """Those that may show the work of a service, and the topic that fills them if that is known."""

    service: str
    places: Places
    cause: str = ""


class Followed(NamedTuple):
    """Where the ids went.

    pipelines: by service, those in which each input had its output.
    places: where each topic has its id.
    """

    pipelines: Mapping[str, Sequence[Pipeline]]
    places: Mapping[str, str]


def fields_of(datum: object, path: tuple[str, ...] = ()) -> dict[str, str]:
    """Return the numbers and texts in a document, by their paths."""
    if isinstance(datum, list):
        datum = dict(enumerate(datum[:_MOST_ITEMS]))
    if not isinstance(datum, dict):
        return {} if datum is None else {".".join(path) or ".": as_text(datum)}
    inner = (
        fields_of(one, (*path, str(name)))
        for name, one in datum.items()
        if len(path) < _DEEPEST and "." not in str(name)
    )
    return {name: text for fields in inner for name, text in fields.items()}


def common_places(rows: Iterable[Mapping[str, str]]) -> Places:
    """Return the places that all of these records have."""
    every = list(rows)
    return {
        name: [row[name] for row in every] for first in every[:1] for name in first if all(name in row for row in every)
    }


def places_in(record: ClientRecord, topic: str, schemas: KnownSchemas) -> dict[str, str]:
    """Return what a record has in each place, the plainest first."""
    found = {} if record.key is None else {"key": record.key.decode(errors="replace")}
    for part, data in (("value", record.value), ("key", record.key)):
        framing = dict(record.headers).get(f"__{part}_schema_id".encode()) or b""
        for kind in Format:
            with suppress(PayloadError):
                fields = fields_of(decode(framing + (data or b""), kind, f"{topic}-{part}", schemas))
                found |= {
                    f"{'key-' if part == 'key' else ''}{kind.lower()}:{name}": text for name, text in fields.items()
                }
    whole = [
        *((f"header:{name.decode(errors='replace')}", data) for name, data in record.headers),
        ("value", record.value),
    ]
    return found | {name: data.decode(errors="replace") for name, data in whole if data is not None}


def follow(topics: Mapping[str, Places], origins: Sequence[str], work: Mapping[str, Work]) -> Followed:
    """Try each place of each origin of input as its id, and keep the one that reaches the most topics."""
    ids = set[str]()
    for origin in origins:
        unique = [set(own) for own in topics[origin].values() if len(set(own)) == len(own)]
        ids |= max(
            unique, key=lambda own: sum(_place_of(own, one) is not None for one in topics.values()), default=set()
        )
    places = {topic: place for topic, own in topics.items() if (place := _place_of(ids, own))}
    # One place for all is easier to read.
    for place in list(places.values()):
        in_kafka = places.keys() - {REQUESTS, TABLES}
        if all(topics[topic].get(place) == topics[topic][places[topic]] for topic in in_kafka):
            places |= dict.fromkeys(in_kafka, place)
            break
    held = {topic: Counter(topics[topic][place]) for topic, place in places.items()}
    read = {topic for own in work.values() for topic in own.inputs}
    return Followed({name: list(_pipelines(held, own, read)) for name, own in work.items()}, places)


def follow_into_tables(
    topics: Mapping[str, Places], origins: Sequence[str], work: Mapping[str, Work], columns: Iterable[Columns]
) -> Followed:
    """Like `follow`, with the first service that stores each of its records. A file can have one such pipeline."""
    for name, own, cause in columns:
        storing = {name: Work(work[name].inputs, [*work[name].outputs, TABLES], {**work[name].causes, TABLES: cause})}
        found = follow({**topics, TABLES: own}, origins, {**work, **storing})
        if any(not one.outputs for one in found.pipelines[name]):
            return found
    return follow(topics, origins, work)


def _place_of(ids: Set[str], places: Places) -> str | None:
    hits = {name: number for name, own in places.items() if (number := len(ids & set(own)))}
    return max(hits, key=hits.__getitem__, default=None)


def _pipelines(ids: Mapping[str, Counter[str]], work: Work, read: Set[str]) -> Iterator[Pipeline]:
    """The outputs that some service has `read` come first, because requests get only one pipeline."""
    inputs = sorted(one for one in work.inputs if one in ids and one not in work.outputs)
    by_sources: dict[tuple[str, ...], list[str]] = {}
    for output in sorted(ids.keys() & work.outputs, key=lambda one: (one not in read, one)):
        possible = [cause] if (cause := work.causes.get(output, "")) in ids and cause != output else inputs
        if sources := tuple(topic for topic in possible if ids[topic] & ids[output]):
            by_sources.setdefault((REQUESTS,) if REQUESTS in sources else sources, []).append(output)
    for sources, sinks in by_sources.items():
        wanted = sum((ids[topic] for topic in sources), Counter[str]())
        # One output may have all ids, or several may share them. A topic for retries would repeat some.
        shared = sorted((one for one in sinks if "retr" not in one.lower() and one != TABLES), key=is_for_failures)
        for side in dict.fromkeys([*((topic,) for topic in sinks), tuple(shared)]):
            has_all = sum((ids[topic] for topic in side), Counter[str]()) == wanted and len(wanted) == wanted.total()
            # An accepted request needs its output. If a few lack it, the pipeline will show that.
            has_all |= sources == (REQUESTS,) and not sinks[1:] and _has_most(ids[sinks[0]], wanted) and bool(side)
            if has_all and not all(map(is_for_failures, side)):
                yield Pipeline(() if sources == (REQUESTS,) else sources, () if side == (TABLES,) else side)
                if sources == (REQUESTS,):  # a file can have one such pipeline
                    break


def _has_most(found: Counter[str], wanted: Counter[str]) -> bool:
    return found <= wanted and 2 * len(found) > wanted.total()


def is_for_failures(topic: str) -> bool:
    """Return whether a topic is named as one for retries or dead letters."""
    return bool(USUAL_NAME.search(topic) or re.search(r"(?i)(?:^|[._-])(?:dead|retry|retries)", topic))
