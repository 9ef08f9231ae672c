"""Writes the lines of `fencepost.toml` that watching has found, and that the user has not given."""

from collections.abc import Iterator
from dataclasses import replace

from fencepost.harness.application.deployment.description import Deployment, Service
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.deployment.templates import Template
from fencepost.harness.application.discovery.following import REQUESTS, TABLES
from fencepost.harness.application.discovery.outside_kafka import OWN_ID
from fencepost.harness.application.discovery.toml_lines import RESTARTS, comment, feed_table, heading, setting
from fencepost.harness.application.discovery.watching import Discovery


def top_lines(deployment: Deployment, seen: Discovery) -> Iterator[str]:
    """Yield the keys before the first table, apart from the topics."""
    expected, places = deployment.expected, seen.followed.places
    own = {topic: places[topic] for one in seen.pipelines for side in one for topic in side}
    if own and expected.key == "key" and not expected.topic_keys and (used := set(own.values())) != {"key"}:
        yield from (
            "# Where the records of a pipeline have their id.",
            setting("key", own if len(used) > 1 else used.pop()),
        )
    if expected.output_ids is None and any(not one.outputs for one in seen.pipelines):
        yield setting("output-ids", places[TABLES])
    if not (seen.fed or seen.has_ended or deployment.runs_until_stopped or deployment.until_caught_up):
        yield "# The command does not end by itself."
        # One that writes its own input never catches up.
        yield "until-caught-up = true" if seen.groups and not seen.read & seen.written else 'duration = "20s"'


def new_topics(deployment: Deployment, seen: Discovery) -> list[str]:
    named = {topic.name for topic in deployment.cluster.topics}
    return [f"{one.name}:{one.partitions}" for one in seen.topics if one.name not in named]


def feed_lines(deployment: Deployment, seen: Discovery, sample: Feed, url: str | None) -> Iterator[str]:
    """Yield the feeds for the topics that needed input, and for the requests to `url`."""
    for topic in seen.fed:
        yield from () if topic in deployment.fed else feed_table(replace(sample, topic=topic), None)
    place = seen.followed.places.get(REQUESTS, OWN_ID)
    for feed in [one for one in deployment.feeds if one.endpoint is not None][:1]:
        assert feed.endpoint is not None
        if url is not None:
            key = sample.key if place == OWN_ID else Template(place)
            yield from feed_table(replace(feed, key=key), url, feed.endpoint.service)
        elif place not in (OWN_ID, f"response:{feed.endpoint.id}"):
            yield from (*heading("feed", feed.topic), setting("id", place))


def service_lines(deployment: Deployment, seen: Discovery, service: Service) -> Iterator[str]:
    """Yield the pipelines for the table of one service."""
    known = deployment.expected.pipelines
    if any(one not in known for one in seen.followed.pipelines[service.name]):
        texts = list(map(str, seen.followed.pipelines[service.name]))
        yield "# Each input must have exactly one output with the same id."
        yield setting("pipeline", texts if texts[1:] else texts[0])
    for pipeline in seen.unmatched(service.name):
        if not any(pipeline.inputs[0] in one.inputs for one in known):
            yield comment(
                f"{pipeline.inputs[0]} is not checked, because its records were not seen to have one output each."
            )
            if pipeline.outputs:
                yield '# For a filter add expect = "baseline" at the top, or "final" for an aggregation, and here:'
            else:
                yield '# If it writes to a database, add output-ids = "COMMAND" at the top, and here:'
            yield f'# pipeline = "{pipeline}"'


def start_lines(seen: Discovery, service: Service) -> Iterator[str]:
    """Yield the keys that one service needs to run."""
    if service.name in seen.hosts:
        yield from ("# Its brokers' address is fixed.", setting("hosts", seen.hosts[service.name]))
    if service.name in seen.restarted and not service.command.restarts:
        yield from ("# It had to be started again after an error.", setting("restarts", RESTARTS))


def additions(deployment: Deployment, seen: Discovery, sample: Feed, url: str | None) -> Iterator[str]:
    """Yield the lines to add to an existing file, below the names of their tables."""
    if topics := new_topics(deployment, seen):
        yield setting("topic", topics) + ("  # beside yours" if deployment.cluster.topics else "")
    yield from top_lines(deployment, seen)
    for service in deployment.services:
        if lines := [*start_lines(seen, service), *service_lines(deployment, seen, service)]:
            yield from (*(heading("service", service.name) if service.name else ()), *lines)
    for feed in deployment.feeds:
        is_replaced = sample != Feed("") and feed.endpoint is None and feed.value == sample.value
        yield from feed_table(feed, None) if is_replaced else ()
    yield from feed_lines(deployment, seen, sample, url)
