"""Writes the lines of `fencepost.toml` that watching has found, and that the user has not given."""

from collections.abc import Iterator
from dataclasses import replace

from fencepost.checkers.kafka.application.effects import effects_line
from fencepost.harness.application.deployment.description import Deployment, Service
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.deployment.questions import MARK
from fencepost.harness.application.discovery.findings import Discovery
from fencepost.harness.application.discovery.sample import with_repeating_key
from fencepost.harness.application.discovery.toml_lines import RESTARTS, comment, feed_table, heading, setting
from fencepost.harness.application.effects.places import Demand, Kind, kind_of

_OF_SQL = {
    "user": "As whom does the program log in?",
    "database": "Which database does it use?",
    "script": "Which file of SQL creates its tables? Or remove this line",
}


def top_lines(deployment: Deployment, seen: Discovery) -> Iterator[str]:
    """Yield the keys before the first table, apart from the topics."""
    yield from _effect_lines(deployment, seen)
    if seen.same_keys and not deployment.expected.pipelines:
        yield "# Each record of the setup must have exactly one output with the same key."
        yield setting("pipeline", list(map(str, seen.same_keys)))
    elif seen.read and not (seen.fed or deployment.feeds or deployment.expected.pipelines):
        yield '# Without a feed, only pipeline = "INPUT:OUTPUT" checks what becomes of the input.'
    if not (
        seen.fed or seen.databases or seen.has_ended or deployment.runs_until_stopped or deployment.until_caught_up
    ):
        yield "# The command does not end by itself."
        # One that writes its own input never catches up.
        yield "until-caught-up = true" if seen.groups and not seen.read & seen.written else 'duration = "20s"'


def _effect_lines(deployment: Deployment, seen: Discovery) -> Iterator[str]:
    """A required place must still be reached after a later change of the program."""
    if seen.effects is None:
        return
    expected = deployment.expected
    said = {Kind.TOPIC.place(topic) for topic in expected.topics}
    states = {state.place for state in seen.effects.states}
    for consumer in seen.effects.consumers:
        places = [place for own, place in seen.work if own == consumer]
        if consumer in seen.effects.rejected:
            yield comment(f"It seems that {consumer} rejects its input. Give the feed a real sample.")
        elif not places:
            yield comment(f"No lasting effect of {consumer} was found.")
        elif new := [place for place in places if place not in said and expected.effects.of(place) is None]:
            yield comment(f"The effects of {consumer}.")
            said.update(new)
            for place in new:
                # Beside other effects, a call or a statistic may be meant to be inexact.
                is_doubtful = bool(places[1:]) and (place in states or kind_of(place) is Kind.CALLS)
                line = effects_line(place, Demand.REQUIRED)
                yield comment(f'{line}  # or "optional"') if is_doubtful else line


def new_topics(deployment: Deployment, seen: Discovery) -> list[str]:
    named = {topic.name for topic in deployment.cluster.topics}
    return [f"{one.name}:{one.partitions}" for one in seen.topics if one.name not in named]


def feed_lines(deployment: Deployment, seen: Discovery, sample: Feed, url: str | None) -> Iterator[str]:
    """Yield the feeds for the topics that needed input, and for the requests to `url`."""
    copies = {feed.topic: feed for own in seen.generators.values() for feed in own}
    for topic in seen.fed:
        own = with_repeating_key(sample) if topic in seen.with_repeated_keys else sample
        yield from () if topic in deployment.fed else feed_table(copies.get(topic, replace(own, topic=topic)), None)
    for feed in deployment.feeds[:1]:
        if url is not None and feed.endpoint is not None:
            yield from feed_table(replace(feed, key=sample.key), url, feed.endpoint.service)


def start_lines(deployment: Deployment, seen: Discovery, service: Service) -> Iterator[str]:
    """Yield the keys that one service needs to run."""
    hosts = seen.hosts_of(service.name)
    databases = seen.databases.get(service.name, {})
    hosts |= {address: f"{{{_dependency_of(deployment, kind) or kind}}}" for address, kind in databases.items()}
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
            yield from (setting(key, MARK + text) for key, text in _OF_SQL.items() if kind in ("postgresql", "mysql"))


def additions(deployment: Deployment, seen: Discovery, sample: Feed, url: str | None) -> Iterator[str]:
    """Yield the lines to add to an existing file, below the names of their tables."""
    if topics := new_topics(deployment, seen):
        yield setting("topic", topics) + ("  # beside yours" if deployment.cluster.topics else "")
    yield from top_lines(deployment, seen)
    for service in deployment.services:
        if service.name in seen.generators:
            yield from ("", comment(f"Remove the tables of service.{service.name}. It was seen to have no input, so a"))
            yield "# feed takes its place, which can time the records to the faults."
        elif lines := list(start_lines(deployment, seen, service)):
            yield from (*(heading("service", service.name) if service.name else ()), *lines)
    for feed in deployment.feeds:
        is_replaced = sample != Feed("") and feed.endpoint is None and feed.value == sample.value
        yield from feed_table(feed, None) if is_replaced else ()
    yield from feed_lines(deployment, seen, sample, url)
    yield from dependency_lines(deployment, seen)
