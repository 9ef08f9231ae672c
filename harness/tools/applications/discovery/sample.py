"""`--sample` and `--url`: makes a feed of one record or request of the user's, with a new id in each."""

import json
import os
import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.tools.applications.cluster.fed_input import ID_STEP
from fencepost.harness.tools.applications.cluster.feed_tokens import ID_PLACEHOLDER, compared_fields, id_fields
from fencepost.harness.tools.applications.deployment import sample_files
from fencepost.harness.tools.applications.deployment.feed_tables import read_feeds
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.file_values import inside, read_text
from fencepost.harness.tools.applications.deployment.renewal import Renewal
from fencepost.harness.tools.applications.deployment.templates import Template
from fencepost.harness.tools.applications.effects.items import fields_of
from fencepost.harness.tools.applications.effects.places import UUID
from fencepost.harness.tools.applications.processes.output_tail import without_passwords, without_secrets
from fencepost.harness.wire.payloads.json_text import span_of, unquoted
from fencepost.harness.wire.payloads.schemas import PayloadError
from fencepost.harness.wire.server import LOOPBACK
from fencepost.histories.errors import InputError
from fencepost.histories.text.secret_names import may_name_secret_field

OWN_PORT = f"http://{LOOPBACK}:{{port}}"
#: A private key, and the keys of Stripe, AWS, GitHub and Slack.
_KNOWN_KEY = re.compile(r"PRIVATE KEY-|\b(?:[sr]k_(?:live|test)_|AKIA|gh[pousr]_|xox[abp]-)[\w-]{10}")
#: A shorter id may equal another field by chance.
_SHORTEST_COPIED = 4


class GivenInput(NamedTuple):
    """What the user has said about the input.

    feed: without its topic. Its `key` makes the id.
    url: that of the requests, or only its path.
    service: the one that takes them, if that is known.
    unchanged: the feed with the sample's own id, for a service that rejects a new one.
    """

    feed: Feed | None = None
    url: str | None = None
    method: str = "POST"
    service: str | None = None
    unchanged: Feed | None = None

    def url_at(self, start: str) -> str | None:
        """Return the URL, with this scheme, host and port if it has none."""
        return start + self.url if self.url and self.url.startswith("/") else self.url

    def request_feed(self) -> Feed:
        """Return the feed that posts the sample to the URL. Raises InputError."""
        sample = self.feed or Feed("")
        table = {
            "url": self.url_at(OWN_PORT),
            "method": self.method,
            "body": sample.value.text,
            "service": self.service,
        }
        table["id"] = sample.key.text if sample.key else None
        [feed] = read_feeds({"requests": {key: value for key, value in table.items() if value}}, Path(), ())
        return feed


def read_input(sample: str | None, url: str | None) -> GivenInput:
    """Read a record, or the first one of a file. Raises InputError."""
    if sample is None:
        return GivenInput(url=url)
    with inside("--sample"):
        is_file = os.path.isfile(sample) or not re.search(r"[{\[]", sample)
        text = read_text(Path(sample), sample_files.MOST_BYTES, keeps_line_ends=True) if is_file else sample
        first = sample_files.read_samples(text, Path(sample).suffix.lower() if is_file else "", url is None)[0]
        return with_new_ids(first.text, first.key, first.headers)._replace(url=url)


def may_be_secret(name: str, text: str) -> bool:
    """Return whether a field of a record may hold a secret. Looking random is no sign of that, because ids do too."""
    if may_name_secret_field(name) or _KNOWN_KEY.search(text):
        return True
    return without_secrets(without_passwords(text.encode(errors="replace")).decode()) != text


def with_new_ids(value: str, key: str | None, headers: Iterable[tuple[str, str | None]]) -> GivenInput:
    """Return a feed of copies of a record, in which the likeliest id is new. Raises InputError if it has no id."""
    templates = tuple((name, Template(text or "")) for name, text in headers)
    feed = Feed("", key=None if key is None else Template(key), headers=templates or Feed("").headers)
    if marked := ID_PLACEHOLDER.search(value):
        quoted = re.search(rf'"([^"\s]*{re.escape(marked[0])}[^"\s]*)"\s*[,}}\]]', value)
        new_id = quoted[1] if quoted and not re.search("[:,]", quoted[1]) else marked[0]
        return GivenInput(replace(feed, key=feed.key or Template(new_id), value=Template(value)))
    unchanged = replace(feed, value=Template(value.replace("${", "$${")))
    if not (names := repeating_ids(unchanged)):
        raise InputError('no field is named like an id; mark one, as in {"name": "order-${id}"}')
    new_id = "${uuid}" if re.fullmatch(UUID, _fixed_fields(unchanged)[names[0]]) else "${id}"
    feed = _with_field(unchanged, names[0], new_id)
    return GivenInput(replace(feed, key=feed.key or Template(new_id)), unchanged=unchanged)


def repeating_ids(feed: Feed) -> list[str]:
    """Return the fields of a feed that look like ids and are not unique, the likeliest first."""
    if feed.unique is not None:
        renewed = Renewal.of(feed.samples).fields
        names = id_fields(compared_fields(feed.samples))
        return [name for name in names if name not in feed.unique and f"value.{name}" not in renewed]
    return id_fields([_fixed_fields(feed)])


def with_unique(feed: Feed, name: str) -> Feed:
    """Return the feed with a new id in one of its `repeating_ids`. The id keeps its prefix, and differs from others."""
    if feed.unique is not None:
        return replace(feed, unique=(*feed.unique, name))
    old_id = _fixed_fields(feed)[name]
    if re.fullmatch(UUID, old_id):
        return _with_field(feed, name, old_id[: -len(str(ID_STEP))] + "${id}")
    prefix = json.dumps(old_id.rstrip("0123456789"), ensure_ascii=False)[1:-1]
    while re.search(rf'[":\s]{re.escape(prefix)}\$\{{id\}}', feed.value.text):
        prefix += "1"
    return _with_field(feed, name, prefix + "${id}")


def _fixed_fields(feed: Feed) -> dict[str, str]:
    """Return the fields of a feed's JSON template that have the same value in each record, with those values.

    Fields of JSON that is nested inside a string are left out, because they cannot be replaced.
    """
    document = sample_files.as_valid_json(feed.value.text)
    fields = {}
    for name in fields_of(document):
        with suppress(PayloadError):
            if "${" not in (written := feed.value.text[span_of(document, name)]) and not written.isalpha():
                fields[name] = unquoted(written)
    return fields


def _with_field(feed: Feed, name: str, new_id: str) -> Feed:
    """Put a template into a field, and into the key, headers and fields that had the same value."""
    fields, value = _fixed_fields(feed), feed.value.text
    old_id = fields[name]
    for other, text in fields.items():
        if other == name or (text == old_id and len(text) >= _SHORTEST_COPIED):
            span = span_of(sample_files.as_valid_json(value), other)
            value = (
                value[: span.start] + (f'"{new_id}"' if value[span].startswith('"') else new_id) + value[span.stop :]
            )

    def renewed(template: Template) -> Template:
        return Template(new_id) if template.text == old_id else template

    headers = tuple((header, renewed(template)) for header, template in feed.headers)
    return replace(feed, key=feed.key and renewed(feed.key), value=Template(value), headers=headers)


def with_repeating_key(feed: Feed) -> Feed:
    """If a feed's key is only a copy of the id in its value, return the feed with eight repeating keys instead.

    Order is checked only among records with the same key, so unique keys would leave it untested.
    """
    key = "${id}" if feed.key is None else feed.key.text
    is_copy = key in feed.value.text and ID_PLACEHOLDER.search(key) is not None
    return replace(feed, key=Template("${id % 8}")) if is_copy else feed
