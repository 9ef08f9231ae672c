"""The input that Fencepost writes while an application runs: its rate, its templates and its samples.

A feed writes records to a topic, or sends HTTP requests to an endpoint. A sample is a line of the user's file, or of a
command's output. A template makes a key or a value from a sample and the record's id, by which the checks later find
the output that belongs to it.
"""

import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.deployment.addresses import Address
from fencepost.harness.tools.applications.deployment.renewal import Renewal
from fencepost.harness.tools.applications.deployment.samples import Samples
from fencepost.harness.tools.applications.deployment.templates import Template
from fencepost.harness.wire.payloads.coding import Encoder
from fencepost.harness.wire.payloads.ids import IdPlace
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.targets import is_topic

MOST_PER_SECOND = 10_000
WHOLE_SAMPLE = Template("${.}")
_ID, _JSON_WITH_ID = Template("${id}"), Template('{"id": ${id}}')


@dataclass(frozen=True, slots=True, kw_only=True)
class Endpoint:
    """Where and how a feed sends HTTP requests.

    address: its port is 0 if each instance has its own.
    id: that of the input which a request stands for; or the field of the response that has it.
    service: the one that answers, if that is known.
    secrets: the texts of its URL and headers that must not be shown or stored.
    """

    address: Address
    method: str
    has_body: bool
    id: Template | str
    service: str | None
    timeout_us: int
    headers: tuple[tuple[str, Template], ...] = field(repr=False)
    secrets: tuple[str, ...] = field(repr=False)

    @property
    def target(self) -> Template:
        """The path and the query."""
        return Template(self.address.after)


@dataclass(frozen=True, slots=True)
class Feed:
    """The records for one topic, or the requests for one endpoint.

    topic: the topic to write to. If the feed has an `endpoint`, this is only the feed's name.
    key: the template of the key. With None, the sample's key is used, or else the record's id.
    value: the template of a record's value, or of a request's body.
    command: prints the samples before each run.
    takes_records: a sample with a key and a value stands for a whole record.
    repeats: after the last sample, the feed begins again with the first.
    unique: the fields of the samples that get a new id in every record; None lets a run choose one.

    These fields are set by a run, not by the user:
    id_places: the keys, headers and fields in which a sample gets a new id when it is used again.
    unique_places: those in which it gets a new id even at its first use.
    renewal: which other long ids, such as UUIDs, are replaced when a sample is used again.
    order: the id that is due -> the id to write instead. It is used to reverse the input.
    encoders: the serializers for "key" and "value", if these have a schema.
    """

    topic: str
    per_second: float = 10.0
    key: Template | None = None
    value: Template = _JSON_WITH_ID
    headers: tuple[tuple[str, Template], ...] = (("id", _ID),)
    endpoint: Endpoint | None = None
    samples: Samples = field(default_factory=Samples)
    command: ShellCommand | None = None
    takes_records: bool = False
    repeats: bool = True
    id_places: tuple[IdPlace, ...] = ()
    encoders: Mapping[str, Encoder] = field(default_factory=dict)
    unique: tuple[str, ...] | None = None
    unique_places: tuple[IdPlace, ...] = ()
    renewal: Renewal = field(default_factory=Renewal)
    order: Mapping[int, int] = field(default_factory=dict)

    @property
    def is_made_up(self) -> bool:
        """Whether the records are the default `{"id": N}`, because the user has not said what they look like."""
        return self.endpoint is None and self.value == _JSON_WITH_ID

    def in_order(self, record_id: int) -> int:
        return self.order.get(record_id, record_id)

    @property
    def templates(self) -> list[Template]:
        """The templates of its key, value, headers and URL."""
        found: list[object] = [self.key, self.value, *dict(self.headers).values()]
        if self.endpoint is not None:
            found += [self.endpoint.target, self.endpoint.id, *dict(self.endpoint.headers).values()]
        return [feed for feed in found if isinstance(feed, Template)]

    def due(self, elapsed_us: int) -> int:
        """Return how many records are written within this time. The first is written at once."""
        number = math.ceil(self.per_second * elapsed_us / 1_000_000)
        return number if self.repeats else min(number, len(self.samples))


def rate_in(text: str) -> float | None:
    """Return the records per second of `N` or `N/s`, or None if that is no possible rate."""
    found = re.fullmatch(r"(\d{1,9}(?:\.\d{1,9})?)(?:/s)?", text.strip(), re.ASCII)
    return float(found[1]) if found and 0 < float(found[1]) <= MOST_PER_SECOND else None


def read_feed(text: str) -> Feed:
    """Read `TOPIC:N/s`. Raises InputError."""
    topic, _, rate = text.rpartition(":")
    if not is_topic(topic) or (per_second := rate_in(rate)) is None:
        raise InputError(f"--feed {text!r:.60}: write TOPIC:N/s with at most {MOST_PER_SECOND:,}, such as orders:50/s")
    return Feed(topic, per_second)
