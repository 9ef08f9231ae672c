"""Parses and checks what a user gives to `LiveCluster` or `fencepost exec`. All functions raise InputError.

Both test an application against a simulated Kafka cluster. The `read_` functions each parse one option.
`check_combination` refuses options that contradict each other, and `wire_spec_of` turns the checked whole, a
`Deployment`, into the specification of the simulation.

A pipeline such as `orders:invoices` demands an output record for each input record, matched by an id. The id's place is
the key, a header or a field. With `--expect baseline` or `final`, the output is compared with that of a run without
faults instead. A feed is input that Fencepost writes while the application runs.
"""

import secrets
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.checkers.kafka.application.rules import ALLOWANCES
from fencepost.harness.spec.shape_checks import check_shape
from fencepost.harness.tools.applications.deployment.description import Deployment, Expectations, Pipeline
from fencepost.harness.tools.applications.effects.places import is_place
from fencepost.harness.wire.contents import ContentSpec
from fencepost.harness.wire.payloads.coding import normalized
from fencepost.harness.wire.payloads.ids import read_place
from fencepost.harness.wire.spec import WIRE_PROPERTIES, Topic, WireSpec, wire_spec
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.histories.text import flags
from fencepost.histories.text.durations import read_duration
from fencepost.histories.text.plurals import count
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.configuration.checked import GivenProperties, classify_file
from fencepost.model.configuration.known import RELEASES
from fencepost.model.configuration.properties_file import PropertyError, read_properties_file
from fencepost.nemesis.core.targets import is_topic

#: A file has no ACLs, so its authorizer would refuse all clients.
_AUTHORIZATION = ("authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found")
_LONGEST_S = 365 * 86_400


def read_broker_file(path: Path | str | None, mode: Mode) -> tuple[dict[str, str], list[str]]:
    """Return the settings of a broker's file that the cluster uses, and remarks."""
    if path is None:
        return {}, []
    given = classify_file(read_properties_file(Path(path)), "broker", RELEASES[0 if mode == "zk" else -1])
    if given.errors:
        raise PropertyError(*given.errors)
    return used_settings(given, str(path))


def used_settings(given: GivenProperties, path: str) -> tuple[dict[str, str], list[str]]:
    """Return the settings of a parsed `server.properties` that the cluster uses, and remarks about the others."""
    # The properties that the broker model implements, and those that its network front end does.
    used = {name: value for name, value in given.modelled.items() if name not in _AUTHORIZATION}
    used |= {
        name: item.value
        for name, item in given.items.items()
        if name in WIRE_PROPERTIES and not given.is_resolved(item)
    }
    if not used:
        raise InputError(f"{path}: it has no property that the simulated cluster uses; give a server.properties file")
    unused = [name for name in given.items if name not in used and name not in given.plugins]
    if given.plugins:
        unused.append(count(len(given.plugins), "unknown name"))
    return used, [*given.remarks, *([f"{path}: not used: {', '.join(unused)}"] if unused else [])]


def several(given: Iterable[str]) -> Sequence[str]:
    """Return an argument as a list of strings, also if the user gave a single string."""
    return [given] if isinstance(given, str) else list(given)


def as_texts(settings: Mapping[str, object] | None) -> dict[str, str]:
    """Return settings with their values as a properties file has them."""
    return {
        name: str(value).lower() if isinstance(value, bool) else str(value) for name, value in (settings or {}).items()
    }


def read_topics(topics: Iterable[str] | Mapping[str, int], topic_config: Mapping[str, object] | None) -> list[Topic]:
    """Read texts as for `--topic`, or a mapping from names to partitions. Raises InputError."""
    texts = [f"{name}:{number}" for name, number in topics.items()] if isinstance(topics, Mapping) else several(topics)
    configs = as_texts(topic_config)
    return [read_topic_argument(text, configs) for text in texts]


def read_topic_argument(text: str, configs: dict[str, str]) -> Topic:
    """Read `NAME[:PARTITIONS[:REPLICAS]]`."""
    name, *numbers = text.split(":")
    if len(numbers) > 2 or not all(number.isascii() and number.isdecimal() and len(number) < 10 for number in numbers):
        raise InputError(f"topic {text!r:.60}: write NAME, NAME:PARTITIONS or NAME:PARTITIONS:REPLICAS")
    # -1 stands for the broker's default.
    partitions, replicas = (*map(int, numbers), -1, -1)[:2]
    return Topic(name, partitions, replicas, configs)


def read_time_us(name: str, given: str | float) -> int:
    """Read a time such as "30s", or a number of seconds."""
    seconds = read_duration(given) / 1_000_000 if isinstance(given, str) else given
    if not isinstance(seconds, int | float) or not 0 < seconds <= _LONGEST_S:
        raise InputError(f"{name} {given!r:.60}: it must be a time above 0 and within a year, such as 30s")
    return round(seconds * 1_000_000)


def read_pipeline(text: str) -> Pipeline:
    """Read `INPUTS:OUTPUTS`. A side is topics with commas between them, or empty for the ids that a command prints."""
    sides = [[topic.strip() for topic in side.split(",")] if side else [] for side in text.split(":")]
    topics = [topic for side in sides for topic in side]
    if len(sides) != 2 or not topics or not all(map(is_topic, topics)) or len(set(topics)) < len(topics):
        raise InputError(
            f"pipeline {text!r:.60}: write INPUT:OUTPUT with different topics, such as orders:invoices or "
            "orders:invoices,orders.dlq"
        )
    return Pipeline(*map(tuple, sides))


def read_id_places(given: Iterable[str] | Mapping[str, str]) -> dict[str, str]:
    """Parse `--key`, and return where each topic's records have their id. The default for all topics is under ""."""
    places: dict[str, str] = {}
    for text in (
        [f"{topic}={id_location}" for topic, id_location in given.items()]
        if isinstance(given, Mapping)
        else several(given)
    ):
        topic, equals, id_location = map(str.strip, text.partition("="))
        if not (equals and is_topic(topic)):
            topic, id_location = "", text
        read_place(id_location)
        if places.setdefault(topic, id_location) != id_location:
            raise InputError(f"key: there are two places for {topic or 'all topics'}; write TOPIC=PLACE once for each")
    return places


def read_allowances(allow: Iterable[str]) -> list[str]:
    """Parse the values of `--allow`, such as `duplicates` and `duplicates:TOPIC`."""
    names = [name.strip() for text in several(allow) for name in text.split(",")]
    for name in names:
        kind, colon, topic = name.partition(":")
        if kind not in ALLOWANCES or (colon and not (is_topic(topic) or is_place(topic))):
            raise InputError(
                f"allow {name!r:.60}: it must be one of {', '.join(ALLOWANCES)}; add :TOPIC to limit it to one topic"
            )
    return names


def wire_spec_of(deployment: Deployment, seed: int) -> WireSpec:
    """Return the specification of the simulated cluster, with a new salt for the hashes of records.

    Raises InputError if the topology or a known bug does not fit.
    """
    cluster, expected = deployment.cluster, deployment.expected
    spec = wire_spec(
        seed,
        brokers=cluster.brokers,
        instances=len(deployment.instances),
        mode=cluster.mode,
        kafka_version=cluster.kafka_version,
        properties=dict(cluster.properties),
        topics=cluster.topics,
        first_broker_id=cluster.first_broker_id,
    )
    shape = replace(
        spec.run.shape, controllers=cluster.controllers, zookeepers=cluster.zookeepers, combined=cluster.combined
    )
    check_shape(shape, "the cluster")
    composer_with(cluster.bugs, cluster.mode)  # only to refuse bugs that cannot be switched on
    run = replace(spec.run, shape=shape, excuses=not cluster.strict, bugs=cluster.bugs)
    # The history gets salted hashes of the ids in these topics, and never the records themselves.
    related = tuple(dict.fromkeys([*expected.topics, *deployment.fed]))
    contents = ContentSpec(secrets.token_hex(16), expected.key, related, has_bodies=True, id_fields=expected.topic_keys)
    # Records without a schema registry's header do not name their schema, so the spec must have it.
    unframed = {schema.subject: normalized(schema.schema) for schema in deployment.schemas if not schema.is_framed}
    return replace(
        spec, run=run, contents=contents, users=cluster.users.passwords, oauth=cluster.oauth, schemas=unframed
    )


def check_combination(expected: Expectations, has_requests: bool) -> None:
    """Refuse pipelines, expectations and commands that do not fit together.

    has_requests: a feed sends HTTP requests, whose ids are the input of a pipeline.
    """
    if expected.effects.requires_any and not expected.finds_effects:
        raise InputError("effects: only `fencepost exec` with a feed checks them; declare a pipeline in their place")
    if has_requests:
        _check_requests(expected)
    # An empty side of a pipeline (0 is the input, 1 the output) needs a command that prints its ids, and vice versa.
    for side, option, command, example in (
        (0, flags.INPUT_IDS, expected.input_ids, ":events"),
        (1, flags.OUTPUT_IDS, expected.output_ids, "orders:"),
    ):
        open_ended = [pipeline for pipeline in expected.pipelines if not pipeline[side]]
        if open_ended and command is None and not (side == 0 and has_requests):
            raise InputError(f"pipeline {open_ended[0]}: name a topic on both sides, or give {option} COMMAND")
        if command is not None and len(open_ended) != 1:
            raise InputError(
                f"{option}: it needs exactly one pipeline with that side empty, such as {flags.pipeline(example)}"
            )
    if expected.expect not in ("each", "baseline", "final"):
        raise InputError(f"expect {expected.expect!r:.60}: it must be each, baseline or final")
    if expected.expect != "each" and not expected.pipelines:
        raise InputError(
            f"{flags.expect(expected.expect)}: use it with {flags.PIPELINE}, which names the outputs to compare"
        )
    if expected.expect == "final" and expected.output_ids is not None:
        raise InputError(
            f"{flags.expect('final')}: it compares the values of keys, and {flags.OUTPUT_IDS} prints only ids; "
            f"use {flags.VERIFY}"
        )


def _check_requests(expected: Expectations) -> None:
    if expected.needs_baseline:
        raise InputError(
            f"{flags.expect(expected.expect)}: faults change which HTTP requests succeed; use {flags.VERIFY}"
        )
    open_ended = [pipeline for pipeline in expected.pipelines if not pipeline.inputs]
    if open_ended[1:] or not (open_ended or expected.verify or expected.finds_effects):
        raise InputError(
            'a feed with url needs exactly one pipeline without input topics, such as pipeline = ":orders"'
        )
