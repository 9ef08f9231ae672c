"""Makes each record or HTTP request of a feed, which is the input that Fencepost gives to an application.

The nth record of a feed follows from its id alone. The feed's templates are filled with that id and with the next
sample; the result is encoded if the topic has a schema. Samples repeat, but a pipeline needs a different id in each
input. So from the second round on, a sample gets a new id at the place where the pipeline looks for it, and its other
tokens are renewed.

`prepared` tries the first samples before the run, so that a mistake in a template is reported at once.
"""

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from fencepost.harness.tools.applications.cluster.feed_tokens import with_renewal, with_tokens
from fencepost.harness.tools.applications.cluster.topic_access import new_record
from fencepost.harness.tools.applications.deployment import sample_files
from fencepost.harness.tools.applications.deployment.addresses import url_text
from fencepost.harness.tools.applications.deployment.description import Deployment, Expectations
from fencepost.harness.tools.applications.deployment.feeds import WHOLE_SAMPLE, Feed
from fencepost.harness.tools.applications.deployment.file_values import inside
from fencepost.harness.tools.applications.deployment.http_requests import HttpRequest
from fencepost.harness.tools.applications.deployment.renewal import with_new_tokens
from fencepost.harness.tools.applications.deployment.samples import Sample, Samples, id_like
from fencepost.harness.tools.applications.deployment.templates import Template
from fencepost.harness.tools.applications.effects.items import tokens_in
from fencepost.harness.tools.applications.processes.command import placeholders_in
from fencepost.harness.tools.applications.processes.output_tail import last_lines
from fencepost.harness.tools.applications.registry.client import Registry
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.payloads.ids import IdPlace, read_place
from fencepost.harness.wire.payloads.schemas import Format, PayloadError
from fencepost.histories.errors import InputError

#: The ids of each feed begin at a multiple of this, so that they differ from those of a setup and of other feeds.
ID_STEP = 100_000_000
#: So many samples are tried before the run. A later one that does not fit ends the feed.
_TRIED_SAMPLES = 1_000


class FedRequest(NamedTuple):
    """A request of a feed.

    id: that of the input; None if only the response has it.
    """

    request: HttpRequest
    id: str | None


def prepared(feed: Feed, deployment: Deployment, registry: Registry, variables: Mapping[str, str]) -> Feed:
    """Return the feed with its samples and its encoders. Raises InputError if they do not fit together.

    variables: those for its command.
    """
    with inside(f"feed.{feed.topic}"):
        if feed.command is not None:
            feed = replace(feed, samples=_samples_from_command(feed, variables, deployment.timeout_us / 1_000_000))
        schemas = [schema for schema in deployment.schemas if schema.topic == feed.topic and feed.endpoint is None]
        encoders = {schema.part: registry.encoder(schema) for schema in schemas}
        place = _id_place(feed, deployment.expected)
        feed = replace(feed, encoders=encoders, id_places=feed.samples.with_copies(place) if place else ())
        feed = with_renewal(feed)
        if deployment.is_undeclared(feed):
            feed = with_tokens(feed)
        for number in range(min(_TRIED_SAMPLES, len(feed.samples) or 1)):
            try:
                (fed_record if feed.endpoint is None else fed_request)(feed, ID_STEP + number, 0)
            except PayloadError as error:
                raise InputError(f"record {number + 1}: {error}; correct the sample or the template") from None
    return feed


def reversed_feed(feed: Feed, place: int, amount_us: int) -> Feed:
    """Return a feed with the start of its input in reverse order. Each key keeps its own order.

    place: the number of the feed, from 1.
    """
    ids = range(place * ID_STEP, place * ID_STEP + feed.due(amount_us))
    if feed.endpoint is None:
        keys: list[object] = [fed_record(feed, record_id, 0).key or record_id for record_id in ids]
    else:
        keys = list(ids)
    by_key: dict[object, list[int]] = {}
    for key, record_id in reversed(list(zip(keys, ids, strict=True))):
        by_key.setdefault(key, []).append(record_id)
    return replace(feed, order={turn: by_key[key].pop() for turn, key in zip(ids, reversed(keys), strict=True)})


def feed_notes(feeds: Iterable[Feed]) -> Iterator[str]:
    """Yield a sentence for each feed that changes ids, or leaves out fields whose meaning it does not know."""
    for feed in feeds:
        if feed.unique_places and feed.unique is None:
            field = feed.unique_places[0].name
            yield f"feed.{feed.topic} gives {field} longer values; put ${{id}} into a sample to choose another field"
        if names := ", ".join(feed.samples.unsent):
            yield f"feed.{feed.topic} sends whole records without their fields {names:.200}; {sample_files.AS_VALUES}"


def fed_record(feed: Feed, record_id: int, time_ms: int) -> ClientRecord:
    """Return the record of a feed with this id. Raises PayloadError."""
    sample = _sample(feed, record_id, time_ms)

    def filled(template: Template) -> str:
        return template.filled(record_id, time_ms, sample.text)

    def encoded(part: str, data: str | bytes | None) -> str | bytes | None:
        return feed.encoders[part].encode(data) if part in feed.encoders and isinstance(data, str) else data

    key: str | None
    if feed.key:
        key = filled(feed.key)
    elif sample.has_key:
        key = sample.key
    else:
        key = str(record_id)
    value = sample.value if feed.value == WHOLE_SAMPLE else filled(feed.value)
    headers = [(name, filled(template)) for name, template in feed.headers if name not in dict(sample.headers)]
    try:
        return new_record(encoded("key", key), encoded("value", value), [*headers, *sample.headers])
    except UnicodeEncodeError:
        raise PayloadError("it has half of a surrogate pair") from None


def fed_request(feed: Feed, record_id: int, time_ms: int) -> FedRequest:
    """Return the request of a feed with this id. Raises PayloadError."""
    endpoint, sample = feed.endpoint, _sample(feed, record_id, time_ms).text
    assert endpoint is not None
    headers = {name.title(): template.filled(record_id, time_ms, sample) for name, template in endpoint.headers}
    for name, value in headers.items():
        if not value.isprintable():
            raise PayloadError(f"the header {name} would have a control character")
    body = None
    if endpoint.has_body:
        is_form = headers.setdefault("Content-Type", "application/json").startswith("application/x-www-form-urlencoded")
        escape = url_text if is_form and feed.value != WHOLE_SAMPLE else str
        body = feed.value.filled(record_id, time_ms, sample, escape).encode(errors="replace")
    own_id = endpoint.id.filled(record_id, time_ms, sample) if isinstance(endpoint.id, Template) else None
    target = endpoint.target.filled(record_id, time_ms, sample, url_text)
    return FedRequest(HttpRequest(endpoint.method, target, headers, body), own_id)


def _sample(feed: Feed, record_id: int, time_ms: int) -> Sample:
    if not feed.samples:
        return Sample(None)
    feed_number, record_number = divmod(record_id, ID_STEP)
    repetition, index = divmod(record_number, len(feed.samples))
    sample = feed.samples[index].filled(record_id, time_ms)
    places, new_tokens = feed.unique_places, {}
    if repetition:
        places += feed.id_places
        new_tokens = feed.renewal.new_tokens(feed.samples[index], feed_number, record_number)
    # A long id changes wherever the record has it. A short one may equal another field by chance.
    for old_id in filter(None, map(sample.id_at, places)):
        if tokens_in(old_id) and re.fullmatch(r"\w[\w:@/-]*", old_id):
            new_tokens[old_id] = id_like(old_id, record_id)
    return with_new_tokens(sample, new_tokens).renewed(places, record_id)


def _id_place(feed: Feed, expected: Expectations) -> IdPlace | None:
    """Return where a sample has the id that must be renewed when it repeats, or None if nothing is to be renewed.

    A pipeline is a check that matches the records of input and output topics by their ids. If a template builds the id
    from fields of the sample, as in `${.order.id}`, the last of those fields is renewed.
    """
    if feed.endpoint is not None:
        template = feed.endpoint.id if isinstance(feed.endpoint.id, Template) else None
    elif expected.needs_baseline or not any(feed.topic in pipeline.inputs for pipeline in expected.pipelines):
        return None  # no check follows the ids of this topic
    else:
        place = read_place(expected.topic_keys.get(feed.topic, expected.key))
        if place.part == "value":
            return place
        template = feed.key if place.part == "key" else dict(feed.headers).get(place.name)
        if template is None or not template.fields:
            # The id is the sample's own key or header. That can be renewed as a whole, but not a field inside it.
            return place if place.format is None or place.name == "." else None
    return IdPlace("value", Format.JSON, template.fields[-1]) if template and template.fields else None


def _samples_from_command(feed: Feed, variables: Mapping[str, str], limit_s: float) -> Samples:
    assert feed.command is not None
    finished = feed.command.run(
        placeholders_in(variables),
        limit_s,
        environment={**os.environ, **variables},
        keep_bytes=sample_files.MOST_BYTES,
        ends_when_full=True,
    )
    if finished.is_truncated or finished.code != 0:
        too_much = f"printed more than {sample_files.MOST_BYTES >> 20} MiB"
        why = too_much if finished.is_truncated else finished.no_result or f"exited with code {finished.code}"
        said = "".join(f" (its last line: {line.strip()})" for line in last_lines(finished.stderr)[-1:])
        raise InputError(f"the command {why}{said}; it must print the records, and end")
    with inside("the output of its command"):
        if "\N{REPLACEMENT CHARACTER}" in finished.stdout:
            raise InputError('it is not text in UTF-8; print bytes as lines such as {"value_base64": "AAEC"}')
        text = finished.stdout.removeprefix("\ufeff")
        return sample_files.read_samples(text, "", feed.takes_records)
