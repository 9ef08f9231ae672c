"""Writes the lines of `fencepost.toml` that watching has found, and that the user has not given."""

from collections.abc import Iterator
from dataclasses import replace

from fencepost.harness.application.deployment.dead_letters import USUAL_NAME
from fencepost.harness.application.deployment.description import Deployment, Service
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.deployment.questions import MARK
from fencepost.harness.application.deployment.templates import Template
from fencepost.harness.application.discovery.findings import Discovery
from fencepost.harness.application.discovery.following import REQUESTS, TABLES
from fencepost.harness.application.discovery.outside_kafka import OWN_ID
from fencepost.harness.application.discovery.toml_lines import RESTARTS, comment, feed_table, heading, setting

_OF_POSTGRESQL = {
    "user": "As whom does the program log in?",
    "database": "Which database does it use?",
    "script": "Which file of SQL creates its tables? Or remove this line",
}


def top_lines(deployment: Deployment, seen: Discovery) -> Iterator[str]:
    """Yield the keys before the first table, apart from the topics."""
    expected, places = deployment.expected, seen.followed.places
    own = {
        topic: places[topic]
        for one in (*seen.pipelines, *expected.pipelines)
        for side in one
        for topic in side
        if topic in places
    }
    if own and expected.key == "key" and not expected.topic_keys and (used := set(own.values())) != {"key"}:
        yield from (
            "# Where the records of a pipeline have their id.",
            setting("key", own if len(used) > 1 else used.pop()),
        )
    if expected.output_ids is None and any(not one.outputs for one in seen.pipelines):
        yield setting("output-ids", places[TABLES])
    elif expected.output_ids is None and expected.verify is None:
        # Without an answer, each failed call would pass, whatever it loses.
        for unchecked in [one for name in seen.callers for one in seen.unmatched(name) if not one.outputs][:1]:
            question = (
                f'What lists the ids that were processed? Add the pipeline "{unchecked}" too, or remove this line'
            )
            yield setting("output-ids", MARK + question)
    if not (
        seen.fed or seen.databases or seen.has_ended or deployment.runs_until_stopped or deployment.until_caught_up
    ):
        yield "# The command does not end by itself."
        # One that writes its own input never catches up.
        yield "until-caught-up = true" if seen.groups and not seen.read & seen.written else 'duration = "20s"'


def new_topics(deployment: Deployment, seen: Discovery) -> list[str]:
    named = {topic.name for topic in deployment.cluster.topics}
    return [f"{one.name}:{one.partitions}" for one in seen.topics if one.name not in named]


def feed_lines(deployment: Deployment, seen: Discovery, sample: Feed, url: str | None) -> Iterator[str]:
    """Yield the feeds for the topics that needed input, and for the requests to `url`."""
    copies = {feed.topic: feed for own in seen.generators.values() for feed in own}
    for topic in seen.fed:
        yield from () if topic in deployment.fed else feed_table(copies.get(topic, replace(sample, topic=topic)), None)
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
    inputs = {topic for one in seen.followed.pipelines[service.name] for topic in one.inputs}
    topics = {one.name for one in (*deployment.cluster.topics, *seen.topics)}
    if inputs and not deployment.expected.dead_letters and (dead := sorted(filter(USUAL_NAME.search, topics - inputs))):
        yield setting("dead-letters", dead) + "  # a guess from the name"
    checked = {topic for one in (*known, *seen.pipelines) for topic in one.outputs}
    if left := [
        one for one, cause in seen.work[service.name].causes.items() if cause == REQUESTS and one not in checked
    ]:
        yield comment(f"It is not checked that each request reaches {', '.join(left)}; verify can do that.")
    for pipeline in seen.unmatched(service.name):
        if not any(pipeline.inputs[0] in one.inputs for one in known):
            yield comment(
                f"{pipeline.inputs[0]} is not checked, because its records were not seen to have one output each."
            )
            if pipeline.outputs:
                yield "# If each must have one, some were lost; the next setting shows which. With it, a filter"
                yield '# needs expect = "baseline" at the top, and an aggregation "final".'
            else:
                yield '# If it writes to a database, add output-ids = "COMMAND" at the top, and here:'
            yield f'# pipeline = "{pipeline}"'


def start_lines(deployment: Deployment, seen: Discovery, service: Service) -> Iterator[str]:
    """Yield the keys that one service needs to run."""
    hosts, databases = dict(seen.hosts.get(service.name, {})), seen.databases.get(service.name, {})
    hosts |= {address: f"{{{_dependency_of(deployment, kind) or kind}}}" for address, kind in databases.items()}
    if service.name in seen.ports:
        hosts[f"localhost:{seen.ports[service.name]}"] = "{port}"
    if hosts:
        yield from (
            "# These addresses are fixed in the program.",
            setting("hosts", dict(service.command.hosts) | hosts),
        )
    if service.name in seen.restarted and not service.command.restarts:
        yield from ("# It had to be started again after an error.", setting("restarts", RESTARTS))


def _dependency_of(deployment: Deployment, kind: str) -> str | None:
    return next((one.name for one in deployment.dependencies if one.address.scheme == kind), None)


def dependency_lines(deployment: Deployment, seen: Discovery) -> Iterator[str]:
    """Yield a table for each kind of database that a service has missed."""
    for kind in sorted({kind for own in seen.databases.values() for kind in own.values()}):
        if _dependency_of(deployment, kind) is None:
            yield from (*heading("dependency", kind), setting("server", kind))
            yield from (setting(key, MARK + text) for key, text in _OF_POSTGRESQL.items() if kind == "postgresql")


def additions(deployment: Deployment, seen: Discovery, sample: Feed, url: str | None) -> Iterator[str]:
    """Yield the lines to add to an existing file, below the names of their tables."""
    if topics := new_topics(deployment, seen):
        yield setting("topic", topics) + ("  # beside yours" if deployment.cluster.topics else "")
    yield from top_lines(deployment, seen)
    for service in deployment.services:
        if service.name in seen.generators:
            yield from ("", comment(f"Remove the tables of service.{service.name}. It was seen to have no input, so a"))
            yield "# feed takes its place, which can time the records to the faults."
        elif lines := [*start_lines(deployment, seen, service), *service_lines(deployment, seen, service)]:
            yield from (*(heading("service", service.name) if service.name else ()), *lines)
    for feed in deployment.feeds:
        is_replaced = sample != Feed("") and feed.endpoint is None and feed.value == sample.value
        yield from feed_table(feed, None) if is_replaced else ()
    yield from feed_lines(deployment, seen, sample, url)
    yield from dependency_lines(deployment, seen)
